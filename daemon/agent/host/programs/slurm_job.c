#include "host/programs/slurm_job.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/minmax.h"
#include "batch/gres.h"
#include "io/clock.h"
#include "io/process.h"
#include "log/log.h"

enum {
    OUTPUT_BYTES = 8 << 20, /* enough for 100,000 jobs of the user */
    READ_JOBS_MAX = 32,     /* each needs requests, for which the agent's heartbeats wait */
};

/* Returns the command's output, which the caller frees. */
static char *run(const char *const *arguments, int timeout_ms)
{
    const struct process_options process = { .arguments = (char *const *)arguments,
                                             .input = PROCESS_DEV_NULL,
                                             .group = PROCESS_OWN_GROUP };
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;

    process_run(&process, timeout_ms, OUTPUT_BYTES, &output);
    return buffer_text(&output);
}

/* A profile may set these variables, which would hide a job or change the form of a time. */
#define SQUEUE "env", "-u", "SQUEUE_PARTITION", "SLURM_TIME_FORMAT=%s", "squeue"

static char *ask_about(const char *id, const char *fields, int timeout_ms)
{
    const char *const arguments[] = { SQUEUE, "-h", "--states=all", "-O", fields, "-j", id, NULL };

    return run(arguments, timeout_ms);
}

static char *ask_squeue(const char *fields, int timeout_ms)
{
    return ask_about(slurm_job_id(), fields, timeout_ms);
}

const char *slurm_job_id(void)
{
    return getenv("SLURM_JOB_ID") ?: "0";
}

static int64_t duration_or_zero_us(const char *text)
{
    int64_t us = 0;

    return duration_parse(text, &us, NULL) < 0 ? 0 : us;
}

/* squeue prints a negative time as INVALID, and no limit as UNLIMITED. */
bool slurm_job_time(enum slurm_wait_ms wait_ms, struct slurm_time *ret)
{
    owned(free) char *text = ask_squeue("TimeLimit,TimeLeft,StartTime,Reason", (int)wait_ms);
    char limit[32], left[32], start[32], reason[32];

    if (sscanf(text, "%31s %31s %31s %31s", limit, left, start, reason) != 4)
        return false;
    *ret = (struct slurm_time){ .limit_us = duration_or_zero_us(limit),
                                .left_us = duration_or_zero_us(left),
                                .start_s = strtoll(start, NULL, 10),
                                .is_reached = strcmp(reason, "TimeLimit") == 0 };
    return true;
}

/* True also if Slurm does not answer. */
static bool may_have_script(const char *id, const char *script)
{
    const char *const arguments[] = { "scontrol", "write", "batch_script", id, "-", NULL };
    owned(free) char *text = run(arguments, SLURM_BRIEFLY);

    return strncmp(text, "#!", 2) != 0 || strcmp(text, script) == 0;
}

/* tres-alloc lacks the GPUs unless the cluster's accounting tracks them. -1: the number is unknown,
 * as with --gpus-per-socket. */
static int64_t requested_gpus(const char *id)
{
    owned(free) char *text = ask_about(id,
                                       "NumNodes,NumTasks,tres-alloc:250,tres-per-job:250,"
                                       "tres-per-node:250,tres-per-task:250,tres-per-socket:250",
                                       SLURM_BRIEFLY);
    char nodes[32], tasks[32], all[256], of_job[256], of_node[256], of_task[256], of_socket[256];

    if (sscanf(text, "%31s %31s %255s %255s %255s %255s %255s", nodes, tasks, all, of_job, of_node,
               of_task, of_socket) != 7 ||
        slurm_tres_gpus(of_socket))
        return -1;
    int64_t on_nodes = slurm_tres_gpus(of_node) * max_i64(strtol(nodes, NULL, 10), 1);
    int64_t in_tasks = slurm_tres_gpus(of_task) * max_i64(strtol(tasks, NULL, 10), 1);
    return max_i64(max_i64(slurm_tres_gpus(all), slurm_tres_gpus(of_job)),
                   max_i64(on_nodes, in_tasks));
}

static bool has_fewer_gpus(const char *id)
{
    int64_t gpus = requested_gpus(id);

    return gpus >= 0 && gpus < requested_gpus(slurm_job_id());
}

static bool has_dependency(const char *id)
{
    owned(free) char *text = ask_about(id, "Dependency:250", SLURM_BRIEFLY);

    return strstr(text, "after") || strstr(text, "singleton");
}

/* A smaller job, such as an evaluation, does not continue the script's work. One with a dependency
 * may: it expects the script to have ended, and may only submit the next training. */
static bool may_continue_work(const char *id)
{
    return !has_fewer_gpus(id) || has_dependency(id);
}

/* A missed answer may start a second chain, so this waits longer than the other questions, and
 * asks again. The agent ignores SIGCHLD and gets no exit status, but each answer has a header.
 * NULL: Slurm does not answer. */
static char *list_own_jobs(enum slurm_wait_ms wait_ms)
{
    const char *const arguments[] = { SQUEUE,  "--me",
                                      "--all", "--states=PD,CF,R,S,ST,CG,CD",
                                      "-O",    "JobID,StateCompact,AllocSID,SubmitTime,Name:0",
                                      NULL };

    for (int64_t until_us = boottime_us() + wait_ms * INT64_C(1000); boottime_us() < until_us;
         sleep(1)) {
        owned(free) char *text = run(arguments, 4 * SLURM_BRIEFLY);
        if (*text)
            return TAKE(text);
    }
    log_warning("squeue does not answer, so a job that the script has submitted may be missed");
    return NULL;
}

/* Slurm records the session of each sbatch, by whatever path or library it was called. A successor
 * with little left to do may have completed before the script ends. The header has no session. */
static struct successor choose_successor(const struct successor_search *search, char *jobs)
{
    struct successor found = { .exists = false };
    unsigned read_count = 0;

    for (char *rest = jobs, *line; (line = strsep(&rest, "\n"));) {
        const char *id = strsep(&line, " ");
        if (!line || strcmp(id, slurm_job_id()) == 0)
            continue;
        line += strspn(line, " ");
        const char *state = strsep(&line, " ");
        if (!line || strtoll(line, &line, 10) != search->session)
            continue;
        bool has_ended = strcmp(state, "CG") == 0 || strcmp(state, "CD") == 0;
        int64_t submitted_s = strtoll(line, &line, 10);
        if (submitted_s < (has_ended ? search->signal_s : search->start_s))
            continue;
        bool has_same_name = strcmp(line + strspn(line, " "), search->name) == 0;
        if (has_same_name || ++read_count > READ_JOBS_MAX || may_have_script(id, search->script))
            return (struct successor){ .exists = true };
        if (!found.exists && submitted_s >= search->signal_s && may_continue_work(id))
            found = (struct successor){ .exists = true, .other_id = strtoull(id, NULL, 10) };
    }
    return found;
}

bool slurm_job_find_successor(const struct successor_search *search, enum slurm_wait_ms wait_ms,
                              struct successor *ret)
{
    owned(free) char *jobs = list_own_jobs(wait_ms);

    if (jobs)
        *ret = choose_successor(search, jobs);
    return jobs != NULL;
}

/* True also if the cluster keeps no accounts. Other lines name the steps batch and extern. */
static bool may_have_had_steps(void)
{
    const char *const arguments[] = {
        "sacct", "-n", "-P", "-o", "JobID", "-j", slurm_job_id(), NULL
    };
    owned(free) char *text = run(arguments, SLURM_BRIEFLY);

    return !*text || fnmatch("*.[0-9]*", text, 0) == 0;
}

/* A running job has the state SIGNALING while Slurm delivers a signal to it. */
static bool says_running(const char *text)
{
    return strstr(text, "RUNNING") || strstr(text, "SIGNALING");
}

/* During the grace time of a preemption, the job is still running, and only its steps know. */
enum slurm_job_state slurm_job_state(void)
{
    owned(free) char *text = ask_squeue("PreemptTime,State", SLURM_BRIEFLY);

    if (!*text)
        return SLURM_JOB_UNSURE;
    if (!says_running(text))
        return SLURM_JOB_ENDING;
    if (!isdigit((unsigned char)*text))
        return SLURM_JOB_RUNNING;
    return may_have_had_steps() ? SLURM_JOB_ENDING : SLURM_JOB_UNSURE;
}

/* scontrol would also requeue a job that has just been cancelled. */
void slurm_job_requeue(void)
{
    const char *const arguments[] = { "scontrol", "requeue", slurm_job_id(), NULL };
    owned(free) char *state = ask_squeue("State", SLURM_PATIENTLY);

    if (!says_running(state))
        return;
    log_notice("asking Slurm to requeue the job, so that it continues from its save");
    free(run(arguments, SLURM_PATIENTLY));
}
