#include "exec/files/sharing.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "code/code_texts.h"
#include "exec/files/restore/restore.h"
#include "exec/files/restore/workdir.h"
#include "exec/files/saves/candidates.h"
#include "exec/files/survey.h"
#include "io/files.h"
#include "model/message.h"
#include "model/trainer/resuming.h"

#define NO_SAVE        "none" /* as ChosenSaves.path */
#define WILDCARDS      "*?["
#define START_DELAY_NS SECOND_NS /* from a start until the controller hears of it */
enum {
    JOBS_MAX = 64,
    CANDIDATES_MAX = 20,
    SEARCHED_ENTRIES_MAX = 20000,
    READ_BYTES_MAX = 1 << 20,
};

/* ---- the period ---- */

static void store(const struct job_files *job_files)
{
    owned(free) char *path = text_format("%s/" SCRATCH_SHARING, job_files->tree.scratch);
    owned(free) uint8_t *bytes =
        memory_new(wafer__sharing__get_packed_size(job_files->sharing) + 1);

    files_replace(AT_FDCWD, path, bytes, wafer__sharing__pack(job_files->sharing, bytes),
                  &(struct replace_options){ .no_sync = true });
}

static Wafer__Sharing *sharing_of(struct job_files *job_files)
{
    if (!job_files->sharing)
        job_files->sharing = message_create(&wafer__sharing__descriptor);
    return job_files->sharing;
}

void sharing_load(struct job_files *job_files)
{
    const Wafer__IndexHeader *header = job_files->settled.header;
    owned(free) char *path = text_format("%s/" SCRATCH_SHARING, job_files->tree.scratch);
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (job_files->has_private_files &&
        files_read_path(AT_FDCWD, path, READ_BYTES_MAX, &bytes) >= 0 && bytes.length)
        job_files->sharing = wafer__sharing__unpack(NULL, bytes.length, buffer_data(&bytes));
    if (job_files->sharing) {
        job_files->is_shared |= job_files->sharing->has_from_ns;
    } else if (header->sharing) {
        job_files->sharing = MESSAGE_COPY(header->sharing);
    } else if (header->shared) { /* an older index has no `sharing` */
        SET(sharing_of(job_files), from_ns, 0);
        SET(job_files->sharing, until_ns, INT64_MAX);
        MESSAGE_APPEND(job_files->sharing, patterns, 0);
    }
}

/* Returns whether the list has changed. A job that does not fit may write at any later time. */
static bool note_running(Wafer__Sharing *sharing, const struct mark *other)
{
    size_t i = 0;

    while (i < sharing->n_running_jobs && sharing->running_jobs[i] != other->job)
        i++;
    if (other->has_ended == (i == sharing->n_running_jobs))
        return false;
    if (other->has_ended)
        sharing->running_jobs[i] = sharing->running_jobs[--sharing->n_running_jobs];
    else if (i < JOBS_MAX)
        MESSAGE_APPEND(sharing, running_jobs, other->job);
    else
        SET(sharing, until_ns, INT64_MAX);
    return true;
}

static bool has_patterns(const Wafer__Sharing *sharing, uint32_t patterns)
{
    for (size_t i = 0; i < sharing->n_patterns; i++)
        if (sharing->patterns[i] == patterns)
            return true;
    return false;
}

void sharing_note(struct job_files *job_files, const struct mark *other)
{
    Wafer__Sharing *sharing = sharing_of(job_files);
    bool has_changed = note_running(sharing, other);
    /* Only these two values matter: the job's own patterns, and none. */
    bool may_match = !other->patterns || other->patterns == job_files->mark.patterns;

    job_files->is_shared = true;
    if (!sharing->has_from_ns || other->since_ns < sharing->from_ns) {
        SET(sharing, from_ns, other->since_ns);
        has_changed = true;
    }
    if (other->has_ended && other->seen_ns > sharing->until_ns) {
        SET(sharing, until_ns, other->seen_ns);
        has_changed = true;
    }
    if (may_match && !has_patterns(sharing, other->patterns)) {
        MESSAGE_APPEND(sharing, patterns, other->patterns);
        has_changed = true;
    }
    if (has_changed)
        store(job_files);
}

static bool was_shared_at(const Wafer__Sharing *sharing, int64_t time_ns)
{
    return sharing && sharing->has_from_ns && time_ns >= sharing->from_ns &&
           (sharing->n_running_jobs || time_ns <= sharing->until_ns);
}

/* ---- proofs that a save is the job's own ---- */

/* Whether --saves tells the job's saves from those of the others. `exp1/last.pt` does, and so does
 * `a-*.pt` if each other job has another pattern. `*.pt` does not. */
static bool has_pattern_proof(const struct job_files *job_files, const struct listing *listing)
{
    const struct format *format = &job_files->saves.format;
    const char *glob = format->globs.count ? format->globs.items[0] : NULL;

    if (!glob || format->extends_globs ||
        has_patterns(job_files->sharing, job_files->mark.patterns))
        return false;
    for (size_t i = 1; i < listing->count; i++)
        if (!paths_are_siblings(listing->items[i].path, listing->items[0].path))
            return false;
    size_t literal_length = strcspn(glob, WILDCARDS);
    bool names_directory = strchr(glob, '/') && literal_length >= (size_t)(basename(glob) - glob);
    return names_directory || (literal_length && !has_patterns(job_files->sharing, 0));
}

/* The stored version counts if the choice is the checkpoint's save. */
static int64_t time_of_choice(const struct restart *restart, const struct choice *choice)
{
    const Wafer__IndexedSave *point = restart->stored->header->save;

    return point && choice->path == point->path ? point->modified_ns
                                                : listing_time_of(restart->listing, choice->path);
}

/* A stored save is judged by its own checkpoint, which may be from another directory. */
static bool is_from_shared_period(const struct job_files *job_files, const struct restart *restart,
                                  const struct choice *choice)
{
    const Wafer__IndexHeader *header = restart->stored->header;
    bool is_stored = header->save && choice->path == header->save->path;

    if (is_stored && !header->sharing)
        return header->shared && job_files->sharing;
    return was_shared_at(is_stored ? header->sharing : job_files->sharing,
                         time_of_choice(restart, choice));
}

static bool is_announced(const struct restart *restart, const char *path)
{
    const Wafer__IndexedSave *point = restart->stored->header->save;
    const struct save *in_place = restart->in_place;

    return (point && point->certainty == SAVE_ANNOUNCED && strcmp(point->path, path) == 0) ||
           (in_place && in_place->certainty == SAVE_ANNOUNCED && strcmp(in_place->path, path) == 0);
}

static bool is_recorded_as_own(const struct resumption *self, const struct restart *restart,
                               const char *path)
{
    return path_is_within(path, PRIVATE_PREFIX) || is_announced(restart, path) ||
           self->adapter_has_own_save(self->job_files, path);
}

/* When the last attempt that saved began. A save without a checkpoint may be of a later attempt
 * than the resume point. An older resume point has no `attempt_began_ns`. */
static int64_t last_saves_since_ns(const struct resumption *self, const struct restart *restart)
{
    const struct job_files *job_files = self->job_files;
    const Wafer__RunLaunch *launch = job_files->attempt->launch;
    const Wafer__IndexedSave *points[] = { restart->stored->header->save,
                                           self->in_place ? self->in_place->originals->save
                                                          : NULL };
    int64_t since_ns = 0;

    for (size_t i = 0; i < ELEMENTS(points); i++)
        if (points[i])
            since_ns =
                max_i64(since_ns, points[i]->has_attempt_began_ns ? points[i]->attempt_began_ns
                                                                  : points[i]->modified_ns);
    if (!launch->start->has_last_started_us || !restart->listing->count)
        return since_ns;
    int64_t age_us = launch_time_us(launch) - launch->start->last_started_us;
    int64_t last_ns = realtime_ns() + job_files->tree.clock_offset_ns - age_us * 1000;
    return restart->listing->items[0].modified_ns >= last_ns
               ? max_i64(since_ns, last_ns - START_DELAY_NS)
               : since_ns;
}

/* Whether the program would load the resume point. This may search its code, so ask it last. */
static bool gets_save(struct job_files *job_files)
{
    const struct attempt *attempt = job_files->attempt;

    if (job_files->resume_variable == VARIABLE_UNKNOWN) {
        bool is_staged = attempt->spec->program->snapshot && !job_files->tree.code_root;
        owned(free) char *directory =
            is_staged ? text_format("%s/" SCRATCH_STAGED_CODE, attempt->scratch_dir)
                      : text_copy(".");
        bool reads = resuming_passes_path(attempt->spec->program) ||
                     code_has_line(attempt->spec, directory, attempt->home, "WAFER_RESUME_FROM");
        job_files->resume_variable = reads ? VARIABLE_READ : VARIABLE_UNREAD;
    }
    return job_files->resume_variable == VARIABLE_READ;
}

static enum save_doubt doubt_of(const struct resumption *self, const struct restart *restart,
                                const struct choice *choice)
{
    struct job_files *job_files = self->job_files;
    const char *path = choice->path;

    if (!path || job_files->resume_variable == VARIABLE_UNREAD)
        return SAVE_DOUBT_NONE;
    bool may_be_foreign = is_from_shared_period(job_files, restart, choice) &&
                          !has_pattern_proof(job_files, restart->listing);
    /* A rollback names its save. In a shared directory, the period tells whose a save is. */
    bool has_others = !restart->is_rollback && !job_files->is_shared &&
                      candidates_have_several_saves(&job_files->saves.format, restart->listing,
                                                    last_saves_since_ns(self, restart));
    if (!(may_be_foreign || has_others) || is_recorded_as_own(self, restart, path) ||
        !gets_save(job_files))
        return SAVE_DOUBT_NONE;
    return may_be_foreign ? SAVE_DOUBT_OTHER_JOB : SAVE_DOUBT_SEVERAL_SAVES;
}

enum save_doubt sharing_forecast(const struct resumption *self)
{
    const struct job_files *job_files = self->job_files;
    const struct attempt *attempt = job_files->attempt;
    const Wafer__IndexedSave *newest = job_files->latest.header->save;
    const struct restart restart = { .listing = &job_files->saves.listing,
                                     .stored = &job_files->latest };
    const struct choice choice = { .path = newest ? newest->path : NULL };
    bool has_decided = attempt->launch->start->chosen_saves ||
                       attempt_accepts_directory(attempt, job_files->tree.job);

    return job_files->tree.is_users && !has_decided ? doubt_of(self, &restart, &choice)
                                                    : SAVE_DOUBT_NONE;
}

bool sharing_doubts_model(const struct file_index *index, uint32_t view, const char *path)
{
    const Wafer__IndexHeader *header = index->header;
    const Wafer__IndexedSave *point = header->save;

    if (point && point->certainty == SAVE_ANNOUNCED && strcmp(point->path, path) == 0)
        return false;
    index_foreach (index, file) {
        bool is_in_model = file->flags & view && file_is_regular(file) &&
                           (!*path || path_is_within(file->path, path));
        if (!is_in_model || path_is_within(file->path, PRIVATE_PREFIX))
            continue;
        if (header->sharing ? was_shared_at(header->sharing, file->modified_ns) : header->shared)
            return true;
    }
    return false;
}

/* ---- the saves on the disk ---- */

/* The job's own scan begins anew when it finds another job's mark, and so may lack older saves. */
static struct survey survey_of(struct job_files *job_files)
{
    return (struct survey){ .tree = { .root = job_files->tree.root,
                                      .scratch = job_files->tree.scratch,
                                      .job = job_files->tree.job,
                                      .since_ns = job_files_first_start_ns(job_files),
                                      .entries_max = SEARCHED_ENTRIES_MAX },
                            .format = &job_files->saves.format };
}

static bool is_newest_of_series(const struct listing *listing, const struct save *save)
{
    for (const struct save *other = listing->items; other < save; other++)
        if (other->series == save->series && other->is_whole)
            return false;
    return save->is_whole;
}

/* File names stay out of the journal, so the candidates go to the job's log. */
static void note_candidate(struct resumption *self, const char *directory, const char *path,
                           int64_t modified_ns)
{
    time_t seconds = (time_t)(modified_ns / SECOND_NS);
    char written[sizeof("YYYY-MM-DD hh:mm:ss")] = "";

    strftime(written, sizeof(written), "%F %T", gmtime_r(&seconds, &(struct tm){ 0 }));
    strings_add(&self->notes,
                text_format("candidate: %s/%s, written %s UTC", directory, path, written));
}

static int hold(struct resumption *self, const char *why, struct diag *diag)
{
    struct job_files *job_files = self->job_files;
    owned(survey_done) struct survey survey = survey_of(job_files);
    uint64_t job = job_files->tree.job;

    survey_take(&survey, NULL, NULL);
    for (size_t i = 0, count = 0; i < survey.listing.count && count < CANDIDATES_MAX; i++) {
        const struct save *save = &survey.listing.items[i];
        if (!is_newest_of_series(&survey.listing, save))
            continue;
        note_candidate(self, job_files->tree.root, save->path, save->modified_ns);
        count++;
    }
    self->doubted_job = job;
    return diag_fail(diag, -ENOPKG,
                     "%s; the job's log lists the candidates; name the job's own save or its "
                     "directory with 'wafer release %" PRIu64 " --save PATH'",
                     why, job);
}

/* ---- the owner's choice ---- */

/* The chosen path within the job's tree, or NULL. It is relative to the working directory, or else
 * to the output directory. */
static char *resolve(const struct tree *tree, const char *typed)
{
    owned(free) char *below = tree_path(tree, typed);
    const char *const paths[] = { typed, below };

    for (size_t i = 0; i < ELEMENTS(paths); i++) {
        owned(free) char *real = realpath(paths[i], NULL);
        char *relative = real ? tree_relative(tree, real) : NULL;
        if (relative)
            return relative;
    }
    return NULL;
}

static bool is_chosen(const char *path, const char *chosen)
{
    return !*chosen || path_is_within(path, chosen) || path_is_within(chosen, path);
}

static bool is_chosen_save(const struct save *save, const void *chosen)
{
    return is_chosen(save->path, chosen);
}

/* The newest complete save among the chosen ones. */
static struct own_save find_chosen(struct job_files *job_files, const char *chosen,
                                   uint64_t *ret_step)
{
    owned(survey_done) struct survey survey = survey_of(job_files);

    survey_take(&survey, is_chosen_save, chosen);
    const struct save *save = survey_choose(&survey, ret_step);
    return save ? (struct own_save){ text_copy(save->path), save->modified_ns }
                : (struct own_save){ .path = NULL };
}

static void replace_choice(const struct restart *restart, struct choice *choice, const char *path,
                           uint64_t step)
{
    choice_donep(choice);
    *choice =
        (struct choice){ .path = path, .step = step, .is_for_all_hosts = restart->has_other_hosts };
}

/* The name of a save such as last.pt has no step, but the last checkpoint but one may have it. */
static uint64_t known_step(const struct restart *restart, const struct own_save *save)
{
    const Wafer__IndexedSave *previous = restart->stored->header->previous;
    bool is_same = previous && strcmp(previous->path, save->path) == 0 &&
                   previous->modified_ns == save->modified_ns;

    return is_same ? previous->step : 0;
}

static void note_resumed(struct job_files *job_files, int64_t modified_ns)
{
    SET(sharing_of(job_files), resumed_ns, modified_ns);
    store(job_files);
}

bool sharing_has_new_choice(const Wafer__StartJob *start)
{
    return start->chosen_saves && start->last_started_us < start->chosen_saves->chosen_us;
}

bool sharing_starts_over(const Wafer__StartJob *start)
{
    return sharing_has_new_choice(start) && strcmp(start->chosen_saves->path, NO_SAVE) == 0;
}

/* A choice serves later restarts only while the job keeps saving there. Some programs create
 * another directory at each start. */
static int follow_owner(struct resumption *self, const struct restart *restart,
                        struct choice *choice, struct own_save *ret, struct diag *diag)
{
    struct job_files *job_files = self->job_files;
    const Wafer__ChosenSaves *order = job_files->attempt->launch->start->chosen_saves;
    bool is_new = sharing_has_new_choice(job_files->attempt->launch->start);
    bool wants_none = strcmp(order->path, NO_SAVE) == 0;
    owned(free) char *chosen = wants_none ? NULL : resolve(&job_files->tree, order->path);
    uint64_t step = 0;

    if (chosen && choice->path && is_chosen(choice->path, chosen)) {
        note_resumed(job_files, time_of_choice(restart, choice));
        return 0;
    }
    if (restart->has_other_hosts && !restart->hosts_share_disk)
        return hold(self, "a chosen save needs an output directory that all hosts of the job share",
                    diag);
    if (sharing_starts_over(job_files->attempt->launch->start)) {
        replace_choice(restart, choice, NULL, 0);
        return 0;
    }
    if (chosen)
        *ret = find_chosen(job_files, chosen, &step);
    if (is_new && !ret->path)
        return hold(self, "the job has no complete save at the chosen path", diag);
    bool has_advanced =
        ret->path && ret->modified_ns > sharing_of(job_files)->resumed_ns && !restart->is_rollback;
    if (!is_new && !has_advanced)
        return hold(
            self, "the newest save may be another job's, and the chosen path has no new one", diag);
    replace_choice(restart, choice, ret->path, known_step(restart, ret) ?: step);
    note_resumed(job_files, ret->modified_ns);
    return 0;
}

int sharing_review_choice(struct resumption *self, const struct restart *restart,
                          struct choice *choice, struct own_save *ret, struct diag *diag)
{
    const struct job_files *job_files = self->job_files;
    const struct attempt *attempt = job_files->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    bool is_drill = attempt->spec->fallback && attempt->spec->fallback->drill;

    if (attempt->first_rank > 0 || !job_files->tree.is_users || is_drill)
        return 0;
    enum save_doubt doubt = doubt_of(self, restart, choice);
    if (sharing_has_new_choice(start) || (start->chosen_saves && doubt))
        return follow_owner(self, restart, choice, ret, diag);
    if (!doubt || attempt_accepts_directory(attempt, job_files->tree.job))
        return 0;
    return hold(
        self,
        doubt == SAVE_DOUBT_SEVERAL_SAVES
            ? "the output directory has several possible saves"
            : "another job uses the output directory, and the newest save may be that job's",
        diag);
}
