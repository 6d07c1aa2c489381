#include "exec/process/usage.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "exec/files/private_saves.h"
#include "exec/isolation/helpers.h"
#include "exec/output/job_log.h"
#include "exec/process/tasks.h"
#include "gpu/devices.h"
#include "io/system.h"
#include "model/message.h"
#include "model/series/load.h"
#include "model/trainer/default_launch.h"
#include "spool/gpus.h"
#include "spool/processes.h"
#include "spool/spool.h"

#define SAMPLE_US (10 * SECOND_US)
#define WALK_US   MINUTE_US
enum {
    BLOCK_BYTES = 512,
    WRITE_BYTES_PER_US = 4000, /* no program is assumed to fill a disk faster */
    IDLE_SAMPLES = 60,
    SCRATCH_REPORTS = 32,     /* walks while all jobs fill their scratch space */
    CPU_PERIOD_MS = 3000,     /* a shorter burst, as while modules load, is harmless */
    CPU_EXCESS_PERCENT = 175, /* of the reserved CPUs */
    BUSY_PERCENT = 10,        /* of one CPU or GPU; the threads of a waiting program use less */
    LOAD_PERIOD_MS = 3000,    /* the shortest of a point */
};

/* ---- processes ---- */

/* Fields 14 to 17 and 24 of proc_pid_stat(5). */
static void add_process(pid_t pid, uint64_t *cpu_ms, uint64_t *memory_bytes)
{
    owned(free) char *text = text_of_file("/proc/%d/stat", (int)pid);
    char *rest = strrchr(text, ')');

    for (int field = 2; rest && field <= 24; field++) {
        uint64_t value = strtoull(strsep(&rest, " "), NULL, 10);
        if (field >= 14 && field <= 17)
            *cpu_ms += value * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
        if (field == 24)
            *memory_bytes += value * (uint64_t)sysconf(_SC_PAGESIZE);
    }
}

static uint64_t cpu_ms_of(const struct rusage *times)
{
    return (uint64_t)((times->ru_utime.tv_sec + times->ru_stime.tv_sec) * 1000 +
                      (times->ru_utime.tv_usec + times->ru_stime.tv_usec) / 1000);
}

static void check_cgroup(struct usage *usage)
{
    const struct limits *limits = &usage->attempt->limits;
    owned(free) char *memory = text_of_file("%s/memory.events", limits->cgroup);
    owned(free) char *tasks = text_of_file("%s/pids.events", limits->cgroup);

    if (number_after(memory, "\noom ") && number_after(memory, "\noom_kill ")) {
        usage->excess = text_format(
            "the job exceeded its memory limit of %" PRIu64 " MiB; %s", limits->memory_bytes >> 20,
            limits->memory_bytes == usage->attempt->launch->memory_bytes ? "raise --mem"
                                                                         : "request more systems");
        usage->use.peak_memory_bytes = limits->memory_bytes;
    } else if (limits->tasks && number_after(tasks, "max ")) {
        usage->excess = text_format(
            "the job exceeded its limit of %" PRIu64 " processes and threads", limits->tasks);
    }
}

static void sample(struct usage *usage, int64_t now_us, bool has_processes)
{
    const char *cgroup = usage->attempt->limits.cgroup;
    Wafer__ResourceUse *use = &usage->use;
    uint64_t cpu_ms, memory_bytes = 0;
    struct rusage reaped;

    getrusage(RUSAGE_CHILDREN, &reaped);
    if (cgroup) {
        owned(free) char *cpu = text_of_file("%s/cpu.stat", cgroup);
        owned(free) char *memory = text_of_file("%s/memory.stat", cgroup);
        cpu_ms = number_after(cpu, "usage_usec ") / 1000;
        memory_bytes = number_after(memory, "anon ") + number_after(memory, "\nshmem ");
    } else {
        struct family family =
            has_processes ? processes_find_family() : (struct family){ .count = 0 };
        cpu_ms = cpu_ms_of(&reaped);
        for (size_t i = 1; i < family.count; i++)
            add_process(family.pids[i], &cpu_ms, &memory_bytes);
        free(family.pids);
    }
    use->run_ms = (uint64_t)(now_us - usage->started_us) / 1000;
    if (tasks_step_count() > use->srun_steps)
        SET(use, srun_steps, tasks_step_count());
    use->cpu_ms = max_u64(use->cpu_ms, cpu_ms);
    usage->load.next.memory_mib = (uint32_t)(memory_bytes >> 20);
    use->peak_memory_bytes =
        max_u64(use->peak_memory_bytes, max_u64(memory_bytes, (uint64_t)reaped.ru_maxrss << 10));
    if (cgroup && !usage->excess)
        check_cgroup(usage);
}

/* A cgroup also counts the supervisor, which hashes and copies checkpoints on several threads. */
static uint64_t program_cpu_ms(const struct usage *usage)
{
    struct rusage own;

    getrusage(RUSAGE_SELF, &own);
    uint64_t own_ms = usage->attempt->limits.cgroup ? cpu_ms_of(&own) : 0;
    return max_u64(usage->use.cpu_ms, own_ms) - own_ms;
}

/* A job that reserves no CPUs, as most GPU jobs do, has made no promise. */
char *usage_judge_cpus(struct usage *usage, uint64_t cpu_ms)
{
    const Wafer__RunLaunch *launch = usage->attempt->launch;
    uint32_t reserved = launch->start->has_cpus ? launch->start->cpus : launch->cpus;
    uint64_t period_ms = usage->use.run_ms - usage->cpus.run_ms;

    if (!reserved || usage->cpus.has_warned || period_ms < CPU_PERIOD_MS)
        return NULL;
    uint64_t percent = (max_u64(cpu_ms, usage->cpus.cpu_ms) - usage->cpus.cpu_ms) * 100 / period_ms;
    usage->cpus.run_ms = usage->use.run_ms;
    usage->cpus.cpu_ms = cpu_ms;
    usage->cpus.has_warned = percent > (uint64_t)reserved * CPU_EXCESS_PERCENT;
    if (!usage->cpus.has_warned)
        return NULL;
    return text_format("the job uses about %" PRIu64 " CPUs but has reserved %" PRIu32
                       ", which can slow other jobs; reserve more with --cpus-per-task, or limit "
                       "its threads, for example with OMP_NUM_THREADS",
                       (percent + 50) / 100, reserved);
}

void usage_note_work(struct usage *usage, uint64_t cpu_ms, int64_t now_us)
{
    uint64_t period_ms = usage->use.run_ms - usage->work.run_ms;

    if (cpu_ms * 100 > usage->work.cpu_ms * 100 + period_ms * BUSY_PERCENT)
        usage->busy_us = now_us;
    usage->work.run_ms = usage->use.run_ms;
    usage->work.cpu_ms = cpu_ms;
}

/* ---- files ---- */

/* Files below `directory` that are open but deleted, as tmpfile(3) makes them. The draft of a
 * revoked private save does not count. */
static uint64_t unlinked_bytes(const char *directory)
{
    struct family family = processes_find_family();
    struct map seen = { 0 };
    uint64_t bytes = 0;

    for (size_t i = 1; i < family.count; i++) {
        owned(free) char *path = text_format("/proc/%d/fd", (int)family.pids[i]);
        DIR *list = opendir(path);
        if (!list)
            continue;
        for (const struct dirent *entry; (entry = readdir(list));) {
            char target[PATH_MAX] = "";
            struct stat file;
            if (readlinkat(dirfd(list), entry->d_name, target, sizeof(target) - 1) < 0 ||
                strncmp(target, directory, strlen(directory)) != 0 ||
                path_is_within(target + strlen(directory), "/" PRIVATE_SAVES) ||
                fstatat(dirfd(list), entry->d_name, &file, 0) < 0 || file.st_nlink ||
                map_get(&seen, file.st_ino & INT64_MAX))
                continue;
            map_put(&seen, file.st_ino & INT64_MAX, &seen);
            bytes += (uint64_t)file.st_blocks * BLOCK_BYTES;
        }
        closedir(list);
    }
    map_done(&seen);
    free(family.pids);
    return bytes;
}

/* The job may use what the other jobs leave, and at least its share. Their last report may include
 * files that they have since deleted, so it counts only as far as the free space confirms it. */
static uint64_t scratch_limit_bytes(const struct usage *usage)
{
    const struct limits *limits = &usage->attempt->limits;
    uint64_t whole = limits->all_scratch_bytes + limits->scratch_floor_bytes;
    uint64_t taken = whole - min_u64(whole, usage->disk.free_bytes + usage->disk.used_bytes);
    uint64_t others = min_u64(min_u64(usage->disk.others_bytes, taken), limits->all_scratch_bytes);

    return max_u64(limits->scratch_bytes, limits->all_scratch_bytes - others);
}

/* The cache is Waferd's, so it does not count. Checkpoints count towards a quota once stored. */
static void measure_scratch(struct usage *usage)
{
    const struct attempt *attempt = usage->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    owned(free) char *temporary = text_format("%s/tmp", attempt->scratch_dir);
    uint64_t unlinked = unlinked_bytes(attempt->scratch_dir);
    uint64_t all = disk_usage_bytes(attempt->scratch_dir, "cache") + unlinked;
    uint64_t quota = start->has_quota_left_bytes ? start->quota_left_bytes : UINT64_MAX;
    uint64_t charged = start->has_quota_left_bytes ? disk_usage_bytes(temporary, "") + unlinked : 0;

    usage->disk.used_bytes = all;
    uint64_t limit = scratch_limit_bytes(usage);
    if (all > limit && private_saves_revoke(attempt)) { /* a plain run would have none */
        usage->disk.has_revoked_saves = true;
        usage->disk.room_bytes = 0; /* so that the next check measures again */
    } else if (all > limit && attempt->limits.all_scratch_bytes)
        usage->excess = text_format(
            "the host's jobs have reached their scratch limit of %" PRIu64
            " MiB (TMPDIR and WAFER_CKPT_DIR), and this job exceeded its share of %" PRIu64
            " MiB; keep fewer files, or request more systems",
            attempt->limits.all_scratch_bytes >> 20, attempt->limits.scratch_bytes >> 20);
    else if (all > limit)
        usage->excess = text_format(
            "the job exceeded its scratch limit of %" PRIu64
            " MiB (TMPDIR and WAFER_CKPT_DIR); request more systems, or write elsewhere",
            limit >> 20);
    else if (charged > quota)
        usage->excess = text_format("the job's TMPDIR exceeded the %" PRIu64
                                    " MiB that are left of its storage quota",
                                    quota >> 20);
    else
        usage->disk.room_bytes = limit - all < quota - charged ? limit - all : quota - charged;
}

/* A walk is expensive. It is needed only when the whole file system has grown by as much as the
 * job had left, or by so much that the other jobs need a new report. */
static void check_scratch(struct usage *usage, int64_t now_us)
{
    struct statvfs disk = { .f_bavail = 0 };

    statvfs(usage->attempt->scratch_dir, &disk);
    uint64_t free_bytes = disk_free_bytes(&disk);
    uint64_t growth = max_u64(usage->disk.free_bytes, free_bytes) - free_bytes;
    usage->disk.free_bytes = free_bytes;
    usage->disk.room_bytes = max_u64(usage->disk.room_bytes, growth) - growth;
    usage->disk.grown_bytes += growth;
    uint64_t step_bytes = usage->attempt->limits.all_scratch_bytes / SCRATCH_REPORTS;
    bool is_current =
        usage->disk.room_bytes && (!step_bytes || usage->disk.grown_bytes < step_bytes);
    if (now_us >= (is_current ? usage->disk.walk_us : usage->disk.rest_us)) {
        int64_t began_us = boottime_us();
        measure_scratch(usage);
        usage->disk.grown_bytes = 0;
        int64_t took_us = boottime_us() - began_us;
        usage->disk.rest_us = now_us + 4 * took_us;
        usage->disk.walk_us = now_us + WALK_US + 1000 * took_us;
    }
    int64_t safe_us = (int64_t)(usage->disk.room_bytes / WRITE_BYTES_PER_US);
    usage->disk.check_us = now_us + (safe_us < SAMPLE_US ? safe_us : SAMPLE_US);
}

void usage_set_others(struct usage *usage, uint64_t bytes)
{
    if (bytes > usage->disk.others_bytes)
        usage->disk.room_bytes -= min_u64(usage->disk.room_bytes, bytes - usage->disk.others_bytes);
    usage->disk.others_bytes = bytes;
    usage->disk.check_us = 0;
}

/* ---- the attempt ---- */

static void warn_of_requests(const struct attempt *attempt, struct job_log *job_log)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    const Wafer__Program *program = attempt->spec->program;
    owned(free) char *devices = gpus_visible(launch, 0, launch->n_systems);
    uint32_t gpus = *devices ? devices_count(devices) : launch->host_gpus;
    bool has_chosen_plain =
        program->launch == WAFER__PROGRAM__LAUNCH__plain && !default_launch_is_used(program);

    if (!has_chosen_plain && gpus > attempt->local_ranks)
        job_log_warn(job_log,
                     "the job holds %" PRIu32 " GPUs on this host but starts %" PRIu32
                     " rank%s; --ranks-per-system gpu starts one for each GPU",
                     gpus, attempt->local_ranks, attempt->local_ranks == 1 ? "" : "s");
    if (!attempt->limits.cgroup && (program->memory || program->cpus_per_task))
        job_log_warn(job_log, "this host does not enforce --mem and --cpus-per-task, because it "
                              "lacks systemd or cgroup v2");
    if (attempt->limits.cgroup && launch->memory_bytes > attempt->limits.memory_bytes)
        job_log_warn(job_log,
                     "the job requested %" PRIu64
                     " MiB of memory, but the share of its systems is %" PRIu64
                     " MiB; request more systems",
                     launch->memory_bytes >> 20, attempt->limits.memory_bytes >> 20);
}

static void warn_of_crowded_gpus(const Wafer__RunLaunch *launch, struct job_log *job_log)
{
    for (size_t i = 0; i < launch->n_systems; i++) {
        const Wafer__Gpu *gpu = launch->systems[i]->gpu;
        if (gpu && gpu->crowded)
            job_log_warn(job_log,
                         "%" PRIu64 " of the %" PRIu64 " MiB of GPU %" PRIu32
                         " are in use by no listed process, so the job may have less memory",
                         gpu->unowned_mib, gpu->total_mib, gpu->index);
    }
}

void usage_start(struct usage *usage, const struct attempt *attempt, struct job_log *job_log)
{
    int64_t now_us = boottime_us();

    *usage = (struct usage){ .attempt = attempt,
                             .job_log = job_log,
                             .use = WAFER__RESOURCE_USE__INIT,
                             .started_us = now_us,
                             .load.next = WAFER__SAMPLES__LOAD__INIT,
                             .disk.others_bytes = usage->disk.others_bytes,
                             .sample_us = now_us + SECOND_US / 2 };
    if (attempt->limits.memory_bytes)
        SET(&usage->use, memory_limit_bytes, attempt->limits.memory_bytes);
    warn_of_requests(attempt, job_log);
    warn_of_crowded_gpus(attempt->launch, job_log);
}

void usage_tick(struct usage *usage, int64_t now_us)
{
    int64_t age_us = now_us - usage->started_us;

    if (now_us >= usage->sample_us) {
        sample(usage, now_us, true);
        uint64_t cpu_ms = program_cpu_ms(usage);
        usage_note_work(usage, cpu_ms, now_us);
        owned(free) char *warning = usage_judge_cpus(usage, cpu_ms);
        if (warning)
            job_log_warn(usage->job_log, "%s", warning);
        usage->sample_us = now_us + (age_us < SAMPLE_US ? age_us : SAMPLE_US);
    }
    if (usage->attempt->limits.scratch_bytes && !usage->excess && now_us >= usage->disk.check_us)
        check_scratch(usage, now_us);
}

bool usage_take_load(struct usage *usage, Wafer__Samples__Load *ret)
{
    uint64_t period_ms = usage->use.run_ms - usage->load.run_ms;

    if (period_ms < LOAD_PERIOD_MS)
        return false;
    const Wafer__RunLaunch *launch = usage->attempt->launch;
    uint64_t cpu_ms = max_u64(program_cpu_ms(usage), usage->load.cpu_ms);
    *ret = usage->load.next;
    ret->time_us = launch_time_us(launch);
    ret->attempt = launch->start->attempt;
    ret->host = launch->start->gang ? launch->start->gang->member : 0;
    ret->period_ms = (uint32_t)period_ms;
    ret->cpu_percent =
        (uint32_t)(((cpu_ms - usage->load.cpu_ms) * 100 + period_ms / 2) / period_ms);
    if (boottime_us() - usage->load.gpu_us > 3 * SAMPLE_US) { /* the GPUs no longer answer */
        UNSET(ret, gpu_percent);
        UNSET(ret, gpu_memory_mib);
        load_clear_gpus(ret);
    }
    usage->load.run_ms = usage->use.run_ms;
    usage->load.cpu_ms = cpu_ms;
    return true;
}

int64_t usage_due_us(const struct usage *usage)
{
    bool checks_first =
        usage->attempt->limits.scratch_bytes && usage->disk.check_us < usage->sample_us;

    return checks_first ? usage->disk.check_us : usage->sample_us;
}

void usage_finish(struct usage *usage)
{
    if (usage->started_us)
        sample(usage, boottime_us(), false);
    usage->load.run_ms = usage->use.run_ms; /* that sample has no memory, so it gives no point */
}

/* The load of the busiest GPU. A GPU without a sample counts as busy. */
static uint64_t highest_load(const struct usage *usage, Wafer__Gpu *const *gpus, size_t count)
{
    uint64_t highest = count < usage->attempt->launch->n_systems ? GPU_FULL_PERCENT : 0;

    for (size_t i = 0; i < count; i++)
        highest = max_u64(highest, gpus[i]->has_percent && !gpus[i]->missing ? gpus[i]->percent
                                                                             : GPU_FULL_PERCENT);
    return highest;
}

static bool own_gpu_mib(const struct usage *usage, const Wafer__Gpu *gpu, uint64_t *ret_mib)
{
    const Wafer__RunLaunch *launch = usage->attempt->launch;
    const Wafer__Gpu *before = NULL;

    for (size_t i = 0; i < launch->n_systems; i++)
        if (launch->systems[i]->gpu && strcmp(launch->systems[i]->gpu->uuid, gpu->uuid) == 0)
            before = launch->systems[i]->gpu;
    return gpus_job_mib(gpu, before, ret_mib);
}

/* A point has either all GPUs or none, because their positions in the list identify them. */
static void describe_each_gpu(struct usage *usage, Wafer__Gpu *const *gpus, size_t count)
{
    Wafer__Samples__Load *load = &usage->load.next;
    uint64_t capacity_mib = 0, used_mib;

    load_clear_gpus(load);
    for (size_t i = 0; i < count; i++)
        capacity_mib = max_u64(capacity_mib, gpus[i]->total_mib);
    if (!capacity_mib)
        return;
    SET(load, gpu_capacity_mib, (uint32_t)capacity_mib);
    for (size_t i = 0; i < count && count > 1 && count <= LOAD_GPUS_MAX; i++)
        if (gpus[i]->has_percent && own_gpu_mib(usage, gpus[i], &used_mib))
            load_add_gpu(load, gpus[i]->percent,
                         (used_mib * 100 + capacity_mib / 2) / capacity_mib);
    if (load->gpu_count < count)
        load_clear_gpus(load);
}

void usage_add_gpus(struct usage *usage, Wafer__Gpu *const *gpus, size_t count,
                    struct job_log *job_log)
{
    Wafer__ResourceUse *use = &usage->use;
    Wafer__Samples__Load *load = &usage->load.next;
    uint64_t measured = 0, percent_sum = 0;
    size_t idle = 0;

    UNSET(load, gpu_percent);
    UNSET(load, gpu_memory_mib);
    for (size_t i = 0; i < count; i++) {
        measured += gpus[i]->has_percent != 0;
        percent_sum += gpus[i]->percent;
        if (gpus[i]->percent > BUSY_PERCENT)
            usage->busy_us = boottime_us();
        uint64_t used_mib;
        if (!own_gpu_mib(usage, gpus[i], &used_mib))
            continue;
        SET(load, gpu_memory_mib, (uint32_t)max_u64(load->gpu_memory_mib, used_mib));
        SET(use, peak_gpu_memory_bytes, max_u64(use->peak_gpu_memory_bytes, used_mib << 20));
        idle += used_mib < GPUS_CONTEXT_MIB;
    }
    if (measured)
        SET(load, gpu_percent, (uint32_t)(percent_sum / measured));
    usage->load.gpu_us = boottime_us();
    describe_each_gpu(usage, gpus, count);
    gpu_peaks_add(&usage->peaks, highest_load(usage, gpus, count), usage->load.gpu_us);
    usage->gpu_samples += measured;
    usage->gpu_percent_sum += percent_sum;
    if (usage->gpu_samples)
        SET(use, gpu_percent, (uint32_t)(usage->gpu_percent_sum / usage->gpu_samples));
    usage->idle_samples = idle ? usage->idle_samples + 1 : 0;
    if (usage->idle_samples == IDLE_SAMPLES)
        job_log_warn(job_log, "no process uses %zu of the job's %zu GPUs on this host%s", idle,
                     count,
                     job_log->attempt->launch->in_slurm
                         ? "; request fewer with --gpus, or run 'wafer up --native', after which a "
                           "program gets one GPU for each rank"
                         : "");
}

void usage_list_crowded_gpus(const struct usage *usage, Wafer__RunStatus *status)
{
    for (size_t i = 0; usage->lacked_gpu_memory && i < usage->attempt->launch->n_systems; i++) {
        Wafer__Gpu *gpu = usage->attempt->launch->systems[i]->gpu;
        if (gpu && gpu->crowded)
            MESSAGE_APPEND(status, crowded_gpus, gpu);
    }
}
