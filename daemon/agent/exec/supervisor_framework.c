/* Acts on what the job's framework prints; see framework_watch.h. */
#include <inttypes.h>
#include <sys/wait.h>

#include "exec/supervisor_state.h"
#include "model/message.h"

void framework_on_start(struct supervisor *self)
{
    const Wafer__RunLaunch *launch = self->attempt->launch;
    const char *path = self->facts.restored;

    if (!path || launch->start->accepts_start || self->resumption.is_guess)
        return;
    if (self->progress.may_count_again) /* a start from weights alone is no resume */
        return;
    self->framework.expected = (struct resume_point){
        .path = path,
        .step = self->facts.resume_step,
        .is_copy = !path_is_within(path, self->job_files.tree.root),
        .alias = launch->format ? launch->format->alias : NULL,
    };
}

void framework_judge_start(struct supervisor *self)
{
    const Wafer__FallbackSpec *fallback = self->attempt->spec->fallback;
    const struct framework_watch *watch = &self->framework;
    bool is_drill = fallback && fallback->drill;

    if (!watch->wrong_start || self->exit.wrong_start)
        return;
    owned(free) char *detail =
        text_format("%sthe program did not continue from its save of step %" PRIu64 ": %s%s",
                    is_drill ? "drill failed: " : "", watch->expected.step, watch->wrong_start,
                    is_drill ? "" : "; correct the program, or accept this with 'wafer release'");
    SET(&self->exit, wrong_start, true);
    self->cause = WAFER__CAUSE__NO_CAUSE; /* also if the program has exited meanwhile */
    supervisor_kill(self, is_drill ? WAFER__CAUSE__CONFIG : WAFER__CAUSE__REQUEUED, detail);
}

const Wafer__Framework__Error *framework_error(const struct supervisor *self, int status)
{
    const Wafer__Framework__Error *error = self->framework.error;
    int code = WEXITSTATUS(status);

    /* A shell reports a signal as 128 plus its number. */
    if (!error || !WIFEXITED(status) || (code > 128 && code < 128 + NSIG))
        return NULL;
    return error->cause == WAFER__CAUSE__NAN_LOSS && supervisor_ignores_nan(self) ? NULL : error;
}
