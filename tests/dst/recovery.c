/* How the controller ends, what its disk holds then, and how another begins from that. */
#include <stdlib.h>

#include "base/memory.h"
#include "controller.h"
#include "core/check.h"
#include "teams.h"

/* ---- the end ---- */

void controller_crash(struct world *world)
{
    struct controller *controller = &world->controller;
    size_t kept = controller->durable;

    /* A killed process leaves what it has written; a loss of power some of it. */
    uint64_t last = disk_crash(&controller->disk, world_one_in(world, 2) ? &world->random : NULL);

    if (last && last < kept)
        world_fail(world, "of %zu records that were acknowledged %llu are there after a crash",
                   kept, (unsigned long long)last);
    kept = last ? last : kept;
    world->crashes++;
    world->recalled_crashes += world->has_recalled_job;
    world->has_recalled_job = false;
    for (size_t i = 0; i < world->heap_count; i++) {
        struct event *event = world->heap[i].event;
        if (event->life != controller->life)
            continue;
        /* Of what was under way in the vault and on the disk, some will have been done. */
        if (event->kind == WORK_DONE && event->work.manifest && world_one_in(world, 2))
            controller_work_done(world, &event->work, false);
    }
    controller_keep(world, kept);
    world_trace(world, "the controller crashes: of %zu records %zu are there", controller->count,
                kept);
    controller->lost |= kept < controller->count;
    controller->count = kept;
    for (size_t i = 0; i < controller->element_count; i++)
        effects_clear(&controller->elements[i].effects);
    controller->element_count = 0;
    controller->written = kept;
    buffer_clear(&controller->row);
    controller->syncing = controller->full = controller->frozen = controller->watched = false;
    watch_end(world);
    controller->core = core_free(controller->core);
    controller->shadow = core_free(controller->shadow);
    controller->life++;
    for (uint64_t link = world->first_link; link <= world->link_count; link++)
        if (link_get(world, link)->controller_up) {
            link_get(world, link)->controller_up = false;
            world_add(world, AGENT_CLOSED, world_between(world, 0, 5 * MS_US))->number = link;
        }
    world_add(world, CONTROLLER_START,
              world_between(world, MS_US,
                            world_one_in(world, 4) ? 3 * world->pace->lease_us : SECOND_US / 2));
}

/* ---- the beginning ---- */

/* What a start may lose: of a job that lives, and whose loss the job's own next words make good. Of
 * a submission or an end history knows, and of a deletion the vault: those are for a person. */
static bool may_rot(struct world *world, const struct entry *entry)
{
    const struct ledger_job *job = ledger_job(&world->controller.history, entry->job);

    if (entry->damaged || !job || job->ended)
        return false;
    const Wafer__Record *record = entry->record;
    return record->kind != WAFER__RECORD_KIND__JOB_SUBMITTED &&
           record->kind != WAFER__RECORD_KIND__JOB_ISOLATED &&
           (record->job_state || record->checkpoint) &&
           !(record->checkpoint && record->checkpoint->state == WAFER__CHECKPOINT__STATE__DELETING);
}

/* The first record of those that a replay reads which can no longer be; the count: all can. */
static size_t rot(struct world *world)
{
    struct controller *controller = &world->controller;
    size_t first = controller->snapshot.count ? controller->snapshot.sequence : 0;

    if (controller->count <= first || !world_faulty(world, FAULT_UNREADABLE, 3))
        return controller->count;
    size_t at = first + world_below(world, controller->count - first);
    struct entry *entry = &controller->journal[at];
    if (!may_rot(world, entry))
        return controller->count;
    entry->damaged = true;
    world_trace(world, "record %zu of job %llu cannot be read", at + 1,
                (unsigned long long)entry->job);
    return at;
}

/* From record `changed` on the states are others than they were. */
static void replay(struct world *world, struct core *core, size_t changed)
{
    struct controller *controller = &world->controller;
    struct diag diag;

    while (core_sequence(core) < controller->count) {
        size_t at = core_sequence(core);
        struct entry *entry = &controller->journal[at];
        const Wafer__Record *record = entry->record;
        if (!entry->damaged && core_apply(core, record, &diag) < 0) {
            if (at < changed || !entry->job)
                world_fail(world, "record %llu cannot be replayed: %s",
                           (unsigned long long)record->sequence, diag.text);
            entry->damaged = true;
        }
        if (entry->damaged)
            core_skip(core, record->sequence, entry->job);
        if (at >= changed)
            core_sums(core, entry->sums);
        else
            controller_check_hash(world, core, entry->sums, "in a replay");
    }
}

static void retell(struct world *world, struct ledger *ledger)
{
    struct controller *controller = &world->controller;

    ledger_done(ledger);
    for (size_t i = 0; i < controller->count; i++) {
        struct entry *entry = &controller->journal[i];
        const Wafer__Record *record = entry->record;
        if (entry->damaged)
            ledger_skip(ledger, record->sequence, entry->job);
        else
            controller_note(world, ledger, record);
    }
}

/* The rules may have been others when the records were written. */
static void retell_holders(struct world *world)
{
    struct controller *controller = &world->controller;

    holders_done(&controller->holders);
    for (size_t i = 0; i < controller->count; i++) {
        const struct entry *entry = &controller->journal[i];
        controller_note_holders(world, entry->record);
        if (entry->damaged)
            holders_skip(&controller->holders, entry->job);
    }
}

static bool is_isolated_after(struct world *world, size_t at)
{
    const struct controller *controller = &world->controller;

    for (size_t i = at + 1; i < controller->count; i++) {
        if (controller->journal[i].damaged)
            continue;
        const Wafer__Record *record = controller->journal[i].record;
        if (core_isolation_covers(record, controller->journal[at].job, at + 1))
            return true;
    }
    return false;
}

static void isolate(struct world *world, size_t count)
{
    struct controller *controller = &world->controller;

    for (size_t i = controller->snapshot.count ? controller->snapshot.sequence : 0; i < count;
         i++) {
        struct input input = { .type = INPUT_UNREADABLE,
                               .unreadable = { controller->journal[i].job, i + 1 } };
        if (!controller->journal[i].damaged || is_isolated_after(world, i))
            continue;
        controller_step(world, &input);
        clients_isolated(world, input.unreadable.job);
    }
}

static void load_snapshot(struct world *world, struct core *core)
{
    const struct snapshot *snapshot = &world->controller.snapshot;
    struct diag diag;

    if (!snapshot->count || snapshot->sequence > world->controller.count)
        return;
    for (size_t i = 0; i < snapshot->count; i++) {
        Wafer__SnapshotItem *item =
            wafer__snapshot_item__unpack(NULL, snapshot->lengths[i], snapshot->items[i]);
        if (core_load(core, item, &diag) < 0)
            world_fail(world, "the snapshot cannot be loaded: %s", diag.text);
        wafer__snapshot_item__free_unpacked(item, NULL);
    }
    if (core_load_end(core, &diag) < 0)
        world_fail(world, "the snapshot cannot be loaded: %s", diag.text);
    core_check(core);
}

void controller_reload(struct world *world)
{
    struct controller *controller = &world->controller;

    controller->relaxed = world->calm;
    if (!controller->core)
        return;
    site_set_rules(world, controller->core);
    site_set_rules(world, controller->shadow);
    teams_look_up(world);
}

void controller_start(struct world *world)
{
    struct controller *controller = &world->controller;
    struct records records = { .items = NULL };
    struct effects effects = { NULL, 0, 0 };

    if (controller->core)
        return;
    controller->core = site_core(world);
    controller->shadow = site_core(world);
    load_snapshot(world, controller->core);
    if (!world_one_in(world, world->pace->replays))
        load_snapshot(world, controller->shadow);
    size_t changed = rot(world), count = controller->count;
    replay(world, controller->core, changed);
    replay(world, controller->shadow, count);
    if (changed < count || controller->lost) {
        retell(world, &controller->ledger);
        retell_holders(world);
    }
    if (changed < count)
        retell(world, &controller->history);
    controller->lost = false;
    teams_look_up(world);
    world_trace(world, "the controller starts at record %zu", count);
    if (world->story)
        story_restart(world->story, world_cluster_us(world), world->ahead_us, count);
    /* Its machine may have started anew: then its monotonic clock did too. */
    if (!controller->boot_us || world_one_in(world, 4))
        controller->boot_us = world->now_us - world_between(world, 0, 24 * HOUR_US);
    core_recover(controller->core, world_cluster_us(world), world->now_us - controller->boot_us,
                 &records, &effects);
    controller_follow(world, &records, &effects);
    controller_clock(world);
    isolate(world, count);
    controller_check_usage(world);
    clients_check(world);
}

/* ---- snapshots ---- */

void controller_forget_snapshot(struct snapshot *snapshot)
{
    for (size_t i = 0; i < snapshot->count; i++)
        free(snapshot->items[i]);
    free(snapshot->items);
    free(snapshot->lengths);
    *snapshot = (struct snapshot){ .sequence = 0 };
}

static int emit(void *userdata, const Wafer__SnapshotItem *item)
{
    struct snapshot *snapshot = userdata;
    size_t length = wafer__snapshot_item__get_packed_size(item);

    snapshot->items = memory_resize(snapshot->items, snapshot->count + 1, sizeof(uint8_t *));
    snapshot->lengths = memory_resize(snapshot->lengths, snapshot->count + 1, sizeof(size_t));
    snapshot->lengths[snapshot->count] = length;
    snapshot->items[snapshot->count] = memory_new(length);
    wafer__snapshot_item__pack(item, snapshot->items[snapshot->count++]);
    return 0;
}

/* As the daemon does it: of what is durable. */
void controller_snapshot(struct world *world)
{
    struct controller *controller = &world->controller;

    if (!controller->core || controller->durable != controller->count)
        return;
    controller_forget_snapshot(&controller->snapshot);
    core_save(controller->core, emit, &controller->snapshot);
    controller->snapshot.sequence = controller->count;
    world_trace(world, "snapshot at record %zu", controller->count);
}

/* ---- images ---- */

struct image {
    struct world *world;
    struct core *core;
};

static int image_record(void *userdata, Wafer__Record *record, struct diag *diag)
{
    struct image *image = userdata;
    const struct entry *entry = &image->world->controller.journal[record->sequence - 1];

    if (entry->damaged)
        core_skip(image->core, record->sequence, entry->job);
    else if (core_apply(image->core, record, diag) < 0)
        world_fail(image->world, "record %llu of an image cannot be replayed: %s",
                   (unsigned long long)record->sequence, diag->text);
    wafer__record__free_unpacked(record, NULL);
    return 0;
}

static int image_unreadable(void *userdata, uint64_t job, uint64_t sequence, const char *why,
                            struct diag *diag)
{
    struct image *image = userdata;

    (void)job, (void)diag;
    world_fail(image->world, "record %llu of an image cannot be read: %s",
               (unsigned long long)sequence, why);
}

/* I1, I17, I20 */
void controller_image(struct world *world)
{
    static const struct row_ops ops = { image_record, image_unreadable };
    const struct controller *controller = &world->controller;
    struct image image = { world, site_core(world) };
    uint8_t *bytes = disk_image(&controller->disk, world_one_in(world, 4) ? NULL : &world->random);

    if (world_one_in(world, 2))
        load_snapshot(world, image.core);
    disk_read(&controller->disk, bytes, core_sequence(image.core) + 1, &ops, &image);
    free(bytes);
    uint64_t last = core_sequence(image.core);
    if (last < controller->durable)
        world_fail(world, "of %zu records that were acknowledged %llu are on the disk",
                   controller->durable, (unsigned long long)last);
    if (last)
        controller_check_hash(world, image.core, controller->journal[last - 1].sums, "in an image");
    core_check(image.core);
    clients_check_image(world, image.core);
    core_free(image.core);
}
