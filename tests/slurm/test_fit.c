/* The rules for limits that slurm_policies.sh does not reach. Its user is Slurm's administrator. */
#include "base/memory.h"
#include "slurm/fit.h"
#include "slurm/limits.h"
#include "tap.h"

static const char cluster[] = "Welcome\n"
                              "partition|main|YES|N/A|NONE\n"
                              "partition|debug|NO|debug|00:10:00\n"
                              "partition|owned|NO|N/A|NONE\n"
                              "user|lab|10:00:00||||lab|||normal,long\n"
                              "user|lab|||||lab|owned|long|normal,long\n"
                              "user|grant|||||lab|||typed\n"
                              "account|lab||||cpu=9,gres/gpu=6\n"
                              "qos|normal|||||||\n"
                              "qos|debug|00:30:00|gres/gpu=1|||||\n"
                              "qos|long|5-00:00:00||||gres/gpu=4||\n"
                              "qos|over|02:00:00||||||OverPartQOS\n"
                              "qos|typed|||gres/gpu:a100=2,gres/gpu:t4=1,gres/gpumem=1||||\n";

static const struct {
    const char *partition, *account, *qos;
    uint32_t nodes, minutes, gpus;
} limits[] = {
    { NULL, NULL, NULL, 1, 600, 6 },     { NULL, NULL, NULL, 2, 600, 3 },
    { NULL, "LAB", "long", 1, 7200, 4 }, { "owned", NULL, NULL, 1, 7200, 4 },
    { "debug", NULL, "long", 2, 30, 1 }, { "debug", NULL, "over", 1, 120, 1 },
    { NULL, "grant", NULL, 1, 0, 2 },    { "other", "other", NULL, 1, 0, 0 },
};

START_TEST(limits_apply_in_the_order_of_slurm)
{
    const struct slurm_submission job = { .account = (char *)limits[_i].account,
                                          .qos = (char *)limits[_i].qos,
                                          .nodes = limits[_i].nodes,
                                          .gres = (char *)"gpu:a100:8" };
    const struct slurm_limits found = slurm_limits_of(cluster, limits[_i].partition, &job);

    ck_assert_int_eq(found.minutes, limits[_i].minutes);
    ck_assert_uint_eq(found.gpus, limits[_i].gpus);
}
END_TEST

/* Each job is pending with 3000 minutes and 8 GPUs, unless it asked for fewer. A maintenance begins
 * in 2990 minutes. */
static const struct {
    const char *reason, *option;
    struct slurm_asked asked;
    int minutes;
    const char *gres;
} objections[] = {
    { "Priority", NULL, { .minutes = 0 }, 3000, "gpu:8" },
    { "QOSMaxWallDurationPerJobLimit", NULL, { .minutes = 0 }, 2880, "gpu:8" },
    { "QOSMaxWallDurationPerJobLimit", "-t3000", { .minutes = 0 }, 3000, "gpu:8" },
    { "PartitionTimeLimit", NULL, { .minutes = 2990 }, 2990, "gpu:8" },
    { "AssocGrpGRESMinutes", NULL, { .minutes = 2990 }, 2990, "gpu:8" },
    { "QOSMaxGRESPerNode", NULL, { .ranks = 6 }, 3000, "gpu:6" },
    { "QOSMaxGRESPerNode", NULL, { .gpus = 4 }, 3000, "gpu:4" },
    { "QOSMaxGRESPerNode", "--gres=gpu:8", { .minutes = 0 }, 3000, "gpu:8" },
    { "QOSMaxGRESPerUser", NULL, { .minutes = 0 }, 3000, "gpu:8" }, /* other jobs may end */
    { "Reserved for maintenance", NULL, { .minutes = 0 }, 3000, "gpu:8" },
    { "Reserved for maintenance", NULL, { .minutes = 2990 }, 2990, "gpu:8" },
    { "Reserved for maintenance", NULL, { .minutes = 2999 }, 3000, "gpu:8" },
    { "Reserved for maintenance", NULL, { .takes_checkpoints = true }, 2691, "gpu:8" },
};

START_TEST(only_what_waferd_chose_is_reduced)
{
    char *option = (char *)objections[_i].option;
    const Wafer__SlurmPool config = { .gres = (char *)"gpu:8",
                                      .sbatch_options = &option,
                                      .n_sbatch_options = option != NULL };
    struct slurm_transport transport = { .config = &config,
                                         .limits = (char *)"maintenance|1\nmaintenance|180000" };
    struct slurm_batch batch = { .transport = &transport,
                                 .submission.nodes = 1,
                                 .asked = objections[_i].asked,
                                 .status.minutes = 3000 };

    slurm_status_describe(&batch.status, "PENDING", "", objections[_i].reason, NULL);
    fit_to_limits(&batch);
    fit_to_pending_reason(&batch, 600);
    ck_assert_int_eq(batch.submission.minutes, objections[_i].minutes);
    ck_assert_str_eq(batch.submission.gres, objections[_i].gres);
    free(batch.submission.gres);
}
END_TEST

START_TEST(a_pending_job_is_reduced_to_the_known_limit_at_once)
{
    const Wafer__SlurmPool config = { .gres = NULL };
    struct slurm_transport transport = { .config = &config, .limits = (char *)cluster };
    struct slurm_batch batch = { .transport = &transport,
                                 .submission.nodes = 1,
                                 .status.minutes = 10080 };

    slurm_status_describe(&batch.status, "PENDING", "", "AssocMaxWallDurationPerJobLimit", NULL);
    ck_assert(fit_to_pending_reason(&batch, 0));
    ck_assert_int_eq(batch.submission.minutes, 600);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *tcase = tcase_create("fit");

    tcase_add_loop_test(tcase, limits_apply_in_the_order_of_slurm, 0, ELEMENTS(limits));
    tcase_add_loop_test(tcase, only_what_waferd_chose_is_reduced, 0, ELEMENTS(objections));
    tcase_add_test(tcase, a_pending_job_is_reduced_to_the_known_limit_at_once);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
