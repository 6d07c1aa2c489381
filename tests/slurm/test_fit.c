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
    slurm_batch_done(&batch);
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

static const char nodes[] = "nodes|main*|(null)|gpu:rtx:4(S:0,1),tmp:1T|n[1-3]\n"
                            "nodes|main*|(null)|gpu:v100:2|n[4-5]\n"
                            "nodes|other|(null)|gpu:l40s:8(S:0,1),tmp:1T|n6\n"
                            "nodes|cpu|(null)|(null)|n7\n";

/* The pool has the gres gpu:rtx:4,nic:1 and the default partition. */
static const struct {
    const char *wishes[WISHES], *option;
    uint32_t nodes, gpus;
    const char *gres, *exclude, *refusal, *partition, *constraint;
} choices[] = {
    { { NULL }, NULL, 4, 1, .gres = "gpu:rtx:1,nic:1" },
    { { [WISH_GPU_TYPE] = "rtx" }, NULL, 3, 4, .gres = "gpu:rtx:4,nic:1" },
    { { [WISH_GPU_TYPE] = "v100" }, NULL, 2, 2, .gres = "gpu:v100:2,nic:1" },
    { { [WISH_GPU_TYPE] = "v100" }, NULL, 3, 1, .gres = "gpu:v100:1,nic:1" },
    { { [WISH_GPU_TYPE] = "l40s" }, NULL, 1, 1, .gres = "gpu:l40s:1,nic:1" },
    { { [WISH_GPU_TYPE] = "v100" }, "-Cfast", 1, 1, .gres = "gpu:v100:1,nic:1" },
    { { [WISH_GPU_TYPE] = "v100" },
      "--gres=gpu:1",
      1,
      1,
      .gres = "gpu:v100:1,nic:1",
      .refusal = "--gres" },
    { { [WISH_GPU_TYPE] = "v100" }, "--gres=gpu:v100:1", 1, 1, .gres = "gpu:v100:1,nic:1" },
    { { [WISH_EXCLUDE] = "n2,far7" }, NULL, 1, 1, .gres = "gpu:rtx:1,nic:1", "n2" },
    { { [WISH_EXCLUDE] = "far7" }, NULL, 1, 1, .gres = "gpu:rtx:1,nic:1" },
    { { [WISH_EXCLUDE] = "n2" }, "--exclude=n1", 1, 1, .gres = "gpu:rtx:1,nic:1", "n1,n2" },
    { { [WISH_EXCLUDE] = "n2" }, "-x./bad", 1, 1, .gres = "gpu:rtx:1,nic:1", "n2", "--exclude" },
    { { [WISH_GPU_TYPE] = "v100", [WISH_EXCLUDE] = "n4" },
      NULL,
      2,
      1,
      .gres = "gpu:v100:1,nic:1",
      "n4" },
    { { [WISH_GPU_TYPE] = "v100" }, "-xn1", 1, 1, .gres = "gpu:v100:1,nic:1" },
    { { [WISH_NODELIST] = "n2" },
      "-wn1",
      1,
      1,
      .gres = "gpu:rtx:1,nic:1",
      .refusal = "--nodelist" },
    { { [WISH_CONSTRAINT] = "a|b" }, NULL, 1, 1, .gres = "gpu:rtx:1,nic:1", .constraint = "a|b" },
    { { [WISH_CONSTRAINT] = "a|b" },
      "-Cib",
      1,
      1,
      .gres = "gpu:rtx:1,nic:1",
      .constraint = "ib&(a|b)" },
    { { [WISH_CONSTRAINT] = "[a|b]" },
      "-Cib",
      1,
      1,
      .gres = "gpu:rtx:1,nic:1",
      .constraint = "ib&[a|b]" },
    { { [WISH_PARTITION] = "other" }, NULL, 1, 1, .gres = "gpu:1", .partition = "other" },
    { { [WISH_PARTITION] = "other" }, NULL, 1, 0, .gres = "gpu:8", .partition = "other" },
    { { [WISH_PARTITION] = "cpu", [WISH_EXCLUDE] = "n7" },
      NULL,
      1,
      0,
      .gres = NULL,
      "n7",
      .partition = "cpu" },
    { { [WISH_PARTITION] = "other,main" }, NULL, 1, 1, .gres = "gpu:rtx:1,nic:1" },
    { { [WISH_PARTITION] = "absent" }, NULL, 1, 1, .gres = "gpu:rtx:1,nic:1" },
};

START_TEST(slurm_gets_the_wishes_that_the_pool_allows)
{
    char *option = (char *)choices[_i].option;
    const Wafer__SlurmPool config = { .gres = (char *)"gpu:rtx:4,nic:1",
                                      .sbatch_options = &option,
                                      .n_sbatch_options = option != NULL };
    struct slurm_transport transport = { .config = &config, .limits = (char *)nodes };
    struct slurm_batch batch = { .transport = &transport,
                                 .agents.pool = "cluster",
                                 .submission.nodes = choices[_i].nodes,
                                 .asked.gpus = choices[_i].gpus };

    for (size_t i = 0; i < WISHES; i++)
        batch.wishes[i] = text_copy(choices[_i].wishes[i]);
    fit_to_limits(&batch);
    ck_assert_pstr_eq(batch.submission.gres, choices[_i].gres);
    ck_assert_pstr_eq(batch.submission.exclude, choices[_i].exclude);
    ck_assert_pstr_eq(batch.submission.partition, choices[_i].partition);
    ck_assert_pstr_eq(batch.submission.constraint, choices[_i].constraint);
    if (choices[_i].refusal)
        ck_assert_ptr_nonnull(strstr(batch.refusal ?: "", choices[_i].refusal));
    else
        ck_assert_pstr_eq(batch.refusal, NULL);
    slurm_batch_done(&batch);
}
END_TEST

/* The refused job has the account lab, and the default QOS and partition. */
static const struct {
    bool is_shared;
    const char *limit, *account, *qos, *partition;
} submit_limits[] = {
    { true, "QOSMaxSubmitJobPerUserLimit", "grant", NULL, NULL },
    { false, "QOSMaxSubmitJobPerUserLimit", "lab", "long", NULL },
    { false, "QOSMaxSubmitJobPerUserLimit", "lab", NULL, "debug" },
    { false, "MaxSubmitJobsPerAccount", "grant", NULL, NULL },
    { true, "AssocMaxSubmitJobLimit", "LAB", "long", "debug" },
    { false, "AssocMaxSubmitJobLimit", "grant", NULL, NULL },
};

START_TEST(only_a_job_under_the_same_submit_limit_is_in_the_way)
{
    const Wafer__SlurmPool config = WAFER__SLURM_POOL__INIT;
    struct slurm_transport transport = { .config = &config };
    struct slurm_batch refused = { &transport, .submission.account = (char *)"lab" };
    const struct slurm_batch other = {
        &transport, .submission = { .account = (char *)submit_limits[_i].account,
                                    .qos = (char *)submit_limits[_i].qos,
                                    .partition = (char *)submit_limits[_i].partition }
    };

    snprintf(refused.status.text, sizeof(refused.status.text), "sbatch: error: %s",
             submit_limits[_i].limit);
    ck_assert(fit_shares_submit_limit(&refused, &other) == submit_limits[_i].is_shared);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *tcase = tcase_create("fit");

    tcase_add_loop_test(tcase, limits_apply_in_the_order_of_slurm, 0, ELEMENTS(limits));
    tcase_add_loop_test(tcase, only_what_waferd_chose_is_reduced, 0, ELEMENTS(objections));
    tcase_add_test(tcase, a_pending_job_is_reduced_to_the_known_limit_at_once);
    tcase_add_loop_test(tcase, slurm_gets_the_wishes_that_the_pool_allows, 0, ELEMENTS(choices));
    tcase_add_loop_test(tcase, only_a_job_under_the_same_submit_limit_is_in_the_way, 0,
                        ELEMENTS(submit_limits));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
