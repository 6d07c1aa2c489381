/* usage — measures what the program uses, and notices when it exceeds a limit. */
#ifndef WAFERD_EXEC_PROCESS_USAGE_H
#define WAFERD_EXEC_PROCESS_USAGE_H

#include "exec/output/job_log.h"
#include "model/series/gpu_peaks.h"
#include "series.pb-c.h"

struct usage {
    const struct attempt *attempt;
    struct job_log *job_log;
    Wafer__ResourceUse use;
    int64_t started_us, sample_us; /* 0 before the start; when the next sample is due */
    int64_t busy_us;               /* when a sample last showed work on a CPU or GPU; or 0 */
    uint64_t gpu_samples, gpu_percent_sum, idle_samples;
    struct gpu_peaks peaks;
    bool lacked_gpu_memory; /* the program has failed with such a message */
    struct {
        uint64_t run_ms, cpu_ms; /* of the program, when the current period began */
        bool has_warned;
    } cpus;
    struct {
        uint64_t run_ms, cpu_ms; /* of the program, when the current period began */
    } work;
    struct {
        Wafer__Samples__Load next; /* has the latest sample of the GPUs and of the memory */
        uint64_t run_ms, cpu_ms;   /* of the program, when the period of `next` began */
        int64_t gpu_us;            /* when the GPUs were sampled */
    } load;
    struct {
        int64_t check_us, walk_us, rest_us; /* the next check; the latest and earliest next walk */
        uint64_t free_bytes, room_bytes;    /* of the file system; at least left to the job */
        uint64_t used_bytes, others_bytes;  /* by this job at the last walk; by the other jobs */
        uint64_t grown_bytes;               /* the growth of the file system since that walk */
        bool has_revoked_saves;             /* the private ones, to stay within the limit */
    } disk;
    char *excess; /* the limit that was exceeded, as a sentence */
};

/* Also warns of requests that this host does not meet. */
void usage_start(struct usage *usage, const struct attempt *attempt, struct job_log *job_log);
/* The agent has reported the scratch space that the other jobs of the host use. */
void usage_set_others(struct usage *usage, uint64_t bytes);
/* Take the samples that are due. */
void usage_tick(struct usage *usage, int64_t now_us);
/* Give `cpu_ms`, the program's CPU time as of `use.run_ms`. Returns a warning, once, if it has
 * lately used far more CPUs than the job has reserved; otherwise NULL. The caller frees it. */
char *usage_judge_cpus(struct usage *usage, uint64_t cpu_ms);
/* Give the same `cpu_ms`. Sets `busy_us` if the program has lately computed. */
void usage_note_work(struct usage *usage, uint64_t cpu_ms, int64_t now_us);
/* Give the load since the last point, if usage_tick() has taken a sample since then. A program has
 * none in its first 3 s, so a short job stores nothing. */
bool usage_take_load(struct usage *usage, Wafer__Samples__Load *ret);
/* When usage_tick() next has something to do: in at most 10 s. */
int64_t usage_due_us(const struct usage *usage);
/* After the last process was reaped. */
void usage_finish(struct usage *usage);
void usage_add_gpus(struct usage *usage, Wafer__Gpu *const *gpus, size_t count,
                    struct job_log *job_log);
/* Set `crowded_gpus`. The caller frees only that array. */
void usage_list_crowded_gpus(const struct usage *usage, Wafer__RunStatus *status);

#endif
