/* The upload of a code snapshot, between the submission of a held job and its release. */
#include <sysexits.h>

#include "base/hint.h"
#include "base/memory.h"
#include "core/request/request.h"
#include "model/code_snapshot.h"

void on_snapshot_write(struct request *request)
{
    const Wafer__SnapshotWriteRequest *asked = request->message->snapshot_write;
    const struct job *job = live_target(request, asked->target);

    if (!job)
        return;
    const Wafer__Program *program = job->spec->message->program;
    const Wafer__CodeSnapshot *snapshot = program ? program->snapshot : NULL;
    /* The vault stores an array's snapshot under the ID of its first task. */
    bool lacks_first_task =
        array_target(request, asked->target) && job->state.id != job->state.array_id;
    if (job->state.uid != request->uid)
        refuse(request, job->state.id, "E_DENIED", EXIT_DENIED, NULL,
               text_copy("only the job's owner may store its snapshot"));
    else if (lacks_first_task)
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL,
               text_copy("the array's first task ended before the snapshot was stored" HINT
                         "submit the array again without that task"));
    else if (!snapshot || snapshot->job != job->state.id || job->state.attempt > 0 ||
             job->state.state != WAFER__JOB__STATE__HELD)
        refuse(request, job->state.id, "E_STATE", EXIT_STATE, NULL,
               text_copy("the job is not waiting for a snapshot"));
    else if (!asked->data.len ||
             asked->data.len != code_piece(snapshot->bytes, asked->number).bytes)
        refuse(request, job->state.id, "E_FIELD", EX_DATAERR, NULL,
               text_copy("the piece does not match the size of the snapshot"));
    else
        hand_on(request, EFFECT_HISTORY, job->state.id);
}
