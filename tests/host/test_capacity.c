#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "scratch.h"
#include "spool/capacity.h"
#include "tap.h"

enum { HOST_CPUS = 64, HOST_BYTES = 1000000 };

/* The contents of cpu.max and memory.max. NULL: the controller is not enabled. */
struct limits {
    const char *cpu, *memory;
};

static const struct {
    struct limits parent, own;
    struct capacity expected;
} trees[] = {
    { { NULL, NULL }, { NULL, NULL }, { HOST_CPUS, HOST_BYTES } },
    { { "max 100000", "max" }, { "max 100000", "max" }, { HOST_CPUS, HOST_BYTES } },
    { { NULL, NULL }, { "400000 100000", "4096" }, { 4, 4096 } },
    { { "200000 100000", "8192" }, { "max 100000", "max" }, { 2, 8192 } },
    { { "200000 100000", "8192" }, { "400000 100000", "4096" }, { 2, 4096 } },
    { { NULL, NULL }, { "125000 50000", NULL }, { 3, HOST_BYTES } },
    { { NULL, NULL }, { "1000 100000", NULL }, { 1, HOST_BYTES } },
    { { NULL, NULL }, { "9900000 100000", "2000000" }, { HOST_CPUS, HOST_BYTES } },
};

static void put_line(const char *directory, const char *name, const char *text)
{
    if (!text)
        return;
    owned(free) char *path = text_format("%s/%s", directory, name);
    FILE *file = fopen(path, "we");
    ck_assert(file && fprintf(file, "%s\n", text) > 0 && fclose(file) == 0);
}

/* Returns its path, which the caller frees. */
static char *make_cgroup(const char *parent, const char *name, struct limits limits)
{
    char *path = text_format("%s/%s", parent, name);

    ck_assert_int_eq(mkdir(path, 0700), 0);
    put_line(path, "cpu.max", limits.cpu);
    put_line(path, "memory.max", limits.memory);
    return path;
}

START_TEST(the_capacity_is_the_lowest_limit_of_a_cgroup_and_its_ancestors)
{
    owned(free) char *parent = make_cgroup(scratch, "lab.slice", trees[_i].parent);
    owned(free) char *own = make_cgroup(parent, "agent.service", trees[_i].own);
    struct capacity capacity = { HOST_CPUS, HOST_BYTES };

    capacity_limit(own, &capacity);
    ck_assert_uint_eq(capacity.cpus, trees[_i].expected.cpus);
    ck_assert_uint_eq(capacity.memory_bytes, trees[_i].expected.memory_bytes);
}
END_TEST

START_TEST(the_limits_of_the_agents_own_unit_do_not_count)
{
    owned(free) char *parent =
        make_cgroup(scratch, "lab.slice", (struct limits){ "100000 100000", "8192" });
    owned(free) char *unit = make_cgroup(parent, "agent.service", (struct limits){ NULL, "4096" });
    struct capacity capacity = capacity_detect(unit);

    ck_assert_uint_eq(capacity.cpus, 1);
    ck_assert_uint_eq(capacity.memory_bytes, 8192);
}
END_TEST

static const struct {
    const char *table, *quota, *memory;
    struct capacity expected;
} tables[] = {
    { "9:memory:/job\n4:cpu,cpuacct:/job\n1:name=systemd:/job\n", "150000", "4096", { 2, 4096 } },
    { "9:memory:/job\n4:cpuacct,cpu:/job\n", "-1", "9223372036854771712", { HOST_CPUS, 65536 } },
    { "9:memory:/docker/1f\n4:cpuset:/job\n", "150000", "4096", { HOST_CPUS, 65536 } },
    { "9:memory:/job\n4:cpu:/job\n0::/unified\n", "400000", "4096", { 3, 4096 } },
    { "0::/unified\n", "100000", "4096", { 3, 8192 } },
    { "\nnonsense\n1:cpu", "100000", "4096", { HOST_CPUS, HOST_BYTES } },
};

START_TEST(the_lowest_limit_of_both_cgroup_versions_counts)
{
    const struct limits none = { NULL, NULL };
    owned(free) char *cpus = make_cgroup(scratch, "cpu", none);
    owned(free) char *cpu = make_cgroup(cpus, "job", none);
    owned(free) char *memories = make_cgroup(scratch, "memory", none);
    owned(free) char *memory = make_cgroup(memories, "job", none);
    struct capacity capacity = { HOST_CPUS, HOST_BYTES };

    free(make_cgroup(scratch, "unified", (struct limits){ "300000 100000", "8192" }));
    put_line(cpu, "cpu.cfs_quota_us", tables[_i].quota);
    put_line(cpu, "cpu.cfs_period_us", "100000");
    put_line(memories, "memory.limit_in_bytes", "65536");
    put_line(memory, "memory.limit_in_bytes", tables[_i].memory);
    capacity_limit_by_table(tables[_i].table, scratch, &capacity);
    ck_assert_uint_eq(capacity.cpus, tables[_i].expected.cpus);
    ck_assert_uint_eq(capacity.memory_bytes, tables[_i].expected.memory_bytes);
}
END_TEST

static const struct {
    const char *variables[3];
    uint32_t cpus, mebibytes;
} allocations[] = {
    { { "SLURM_CPUS_ON_NODE=1", "SLURM_MEM_PER_NODE=500" }, 1, 500 },
    { { "SLURM_CPUS_ON_NODE=4", "SLURM_MEM_PER_CPU=100" }, 4, 400 },
    { { "SLURM_CPUS_ON_NODE=4", "SLURM_MEM_PER_GPU=300", "SLURM_GPUS_ON_NODE=2" }, 4, 600 },
    { { "SLURM_CPUS_ON_NODE=4", "SLURM_MEM_PER_NODE=0" }, 4, 1000 },
    { { "SLURM_CPUS_ON_NODE=128", "SLURM_MEM_PER_NODE=2000" }, HOST_CPUS, 1000 },
    { { "SLURM_JOB_ID=7", "SLURM_MEM_PER_NODE=500" }, HOST_CPUS, 1000 }, /* salloc's shell */
    { { "SLURM_CPUS_ON_NODE=-2" }, HOST_CPUS, 1000 },
};

START_TEST(a_slurm_allocation_limits_the_capacity)
{
    struct capacity capacity = { HOST_CPUS, UINT64_C(1000) << 20 };

    clearenv();
    for (size_t i = 0; i < 3 && allocations[_i].variables[i]; i++)
        putenv((char *)allocations[_i].variables[i]);
    capacity_limit_by_slurm(&capacity);
    ck_assert_uint_eq(capacity.cpus, allocations[_i].cpus);
    ck_assert_uint_eq(capacity.memory_bytes >> 20, allocations[_i].mebibytes);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("capacity");
    TCase *tcase = tcase_create("capacity");

    tcase_add_checked_fixture(tcase, scratch_make, scratch_remove);
    tcase_add_loop_test(tcase, the_capacity_is_the_lowest_limit_of_a_cgroup_and_its_ancestors, 0,
                        ELEMENTS(trees));
    tcase_add_test(tcase, the_limits_of_the_agents_own_unit_do_not_count);
    tcase_add_loop_test(tcase, the_lowest_limit_of_both_cgroup_versions_counts, 0,
                        ELEMENTS(tables));
    tcase_add_loop_test(tcase, a_slurm_allocation_limits_the_capacity, 0, ELEMENTS(allocations));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
