/* The plan for each kind of pool and job. */
#include <check.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "services/pools/job_plan.h"
#include "tap.h"

/* Unless a row says otherwise, the job is a program on one node that may start alone. */
static const struct {
    const char *pool, *job, *plan;
} rows[] = {
    { "url", "", " one_agent" },
    { "ssh", "snapshot", " one_agent outbox" },
    { "ssh native", "script nodes", " outbox" },
    { "personal", "snapshot", " one_agent outbox" },
    { "personal ssh native installed", "snapshot", " one_agent" },
    { "personal ssh", "", " one_agent outbox inbox" },
    { "personal ssh", "obstacle", " one_agent outbox" },
    { "personal ssh", "snapshot", " one_agent run_dir outbox inbox" },
    { "personal ssh", "snapshot nodes obstacle", " outbox" },
    { "personal ssh shares", "snapshot nodes obstacle", " run_dir outbox" },
    { "personal ssh", "script nodes obstacle", " outbox" },
    { "personal ssh ckpt", "", " one_agent run_dir outbox inbox" },
    { "personal ssh ckpt", "nodes obstacle", " outbox" },
    { "personal ssh ckpt", "protected obstacle", " one_agent outbox" },
    { "ssh ckpt", "", " one_agent outbox" },
    { "personal native", "", " one_agent run_dir outbox inbox requeue" },
    { "personal ssh native", "", " one_agent run_dir outbox inbox requeue" },
    { "personal ssh native", "obstacle", " one_agent run_dir outbox inbox requeue" },
    { "personal ssh native", "no_retries", " one_agent run_dir outbox inbox" },
    { "personal ssh native", "stops obstacle", " one_agent run_dir" },
    { "personal ssh native", "protected obstacle", " one_agent outbox" },
    { "personal ssh native", "nodes obstacle", " outbox" },
    { "personal ssh native", "script nodes", " real_slurm one_agent run_dir outbox inbox requeue" },
};

/* A part of the reason why the job may keep its nodes, or NULL. */
static const struct {
    const char *pool, *job, *reason;
} warnings[] = {
    { "personal ssh", "", "ckpt_in_run_dir" },
    { "personal ssh", "snapshot", NULL },
    { "personal ssh", "output_dir", NULL },
    { "personal ssh", "stops", NULL },
    { "personal ssh ckpt", "", NULL },
    { "personal ssh native", "", NULL },
    { "personal ssh", "nodes", "--output-dir" },
    { "personal ckpt", "", "--output-dir" },
    { "personal ssh installed", "output_dir", "'agent'" },
    { "ssh", "", NULL },
};

static bool has(const char *words, const char *word)
{
    return strstr(words, word) != NULL;
}

static struct pool_traits traits_of(const char *words)
{
    Wafer__Site site = WAFER__SITE__INIT;
    Wafer__Pool pool = WAFER__POOL__INIT;
    Wafer__SlurmPool slurm = WAFER__SLURM_POOL__INIT;

    site.single_user = has(words, "personal");
    slurm.url = has(words, "url") ? (char *)"http://head" : NULL;
    slurm.ssh = has(words, "ssh") ? (char *)"login" : NULL;
    slurm.agent = has(words, "installed") ? (char *)"wafersim" : NULL;
    slurm.native = has(words, "native");
    slurm.share_run_dir = has(words, "shares");
    slurm.ckpt_in_run_dir = has(words, "ckpt");
    pool.slurm = &slurm;
    return pool_traits_of(&site, &pool);
}

static struct job_plan plan_of(const char *pool, const char *job)
{
    const struct pool_traits traits = traits_of(pool);
    Wafer__JobSpec spec = WAFER__JOB_SPEC__INIT;
    Wafer__Program program = WAFER__PROGRAM__INIT;
    Wafer__Batch script = WAFER__BATCH__INIT;
    Wafer__RetrySpec retry = WAFER__RETRY_SPEC__INIT;
    Wafer__CheckpointSpec checkpoint = WAFER__CHECKPOINT_SPEC__INIT;
    typeof(*program.snapshot) snapshot = { .bytes = 1 };
    const struct hosted_attempt attempt = {
        .spec = has(pool, "personal") ? &spec : NULL,
        .program = has(pool, "personal") ? &program : NULL,
        .systems = has(job, "nodes") ? 2 : 1,
        .continues = !has(job, "stops"),
        .is_protected = has(job, "protected"),
        .may_use_run_dir = !has(job, "protected"),
    };

    spec.program = &program;
    spec.retry = &retry;
    spec.checkpoint = &checkpoint;
    checkpoint.output_dir = has(job, "output_dir") ? (char *)"out" : NULL;
    retry.has_max = has(job, "no_retries");
    retry.max = 0;
    program.batch = has(job, "script") ? &script : NULL;
    program.snapshot = has(job, "snapshot") ? &snapshot : NULL;
    return plan_job(&traits, &attempt, !has(job, "obstacle"));
}

START_TEST(a_job_gets_the_plan_of_its_row)
{
    const struct job_plan plan = plan_of(rows[_i].pool, rows[_i].job);
    owned(free) char *found =
        text_format("%s%s%s%s%s%s", plan.has_real_slurm ? " real_slurm" : "",
                    plan.has_one_agent ? " one_agent" : "", plan.has_run_dir ? " run_dir" : "",
                    plan.has_outbox ? " outbox" : "", plan.has_inbox ? " inbox" : "",
                    plan.may_be_requeued ? " requeue" : "");

    ck_assert_str_eq(found, rows[_i].plan);
}
END_TEST

START_TEST(the_plan_says_why_a_job_may_keep_its_nodes)
{
    const char *found = plan_of(warnings[_i].pool, warnings[_i].job).keeps_nodes;

    if (warnings[_i].reason)
        ck_assert(found && has(found, warnings[_i].reason));
    else
        ck_assert_pstr_eq(found, NULL);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("job_plan");
    TCase *tcase = tcase_create("job_plan");

    tcase_add_loop_test(tcase, a_job_gets_the_plan_of_its_row, 0, ELEMENTS(rows));
    tcase_add_loop_test(tcase, the_plan_says_why_a_job_may_keep_its_nodes, 0, ELEMENTS(warnings));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
