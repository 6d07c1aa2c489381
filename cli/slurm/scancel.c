#include <signal.h>
#include <string.h>

#include "base/number.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"
#include "model/message.h"

static const struct option options[] = {
    { "account", required_argument, NULL, 'A' },
    { "batch", no_argument, NULL, 'b' },
    { "clusters", required_argument, NULL, 'M' },
    { "full", no_argument, NULL, 'f' },
    { "jobname", required_argument, NULL, 'n' },
    { "me", no_argument, NULL, OPTION_ME },
    { "name", required_argument, NULL, 'n' },
    { "nodelist", required_argument, NULL, 'w' },
    { "partition", required_argument, NULL, 'p' },
    { "qos", required_argument, NULL, 'q' },
    { "quiet", no_argument, NULL, 'Q' },
    { "reservation", required_argument, NULL, 'R' },
    { "signal", required_argument, NULL, 's' },
    { "state", required_argument, NULL, 't' },
    { "user", required_argument, NULL, 'u' },
    { "verbose", no_argument, NULL, 'v' },
    { NULL, 0, NULL, 0 },
};

struct scancel {
    struct selection jobs;
    bool has_filter, is_quiet;
    int signal; /* 0: cancel */
    Wafer__Batch__Target to;
};

static int read_signal(struct scancel *self, const char *text)
{
    const char *name = strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text;
    uint64_t number = 0;

    self->signal = number_parse_whole(text, NSIG - 1, &number) == 0 ? (int)number : 0;
    for (int i = 1; !self->signal && i < NSIG; i++)
        if (sigabbrev_np(i) && strcasecmp(sigabbrev_np(i), name) == 0)
            self->signal = i;
    return self->signal ? 0 : slurm_fail(self->jobs.command, "Unknown job signal: %s", text);
}

static int apply(void *userdata, int id, const char *value)
{
    struct scancel *self = userdata;

    self->has_filter |= id == OPTION_ME || (id < OPTION_IGNORED && strchr("AnpqRtuw", id));
    switch (id) {
    case 'A': return selection_add(&self->jobs, BY_ACCOUNT, value);
    case 'n': return selection_add(&self->jobs, BY_NAME, value);
    case 'p': return selection_add(&self->jobs, BY_PARTITION, value);
    case 'q': return selection_add(&self->jobs, BY_QOS, value);
    case 'R': return selection_add(&self->jobs, BY_RESERVATION, value);
    case 't': return selection_add(&self->jobs, BY_STATE, value);
    case 'u': return selection_add(&self->jobs, BY_USER, value);
    case 'w': return selection_add(&self->jobs, BY_NODE, value);
    case 's': return read_signal(self, value);
    case 'b': self->to = WAFER__BATCH__TARGET__script; break;
    case 'f': self->to = WAFER__BATCH__TARGET__all; break;
    case 'Q': self->is_quiet = true; break;
    case OPTION_ME: SET(self->jobs.request, mine, true); break;
    default: break;
    }
    return 0;
}

/* As in Slurm, SIGKILL cancels the job unless it is meant for the script alone. */
static int change_job(struct scancel *self, Wafer__Target *target)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CancelRequest cancel = WAFER__CANCEL_REQUEST__INIT;
    Wafer__SignalRequest signal = WAFER__SIGNAL_REQUEST__INIT;
    bool kills = self->signal == SIGKILL && self->to != WAFER__BATCH__TARGET__script;

    if (self->signal && !kills) {
        signal.target = target;
        signal.signal = (uint32_t)self->signal;
        signal.to = self->to;
        request.body_case = WAFER__REQUEST__BODY_SIGNAL;
        request.signal = &signal;
        return selection_change(&self->jobs, &request, self->has_filter || self->is_quiet);
    }
    cancel.target = target;
    cancel.has_now = cancel.now = kills;
    request.body_case = WAFER__REQUEST__BODY_CANCEL;
    request.cancel = &cancel;
    return selection_change(&self->jobs, &request, true);
}

/* The newest come first, so that a pending job does not start on the systems of a cancelled one. */
static int change_selected(struct scancel *self)
{
    int exit = selection_fetch(&self->jobs);

    for (size_t i = exit ? 0 : self->jobs.count; i-- > 0;) {
        const Wafer__JobRow *row = self->jobs.rows[i];
        Wafer__Target target = WAFER__TARGET__INIT;
        SET(&target, job, row->has_array_id ? row->array_id : row->id);
        if (row->has_array_id)
            SET(&target, index, row->array_index);
        if (!self->signal || self->signal == SIGKILL || row->has_started_us)
            exit |= change_job(self, &target);
        if (connection_is_broken(self->jobs.connection))
            break;
    }
    return exit;
}

static int change_jobs(struct scancel *self, char **ids)
{
    Wafer__JobTableRequest *request = self->jobs.request;
    int exit = 0;

    for (; *ids; ids++)
        if (selection_add(&self->jobs, BY_JOB, *ids))
            return EXIT_FAILURE;
    if (!self->has_filter && !request->n_jobs)
        return slurm_fail(self->jobs.command, "No job identification provided");
    /* In Slurm, a filter such as -t PENDING reaches only one's own jobs. Waferd's roles may reach
     * more, so the jobs of others must be asked for. */
    if (!request->n_jobs && !self->jobs.users.count)
        SET(request, mine, true);
    if (self->has_filter)
        return change_selected(self);
    for (size_t i = 0; i < request->n_jobs; i++) {
        exit |= change_job(self, request->jobs[i]);
        if (!self->jobs.connection || connection_is_broken(self->jobs.connection))
            break;
    }
    return exit;
}

int scancel_run(struct command *command, int argc, char **argv)
{
    struct scancel self = { .to = WAFER__BATCH__TARGET__steps };

    selection_init(&self.jobs, command);
    self.jobs.omits_namesakes = true;
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit)
        exit = change_jobs(&self, argv + optind);
    selection_done(&self.jobs);
    return exit;
}
