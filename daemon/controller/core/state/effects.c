/* Appending effects, and emptying what a caller has carried out. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "core/state/state.h"
#include "model/view.h"

void records_clear(struct records *records)
{
    arena_clear(&records->arena);
    free(records->items);
    *records = (struct records){ .items = NULL };
}

void effects_clear(struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        struct effect *effect = &effects->items[i];
        wafer__response__free_unpacked(effect->response, NULL);
        wafer__request__free_unpacked(effect->message, NULL);
        wafer__to_agent__free_unpacked(effect->to_agent, NULL);
        wafer__manifest__free_unpacked(effect->manifest, NULL);
        wafer__delivery_state__free_unpacked(effect->delivery, NULL);
        wafer__reservation_state__free_unpacked(effect->reservation, NULL);
        wafer__job__free_unpacked(effect->view, NULL);
        wafer__attempt_state__free_unpacked(effect->attempt, NULL);
    }
    free(effects->items);
    *effects = (struct effects){ NULL, 0, 0 };
}

struct effect *effect_add(struct core *core, enum effect_type type)
{
    struct effects *effects = core->effects;

    ARRAY_RESERVE(effects->items, effects->count, effects->capacity);
    struct effect *effect = &effects->items[effects->count++];
    *effect =
        (struct effect){ .type = type, .key_sequence = core->sequence, .key_n = core->effect_n++ };
    return effect;
}

void effect_reply(struct core *core, const struct input *input, Wafer__Response *response)
{
    struct effect *effect = effect_add(core, EFFECT_REPLY);

    effect->client = input->request.client;
    effect->request = input->request.message->id;
    effect->uid = input->request.subject.uid;
    effect->response = response;
    response->id = effect->request;
}

Wafer__Response *response_new(Wafer__Response__BodyCase body)
{
    Wafer__Response *response = NEW(Wafer__Response);

    wafer__response__init(response);
    response->body_case = body;
    return response;
}

void reply_cut(char *text, size_t limit)
{
    static const char dots[] = "...";

    if (strlen(text) <= limit)
        return;
    memcpy(text + utf8_cut(text, limit - strlen(dots)), dots, sizeof(dots));
}

void effect_reply_error(struct core *core, const struct input *input, const char *code,
                        uint32_t exit, const char *field, char *message, const char *hint,
                        uint64_t event)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_ERROR);

    response->error = NEW(Wafer__Error);
    wafer__error__init(response->error);
    response->error->code = text_copy(code);
    response->error->exit = exit;
    response->error->field = text_copy(field);
    if (hint) {
        response->error->hint = text_copy(hint);
        reply_cut(response->error->hint, LIMIT_STRING_BYTES);
    }
    reply_cut(message, LIMIT_STRING_BYTES);
    response->error->message = message;
    if (event)
        SET(response->error, event, event);
    effect_reply(core, input, response);
}

Wafer__CheckpointList *effect_reply_checkpoints(struct core *core, const struct input *input,
                              Wafer__CheckpointState *const *states, const char *const *details,
                              size_t count)
{
    Wafer__Response *response = response_new(WAFER__RESPONSE__BODY_CHECKPOINTS);
    Wafer__CheckpointList *list = response->checkpoints = NEW(Wafer__CheckpointList);
    size_t stored_count = 0;

    wafer__checkpoint_list__init(list);
    for (size_t i = 0; i < count; i++)
        stored_count += !states[i]->in_place;
    LIST_BEGIN(list, "wafer.checkpoint.list/v1", core->now_us, stored_count, stored_count);
    for (size_t i = 0, at = 0; i < count; i++) {
        Wafer__Checkpoint *view = view_checkpoint_state(states[i]);
        if (details && details[i]) {
            free(view->detail);
            view->detail = text_copy(details[i]);
        }
        if (states[i]->in_place)
            MESSAGE_APPEND(list, in_place, view);
        else
            list->items[at++] = view;
    }
    effect_reply(core, input, response);
    return list;
}

void effect_warn(struct core *core, const char *text)
{
    Wafer__Response *last = core->effects->items[core->effects->count - 1].response;
    owned(free) char *before = last->warning;

    last->warning = before ? text_format("%s; %s", before, text) : text_copy(text);
}

void effect_agent(struct core *core, const struct host *host, Wafer__ToAgent *message)
{
    if (!host || !host->link)
        return; /* it is told when it reports again */
    struct effect *effect = effect_add(core, EFFECT_AGENT);
    effect->link = host->link;
    effect->to_agent = MESSAGE_COPY(message);
}

/* What a worker needs to find a checkpoint, and to know it when it sees it. */
static void add_checkpoint(struct core *core, enum effect_type type,
                           const Wafer__CheckpointState *state, const struct job *job)
{
    const Wafer__JobSpec *spec = job ? job->spec->message : NULL;
    Wafer__Manifest manifest = WAFER__MANIFEST__INIT;
    Wafer__Label label = WAFER__LABEL__INIT;
    Wafer__ResumeState nothing = WAFER__RESUME_STATE__INIT;
    Wafer__CheckpointState written = *state;

    /* The manifest says what was written, whatever has become of it since: the same bytes however
     * often this effect is repeated. */
    written.state = WAFER__CHECKPOINT__STATE__WRITTEN;
    written.has_manifest_digest = written.has_pinned = written.has_resume = false;
    written.detail = NULL;
    written.originals = NULL;
    UNSET(&written, in_place);
    /* Only the first verification may skip the pieces that earlier checkpoints share. */
    if (type == EFFECT_VERIFY && state->has_file_bytes)
        SET(&written, doubted, state->state != WAFER__CHECKPOINT__STATE__COMMITTED);
    manifest.format = 1;
    manifest.checkpoint = &written;
    Wafer__ResumeState *resume =
        wafer__resume_state__unpack(NULL, state->resume.len, state->resume.data);
    manifest.resume = resume ? resume : &nothing;
    label.level = WAFER__LABEL__LEVEL__internal;
    if (spec && spec->data) {
        if (spec->data->has_class_)
            label.level = spec->data->class_;
        label.n_categories = spec->data->n_categories;
        label.categories = spec->data->categories;
    }
    manifest.label = job && job->state.data ? job->state.data->label : &label;

    struct effect *effect = effect_add(core, type);
    effect->job = state->job;
    effect->checkpoint = state->number;
    effect->manifest = MESSAGE_COPY(&manifest);
    if (state->has_manifest_digest && state->manifest_digest.len == DIGEST_BYTES) {
        effect->has_manifest_digest = true;
        memcpy(effect->manifest_digest, state->manifest_digest.data, DIGEST_BYTES);
    }
    wafer__resume_state__free_unpacked(resume, NULL);
}

void effect_checkpoint(struct core *core, enum effect_type type,
                       const struct checkpoint *checkpoint)
{
    add_checkpoint(core, type, &checkpoint->state, checkpoint->job);
}

void effect_verify(struct core *core, const Wafer__CheckpointState *state)
{
    add_checkpoint(core, EFFECT_VERIFY, state, NULL);
}

void effect_read(struct core *core, const struct input *input, const Wafer__CheckpointState *state)
{
    add_checkpoint(core, EFFECT_READ, state, NULL);
    struct effect *effect = &core->effects->items[core->effects->count - 1];
    effect->client = input->request.client;
    effect->request = input->request.message->id;
    effect->uid = input->request.subject.uid;
    effect->message = MESSAGE_COPY(input->request.message);
}

void effect_delete(struct core *core, const Wafer__CheckpointState *state)
{
    add_checkpoint(core, EFFECT_DELETE, state, NULL);
}

void effect_changed(struct core *core, struct job *job)
{
    if (!core->watched || job->is_changed)
        return;
    job->is_changed = true;
    ARRAY_RESERVE(core->changed, core->changed_count, core->changed_capacity);
    core->changed[core->changed_count++] = job->state.id;
}
