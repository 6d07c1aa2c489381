/* The controller's process: the core, its journal on a disk that takes its time, the history, and
 * the workers in the vault. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "catalog.h"
#include "controller.h"
#include "core/check.h"
#include "engine/report/effects.h"
#include "model/job/job.h"
#include "scheduling.h"
#include "store/files/frame.h"
#include "teams.h"

#define ALL_EVERY 1000 /* steps: then everything is looked at, whether or not a step touched it */

/* I22: of one record, and of what one step may write for each job, system and checkpoint that there
 * is. */
#define RECORD_BYTES_MOST (16 << 10)
#define RECORDS_EACH_MOST 4

void controller_check_hash(struct world *world, const struct core *core, const uint64_t *wanted,
                           const char *what)
{
    uint64_t sums[CORE_SUMS];

    core_sums(core, sums);
    if (memcmp(sums, wanted, sizeof(sums)) != 0)
        world_fail(world, "record %llu: the hash of the state is another one %s",
                   (unsigned long long)core_sequence(core), what);
}

/* ---- the journal ---- */

static void trace_record(struct world *world, const Wafer__Record *record)
{
    world_trace(world, "  %llu %s job %llu%s%s%s%s%s%s", (unsigned long long)record->sequence,
                record_kind_name(record->kind), (unsigned long long)record->job,
                record->job_state ? " " : "",
                record->job_state ? job_state_name(record->job_state->state) : "",
                record->has_cause ? " " : "", record->has_cause ? cause_name(record->cause) : "",
                record->text ? ": " : "", record->text ? record->text : "");
}

void controller_note(struct world *world, struct ledger *ledger, const Wafer__Record *record)
{
    const char *wrong = ledger_add(ledger, record);

    if (wrong)
        world_fail(world, "record %llu: %s", (unsigned long long)record->sequence, wrong);
}

const char *controller_note_holders(struct world *world, const Wafer__Record *record)
{
    struct core_pool pools[2];
    const struct holders_site site = site_for_holders(world, pools);

    return holders_add(&world->controller.holders, record, &site);
}

/* I39 */
void controller_check_usage(struct world *world)
{
    struct controller *controller = &world->controller;
    struct core_pool pools[2];
    const struct holders_site site = site_for_holders(world, pools);
    const char *wrong = holders_check_usage(&controller->holders, &site, controller->core);

    if (wrong)
        world_fail(world, "%s", wrong);
}

/* I23: where its class may be, and nowhere else. */
static void check_class(struct world *world, const struct ledger_job *job)
{
    const char *queue = job->state->queue ? job->state->queue : job->terms->queue;
    unsigned classes = queue && strcmp(queue, "gpu") == 0 ? site_gpu_classes(world) : 0;

    if (classes && !(classes >> catalog_level(world, job) & 1))
        world_fail(world, "job %llu is granted systems of a pool that does not take its class",
                   (unsigned long long)job->id);
}

/* Nobody is alarmed for nothing: a fault spoilt it, and we did not delete it ourselves. */
static void check_corrupt(struct world *world, const Wafer__CheckpointState *state)
{
    const struct vault_file *file = vault_find(&world->vault, state);

    if (!file || (!file->harmed && vault_check(&world->vault, state, NULL) == 0))
        world_fail(world, "step %llu of job %llu is called corrupt, and was not",
                   (unsigned long long)state->step, (unsigned long long)state->job);
}

static void append(struct world *world, const Wafer__Record *record)
{
    struct controller *controller = &world->controller;
    size_t begin = controller->row.length + FRAME_HEAD_BYTES;
    struct diag diag;

    row_put(&controller->row, record);
    size_t length = controller->row.length - begin;
    if (length > RECORD_BYTES_MOST)
        world_fail(world, "record %llu has %zu bytes", (unsigned long long)record->sequence,
                   length);
    trace_record(world, record);
    const Wafer__Record *read = scratch_unpack(&controller->records, &wafer__record__descriptor,
                                               buffer_data(&controller->row) + begin, length);
    ARRAY_RESERVE(controller->journal, controller->count, controller->capacity);
    struct entry *entry = &controller->journal[controller->count++];
    *entry = (struct entry){ .record = read, .job = record->array_count > 1 ? 0 : record->job };
    if (record->sequence != controller->count)
        world_fail(world, "record %llu follows record %zu", (unsigned long long)record->sequence,
                   controller->count - 1);

    if (core_apply(controller->shadow, read, &diag) < 0)
        world_fail(world, "the shadow does not take record %llu: %s",
                   (unsigned long long)record->sequence, diag.text);
    core_sums(controller->shadow, entry->sums);
    if (world->settings.has_teams)
        teams_check_record(world, read);
    controller_note(world, &controller->ledger, read);
    if (read->checkpoint && read->checkpoint->state == WAFER__CHECKPOINT__STATE__CORRUPT)
        check_corrupt(world, read->checkpoint);
    const char *wrong = controller_note_holders(world, read); /* I39 */
    if (wrong)
        world_fail(world, "record %llu: %s", (unsigned long long)read->sequence, wrong);
    if (read->kind == WAFER__RECORD_KIND__JOB_GRANTED)
        check_class(world, ledger_job(&controller->ledger, read->job_state->id));
}

static void sync_begin(struct world *world)
{
    struct controller *controller = &world->controller;

    if (controller->syncing || controller->durable == controller->count)
        return;
    controller->syncing = true;
    disk_write(&controller->disk, controller->written + 1, controller->count - controller->written,
               &controller->row);
    buffer_clear(&controller->row);
    controller->written = controller->count;
    struct event *event = world_add(world, SYNCED,
                                    controller->full ? world_between(world, 100 * MS_US, SECOND_US)
                                                     : world_between(world, 50, 20 * MS_US));
    event->number = controller->count;
    event->life = controller->life;
}

void controller_keep(struct world *world, size_t count)
{
    struct controller *controller = &world->controller;

    for (; controller->durable < count; controller->durable++) {
        const Wafer__Record *record = controller->journal[controller->durable].record;
        controller_note(world, &controller->history, record);
        webhook_check(world, record);
        if (record->kind == WAFER__RECORD_KIND__JOB_ENDED)
            oracle_check(world, ledger_job(&controller->history, record->job));
    }
}

/* ---- effects ---- */

static void work(struct world *world, struct effect *effect)
{
    struct event *event = world_add(world, WORK_DONE, world_between(world, 100, 200 * MS_US));

    event->life = world->controller.life;
    event->work = *effect;
    *effect = (struct effect){ .type = effect->type };
}

static void reply(struct world *world, struct effect *effect)
{
    Wafer__Response nothing = WAFER__RESPONSE__INIT; /* history and logs answer outside the core */

    if (world_faulty(world, FAULT_LOST_REPLY, 5))
        return;
    nothing.id = effect->request;
    client_reply(world, (unsigned)effect->client, effect->request,
                 effect->response ? effect->response : &nothing);
}

static void carry_out(struct world *world, struct effect *effect)
{
    if (effect->key_sequence > world->controller.durable && !guard_is_gone(GUARD_DURABLE))
        world_fail(world, "an effect leaves before record %llu is durable", /* I17 */
                   (unsigned long long)effect->key_sequence);
    switch (effect->type) {
    case EFFECT_REPLY:
    case EFFECT_HISTORY:
    case EFFECT_READ:
    case EFFECT_LOGS: reply(world, effect); break;
    case EFFECT_SUBSCRIBE: break; /* the reply before it began the stream */
    case EFFECT_CHANGED: watch_sees(world, effect); break;
    case EFFECT_NOTIFY: webhook_send(world, effect); break;
    case EFFECT_CALENDAR: world_fail(world, "nobody made a reservation that comes again"); break;
    case EFFECT_STARTED: world_fail(world, "a job of a replay started"); break;
    case EFFECT_AGENT: link_to_agent(world, effect->link, effect->to_agent); break;
    case EFFECT_DROP_LINK: link_reset(world, effect->link); break;
    case EFFECT_COMMIT_MANIFEST:
    case EFFECT_VERIFY:
    case EFFECT_DELETE: work(world, effect); break;
    }
}

static void release(struct world *world)
{
    struct controller *controller = &world->controller;

    while (controller->element_count && (controller->elements[0].records <= controller->durable ||
                                         guard_is_gone(GUARD_DURABLE))) {
        struct element element = controller->elements[0];
        memmove(controller->elements, controller->elements + 1,
                --controller->element_count * sizeof(element));
        for (size_t i = 0; i < element.effects.count; i++)
            carry_out(world, &element.effects.items[i]);
        effects_clear(&element.effects);
    }
}

/* ---- a step ---- */

/* I9: what is committed is in the vault, whole, unless a fault took it. */
static void check_checkpoint(struct world *world, const Wafer__CheckpointState *state)
{
    if (state->state != WAFER__CHECKPOINT__STATE__COMMITTED &&
        state->state != WAFER__CHECKPOINT__STATE__VERIFIED)
        return;
    const struct vault_file *file = vault_find(&world->vault, state);
    if (!file ||
        (!file->harmed && vault_check(&world->vault, state, state->manifest_digest.data) < 0))
        world_fail(world, "checkpoint %llu of job %llu, step %llu, is not in the vault",
                   (unsigned long long)state->number, (unsigned long long)state->job,
                   (unsigned long long)state->step);
}

static void check_vault(struct world *world)
{
    const struct ledger *ledger = &world->controller.ledger;
    size_t cursor = 0;

    for (struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));)
        for (size_t i = 0; i < job->checkpoint_count; i++)
            check_checkpoint(world, job->checkpoints[i]);
}

/* What the records of a step touched; without any, nothing that lasts has changed. */
static void check_touched(struct world *world, const struct records *records)
{
    const struct controller *controller = &world->controller;

    core_check(controller->core);
    controller_check_hash(world, controller->core, controller->journal[controller->count - 1].sums,
                          "in the shadow");
    for (size_t i = 0; i < records->count; i++) {
        const Wafer__CheckpointState *touched = records->items[i]->checkpoint;
        const Wafer__CheckpointState *state =
            touched ? ledger_checkpoint(&controller->ledger, touched->job, touched->number) : NULL;
        if (state)
            check_checkpoint(world, state);
    }
}

static size_t things(const struct ledger *ledger)
{
    size_t count = ledger->last_job + LEDGER_SYSTEMS, cursor = 0;

    for (const struct ledger_job *job; (job = map_next(&ledger->jobs, &cursor));)
        count += job->checkpoint_count;
    return count;
}

void controller_follow(struct world *world, struct records *records, struct effects *effects)
{
    struct controller *controller = &world->controller;

    for (size_t i = 0; i < records->count; i++)
        append(world, records->items[i]);
    catalog_check(world, records);
    if (world->settings.has_teams)
        teams_check_step(world);
    if (records->count > LEDGER_SYSTEMS && /* few: not worth counting */
        records->count > RECORDS_EACH_MOST * things(&controller->ledger)) /* I22 */
        world_fail(world, "one step writes %zu records", records->count);
    if (controller->watched)
        watch_check(world, records, effects);
    if (controller->count && (records->count || world->steps % ALL_EVERY == 0))
        check_touched(world, records);
    if (world->steps % ALL_EVERY == 0) {
        check_vault(world);
        controller_check_usage(world);
    }
    if (!records->count && !effects->count)
        return;
    ARRAY_RESERVE(controller->elements, controller->element_count, controller->element_capacity);
    controller->elements[controller->element_count++] =
        (struct element){ controller->count, *effects };
    records_clear(records);
    sync_begin(world);
    release(world);
}

static bool tells_to_stop(const struct effects *effects, uint64_t job, uint64_t epoch)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        if (effect->type == EFFECT_DROP_LINK ||
            (effect->type == EFFECT_AGENT && effect->to_agent->stop &&
             effect->to_agent->stop->job == job && effect->to_agent->stop->fence->epoch == epoch))
            return true;
    }
    return false;
}

/* A host that still runs what it was told to stop may not have heard: it is told again. */
static void check_repeats(struct world *world, const Wafer__Report *report,
                          const struct records *records, const struct effects *effects)
{
    for (size_t i = 0; i < report->n_running && records->count == 0; i++) {
        const Wafer__RunningJob *running = report->running[i];
        const struct ledger_job *job = ledger_job(&world->controller.ledger, running->job);
        if (job && job->state->state == WAFER__JOB__STATE__STOPPING &&
            job->state->epoch == running->fence->epoch &&
            !tells_to_stop(effects, running->job, job->state->epoch))
            world_fail(world, "job %llu runs on, and its host is not told again to stop it",
                       (unsigned long long)running->job);
    }
}

void controller_step(struct world *world, struct input *input)
{
    struct records records = { .items = NULL };
    struct effects effects = { NULL, 0, 0 };

    world->steps++;
    input->time_us = world_cluster_us(world);
    input->mono_us = world->now_us - world->controller.boot_us;
    if (world->story)
        story_tell(world->story, &world->controller.ledger, input, world->ahead_us);
    struct audit audit = { .core = world->controller.core, .quotas = site_quotas(world),
                           .has_recalled_job = world->has_recalled_job };
    audit_before(&audit, input);
    core_step(world->controller.core, input, &records, &effects);
    audit_after(&audit, input, &records);
    faults_note_recall(world, audit.has_recalled_job);
    if (input->type == INPUT_AGENT && input->agent.message->report)
        check_repeats(world, input->agent.message->report, &records, &effects);
    if (world->story)
        story_follow(world->story, core_sequence(world->controller.core),
                     core_next_job(world->controller.core) - 1);
    controller_follow(world, &records, &effects);
    if (audit.failure)
        world_fail(world, "%s", audit.failure);
}

void controller_next(const struct world *world, int64_t *ret_us)
{
    int64_t time_us, mono_us;

    *ret_us = INT64_MAX;
    if (!world->controller.core)
        return;
    core_next(world->controller.core, &time_us, &mono_us);
    if (time_us != INT64_MAX && time_us != INT64_MIN) /* never, and at once, stay what they are */
        time_us -= world->ahead_us;
    if (mono_us != INT64_MAX)
        mono_us += world->controller.boot_us;
    *ret_us = time_us < mono_us ? time_us : mono_us;
    if (world->controller.frozen)
        *ret_us = INT64_MAX;
    else if (*ret_us < world->controller.timers_from_us)
        *ret_us = world->controller.timers_from_us;
}

void controller_timer(struct world *world)
{
    struct input input = { .type = INPUT_TIMER };

    world_trace(world, "timer");
    controller_step(world, &input);
}

/* I23: what is written carries the class of its job. */
static void check_label(struct world *world, const Wafer__Manifest *manifest)
{
    const struct ledger_job *job = ledger_job(&world->controller.ledger, manifest->checkpoint->job);
    struct job_terms terms;

    job_terms(job->terms, &terms);
    /* The manifest has the label at submission, and a dataset may have been raised since. */
    Wafer__Label__Level most = catalog_level(world, job);
    Wafer__Label__Level least = catalog_is_used(world) ? terms.level : most;
    if (!manifest->label || manifest->label->level < least || manifest->label->level > most)
        world_fail(world, "a checkpoint of job %llu has another class than the job",
                   (unsigned long long)job->id);
}

/* What a worker was to do in the vault; `tell`: the controller lives to hear of it. */
void controller_work_done(struct world *world, struct effect *effect, bool tell)
{
    static const enum input_type verdicts[] = { [EFFECT_COMMIT_MANIFEST] = INPUT_MANIFEST,
                                                [EFFECT_VERIFY] = INPUT_VERIFIED,
                                                [EFFECT_DELETE] = INPUT_DELETED };
    const Wafer__CheckpointState *state = effect->manifest->checkpoint;
    struct digest digest = { { 0 } };
    int error = 0;

    switch (effect->type) {
    case EFFECT_COMMIT_MANIFEST:
        if (!world->settings.has_teams) /* the catalog does not follow awaited checkpoints */
            check_label(world, effect->manifest);
        error = world_faulty(world, FAULT_MANIFEST_ERROR, 4)
                    ? -ENOSPC
                    : vault_commit(&world->vault, effect->manifest, &digest);
        break;
    case EFFECT_VERIFY:
        error = vault_check(&world->vault, state,
                            effect->has_manifest_digest ? effect->manifest_digest : NULL);
        error = world_read_error(error);
        break;
    default:
        error = world_faulty(world, FAULT_DELETE_ERROR, 3) ? -EIO : 0;
        if (!error && (effect->checkpoint || vault_check(&world->vault, state, NULL) == -ENOENT))
            vault_remove(&world->vault, state);
    }
    world_trace(world, "vault: %s of job %llu step %llu epoch %llu: %s%s",
                effect->type == EFFECT_COMMIT_MANIFEST ? "manifest"
                : effect->type == EFFECT_VERIFY        ? "verification"
                                                       : "deletion",
                (unsigned long long)effect->job, (unsigned long long)state->step,
                (unsigned long long)state->fence->epoch, error ? strerror(-error) : "done",
                tell ? "" : ", and nobody hears of it");
    if (!tell)
        return;
    struct input input = { .type = verdicts[effect->type],
                           .verdict = { .checkpoint = effect->checkpoint,
                                        .error = error,
                                        .text = error ? strerror(-error) : NULL,
                                        .manifest_digest = digest.bytes } };
    controller_step(world, &input);
    state = ledger_checkpoint(&world->controller.ledger, effect->job, effect->checkpoint);
    if (effect->type == EFFECT_VERIFY && error && state && /* I9 */
        (state->state == WAFER__CHECKPOINT__STATE__COMMITTED ||
         state->state == WAFER__CHECKPOINT__STATE__VERIFIED))
        world_fail(world, "checkpoint %llu of job %llu is bad, and is used",
                   (unsigned long long)effect->checkpoint, (unsigned long long)effect->job);
}

/* ---- freezes and clocks ---- */

void controller_freeze(struct world *world, int64_t span_us)
{
    struct controller *controller = &world->controller;

    if (!controller->core || controller->frozen)
        return;
    world_trace(world, "the controller is frozen for %lld ms", (long long)(span_us / MS_US));
    controller->frozen = true;
    controller->thaw_us = world->now_us + span_us;
    controller->timers_from_us = controller->thaw_us + (world_one_in(world, 2) ? 1 : 0);
    struct event *event = world_add(world, FAULT_ENDS, span_us);
    event->number = FAULT_CONTROLLER_FREEZE;
    event->life = controller->life;
}

void controller_thaw(struct world *world)
{
    world_trace(world, "the controller goes on");
    world->controller.frozen = false;
}

void controller_clock(struct world *world)
{
    Wafer__ClockState clock = WAFER__CLOCK_STATE__INIT;
    struct input input = { .type = INPUT_CLOCK, .clock = &clock };

    clock.boot_id = "boot";
    clock.boottime_us = world->now_us;
    clock.cluster_us = world_cluster_us(world);
    clock.speed = 1;
    controller_step(world, &input);
}

/* ---- inputs ---- */

/* Most reports say that all goes on. */
static bool says_news(const Wafer__Report *report)
{
    return report->registration || report->n_ended || report->n_checkpoints || report->n_systems;
}

static void trace_message(struct world *world, const char *host, const Wafer__ToController *message)
{
#define ABOUT(name, what)                                                                          \
    if (message->name)                                                                             \
    world_trace(world, "from %s: %s job %llu epoch %llu", host, what,                              \
                (unsigned long long)message->name->job,                                            \
                (unsigned long long)message->name->fence->epoch)
    static const char *const kinds[] = { "begins step", "has written step", "fails at step" };

    if (message->report && says_news(message->report))
        world_trace(world, "from %s: %s, %zu run, %zu ended", host,
                    message->report->registration ? "registration" : "report",
                    message->report->n_running, message->report->n_ended);
    ABOUT(progress, "progress of");
    if (message->checkpoint)
        world_trace(world, "from %s: job %llu epoch %llu %s %llu", host,
                    (unsigned long long)message->checkpoint->job,
                    (unsigned long long)message->checkpoint->fence->epoch,
                    kinds[message->checkpoint->kind],
                    (unsigned long long)message->checkpoint->step);
    ABOUT(ended, "end of");
    ABOUT(started, "start of");
    ABOUT(suspension, "suspension of");
#undef ABOUT
}

/* What is said of whichever epoch passes for a word of the one that is. */
static void forge(const struct world *world, uint64_t id, Wafer__Fence *fence)
{
    const struct ledger_job *job = ledger_job(&world->controller.ledger, id);

    if (job)
        fence->epoch = job->state->epoch;
}

static void forge_fences(const struct world *world, Wafer__ToController *message)
{
#define FORGE(name)                                                                                \
    if (message->name)                                                                             \
    forge(world, message->name->job, message->name->fence)
    FORGE(progress);
    FORGE(checkpoint);
    FORGE(ended);
    FORGE(started);
    FORGE(suspension);
#undef FORGE
    const Wafer__Report *report = message->report;
    for (size_t i = 0; report && i < report->n_running; i++)
        forge(world, report->running[i]->job, report->running[i]->fence);
    for (size_t i = 0; report && i < report->n_ended; i++)
        forge(world, report->ended[i]->job, report->ended[i]->fence);
    for (size_t i = 0; report && i < report->n_checkpoints; i++)
        forge(world, report->checkpoints[i]->job, report->checkpoints[i]->fence);
}

static void from_agent(struct world *world, struct event *event)
{
    struct link *link = link_get(world, event->number);
    struct input input = { .type = INPUT_AGENT, .agent = { .link = event->number } };

    if (!link->controller_up || link->cut[TO_THE_CONTROLLER])
        return;
    arena_clear(&world->message);
    Wafer__ToController *message =
        scratch_unpack(&world->message, &wafer__to_controller__descriptor,
                       buffer_data(&event->bytes), event->bytes.length);
    if (guard_is_gone(GUARD_FENCE))
        forge_fences(world, message);
    input.agent.message = message;
    link->heard_from = true;
    if (message->report)
        link->sent_us = message->report->sent_us;
    if (message->report && message->report->registration)
        link->registered = true;
    trace_message(world, world->hosts[link->host].name, message);
    controller_step(world, &input);
}

static void beat(struct world *world)
{
    Wafer__Beat beat = WAFER__BEAT__INIT;
    Wafer__ToAgent message = WAFER__TO_AGENT__INIT;

    beat.time_us = world_cluster_us(world);
    message.beat = &beat;
    while (world->first_link <= world->link_count &&
           !link_get(world, world->first_link)->controller_up)
        world->first_link++;
    for (uint64_t number = world->first_link; world->controller.core && number <= world->link_count;
         number++) {
        struct link *link = link_get(world, number);
        if (link->controller_up && link->registered && link->heard_from) {
            link->heard_from = false;
            SET_FIELD(&beat, echo_us, link->sent_us);
            link_to_agent(world, number, &message);
        }
    }
    world_add(world, BEAT, world->pace->lease_us / 4);
}

static void asked(struct world *world, struct event *event)
{
    Wafer__Request *request =
        wafer__request__unpack(NULL, event->bytes.length, buffer_data(&event->bytes));

    controller_request(world, (unsigned)event->number, request); /* if not, it asks again */
    wafer__request__free_unpacked(request, NULL);
}

void controller_event(struct world *world, struct event *event)
{
    struct controller *controller = &world->controller;

    if (controller->frozen && event->kind != CONTROLLER_START) {
        world_put_off(world, event, controller->thaw_us);
    } else if (event->kind == BEAT) {
        beat(world);
    } else if (event->kind == CONTROLLER_START) {
        controller_start(world);
    } else if (!controller->core) {
        return;
    } else if (event->kind == TO_CONTROLLER) {
        from_agent(world, event);
    } else if (event->kind == LINK_CLOSED) {
        struct input input = { .type = INPUT_LINK_CLOSED, .link = event->number };
        if (!link_get(world, event->number)->controller_up)
            return;
        link_get(world, event->number)->controller_up = false;
        world_trace(world, "link %llu is closed", (unsigned long long)event->number);
        controller_step(world, &input);
    } else if (event->life != controller->life) {
        return;
    } else if (event->kind == ASKED) {
        asked(world, event);
    } else if (event->kind == SYNCED) {
        controller->syncing = false;
        if (!guard_is_gone(GUARD_SYNC))
            disk_sync(&controller->disk);
        controller_keep(world, event->number);
        release(world);
        sync_begin(world);
    } else if (event->kind == WORK_DONE) {
        controller_work_done(world, &event->work, true);
    } else if (event->kind == WEBHOOK_ANSWERS) {
        webhook_answers(world, event->number);
    }
}

void controller_done(struct world *world)
{
    struct controller *controller = &world->controller;

    free(controller->journal);
    for (size_t i = 0; i < controller->element_count; i++)
        effects_clear(&controller->elements[i].effects);
    free(controller->elements);
    controller_forget_snapshot(&controller->snapshot);
    disk_done(&controller->disk);
    buffer_done(&controller->row);
    arena_clear(&controller->records);
    ledger_done(&controller->ledger);
    ledger_done(&controller->history);
    holders_done(&controller->holders);
    core_free(controller->core);
    core_free(controller->shadow);
}
