#include "model/trainer/fallback_size.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/program_resources.h"
#include "model/trainer/default_launch.h"
#include "tap.h"

#define COMMAND(keys) "program: {command: [t], " keys "}"
#define SCRIPT(keys, batch, env)                                                                   \
    "program: {script: '#!/bin/sh', launch: plain, " keys " batch: {" batch "}, env: {" env "}}"
#define TWO_GPUS SCRIPT("", "systems_per_node: 2", "SLURM_GPUS_ON_NODE: '2'")

/* `size` is "SYSTEMS/MINIMUM x RANKS_PER_SYSTEM, GPUS", and for a script also its node's GPUs. */
static const struct {
    const char *systems, *program, *fallback;
    uint32_t first_gpus, gpus;
    const char *size;
} jobs[] = {
    { "1", COMMAND(""), "keep: same_gpus", 1, 4, "1/1 x 1, 1" },
    { "2", COMMAND(""), "keep: same_gpus", 1, 4, "1/1 x 2, 2" },
    { "6", COMMAND(""), "keep: same_gpus", 1, 4, "2/2 x 3, 6" },
    { "5", COMMAND(""), "keep: same_gpus", 1, 4, "5/5 x 1, 5" },
    { "2", COMMAND(""), "keep: same_nodes", 1, 4, "2/2 x 1, 2" },
    { "2", COMMAND("ranks_per_system: 3"), "keep: same_gpus", 1, 4, "1/1 x 6, 2" },
    { "1", COMMAND("ranks_per_system: 2, gpus_per_system: 2"), "keep: same_gpus", 8, 1,
      "2/2 x 1, 2" },
    /* Its nodes are too large for the other pool. */
    { "1", COMMAND("ranks_per_system: 8"), "keep: same_nodes", 8, 4, "2/2 x 4, 8" },
    { "{count: 2, min: 1}", COMMAND("ranks_per_system: 4"), "keep: same_gpus", 4, 1, "8/4 x 1, 8" },
    { "1", COMMAND(""), "keep: same_gpus", 8, 4,
      "8 GPUs and 1 rank cannot be spread evenly over systems with 4 GPUs" },
    { "2", COMMAND(""), "keep: same_gpus", 1, 0, "2/2 x 1, 0" },
    { "2", COMMAND(""), "keep: same_gpus", 0, 4, "2/2 x 1, 8" },

    { "1", COMMAND(""), "gpus: 8", 0, 1, "8/8 x 1, 8" },
    { "1", COMMAND(""), "gpus: 8", 0, 4, "2/2 x 4, 8" },
    { "1", COMMAND(""), "gpus: 4, systems: 2", 0, 4, "2/2 x 2, 4" },
    { "1", COMMAND(""), "gpus: 4, program: {ranks_per_system: 1}", 0, 4, "1/1 x 1, 4" },
    { "4", COMMAND("gpus_per_system: 1"), "systems: 2", 4, 8, "2/2 x 1, 16" },
    { "1", COMMAND(""), "gpus: 8, systems: 1", 0, 4,
      "8 GPUs and 8 ranks cannot be spread evenly over 1 system with 4 GPUs" },
    { "1", COMMAND(""), "gpus: 2", 1, 0, "its systems have no GPUs" },

    { "2", TWO_GPUS, "keep: same_nodes", 1, 4, "1/1 x 2, 2; 2" },
    { "4", TWO_GPUS, "keep: same_nodes", 1, 4, "2/2 x 2, 4; 2" },
    { "4", TWO_GPUS, "keep: same_gpus", 1, 4, "1/1 x 4, 4; 4" },
    { "2", TWO_GPUS, "gpus: 8", 1, 4, "2/2 x 4, 8; 4" },
    { "2",
      SCRIPT("ranks_per_system: 4,", "", "SLURM_GPUS_ON_NODE: '4', SLURM_NTASKS_PER_NODE: '4'"),
      "keep: same_nodes", 8, 1, "8/8 x 1, 8; 4" },
    { "1", SCRIPT("ranks_per_system: 8,", "", "SLURM_GPUS_ON_NODE: '8'"), "keep: same_nodes", 8, 4,
      "8 GPUs and 8 ranks cannot be spread evenly over 1 system with 4 GPUs" },
    { "{count: 8, min: 1}",
      SCRIPT("", "exclusive: true, systems_per_node: 8", "SLURM_GPUS_ON_NODE: '8'"),
      "keep: same_nodes", 1, 4, "1/1 x 4, 4; 4" },
    { "1", SCRIPT("", "", ""), "gpus: 4", 0, 1, "4/4 x 1, 4; 4" },
};

static char *describe(const Wafer__JobSpec *spec, uint32_t gpus)
{
    const Wafer__Program *program = spec->program;
    const char *node_gpus = program_variable(program, "SLURM_GPUS_ON_NODE");
    uint32_t count = spec->systems->count;

    return text_format("%u/%u x %u, %u%s%s", count,
                       spec->systems->has_min ? spec->systems->min : count,
                       program->ranks_per_system ?: 1, job_gpu_count(spec, count, gpus),
                       node_gpus ? "; " : "", node_gpus ?: "");
}

START_TEST(a_job_gets_its_size_in_the_fallback_pool)
{
    owned(free) char *text = text_format(
        "{apiVersion: wafer/v1, kind: Job, name: a, systems: %s, %s, fallback: {pool: b, %s}}",
        jobs[_i].systems, jobs[_i].program, jobs[_i].fallback);
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec;
    struct diag diag;

    ck_assert_msg(job_spec_read(text, strlen(text), NULL, &spec, &errors) == 0, "%s",
                  errors.count ? errors.items[0].text : "");
    ck_assert(fallback_has_size(spec));
    int r = fallback_size_apply(spec, jobs[_i].first_gpus, jobs[_i].gpus, &diag);
    owned(free) char *size = r < 0 ? text_copy(diag.text) : describe(spec, jobs[_i].gpus);
    ck_assert_str_eq(size, jobs[_i].size);
    wafer__job_spec__free_unpacked(spec, NULL);
    bind_errors_done(&errors);
}
END_TEST

START_TEST(one_process_takes_a_whole_native_node_only_if_its_user_chose_plain)
{
    const char *text = "{apiVersion: wafer/v1, kind: Job, name: a, " COMMAND("launch: plain") "}";
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec;

    ck_assert_int_eq(job_spec_read(text, strlen(text), NULL, &spec, &errors), 0);
    ck_assert_uint_eq(job_native_gpus(spec, "cluster"), 0);
    default_launch_set(spec->program, false);
    ck_assert_uint_eq(job_native_gpus(spec, "cluster"), 1);
    wafer__job_spec__free_unpacked(spec, NULL);
    bind_errors_done(&errors);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fallback_size");
    TCase *tcase = tcase_create("fallback_size");

    tcase_add_loop_test(tcase, a_job_gets_its_size_in_the_fallback_pool, 0, ELEMENTS(jobs));
    tcase_add_test(tcase, one_process_takes_a_whole_native_node_only_if_its_user_chose_plain);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
