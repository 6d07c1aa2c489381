#include "services/pools/kept_files.h"

#include <inttypes.h>

#include "core/core.h"
#include "log/log.h"
#include "model/message.h"
#include "model/view.h"
#include "store/evidence.h"
#include "vault/purge.h"

enum { ANSWERS_MAX = 256 };

/* The class of a dataset may have been raised since the job has run. */
static bool is_classified(struct daemon *daemon, uint64_t id)
{
    struct store_job job;
    struct object object;
    struct diag diag;

    if (core_object(daemon->core, id, &object))
        return results_are_classified(object.level);
    if (store_history_job(daemon->store, id, &job, &diag) < 0)
        return false;
    core_relabel(daemon->core, job.view);
    bool is_raised = results_are_classified(job.view->class_);
    store_job_done(&job);
    return is_raised;
}

Wafer__KeptFiles *kept_files_answer(struct daemon *daemon, const Wafer__KeptFiles *question)
{
    Wafer__KeptFiles *answer = message_create(&wafer__kept_files__descriptor);

    answer->ended = memory_new(ANSWERS_MAX * sizeof(uint64_t));
    answer->deleted = memory_new(ANSWERS_MAX * sizeof(uint64_t));
    answer->held_for_code = memory_new(ANSWERS_MAX * sizeof(uint64_t));
    answer->classified = memory_new(ANSWERS_MAX * sizeof(uint64_t));
    for (size_t i = 0; i < question->n_jobs && i < ANSWERS_MAX; i++) {
        uint64_t job = question->jobs[i] & INT64_MAX;
        unsigned deleted = 0, removed = 0;
        struct object object;
        struct diag diag;
        if (question->of_code && is_classified(daemon, job))
            answer->classified[answer->n_classified++] = job;
        if (core_job_is_held_for_code(daemon->core, job))
            answer->held_for_code[answer->n_held_for_code++] = job;
        if (core_object(daemon->core, job, &object) ||
            store_deletion(daemon->store, job, &deleted, &removed, &diag) < 0)
            continue;
        if (deleted & DATA_CHECKPOINTS)
            answer->deleted[answer->n_deleted++] = job;
        else
            answer->ended[answer->n_ended++] = job;
    }
    return answer;
}

void kept_files_on_end(struct daemon *daemon, const Wafer__AttemptEnd *end)
{
    uint64_t job = end->job & INT64_MAX;
    unsigned deleted = 0, removed = 0;
    struct object object;
    struct diag diag;

    if (core_object(daemon->core, job, &object))
        return;
    int r = store_deletion(daemon->store, job, &deleted, &removed, &diag);
    /* Until the deletion has finished, only the sweeper knows whether the snapshot may go. */
    if (r >= 0 && deleted & DATA_CHECKPOINTS)
        r = vault_purge_checkpoints(daemon->vault, job, !(removed & DATA_CHECKPOINTS), &diag);
    if (r >= 0 && deleted & DATA_LOGS)
        r = vault_purge_logs(daemon->vault, job, 1, &diag);
    if (r < 0)
        log_error("deleting the late files of job %" PRIu64 ": %s", job, diag.text);
}
