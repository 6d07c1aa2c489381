/* What the supervisor derives from the facts of a trainer's adapter. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/trainer/facts.h"
#include "model/file_index.h"
#include "model/trainer/framework.h"
#include "tap.h"

/* Each word is a fact: its first letter or `!` for `raised`, the process, and perhaps the error. */
static const struct {
    const char *facts;
    unsigned finished_count;
    const char *failure;
} histories[] = {
    { "b1 r1", 1, NULL },
    { "b1 !1KeyError u1KeyError", 0, "KeyError" },
    { "b1 r1 u1OSError", 0, "OSError" },                       /* after its training */
    { "b1 r1 b1 !1KeyError u1KeyError", 0, "KeyError" },       /* two folds in one process */
    { "b1 r1 b2 !2KeyError u2KeyError", 1, "KeyError" },       /* a sweep */
    { "b1 !1KeyError u1KeyError b2 r2", 1, "KeyError" },       /* in the other order */
    { "b1 b2 r1 !2KeyError u2KeyError", 1, "KeyError" },       /* in the background */
    { "b1 b2 r2", 1, "a signal" },                             /* its first trial was killed */
    { "b1", 0, NULL },                                         /* see was_in_call */
    { "b1 b2 r1 r2 u1OSError", 0, "OSError" },                 /* rank 0 cannot save the model */
    { "b1 b2 r1 r2 b1 !1KeyError u1KeyError", 0, "KeyError" }, /* rank 0 is one fold ahead */
    { "b1 b2 r1 r2 b3 b4 r3 r4 u3OSError", 2, "OSError" },     /* a sweep with two ranks */
    { "b1 !1KeyError b1 r1", 1, "KeyError" },                  /* the script has caught it */
    { "b1 !1TrialPruned b1 !1SystemExit", 0, NULL },
};

static void note_word(struct training *training, const char *word)
{
    const char *name = *word == 'b'   ? "begun"
                       : *word == 'r' ? "returned"
                       : *word == 'u' ? "uncaught"
                                      : "raised";
    owned(free) char *line = text_format("{\"fact\": \"%s\", \"id\": \"a%c\", \"error\": \"%s\"}",
                                         name, word[1], word + 2);
    owned(fact_done) struct fact fact = { .text = NULL };

    ck_assert(fact_parse(line, strlen(line), &fact));
    training_note(training, &fact);
}

START_TEST(finished_and_failed_trainings_are_told_apart)
{
    owned(free) char *words = text_copy(histories[_i].facts);
    struct training training = { .state = TRAINING_NOT_BEGUN };

    for (char *rest = words, *word; (word = strsep(&rest, " "));)
        note_word(&training, word);
    ck_assert_uint_eq(training_finished_count(&training), histories[_i].finished_count);
    ck_assert_pstr_eq(training_failure(&training), histories[_i].failure);
}
END_TEST

/* The adapter has reported these paths, at the times and steps 10, 20, 30 and so on. */
static const char *const reported[] = { "last.ckpt", "best.ckpt", "last.ckpt", "fold/checkpoint-4",
                                        "../../ckpt/own/net.pt" };
static const struct {
    const char *path;
    int64_t modified_ns;
    uint64_t step; /* 0: it has no report */
} saves[] = {
    { "best.ckpt", 19, 20 },
    { "last.ckpt", 29, 30 },
    { "last.ckpt", 31, 0 }, /* it was written again, and its fact will follow */
    { "mine.ckpt", 5, 0 },  /* the script's own */
    { "fold/checkpoint-4", 39, 40 },
    { "fold/checkpoint-40", 39, 0 },
    { "other/checkpoint-4", 39, 0 },
    { "fold/checkpoint-4/optimizer.pt", 39, 40 },
    { PRIVATE_PREFIX "/own/net.pt", 49, 50 },
};

START_TEST(a_save_has_the_step_of_its_own_report)
{
    struct save_reports reports = { .count = 0 };

    for (unsigned i = 0; i < SAVE_REPORTS - 1; i++)
        save_reports_add(&reports, "old.ckpt", 1, 1);
    for (size_t i = 0; i < ELEMENTS(reported); i++)
        save_reports_add(&reports, reported[i], 10 * (i + 1), 10 * (int64_t)(i + 1));
    const struct save_report *report =
        save_reports_find(&reports, saves[_i].path, saves[_i].modified_ns);
    ck_assert_uint_eq(report ? report->step : 0, saves[_i].step);
    save_reports_done(&reports);
}
END_TEST

START_TEST(each_adapter_of_a_framework_file_has_its_name)
{
    const ProtobufCEnumValue *value = &wafer__framework__adapter__descriptor.values[_i];
    Wafer__Framework rules = { .has_adapter = true, .adapter = value->value };
    Wafer__Program program = { .framework_rules = &rules };

    ck_assert_pstr_eq(framework_adapter(&program), value->name);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("training");
    TCase *tcase = tcase_create("training");

    tcase_add_loop_test(tcase, finished_and_failed_trainings_are_told_apart, 0,
                        ELEMENTS(histories));
    tcase_add_loop_test(tcase, a_save_has_the_step_of_its_own_report, 0, ELEMENTS(saves));
    tcase_add_loop_test(tcase, each_adapter_of_a_framework_file_has_its_name, 0,
                        (int)wafer__framework__adapter__descriptor.n_values);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
