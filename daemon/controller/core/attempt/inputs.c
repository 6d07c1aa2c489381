#include "core/attempt/inputs.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "core/attempt/program_reports.h"
#include "core/job/holds.h"
#include "model/message.h"
#include "model/program_resources.h"

enum { INPUTS_BYTES = 12 << 10 };

static bool is_accepted(const Wafer__UsedState *used, uint64_t epoch)
{
    return used->has_code_accepted_epoch && epoch <= used->code_accepted_epoch;
}

static size_t borrow(const Wafer__UsedState *used, struct inputs_room *room)
{
    size_t count = min_u64(used->n_inputs, INPUTS_PLACES);

    for (size_t i = 0; i < count; i++) {
        room->items[i] = *used->inputs[i];
        room->pointers[i] = &room->items[i];
    }
    return count;
}

/* The owner's own resume runs the code that it finds. */
static char *submitted_code(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);

    if (used->n_inputs || is_accepted(used, 0) || job->state.has_resumed_from)
        return NULL;
    for (size_t i = 0; used->paths && i < used->paths->n_items; i++)
        if (strncmp(used->paths->items[i]->path, CODE_STAMPS, strlen(CODE_STAMPS)) == 0)
            return used->paths->items[i]->path + strlen(CODE_STAMPS);
    return NULL;
}

void inputs_describe_start(const struct job *job, struct inputs_room *room, Wafer__StartJob *start)
{
    const Wafer__UsedState *used = job_used(&job->state);

    start->earlier_inputs = room->pointers;
    start->n_earlier_inputs = borrow(used, room);
    for (size_t i = 0; i < start->n_earlier_inputs; i++)
        if (is_accepted(used, room->items[i].epoch))
            room->items[i].n_code = room->items[i].n_imported = 0;
    if (job->array && job->array->inputs && !used->n_inputs && !used->code_accepted_epoch) {
        room->items[0] = *job->array->inputs;
        room->items[0].n_datasets = 0;
        UNSET(&room->items[0], epoch);
        room->pointers[start->n_earlier_inputs++] = &room->items[0];
    }
    start->submitted_code = submitted_code(job);
    start->has_accepts_program = start->accepts_program = used->accepts_program;
}

static const Wafer__Inputs *latest(const Wafer__UsedState *used)
{
    return used->n_inputs ? used->inputs[used->n_inputs - 1] : NULL;
}

static bool is_same(const Wafer__Inputs *a, const Wafer__Inputs *b)
{
    uint8_t first[INPUTS_BYTES], second[INPUTS_BYTES];

    if (!b || wafer__inputs__get_packed_size(a) != wafer__inputs__get_packed_size(b))
        return false;
    wafer__inputs__pack(b, second);
    return memcmp(first, second, wafer__inputs__pack(a, first)) == 0;
}

void inputs_reported(struct core *core, struct job *job, const Wafer__Inputs *reported)
{
    Wafer__UsedState used = *job_used(&job->state);
    Wafer__Inputs *places[INPUTS_PLACES];
    size_t count = 0;

    if (!reported || core->journal_full)
        return;
    Wafer__Inputs inputs = *reported;
    SET(&inputs, epoch, job->state.epoch);
    if (wafer__inputs__get_packed_size(&inputs) > INPUTS_BYTES)
        return;
    if (job->array && !job->array->inputs && !is_accepted(&used, inputs.epoch))
        job->array->inputs = MESSAGE_COPY(&inputs);
    if (is_same(&inputs, latest(&used)))
        return;
    for (size_t i = used.n_inputs; i-- > 0 && !count;)
        if (used.inputs[i]->place != inputs.place)
            places[count++] = used.inputs[i];
    places[count++] = &inputs;
    used.inputs = places;
    used.n_inputs = count;
    program_warn_with(core, job, &used, NULL);
}

void inputs_await_release(const Wafer__Substitute *substitute, struct inputs_room *room,
                          Wafer__UsedState *used)
{
    if (substitute->kind == WAFER__SUBSTITUTE__KIND__PROGRAM)
        SET(used, accepts_program, true);
    if (substitute->kind != WAFER__SUBSTITUTE__KIND__DATASET)
        return;
    used->n_inputs = borrow(used, room);
    used->inputs = room->pointers;
    for (size_t i = 0; i < used->n_inputs; i++)
        room->items[i].n_datasets = 0;
}

bool job_is_held_for_code(const struct job *job)
{
    const Wafer__ProgramExit *exit = job->state.outcome ? job->state.outcome->exit : NULL;

    return exit && exit->substitute && exit->substitute->kind == WAFER__SUBSTITUTE__KIND__CODE &&
           job->state.has_cause && job->state.has_hold &&
           job->state.hold == WAFER__HOLD__FOR_DECISION;
}

const char *job_code_edits(const struct job *job)
{
    const Wafer__UsedState *used = job_used(&job->state);
    const Wafer__Inputs *inputs = latest(used);

    if (job_is_held_for_code(job))
        return job->state.outcome->exit->substitute->edits ?: "";
    bool is_current = inputs && inputs->epoch == job->state.epoch && job_has_systems(job);
    return is_current && !is_accepted(used, inputs->epoch) ? inputs->edits : NULL;
}

/* A short attempt that succeeds has reported no inputs, and one that is lost has no exit. */
const char *job_code_copies(const struct job *job)
{
    const Wafer__ProgramExit *exit = job->state.outcome ? job->state.outcome->exit : NULL;
    const Wafer__Inputs *inputs = latest(job_used(&job->state));
    const char *reported = inputs ? inputs->code_copies : NULL;

    if (reported && inputs->epoch == job->state.epoch && job_has_systems(job))
        return reported;
    return exit && exit->code_copies ? exit->code_copies : reported;
}

void inputs_accept_code(struct core *core, struct job *job)
{
    Wafer__UsedState used = *job_used(&job->state);

    if (!job->spec->message->program || is_accepted(&used, job->state.epoch))
        return;
    SET(&used, code_accepted_epoch, job->state.epoch);
    program_warn_with(core, job, &used, NULL);
}

void inputs_forget_array(struct array *array)
{
    wafer__inputs__free_unpacked(TAKE(array->inputs), NULL);
}

void inputs_code_is_restored(struct core *core, uint64_t id)
{
    struct job *job = core_job(core, id & INT64_MAX);

    if (job && job_is_held_for_code(job) && !core->journal_full)
        hold_end(core, job, "the hold has ended, because the edit of the code has been undone");
}
