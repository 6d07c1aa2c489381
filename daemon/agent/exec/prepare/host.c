/* The steps that set up this host for an attempt: its directories, secrets and port. */
#include <errno.h>
#include <string.h>

#include "exec/prepare/steps.h"
#include "exec/scratch.h"
#include "exec/temporary.h"
#include "io/shell_state.h"

static struct step_result refuse(Wafer__Cause cause, const char *why, struct diag *diag)
{
    diag_fail(diag, -EINVAL, "%s", why);
    return STEP_FAILED(cause);
}

struct step_result prepare_check(struct supervisor *self, struct diag *diag)
{
    const struct attempt *attempt = self->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    bool has_too_many_ranks =
        attempt->world_size > LIMIT_RANKS || attempt->local_ranks > LIMIT_HOST_RANKS;
    bool has_too_many_hosts = start->gang && start->gang->member_count > LIMIT_JOB_HOSTS;

    if (has_too_many_ranks || has_too_many_hosts)
        return refuse(WAFER__CAUSE__CONFIG,
                      "a job may have at most 8,192 ranks, 256 on one host, and 1,024 hosts", diag);
    if (boottime_us() >= spool_lease_us(attempt->spool[SPOOL_LEASE]))
        return refuse(WAFER__CAUSE__SYSTEM_LOST, LEASE_EXPIRED, diag);
    if (!attempt->launch->pieces)
        return refuse(WAFER__CAUSE__LAUNCH_REFUSED,
                      "Waferd was upgraded on this host; restart its agent", diag);
    if (!start->pieces)
        return refuse(WAFER__CAUSE__LAUNCH_REFUSED,
                      "the controller is older than this host's agent; upgrade it first", diag);
    if (framework_watch_init(&self->framework, attempt->spec->program->framework_rules, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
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

/* TMPDIR may be relative to the working directory. */
static void make_temporary(struct supervisor *self, struct attempt *attempt)
{
    owned(free) char *parent =
        is_protected(attempt) ? NULL : environment_submitted(attempt, TMPDIR_VARIABLE);
    int error = temporary_make(attempt, parent);

    if (error)
        job_log_note(&self->job_log, "cannot use TMPDIR %s on this host: %s; the job uses %s",
                     parent, strerror(error), attempt->temporary_dir);
}

struct step_result prepare_scratch(struct supervisor *self, struct diag *diag)
{
    struct attempt *attempt = self->preparation.attempt;

    set_umask(attempt);
    if (scratch_make(attempt, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CHECKPOINT_UNREACHABLE);
    if (scratch_enter(attempt, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    make_temporary(self, attempt);
    return STEP_DONE;
}

struct step_result prepare_secrets(struct supervisor *self, struct diag *diag)
{
    if (secrets_read(self->attempt, &self->facts.secrets, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__CONFIG);
    return STEP_DONE;
}

/* The leader chooses the port. The other hosts receive it in gang_on_note(). */
struct step_result prepare_rendezvous(struct supervisor *self, struct diag *diag)
{
    if (self->facts.port)
        return STEP_DONE;
    if (self->attempt->first_rank > 0)
        return STEP_WAITING;
    if (ranks_reserve_port(self->attempt->launch, &self->facts.port, diag) < 0)
        return STEP_FAILED(WAFER__CAUSE__LAUNCH_REFUSED);
    return STEP_DONE;
}
