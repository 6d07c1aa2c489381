/* Every file of tests/core/scenarios: inputs at the margin, and below each, in order, all that must
 * follow; records are indented deeper than effects. A new behaviour, or a fixed fault, is one more
 * file. With WAFERD_SCENARIOS_WRITE set the files are written anew: read the difference. */
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "model/limits.h"
#include "scenario.h"
#include "scenario_inside.h"
#include "tap.h"

static glob_t files;

static char *read_file(const char *path)
{
    owned(buffer_done) struct buffer text = { 0 };
    char block[4096];
    size_t length;
    FILE *file = fopen(path, "re");

    ck_assert_msg(file != NULL, "%s cannot be opened", path);
    while ((length = fread(block, 1, sizeof(block), file)))
        buffer_append(&text, block, length);
    fclose(file);
    return buffer_text(&text);
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");

    ck_assert_ptr_nonnull(file);
    fputs(text, file);
    fclose(file);
}

/* `format` makes a request as of `ask`, at the time of `line`. */
static const char *ask(struct scenario *scenario, const char *line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static const char *ask(struct scenario *scenario, const char *line, const char *format, ...)
{
    char text[512];
    int length = snprintf(text, sizeof(text), "%.*s ask ", (int)strcspn(line, " "), line);
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text + length, sizeof(text) - (size_t)length, format, arguments);
    va_end(arguments);
    return scenario_run(scenario, text);
}

/* It is the answer to a question, and nothing else has come of it. */
static void check_answer(const char *said)
{
    const char *answer = said + strspn(said, " ");

    ck_assert_msg(answer - said == 10 && strncmp(answer, "reply E_", 8) != 0 &&
                      (strncmp(answer, "reply", 5) == 0 || strncmp(answer, "history", 7) == 0),
                  "%s", said);
}

static void ask_of_systems(struct scenario *scenario, const char *line, uint64_t job)
{
    const struct records *journal = scenario_records(scenario);
    uint32_t seen = 0;

    for (size_t i = 0; i < journal->count; i++) {
        const Wafer__SystemState *system = journal->items[i]->system;
        if (!system || system->number <= seen)
            continue;
        seen = system->number; /* they rise as systems come */
        check_answer(ask(scenario, line, "explain target.job=%llu system=%s uid=10",
                         (unsigned long long)job, system->name));
    }
}

/* Whatever may be asked of a state, and of each job in it. Not while another pass is due at once:
 * the daemon would see to that first, and here a question would. */
static void ask_everything(struct scenario *scenario, const char *line)
{
    static const char *const of_all[] = { "list all_users=true", "list brief=true", "queue_list",
                                          "system_list",         "quota_show",      "whoami",
                                          "reservation_list",    "version" };
    static const char *const of_job[] = { "show", "explain", "report", "checkpoint_list",
                                          "checkpoint_prune dry_run=true" };
    struct object object;
    int64_t time_us, mono_us;

    core_next(scenario->core, &time_us, &mono_us);
    if (time_us == INT64_MIN)
        return;
    for (size_t i = 0; i < ELEMENTS(of_all); i++)
        check_answer(ask(scenario, line, "%s uid=10", of_all[i]));
    for (uint64_t job = 1; job < core_next_job(scenario->core); job++) {
        if (!core_object(scenario->core, job, &object))
            continue;
        for (size_t i = 0; i < ELEMENTS(of_job); i++)
            check_answer(ask(scenario, line, "%s target.job=%llu uid=10", of_job[i],
                             (unsigned long long)job));
        ask_of_systems(scenario, line, job);
    }
}

/* What may be refused, with a record that would shift the numbers of all that follow. */
static void plan_everything(struct scenario *scenario, const char *line)
{
    static const char *const plans[] = { "resume plan=true", "resume plan=true pool=gpu",
                                         "resume plan=true systems=2", "resume plan=true from=10",
                                         "cancel dry_run=true" };
    char text[32];

    snprintf(text, sizeof(text), "%.*s plan", (int)strcspn(line, " "), line);
    scenario_run(scenario, text);
    for (uint64_t job = 1; job < core_next_job(scenario->core); job++)
        for (size_t i = 0; i < ELEMENTS(plans); i++)
            ask(scenario, line, "%s target.job=%llu", plans[i], (unsigned long long)job);
}

/* What the file should say: its inputs and comments, each input followed by what came of it. With
 * `asks` everything is asked after each. */
static char *play(const char *text, bool asks)
{
    struct scenario *scenario = scenario_new();
    owned(buffer_done) struct buffer said = { 0 };
    owned(free) char *copy = text_copy(text);
    const char *last = "0s";

    for (char *rest = copy, *line; (line = strsep(&rest, "\n")) && (rest || *line);) {
        if (*line == ' ')
            continue;
        buffer_format(&said, "%s\n", line);
        if (!*line || *line == '#')
            continue;
        buffer_append_text(&said, scenario_run(scenario, line));
        if (asks)
            ask_everything(scenario, line);
        last = line;
    }
    if (asks)
        plan_everything(scenario, last);
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
    return buffer_text(&said);
}

static void compare(const char *path, const char *expected, const char *said)
{
    unsigned line = 1;

    const char *a = expected, *b = said;
    for (; *a && *b; line++) {
        size_t a_length = strcspn(a, "\n"), b_length = strcspn(b, "\n");
        ck_assert_msg(a_length == b_length && memcmp(a, b, a_length) == 0,
                      "%s:%u:\nexpected %.*s\ngot      %.*s", path, line, (int)a_length, a,
                      (int)b_length, b);
        a += a_length + (a[a_length] != 0);
        b += b_length + (b[b_length] != 0);
    }
    ck_assert_msg(!*a && !*b, "%s:%u: expected '%s', got '%s'", path, line, a, b);
}

START_TEST(what_follows_is_what_the_scenario_says)
{
    const char *path = files.gl_pathv[_i];
    owned(free) char *expected = read_file(path);
    owned(free) char *said = play(expected, false);

    if (getenv("WAFERD_SCENARIOS_WRITE"))
        write_file(path, said);
    else
        compare(path, expected, said);
}
END_TEST

START_TEST(questions_have_an_answer_and_change_nothing)
{
    const char *path = files.gl_pathv[_i];
    owned(free) char *expected = read_file(path);
    owned(free) char *said = play(expected, true);

    compare(path, expected, said);
}
END_TEST

/* Its state has room for so many rollbacks; those that are over make room for others. */
START_TEST(a_job_goes_back_for_as_many_systems_as_fail)
{
    struct scenario *scenario = scenario_new();
    char line[200];

    scenario_run(scenario, "0s up systems=s1");
    scenario_run(scenario, "0s submit workload.steps=90000");
    for (unsigned i = 1; i <= 2 * LIMIT_ROLLBACKS; i++) {
        snprintf(line, sizeof(line), "%us started job=1 epoch=now", i);
        scenario_run(scenario, line);
        snprintf(line, sizeof(line),
                 "%us ended job=1 epoch=now cause=GRADIENT_OUTLIER step=%u onset=%u", i, i, i);
        ck_assert_ptr_nonnull(strstr(scenario_run(scenario, line), "JOB_GRANTED"));
    }
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

/* Of all batches that were ever left out: is this one still? */
static bool is_left_out(const Wafer__DivergenceState *state, uint64_t batch)
{
    for (size_t i = 0; i < state->n_rollbacks; i++) {
        const Wafer__BatchWindow *skip = state->rollbacks[i]->skip;
        if (skip && batch >= skip->first && batch < skip->first + skip->count)
            return true;
    }
    return false;
}

/* Somebody lets it go on each time: then the last rollbacks are one, and nothing comes back by
 * that. */
START_TEST(a_job_that_goes_wrong_for_ever_leaves_out_what_it_ever_left_out)
{
    static const char *const causes[] = { "DIVERGED", "GRADIENT_OUTLIER" };
    struct scenario *scenario = scenario_new();
    const Wafer__DivergenceState *state = NULL;
    char line[200];

    scenario_run(scenario, "0s up systems=s1");
    scenario_run(scenario, "0s submit workload.steps=900000");
    for (unsigned i = 1; i <= 2 * LIMIT_ROLLBACKS; i++) {
        snprintf(line, sizeof(line), "%us started job=1 epoch=now", i);
        scenario_run(scenario, line);
        /* Later and later, and now and then earlier again. */
        unsigned onset = 200 * (i % 5 ? i : i / 2 + 1);
        snprintf(line, sizeof(line), "%us ended job=1 epoch=now cause=%s step=%u onset=%u", i,
                 causes[i % 3 == 0], onset + 50, onset);
        if (!strstr(scenario_run(scenario, line), "JOB_GRANTED")) {
            snprintf(line, sizeof(line), "%us release job=1", i);
            ck_assert_ptr_nonnull(strstr(scenario_run(scenario, line), "JOB_GRANTED"));
        }
    }
    const struct records *journal = scenario_records(scenario);
    for (size_t i = 0; i < journal->count; i++)
        if (journal->items[i]->job_state && journal->items[i]->job_state->divergence)
            state = journal->items[i]->job_state->divergence;
    ck_assert_uint_eq(state->n_rollbacks, LIMIT_ROLLBACKS);
    for (size_t i = 0; i < journal->count; i++) {
        const Wafer__JobState *job = journal->items[i]->job_state;
        for (size_t j = 0; job && job->divergence && j < job->divergence->n_rollbacks; j++) {
            const Wafer__BatchWindow *skip = job->divergence->rollbacks[j]->skip;
            ck_assert(!skip || (is_left_out(state, skip->first) &&
                                is_left_out(state, skip->first + skip->count - 1)));
        }
    }
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

/* Of `before`N`after` there may be so many. */
static void check_limit(unsigned limit, const char *before, const char *after, const char *refusal)
{
    struct scenario *scenario = scenario_new();
    char line[200];

    scenario_run(scenario, "0s up systems=s1");
    for (unsigned i = 1; i <= limit + 1; i++) {
        snprintf(line, sizeof(line), "0s %s%u %s uid=10", before, i, after);
        const char *said = scenario_run(scenario, line);
        ck_assert_msg((strstr(said, refusal) != NULL) == (i > limit), "%u: %s", i, said);
    }
    scenario_free(scenario);
}

START_TEST(a_site_has_so_many_reservations_and_quotas_by_hand)
{
    check_limit(LIMIT_RESERVATIONS, "reserve name=m", "from=2h for=1h force=1",
                "reservations is reached");
    check_limit(LIMIT_QUOTAS_BY_HAND, "ask quota_set rule.uid=", "rule.systems=1",
                "quota overrides is reached");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("scenarios");
    const char *srcdir = getenv("srcdir");
    char pattern[4096];

    snprintf(pattern, sizeof(pattern), "%s/tests/core/scenarios/*.txt", srcdir ? srcdir : ".");
    if (glob(pattern, 0, NULL, &files) != 0)
        return EXIT_FAILURE;
    /* One case a file, so that its name is the name of the test. */
    for (size_t i = 0; i < files.gl_pathc; i++) {
        TCase *tcase = tcase_create(strrchr(files.gl_pathv[i], '/') + 1);
        tcase_add_loop_test(tcase, what_follows_is_what_the_scenario_says, (int)i, (int)i + 1);
        if (!TAP_IS_SANITIZED || i % 5 == 0) /* as tap_rounds() */
            tcase_add_loop_test(tcase, questions_have_an_answer_and_change_nothing, (int)i,
                                (int)i + 1);
        suite_add_tcase(suite, tcase);
    }
    TCase *tcase = tcase_create("limits");
    tcase_add_test(tcase, a_job_goes_back_for_as_many_systems_as_fail);
    tcase_add_test(tcase, a_job_that_goes_wrong_for_ever_leaves_out_what_it_ever_left_out);
    tcase_add_test(tcase, a_site_has_so_many_reservations_and_quotas_by_hand);
    suite_add_tcase(suite, tcase);
    int r = tap_run(suite);
    globfree(&files);
    return r;
}
