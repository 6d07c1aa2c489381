/* trace — the jobs of a recorded workload, as a replay takes them.
 *
 * Formats, plain or gzip, told apart by what is in them
 *   SWF    the Standard Workload Format of the Parallel Workloads Archive: 18 columns, `;` begins a
 *          comment; systems are column 8 (requested), else 5
 *   table  CSV or sacct output with a header; columns are found by name (trace_table.c)
 *
 * Reading rules, those of the published simulations of these logs
 *   - a job that needs no system, ran for no time, asked for no time or came before 0 is left
 *     out; a log without any request takes the run as every request
 *   - who ran longer than asked is cut at the request
 *   - a row that repeats another counts once, and the parts of a preempted SWF job are one job
 *   - order: submission, then the log's
 * What is left out is counted by cause, with the first line of each; trace_changes.h counts the rest.
 *
 * Units      whole seconds (`_s`), as in the log; of a table since its first job
 * Errors     0, or a negative errno with the reason in `diag`
 * Ownership  the trace is the caller's: trace_done() */
#ifndef WAFERD_REPLAY_TRACE_H
#define WAFERD_REPLAY_TRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/diag.h"

struct trace_job {
    uint64_t id; /* as in the log; without a numeric ID, its line */
    int64_t submit_s, run_s, request_s;
    uint32_t systems;
    uint32_t width;      /* >= systems: what the machine must have; the log may say more */
    uint32_t user;       /* as in the log; 0: not said */
    uint32_t queue;      /* as in the log, or of `queues` from 1; 0: not said */
    uint32_t memory_mib; /* that all its systems asked for; 0: not said */
    uint32_t project;    /* as in the log, or an index in `labels` from 1; 0: unknown */
    uint32_t qos;        /* an index in `labels` from 1; 0: unknown */
    bool lacks_limit;    /* the log has none, so request_s is the run time */
    uint32_t delay_s;    /* from its submission to Eligible; only with `uses_states` */
    uint32_t wait_s;     /* from its submission to its recorded start, if `has_wait` */
    bool has_wait;
    bool is_running;            /* when the trace was exported */
    uint32_t cpus;              /* of the whole job; 0: unknown */
    uint64_t host_memory_bytes; /* likewise */
    uint64_t id_hash;           /* of the ID as it is written; 0: the row has none */
    uint64_t line;
};

enum trace_change_kind { TRACE_REPEATED, TRACE_CONTINUED, TRACE_SHORTENED, TRACE_CHANGE_KINDS };

/* Rows of one job that the reader has merged or shortened. */
struct trace_change {
    enum trace_change_kind kind;
    uint64_t rows, line; /* the first */
    int64_t submit_s;    /* of the job */
    double system_s;     /* that was merged or removed */
};

enum trace_cause {
    TRACE_MALFORMED, /* no job: columns are missing, or a number is none or out of range */
    TRACE_NO_SYSTEMS,
    TRACE_NO_RUN,
    TRACE_NO_REQUEST,
    TRACE_NO_SUBMIT,
    TRACE_PARTIAL, /* SWF: one execution of a job that also has a summary line */
    TRACE_NOT_ENDED, /* this and the next only with `uses_states` */
    TRACE_NOT_ELIGIBLE,
    TRACE_CAUSES,
};

struct trace_omission {
    uint64_t count;
    uint64_t line;    /* the first */
    char text[64];    /* its beginning */
    char reason[160]; /* what is invalid in it; may be empty */
};

/* What the trace counts as one system. */
enum trace_unit { TRACE_UNIT_UNKNOWN, TRACE_UNIT_NODE, TRACE_UNIT_GPU };

struct trace_options {
    bool per_gpu;   /* each GPU is a system */
    bool is_strict; /* a malformed line is an error of trace_load() */
    /* Read Eligible, and leave out a job of a table if that is unknown or the job has not ended. */
    bool uses_states;
    size_t jobs_max; /* 0: there is no limit */
};

struct trace {
    struct trace_options options;
    struct trace_job *jobs;
    size_t count, capacity;
    bool has_requests; /* some job of the log asked for a time */
    uint32_t machine;  /* systems of the machine that the log is of; 0: not said */
    int64_t origin_s;  /* the Unix time at which submit_s is 0; 0: not said */
    char *zone;        /* the time zone of its site; NULL: its clock is UTC */
    bool is_table;
    enum trace_unit unit;
    bool ignores_gpus; /* the unit is a node, but AllocTRES gives some job's GPUs */
    bool has_cpus, has_memory; /* a table has a column for it, or some SWF job has a value */
    bool has_steps;    /* rows were ignored as Slurm job steps */
    struct trace_omission omissions[TRACE_CAUSES];
    struct trace_change *changes;
    size_t change_count, change_capacity;
    char **queues; /* names, where the log has names; of number 1 and on */
    size_t queue_count, queue_capacity;
    char **users; /* likewise */
    size_t user_count, user_capacity;
    char **labels; /* the names of Slurm accounts and QOS */
    size_t label_count, label_capacity;
};

/* Read all of the file; `name` is for messages.
 * -EBADMSG  it is cut short or damaged, or nothing that this reads
 * -ERANGE   together its jobs run for longer than can be counted */
int trace_read(int fd, const char *name, struct trace *ret, struct diag *diag);
/* The same, with options.
 * -EBADMSG  also with `per_gpu`, if the trace has no column for GPUs
 * -E2BIG    it has more than `jobs_max` jobs */
int trace_read_with(int fd, const char *name, const struct trace_options *options, struct trace *ret,
                    struct diag *diag);
/* Read the file that a command line names; "-" is standard input. A trace without a usable job is
 * an error. Returns 0 or an exit code, which is EX_USAGE only for more than `jobs_max` jobs. */
int trace_load(const char *path, const struct trace_options *options, struct trace *ret,
               struct diag *diag);
void trace_done(struct trace *trace);

/* The name of a job's user, queue, project or QOS, from the trace's list of such `names`. An SWF
 * trace has no names, so the number is the name. Number 0 gives "". */
enum { TRACE_NUMBER_SIZE = 12 };
const char *trace_name(char *const *names, uint32_t number, char room[static TRACE_NUMBER_SIZE]);

/* The job's systems times its run time. */
static inline double trace_system_s(const struct trace_job *job)
{
    return (double)job->run_s * job->systems;
}

/* Why the first line with this cause was skipped. The caller frees. */
char *trace_cause_text(const struct trace *trace, enum trace_cause cause);

#endif
