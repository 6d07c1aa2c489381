#include "host/programs/slurm_job.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "io/process.h"
#include "log/log.h"

enum {
    OUTPUT_BYTES = 8 << 20, /* enough for 100,000 jobs of the user */
    READ_SCRIPTS_MAX = 32,  /* each needs a request, for which the agent's heartbeats wait */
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
#define SQUEUE "env", "-u", "SQUEUE_PARTITION", "SLURM_TIME_FORMAT=%s", "squeue", "-h"

static char *ask_squeue(const char *fields, int timeout_ms)
{
    const char *const arguments[] = { SQUEUE, "--states=all", "-O", fields,
                                      "-j",   slurm_job_id(), NULL };

    return run(arguments, timeout_ms);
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

/* Slurm records the session of each sbatch, by whatever path or library it was called. A missed
 * answer may start a second chain, so this waits longer than the other questions. A successor
 * with little left to do may have completed before the script ends. */
bool slurm_job_has_successor(const struct successor_search *search)
{
    const char *const arguments[] = { SQUEUE,  "--me",
                                      "--all", "--states=PD,CF,R,S,ST,CG,CD",
                                      "-O",    "JobID,StateCompact,AllocSID,SubmitTime,Name:0",
                                      NULL };
    owned(free) char *text = run(arguments, 4 * SLURM_BRIEFLY);
    unsigned read_count = 0;

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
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
        if (submitted_s >= search->signal_s || has_same_name || ++read_count > READ_SCRIPTS_MAX ||
            may_have_script(id, search->script))
            return true;
    }
    return false;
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
bool slurm_job_is_ending(void)
{
    owned(free) char *text = ask_squeue("PreemptTime,State", SLURM_BRIEFLY);

    if (*text && !says_running(text))
        return true;
    return isdigit((unsigned char)*text) && may_have_had_steps();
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
