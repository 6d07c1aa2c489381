#include "new_fields.h"

#include <check.h>
#include <inttypes.h>

#include "base/memory.h"
#include "synthetic.h"

/* ---- writing ---- */

#define COPY(value) memory_copy(&(value), sizeof(value))

static Wafer__PaceState *pace_new(double step_s)
{
    Wafer__PaceState pace = WAFER__PACE_STATE__INIT;

    pace.step_s = step_s;
    pace.startup_s = 30;
    pace.systems = 2;
    pace.ranks_per_system = 8;
    pace.total_steps = 1000;
    return COPY(pace);
}

static Wafer__ChangedFiles *changed_files_new(void)
{
    Wafer__ChangedFiles changed = WAFER__CHANGED_FILES__INIT;
    Wafer__ChangedFiles__File file = WAFER__CHANGED_FILES__FILE__INIT;

    file.path = text_copy("out/latest");
    file.bytes = 7;
    file.modified_ns = 11;
    file.changed_ns = 12;
    file.has_digest = file.has_is_link = file.is_link = true;
    file.digest = 13;
    changed.files = memory_new(sizeof(Wafer__ChangedFiles__File *));
    changed.files[changed.n_files++] = COPY(file);
    changed.has_is_incomplete = changed.is_incomplete = true;
    changed.directory = text_copy("/data/run");
    return COPY(changed);
}

Wafer__Record *with_new_job_fields(Wafer__Record *record)
{
    Wafer__UsedState used = WAFER__USED_STATE__INIT;
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;
    Wafer__OutcomeState outcome = WAFER__OUTCOME_STATE__INIT;
    Wafer__ProgressState progress = WAFER__PROGRESS_STATE__INIT;

    used.home_pace = pace_new(0.5);
    used.away_pace = pace_new(2);
    used.has_return_epoch = used.has_home_healthy_us = true;
    used.return_epoch = 3;
    used.home_healthy_us = record->time_us;
    used.has_held_in_open_project = used.held_in_open_project = true;
    exit.changed = changed_files_new();
    outcome.exit = COPY(exit);
    progress.pace = pace_new(1.5);
    record->job_state->used = COPY(used);
    record->job_state->outcome = COPY(outcome);
    record->progress = COPY(progress);
    record->has_array_event = true;
    record->array_event = WAFER__NOTIFY_SPEC__EVENT__HELD;
    return record;
}

static Wafer__UserGroups *user_groups_new(void)
{
    static const uint32_t gids[] = { 100, 2001 }, presumed[] = { 2002 };
    Wafer__UserGroups groups = WAFER__USER_GROUPS__INIT;

    groups.id = 1000;
    groups.gids = COPY(gids);
    groups.n_gids = ELEMENTS(gids);
    groups.presumed = COPY(presumed);
    groups.n_presumed = ELEMENTS(presumed);
    return COPY(groups);
}

Wafer__Record *with_user_groups(Wafer__Record *record)
{
    record->user_groups = user_groups_new();
    return record;
}

Wafer__Record *with_new_resume_state(Wafer__Record *record)
{
    Wafer__ResumeState resume = WAFER__RESUME_STATE__INIT;
    uint8_t packed[16];

    resume.has_counts_in_epochs = resume.counts_in_epochs = true;
    record->checkpoint->has_resume = true;
    record_set_bytes(&record->checkpoint->resume, packed,
                     wafer__resume_state__pack(&resume, packed));
    return record;
}

int save_with_new_items(const void *core, store_emit_fn emit, void *userdata)
{
    Wafer__SnapshotItem user = WAFER__SNAPSHOT_ITEM__INIT, array = WAFER__SNAPSHOT_ITEM__INIT;
    Wafer__ArrayFailures failures = WAFER__ARRAY_FAILURES__INIT;
    int r = shadow_save(core, emit, userdata);

    user.user_groups = user_groups_new();
    failures.array = 2;
    failures.has_events = true;
    failures.events = 1U << WAFER__NOTIFY_SPEC__EVENT__HELD;
    array.array_failures = &failures;
    r = r < 0 ? r : emit(userdata, &user);
    r = r < 0 ? r : emit(userdata, &array);
    wafer__user_groups__free_unpacked(user.user_groups, NULL);
    return r;
}

/* ---- reading ---- */

static void say_pace(const char *name, const Wafer__PaceState *pace, struct buffer *said)
{
    if (pace)
        buffer_format(said, "  %s %g s after %g s on %u x %u for %" PRIu64 " steps\n", name,
                      pace->step_s, pace->startup_s, pace->systems, pace->ranks_per_system,
                      pace->total_steps);
}

static void say_used(const Wafer__UsedState *used, struct buffer *said)
{
    say_pace("home_pace", used->home_pace, said);
    say_pace("away_pace", used->away_pace, said);
    if (used->has_return_epoch)
        buffer_format(said, "  return_epoch %" PRIu64 "\n", used->return_epoch);
    if (used->has_home_healthy_us)
        buffer_format(said, "  home_healthy_us %" PRId64 "\n", used->home_healthy_us);
    if (used->has_held_in_open_project)
        buffer_format(said, "  held_in_open_project %d\n", used->held_in_open_project);
}

static void say_changed(const Wafer__ChangedFiles *changed, struct buffer *said)
{
    buffer_format(said, "  changed in %s, incomplete %d\n", changed->directory,
                  changed->is_incomplete);
    for (size_t i = 0; i < changed->n_files; i++) {
        const Wafer__ChangedFiles__File *file = changed->files[i];
        buffer_format(said,
                      "    %s bytes %" PRIu64 " modified %" PRId64 " changed %" PRId64
                      " digest %" PRIu64 " link %d\n",
                      file->path, file->bytes, file->modified_ns, file->changed_ns, file->digest,
                      file->is_link);
    }
}

static void say_user_groups(const Wafer__UserGroups *groups, struct buffer *said)
{
    if (!groups)
        return;
    buffer_format(said, "  user_groups of %u:", groups->id);
    for (size_t i = 0; i < groups->n_gids; i++)
        buffer_format(said, " %u", groups->gids[i]);
    for (size_t i = 0; i < groups->n_presumed; i++)
        buffer_format(said, " presumed %u", groups->presumed[i]);
    buffer_append_text(said, "\n");
}

static void say_resume_state(const ProtobufCBinaryData *packed, struct buffer *said)
{
    Wafer__ResumeState *resume = wafer__resume_state__unpack(NULL, packed->len, packed->data);

    ck_assert_ptr_nonnull(resume);
    if (resume->has_counts_in_epochs)
        buffer_format(said, "  counts_in_epochs %d\n", resume->counts_in_epochs);
    wafer__resume_state__free_unpacked(resume, NULL);
}

void say_new_fields_of_record(const Wafer__Record *record, struct buffer *said)
{
    const Wafer__JobState *state = record->job_state;
    const Wafer__ProgramExit *exit = state && state->outcome ? state->outcome->exit : NULL;

    if (state && state->used)
        say_used(state->used, said);
    if (exit && exit->changed)
        say_changed(exit->changed, said);
    if (record->progress)
        say_pace("pace", record->progress->pace, said);
    if (record->has_array_event)
        buffer_format(said, "  array_event %d\n", (int)record->array_event);
    if (record->checkpoint && record->checkpoint->has_resume)
        say_resume_state(&record->checkpoint->resume, said);
    say_user_groups(record->user_groups, said);
}

void say_new_fields_of_item(const Wafer__SnapshotItem *item, struct buffer *said)
{
    say_user_groups(item->user_groups, said);
    if (item->array_failures && item->array_failures->has_events)
        buffer_format(said, "  array %" PRIu64 " events %u\n", item->array_failures->array,
                      item->array_failures->events);
}
