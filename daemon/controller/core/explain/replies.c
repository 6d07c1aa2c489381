#include "core/explain/replies.h"

#include "base/memory.h"
#include "core/explain/view.h"

void effect_reply_job(struct core *core, const struct input *input, const struct job *job)
{
    Wafer__Response *response = NEW(Wafer__Response);

    wafer__response__init(response);
    response->body_case = WAFER__RESPONSE__BODY_JOB;
    effect_reply(core, input, response);
    struct effect *effect = &core->effects->items[core->effects->count - 1];
    const Wafer__Request *asked = input->request.message;
    effect->brief = asked->body_case == WAFER__REQUEST__BODY_SUBMIT && asked->submit->brief;
    if (job_state_is_terminal(job->state.state)) {
        response->job = view_job(core, job); /* it may have left memory by the end of the step */
    } else {
        effect->job = job->state.id;
        core->unanswered = core->effects->count;
    }
}

void effect_answer_job(struct core *core, const struct job *job)
{
    if (!core->unanswered)
        return;
    struct effect *effect = &core->effects->items[core->unanswered - 1];
    if (job && job->state.id != effect->job)
        return;
    if (!job)
        job = core_job(core, effect->job);
    effect->response->job = effect->brief ? view_row(core, job) : view_job(core, job);
    core->unanswered = 0;
}

void effects_changed(struct core *core)
{
    for (size_t i = 0; i < core->changed_count; i++) {
        struct job *job = core_job(core, core->changed[i]);
        if (!job || !job->is_changed)
            continue; /* it has ended meanwhile, which was told */
        job->is_changed = false;
        struct effect *effect = effect_add(core, EFFECT_CHANGED);
        effect->job = job->state.id;
        effect->uid = job->state.uid;
        effect->removed = job_state_is_terminal(job->state.state);
        effect->view = view_job(core, job);
    }
    core->changed_count = 0;
}
