#include "core/checkpoint/init_from.h"

#include <inttypes.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/attempt/program_reports.h"
#include "core/attempt/storing.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "core/checkpoint/origins.h"
#include "core/governance/data_states.h"
#include "core/governance/parents.h"
#include "core/job/dependencies.h"
#include "model/attempt_files.h"
#include "model/given_up.h"

const Wafer__CheckpointState *init_from_final(const Wafer__JobState *job,
                                              Wafer__CheckpointState *const *checkpoints,
                                              size_t count)
{
    for (size_t i = count; i-- > 0;)
        if (!given_up(job, checkpoints[i]) &&
            (checkpoints[i]->in_place ||
             (checkpoints[i]->n_shards > 0 &&
              checkpoints[i]->state != WAFER__CHECKPOINT__STATE__DELETING &&
              checkpoints[i]->state != WAFER__CHECKPOINT__STATE__DELETED)))
            return checkpoints[i];
    return NULL;
}

bool init_from_lacks_result(const Wafer__JobState *job, const Wafer__CheckpointState *final)
{
    Wafer__ResultState result = result_of_job(job);

    return (result.only_in_place || result.has_lacks) && !result_is_in_place(job, final);
}

char *init_from_result_text(const Wafer__JobSpec *spec, const Wafer__JobState *job)
{
    const Wafer__ProgramExit *exit = job->outcome ? job->outcome->exit : NULL;
    owned(free) char *directory = job_output_dir(spec, job);

    if (result_of_job(job).has_lacks)
        return text_format("job %" PRIu64 " %s; name an earlier checkpoint as JOB@STEP", job->id,
                           result_lack_text(result_of_job(job).lacks));
    return text_format("job %" PRIu64 " has its final files only in its output directory; read "
                       "them in %s on %s",
                       job->id, directory ? directory : "that directory",
                       exit && exit->output_host ? exit->output_host : "its host");
}

char *init_from_doubt(const Wafer__JobState *job)
{
    const char *doubt = result_of_job(job).doubt;

    return doubt ? text_format("job %" PRIu64 ": %s", job->id, doubt) : NULL;
}

static void give_origin(struct core *core, struct job *job, const Wafer__JobState *parent,
                        struct lineage lineage, const Wafer__CheckpointState *origin)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState next = job->state;
    Wafer__UsedState used = *job_used(&next);
    owned(free) char *text = text_format("resume.init_from is checkpoint %" PRIu64 "@%" PRIu64,
                                         origin->job, origin->step);

    Wafer__JobData__Parent described = parent_describe(core, parent, lineage);
    Wafer__JobData data;
    if (next.data) { /* the parent may have changed its project */
        data = *next.data;
        SET(&described, reader_is_listed, data.parent && data.parent->reader_is_listed);
        data.parent = &described;
        next.data = &data;
    }
    next.origin = (Wafer__CheckpointState *)origin;
    SET(&next, weights_only, true);
    data_states_inherit(&used, parent, origin);
    if (used.n_data_states)
        next.used = &used;
    record.data_states = used.data_states;
    record.n_data_states = used.n_data_states;
    SET(&next, version, next.version + 1);
    record.kind = WAFER__RECORD_KIND__DEPENDENCY_SETTLED;
    record.job_state = &next;
    record.text = text;
    SET(&record, job, next.id);
    core_record(core, &record);
}

void init_from_hand_over(struct core *core, const struct job *job, const Wafer__JobState *next)
{
    size_t waiting_count, count;
    owned(free) struct job **waiting = dependents_of(core, job->state.id, &waiting_count);
    uint64_t id;

    if (!waiting)
        return;
    owned(free) Wafer__CheckpointState **states = checkpoint_states(job, &count);
    const Wafer__CheckpointState *final = init_from_final(&job->state, states, count);
    owned(free) char *warning = init_from_lacks_result(next, final)
                                    ? init_from_result_text(job->spec->message, next)
                                    : NULL;
    owned(free) char *doubt = init_from_doubt(next);
    for (size_t i = 0; i < waiting_count; i++) {
        if (job_id_parse(waiting[i]->spec->terms.init_from, &id) < 0 || id != job->state.id)
            continue;
        if (warning || doubt)
            program_warn(core, waiting[i], warning ?: doubt);
        if (!warning && final)
            give_origin(core, waiting[i], next, job_lineage(job), final);
    }
}

const Wafer__CheckpointState *init_from_for_restart(const struct core *core, const struct job *job)
{
    const Wafer__CheckpointState *base = origin_base_model(&job->state);

    if (!base || !checkpoint_is_usable(base) || !job->spec->message->program ||
        !job->spec->terms.init_from)
        return NULL;
    const Wafer__CheckpointState *from = attempt_resumes_from(core, job);
    bool resumes_from_base = job->state.weights_only && !(from && from->job == job->state.id);
    return resumes_from_base ? NULL : base;
}
