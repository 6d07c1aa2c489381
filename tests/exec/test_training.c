/* What the supervisor derives from the facts of a trainer's adapter. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/trainer/facts.h"
#include "model/file_index.h"
#include "model/trainer/framework.h"
#include "tap.h"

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

START_TEST(each_adapter_of_a_framework_file_has_a_capability)
{
    const ProtobufCEnumValue *value = &wafer__framework__adapter__descriptor.values[_i];
    Wafer__Framework rules = { .has_adapter = true, .adapter = value->value };
    Wafer__Program program = { .framework_rules = &rules };

    ck_assert_pstr_eq(framework_adapter(&program), value->name);
    ck_assert_uint_ge(framework_adapter_capability(&program), CAPABILITY_BIT(CAPABILITY_ADAPTERS));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("training");
    TCase *tcase = tcase_create("training");

    tcase_add_loop_test(tcase, a_save_has_the_step_of_its_own_report, 0, ELEMENTS(saves));
    tcase_add_loop_test(tcase, each_adapter_of_a_framework_file_has_a_capability, 0,
                        (int)wafer__framework__adapter__descriptor.n_values);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
