/* Draws jobs and the ends of their attempts. The forecast that a supervisor gives just before each
 * end must equal what the core then does, and what an agent in Slurm does without the core. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/random.h"
#include "batch/retry_terms.h"
#include "core/attempt/retries.h"
#include "model/message.h"
#include "model/trainer/restart_forecast.h"
#include "scenario_inside.h"
#include "tap.h"

enum { SEEDS = 12, JOBS = 60, ATTEMPTS = 8, PAUSE_S = 2 * 86400 };

#define SCRIPT                                                                                     \
    "program.command=null program.script=train program.launch=plain program.batch.append=true"
#define RESUMES "program.resume_args=[--resume]"

static const char *const programs[] = { "", "", RESUMES, SCRIPT, (SCRIPT " " RESUMES) };
static const char *const retries[] = {
    "",
    "",
    "",
    "retry.max=0",
    "retry.max=1",
    "retry.max=2 retry.count=all",
    "retry.never=[PROGRAM]",
    "retry.never=[SYSTEM_LOST,SYSTEM_FAILED]",
};
static const char *const sites[] = { "program=retry system=retry", "program=retry system=retry",
                                     "program=hold system=retry", "program=fail system=hold" };

static struct scenario *scenario;
static struct random random_state;
static int64_t now_s;
static unsigned seen[2][2]; /* by whether the core was away, and whether the job restarted */

#define DRAW(list) ((list)[random_below(&random_state, ELEMENTS(list))])

static bool chance(unsigned in)
{
    return random_below(&random_state, in) == 0;
}

static void run(char *input) /* takes `input` */
{
    owned(free) char *line = text_format("%" PRId64 "s %s", now_s, input);

    free(input);
    scenario_run(scenario, line);
}

static struct restart_facts draw_facts(const Wafer__RetryTerms *terms)
{
    static const enum point_kind points[] = { POINT_NONE, POINT_GUESSED, POINT_KNOWN, POINT_KNOWN };
    struct restart_facts facts = { .point = DRAW(points), .terms = terms };

    facts.adapter = chance(5) ? ADAPTER_ACTIVE : ADAPTER_ABSENT;
    facts.has_saved = facts.point != POINT_NONE && chance(2);
    facts.has_several_trainings = facts.has_saved && chance(5);
    facts.has_ignored_save = facts.point != POINT_NONE && chance(8);
    return facts;
}

static void report_end(uint64_t id, const char *cause, const struct restart_facts *facts,
                       Wafer__ProgramExit__Basis basis, bool is_requeued)
{
    static const char *const bases[] = { "unknown", "adapter", "save",   "none",
                                         "guessed", "ignored", "several" };

    run(text_format("ended job=%" PRIu64 " epoch=now cause=%s stepped=1 step=5 basis=%s%s%s", id,
                    cause, bases[basis], facts->has_saved ? " saved=directory" : "",
                    is_requeued ? " requeued_in_slurm=1" : ""));
}

/* Whether the job starts again without a command, once every back-off has passed. */
static bool has_restarted(uint64_t id)
{
    now_s += PAUSE_S;
    run(text_copy("timer"));
    const struct job *job = core_job(scenario->core, id);
    return job && job->state.state == WAFER__JOB__STATE__STARTING;
}

static enum retry_verdict ask_agent(const struct restart_facts *facts,
                                    Wafer__ProgramExit__Basis basis)
{
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;
    const Wafer__AttemptEnd end = { .cause = WAFER__CAUSE__PROGRAM,
                                    .started = true,
                                    .exit = &exit };

    SET(&exit, code, 1);
    SET(&exit, stepped, true);
    SET(&exit, basis, basis);
    return retry_judge(facts->terms, &end, facts->has_saved);
}

static void follow_job(uint64_t id, bool is_core_away)
{
    const struct job *job = core_job(scenario->core, id);

    ck_assert_ptr_nonnull(job);
    Wafer__RetryTerms terms = retries_terms_for_agent(scenario->core, job);
    for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
        const Wafer__Program *program = job->spec->message->program;
        const struct restart_facts facts = draw_facts(&terms);
        const Wafer__RestartForecast forecast = restart_forecast(program, &facts);
        Wafer__ProgramExit__Basis basis = restart_basis(program, &facts);
        bool is_own_failure = !chance(4);
        bool expected = is_own_failure
                            ? forecast.retries_failure
                            : forecast.outcome != WAFER__RESTART_FORECAST__OUTCOME__NO_RESTART;
        enum retry_verdict verdict =
            is_core_away && is_own_failure ? ask_agent(&facts, basis) : RETRY_UNDECIDED;

        if (verdict != RETRY_UNDECIDED)
            ck_assert_int_eq(verdict, expected ? RETRY_IN_PLACE : RETRY_JOB_FAILS);
        report_end(id, is_own_failure ? "PROGRAM" : "SYSTEM_FAILED", &facts, basis,
                   verdict == RETRY_IN_PLACE);
        ck_assert_msg(has_restarted(id) == expected, "job %" PRIu64 ", attempt %d: forecast %d", id,
                      attempt + 1, expected);
        seen[verdict != RETRY_UNDECIDED][expected]++;
        if (verdict == RETRY_JOB_FAILS)
            ck_assert_ptr_null(core_job(scenario->core, id));
        if (!expected)
            return;
        terms = verdict == RETRY_IN_PLACE ? retry_terms_after(terms, true, facts.has_saved)
                                          : retries_terms_for_agent(scenario->core, job);
    }
}

START_TEST(the_forecast_equals_the_action_with_and_without_the_controller)
{
    random_init(&random_state, (uint64_t)_i + 1);
    scenario = scenario_new();
    run(text_copy("restart lease=1000000000 slurm=1"));
    run(text_copy("up systems=s1"));
    for (uint64_t id = 1; id <= JOBS; id++) {
        const char *program = DRAW(programs), *retry = DRAW(retries);
        run(text_format("recovery %s", DRAW(sites)));
        run(text_format("submit workload=null checkpoint=null program.command=[train] "
                        "program.workdir=/ %s %s",
                        program, retry));
        follow_job(id, chance(2));
        if (core_job(scenario->core, id))
            run(text_format("cancel job=%" PRIu64 " now=1", id));
        if (core_job(scenario->core, id))
            run(text_format("ended job=%" PRIu64 " epoch=now cause=CANCELLED", id));
    }
    ck_assert(seen[0][0] && seen[0][1] && seen[1][0] && seen[1][1]);
    scenario = scenario_free(scenario);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("restart_rule");
    TCase *tcase = tcase_create("restart_rule");

    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, the_forecast_equals_the_action_with_and_without_the_controller, 0,
                        SEEDS);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
