/* Send a signal to the processes of a running job. The job's state does not change. */
#include <sysexits.h>

#include "base/memory.h"
#include "core/attempt/gang.h"
#include "core/request/batch.h"
#include "core/request/request.h"
#include "model/message.h"

enum { LAST_SIGNAL = 64 };

static const char *obstacle(const struct job *job)
{
    if (!job->spec->message->program)
        return "it is a modelled workload, and has no processes";
    if (!job_has_systems(job) || !job->state.has_started_us)
        return "it is not running";
    return NULL;
}

static bool signal_job(struct request *request, struct job *job)
{
    const Wafer__SignalRequest *asked = request->message->signal;
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;
    Wafer__SignalJob order = WAFER__SIGNAL_JOB__INIT;
    Wafer__Fence fence = WAFER__FENCE__INIT;

    if (obstacle(job))
        return false;
    owned(free) char *text = text_format("signal %u", asked->signal);
    record.kind = WAFER__RECORD_KIND__JOB_SIGNALLED;
    record.text = text;
    SET(&record, job, job->state.id);
    SET(&record, uid, request->uid);
    core_record(request->core, &record);

    fence.term = request->core->term;
    fence.epoch = job->state.epoch;
    order.job = job->state.id;
    order.fence = &fence;
    order.signal = asked->signal;
    order.to = asked->to;
    message.signal = &order;
    gang_send(request->core, job, &message, NULL);
    return true;
}

void on_signal(struct request *request)
{
    const Wafer__SignalRequest *asked = request->message->signal;
    struct array *array = array_target(request, asked->target);
    struct job *job = live_target(request, asked->target);

    if (!job)
        return;
    if (asked->signal < 1 || asked->signal > LAST_SIGNAL)
        answer_error(request, "E_FIELD", EX_DATAERR, "signal",
                     text_format("must be from 1 to %d", LAST_SIGNAL));
    else if (!batch_apply(request, job, array, BATCH_FIRST_TO_LAST, signal_job))
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL,
               text_format("job %s cannot be signalled: %s", job_label(&job->state).text,
                           obstacle(job)));
}
