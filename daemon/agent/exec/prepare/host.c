/* The steps that set up this host for an attempt: its directories, secrets and port. */
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "code/code_texts.h"
#include "exec/environment/environment.h"
#include "exec/environment/scratch.h"
#include "exec/environment/temporary.h"
#include "exec/isolation/redirect.h"
#include "exec/prepare/steps.h"
#include "io/shell_state.h"
#include "model/limits.h"
#include "model/trainer/command_line.h"

static struct step_result refuse(Wafer__Cause cause, const char *why, struct diag *diag)
{
    diag_fail(diag, -EINVAL, "%s", why);
    return STEP_FAILED(cause);
}

struct step_result prepare_check(const struct attempt *attempt, struct diag *diag)
{
    const Wafer__StartJob *start = attempt->launch->start;
    bool has_too_many_ranks =
        attempt->world_size > LIMIT_RANKS || attempt->local_ranks > LIMIT_HOST_RANKS;
    bool has_too_many_hosts = start->gang && start->gang->member_count > LIMIT_JOB_HOSTS;

    if (has_too_many_ranks || has_too_many_hosts)
        return refuse(WAFER__CAUSE__CONFIG,
                      "a job may have at most 8,192 ranks, 256 on one host, and 1,024 hosts", diag);
    owned(free) char *separate =
        start->gang && start->gang->member_count > 1
            ? command_line_hosts_refusal(attempt->spec->program, attempt->local_ranks)
            : NULL;
    if (separate)
        return refuse(WAFER__CAUSE__CONFIG, separate, diag);
    if (boottime_us() >= spool_lease_us(attempt->spool[SPOOL_LEASE]))
        return refuse(WAFER__CAUSE__SYSTEM_LOST, LEASE_EXPIRED, diag);
    return STEP_DONE;
}

/* Whether its data must stay where Waferd can delete it, out of other users' reach. */
static bool is_protected(const struct attempt *attempt)
{
    return attempt->launch->start->classified || attempt->launch->start->confinement;
}

/* Waferd's own files have explicit modes, so the supervisor can share the program's umask. */
static void set_umask(const struct attempt *attempt)
{
    owned(free) char *mask = environment_submitted(attempt, UMASK_VARIABLE);

    shell_state_set_umask(is_protected(attempt) ? "077" : mask);
}

/* A replica restarts without end, and a drill or pilot run must not touch the user's files. */
static bool needs_private_temporary(const struct attempt *attempt)
{
    return is_protected(attempt) || attempt->settings.has_private_tmpdir ||
           attempt->launch->start->replica || redirect_is_needed(attempt);
}

/* Only files in the scratch directory count towards these. A percentage is the host's limit. */
static bool has_disk_limit(const struct attempt *attempt)
{
    return attempt->settings.scratch.bytes || attempt->launch->start->has_quota_left_bytes;
}

/* $TMPDIR in a shell or a Makefile, unless its default is a path, as in ${TMPDIR:-/tmp}; or the
 * same in Python. */
#define USES_TMPDIR                                                                                \
    "[$](TMPDIR([^_[:alnum:]]|$)|[{(]TMPDIR([})%/?]|:[^-]|:?-[^/]))|environ[[].TMPDIR.[]]"
/* A command that removes the whole directory, such as rm -rf "$TMPDIR"/ followed by a star. */
#define EMPTIES_TMPDIR                                                                             \
    "\\<(rm|mv)( [^;&|]*)? \"?[$][{(]?TMPDIR(:[?])?[})]?[\"/.*]*([ ;&|)']|$)|"                     \
    "\\<find \"?[$][{]?TMPDIR[}\"/]* .*(-delete|rm )|rmtree[(]os[.]environ[[].TMPDIR.[]]"
#define EMPTIES_DIRECTORY                                                                          \
    "\\<rm( -[a-zA-Z]+)* ([.]/)?[*]([ ;&|)']|$)" /* perhaps after cd $TMPDIR */

static bool code_has(const struct attempt *attempt, const char *pattern)
{
    const Wafer__Program *program = attempt->spec->program;
    const char *code = program->snapshot && program->workdir ? program->workdir : ".";

    return code_has_line(attempt->spec, code, attempt->home, pattern);
}

/* Code that empties its TMPDIR needs a host that makes one for each job. Without a TMPDIR of its
 * submitter, so does `cp -r $TMPDIR/. out`, which would copy all of /tmp. */
static bool expects_own_temporary(const struct attempt *attempt, const char *submitted)
{
    owned(free) char *is_kept = environment_submitted(attempt, KEEPS_TMPDIR_VARIABLE);

    if (submitted && !is_kept)
        return true;
    if (!submitted && environment_of_step(attempt, "TMPDIR"))
        return false;
    return code_has(attempt, USES_TMPDIR) &&
           (!submitted || code_has(attempt, EMPTIES_TMPDIR "|" EMPTIES_DIRECTORY));
}

/* The TMPDIR that the job would have under Slurm, or NULL if it gets its private directory. */
static const char *temporary_to_keep(const struct attempt *attempt, const char *submitted)
{
    if (needs_private_temporary(attempt) || (!submitted && has_disk_limit(attempt)) ||
        expects_own_temporary(attempt, submitted))
        return NULL;
    return submitted ?: environment_of_step(attempt, "TMPDIR") ?: "/tmp";
}

/* TMPDIR may be relative to the working directory. */
static void make_temporary(struct attempt *attempt, struct job_log *job_log)
{
    owned(free) char *submitted =
        is_protected(attempt) ? NULL : environment_submitted(attempt, TMPDIR_VARIABLE);
    const char *kept = temporary_to_keep(attempt, submitted);
    int error = attempt->spec->program->batch ? temporary_make_private(attempt, submitted) : 0;

    if (kept && temporary_keep(attempt, kept))
        return;
    if (!attempt->private_temporary_dir)
        error = temporary_make_private(attempt, submitted);
    if (error)
        job_log_note(job_log,
                     "cannot use TMPDIR %s on this host: %s; the job uses %s, which is deleted "
                     "when the attempt ends",
                     submitted, strerror(error), attempt->temporary_dir);
}

/* See script.c in controller/slurm. */
static void warn_for_slurm_pool(const struct attempt *attempt, struct job_log *job_log)
{
    if (attempt->spec->program->batch && environment_of_step(attempt, "WAFERD_ID_IS_SHARED"))
        job_log_warn(job_log, "another controller on this cluster account may have had a job with "
                              "this ID, so files that are named after SLURM_JOB_ID may be that "
                              "job's; a job that you submit now gets an unused ID");
}

struct step_result prepare_scratch(struct attempt *attempt, struct job_log *job_log,
                                   struct diag *diag)
{
    set_umask(attempt);
    if (attempt->first_rank == 0)
        warn_for_slurm_pool(attempt, job_log);
    if (attempt->launch->lacks_run_dir && attempt->first_rank == 0)
        job_log_warn(job_log,
                     "the job runs on its node's disk, because the pool's run_dir is full, "
                     "read-only or still used by an earlier attempt");
    if (scratch_make(attempt, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CHECKPOINT_UNREACHABLE);
    if (scratch_enter(attempt, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    make_temporary(attempt, job_log);
    return STEP_DONE;
}

struct step_result prepare_secrets(const struct attempt *attempt, struct strings *ret_secrets,
                                   struct diag *diag)
{
    if (secrets_read(attempt, ret_secrets, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    return STEP_DONE;
}

/* The leader chooses the port. The other hosts receive it in gang_on_note(). */
struct step_result prepare_rendezvous(const struct attempt *attempt, unsigned *port,
                                      struct diag *diag)
{
    if (*port)
        return STEP_DONE;
    if (attempt->first_rank > 0)
        return STEP_WAITING;
    if (ranks_reserve_port(attempt->launch, port, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__LAUNCH_REFUSED);
    return STEP_DONE;
}
