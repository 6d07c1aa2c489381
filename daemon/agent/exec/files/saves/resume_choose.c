#include "exec/files/saves/resume_choose.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"

#define saves_foreach(restart, item)                                                               \
    for (const struct save *(item) = (restart)->listing->items;                                    \
         (item) && (item) < (restart)->listing->items + (restart)->listing->count; (item)++)

static void add(struct choice *choice, enum action_type type, const char *path)
{
    ARRAY_RESERVE(choice->actions, choice->count, choice->capacity);
    choice->actions[choice->count++] = (struct action){ type, path };
}

void choice_donep(struct choice *choice)
{
    free(choice->actions);
}

/* ---- facts about one save ---- */

static const Wafer__IndexedSave *stored_point(const struct restart *restart)
{
    return restart->stored->header->save;
}

/* Its version in the stored save's view, if that was closed. */
static const struct indexed_file *stored_version(const struct restart *restart, const char *path)
{
    const struct indexed_file *file = index_find(restart->stored, path, IN_SAVE);

    return file && !(file->flags & FILE_OPEN) ? file : NULL;
}

static bool file_is_as_stored(const struct restart *restart, const struct indexed_file *file)
{
    const struct indexed_file *stored = stored_version(restart, file->path);

    return stored && (!file_is_regular(file) ||
                      (stored->bytes == file->bytes && stored->modified_ns == file->modified_ns));
}

static bool is_as_stored(const struct restart *restart, const struct save *save)
{
    for (size_t i = 0; i < save->count; i++)
        if (!file_is_as_stored(restart, save->files[i]))
            return false;
    return true;
}

static bool is_users(const struct restart *restart, const struct save *save)
{
    return save->changed_ns > restart->ended_ns;
}

/* Two saves may have the same time. The mark's time then stands for the stored one. */
static bool was_seen_complete(const struct restart *restart, const struct save *save)
{
    const Wafer__IndexedSave *point = stored_point(restart);
    bool is_ambiguous = point && point->modified_ns == restart->complete_ns;

    return save->modified_ns <= restart->complete_ns - is_ambiguous || is_as_stored(restart, save);
}

/* Programs update a link to the save, or a text file such as DeepSpeed's `latest`, once the save is
 * complete. */
static bool is_named_as_latest(const struct restart *restart, const struct save *save)
{
    size_t parent_length = (size_t)(basename(save->path) - save->path);

    index_foreach (restart->files, file) {
        if (file->modified_ns < save->modified_ns ||
            strncmp(file->path, save->path, parent_length) != 0)
            continue;
        if (file->target
                ? strcmp(basename(file->target), basename(save->path)) == 0
                : file_is_regular(file) && file->modified_ns > save->modified_ns &&
                      fnmatch("latest?(*.txt)", file->path + parent_length, FNM_EXTMATCH) == 0)
            return true;
    }
    return false;
}

static enum shortfall shortfall_of(const struct restart *restart, const struct save *save)
{
    return save_shortfall(save, restart->listing, restart->stored);
}

/* Only the save that was written last can be unfinished without proof. Compressed and pruned saves
 * vary in size, so a smaller one is unfinished only if the attempt's mark says so. An attempt
 * that was cut off could not mark a save that had shrunk in place. */
static bool is_complete(const struct restart *restart, const struct save *save)
{
    if (!save->is_whole)
        return false;
    if (was_seen_complete(restart, save) || is_users(restart, save))
        return true;
    if (save->certainty == SAVE_ANNOUNCED ||
        save_has_stale_marker(restart->format, save, restart->stored))
        return false;
    saves_foreach (restart, other)
        if (other->modified_ns > save->modified_ns && !is_users(restart, other))
            return true;
    if (format_proves(restart->format, save) && !restart->has_other_hosts)
        return true; /* that check covers only this host's ranks */
    enum shortfall shortfall = shortfall_of(restart, save);
    bool was_cut_short = (restart->open_save == save_id(save) && !save->is_zip) ||
                         (restart->was_cut_off && save_has_shrunk_in_place(save, restart->stored));
    return shortfall == LACKS_NOTHING || (shortfall == LACKS_BYTES && !was_cut_short) ||
           is_named_as_latest(restart, save);
}

/* ---- the resume point ---- */

/* The complete save with the highest numbers in the series that was written last. Only saves before
 * `limit`, if there is one, count. */
static const struct save *best_on_disk(const struct restart *restart, const struct save *limit)
{
    const struct save *best = NULL;

    saves_foreach (restart, save) {
        bool is_excluded = limit && (save->series == limit->series ? save_compare(save, limit) >= 0
                                                                   : save < limit);
        bool is_better = !best || (save->series == best->series && save_compare(save, best) > 0);
        if (!is_excluded && is_better && is_complete(restart, save))
            best = save;
    }
    return best;
}

static void choose_stored(const struct restart *restart, struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    choice->path = point->path;
    choice->step = point->step;
    choice->is_guess = point->certainty < SAVE_NAMED;
}

static void choose_on_disk(const struct restart *restart, const struct save *save,
                           struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);
    bool has_stored_path = point && strcmp(point->path, save->path) == 0;
    bool is_numbered = save->number != UNNUMBERED;

    choice->path = save->path;
    choice->is_guess = save->certainty < SAVE_NAMED;
    if (has_stored_path && (is_numbered || is_as_stored(restart, save)))
        choice->step = point->step;
    else if (save->modified_ns == restart->complete_ns)
        choice->step = restart->complete_step;
    else if (is_numbered)
        choice->step = (uint64_t)save->number;
    else /* at least that */
        choice->step = point && save->modified_ns >= point->modified_ns ? point->step : 0;
}

/* ---- actions ---- */

static void restore_stored_save(const struct restart *restart, struct choice *choice)
{
    index_foreach (restart->stored, file)
        if (file->flags & PART_OF_SAVE)
            add(choice, ACTION_RESTORE, file->path);
}

/* Return each of its files to the stored version, and move those that have none. */
static void take_back(const struct restart *restart, const struct save *save, struct choice *choice)
{
    if (!stored_version(restart, save->path) && save->is_directory) {
        add(choice, ACTION_MOVE, save->path);
        return;
    }
    for (size_t i = 0; i < save->count; i++) {
        const struct indexed_file *file = save->files[i];
        if (!file_is_as_stored(restart, file))
            add(choice, stored_version(restart, file->path) ? ACTION_RESTORE : ACTION_MOVE,
                file->path);
    }
    index_foreach (restart->stored, file) {
        bool is_missing = file->flags & IN_SAVE && path_is_within(file->path, save->path) &&
                          !index_find(restart->files, file->path, IN_TREE);
        if (is_missing)
            add(choice, ACTION_RESTORE, file->path);
    }
}

/* A link such as `latest` must not lead to a save that was given up. */
static void take_back_links(const struct restart *restart, const struct save *save,
                            struct choice *choice)
{
    index_foreach (restart->files, link)
        if (link->target && strcmp(basename(link->target), basename(save->path)) == 0 &&
            !stored_version(restart, save->path))
            add(choice, stored_version(restart, link->path) ? ACTION_RESTORE : ACTION_MOVE,
                link->path);
}

static bool stored_save_is_on_disk(const struct restart *restart)
{
    index_foreach (restart->stored, stored) {
        const struct indexed_file *file = index_find(restart->files, stored->path, IN_TREE);
        if (stored->flags & PART_OF_SAVE && !(file && file_is_as_stored(restart, file)))
            return false;
    }
    return true;
}

/* A checkpoint without a resume point may still hold a save among its outputs, such as the one from
 * which its attempt resumed while there was no backup. */
static bool is_among_outputs(const struct restart *restart, const struct save *save)
{
    for (size_t i = 0; i < save->count; i++) {
        const struct indexed_file *file = save->files[i];
        const struct indexed_file *stored = index_find(restart->stored, file->path, IN_TREE);
        if (file_is_regular(file) &&
            (!stored || stored->bytes != file->bytes || stored->modified_ns != file->modified_ns))
            return false;
    }
    return !restart->has_other_hosts && save->certainty >= SAVE_NAMED && is_complete(restart, save);
}

/* For a rollback, hosts with separate disks, or a directory that other jobs use. */
static void return_to_stored(const struct restart *restart, struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    if (point)
        choose_stored(restart, choice);
    if (restart->is_shared || choice->is_guess) {
        if (point && !stored_save_is_on_disk(restart))
            add(choice, ACTION_COPY, point->path);
        return;
    }
    const struct save *kept = NULL;
    saves_foreach (restart, save) {
        if (!point && is_among_outputs(restart, save)) {
            if (!kept || (save->series == kept->series && save_compare(save, kept) > 0))
                kept = save;
            continue;
        }
        bool is_later = !is_as_stored(restart, save) &&
                        (point ? save->modified_ns >= point->modified_ns : restart->is_rollback);
        if (!is_later || save->certainty < SAVE_NAMED || is_users(restart, save))
            continue;
        take_back(restart, save, choice);
        take_back_links(restart, save, choice);
    }
    if (kept)
        choose_on_disk(restart, kept, choice);
    restore_stored_save(restart, choice);
}

/* The same, if a later save has no backup but is intact. */
static void return_to_in_place(const struct restart *restart, struct choice *choice)
{
    const struct save *kept = restart->in_place;

    choose_on_disk(restart, kept, choice);
    choice->step = restart->in_place_step;
    choice->is_for_all_hosts = restart->has_other_hosts;
    if (restart->is_shared || choice->is_guess)
        return;
    saves_foreach (restart, save) {
        bool is_later = save->series == kept->series ? save_compare(save, kept) > 0
                                                     : save->modified_ns > kept->modified_ns;
        if (!is_later || is_users(restart, save))
            continue;
        take_back(restart, save, choice);
        take_back_links(restart, save, choice);
    }
}

/* Whether a reboot may have damaged the stored save: nobody has written it since. */
static bool needs_repair(const struct restart *restart, const struct save *best)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    if (!restart->was_cut_off || !point || point->certainty < SAVE_NAMED)
        return false;
    if (best && best->modified_ns > point->modified_ns && strcmp(best->path, point->path) != 0)
        return false;
    saves_foreach (restart, save) {
        if (strcmp(save->path, point->path) != 0)
            continue;
        bool was_rewritten =
            save->modified_ns > point->modified_ns && (save->number == UNNUMBERED || save == best);
        return !is_users(restart, save) && !was_rewritten;
    }
    return !best;
}

static bool has_complete_predecessor(const struct restart *restart, const struct save *save)
{
    saves_foreach (restart, other)
        if (other->series == save->series && save_compare(other, save) < 0 &&
            is_complete(restart, other))
            return true;
    return false;
}

/* A save that is moved aside keeps its room. On a short disk, an unfinished save therefore stays
 * for the program to overwrite. A program that looks for its saves may load a torn one. That risk
 * is taken only if the next save cannot fit otherwise, and until the program has failed too often.
 */
static bool stays_for_room(const struct restart *restart, const struct save *save,
                           const struct save *best)
{
    const Wafer__IndexedSave *point = stored_point(restart);
    uint64_t save_bytes = best ? best->bytes : point ? point->bytes : 0;
    bool is_worth_risk = restart->free_bytes < save_bytes && !restart->steps_back;

    return restart->free_bytes < 2 * save_bytes &&
           (save->is_whole || (best && (restart->takes_resume_point || is_worth_risk)));
}

/* An unfinished save gives way to a lower one of its series, or to its own stored version. */
static void replace_unfinished(const struct restart *restart, const struct save *best,
                               struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    saves_foreach (restart, save) {
        if (save->certainty < SAVE_NAMED || is_users(restart, save) || is_complete(restart, save))
            continue;
        if (stays_for_room(restart, save, best))
            continue;
        bool is_point = point && strcmp(point->path, save->path) == 0;
        bool has_version =
            is_point || (save->number == UNNUMBERED && !is_as_stored(restart, save) &&
                         stored_version(restart, save->path));
        bool is_overtaken = best && best->series == save->series && save_compare(best, save) > 0;
        /* A program that keeps one save may have deleted the last before it finished the next. */
        bool needs_stored = !best && point && point->certainty >= SAVE_NAMED &&
                            paths_are_of_one_series(point->path, save->path);
        if (is_overtaken ||
            !(has_version || needs_stored || has_complete_predecessor(restart, save)))
            continue;
        take_back(restart, save, choice);
        if (needs_stored && !is_point)
            restore_stored_save(restart, choice);
        bool is_better = !best || (best->series == save->series
                                       ? save_compare(best, save) < 0
                                       : point && best->modified_ns <= point->modified_ns);
        if (needs_stored || (is_point && is_better))
            choose_stored(restart, choice);
    }
}

/* With nothing better, the program gets a save that has no proof against it. */
static const struct save *last_resort(const struct restart *restart)
{
    saves_foreach (restart, save)
        if (save->is_whole && save->certainty != SAVE_ANNOUNCED && !save_has_late_shard(save))
            return save;
    return NULL;
}

static void step_back(const struct restart *restart, struct choice *choice)
{
    const struct save *save = NULL, *older;

    saves_foreach (restart, each)
        if (choice->path && strcmp(each->path, choice->path) == 0)
            save = each;
    for (uint32_t i = 0; save && i < restart->steps_back && (older = best_on_disk(restart, save));
         i++) {
        choose_on_disk(restart, save = older, choice);
        choice->is_older = true;
    }
    /* A smaller save may be torn after all, and may have replaced the only other one. */
    if (save && restart->steps_back && !choice->is_older && stored_point(restart) &&
        !is_as_stored(restart, save) && !is_users(restart, save) &&
        shortfall_of(restart, save) != LACKS_NOTHING) {
        choose_stored(restart, choice);
        add(choice, ACTION_COPY, choice->path);
        choice->is_older = true;
    }
}

static bool is_stored_in_part(const struct restart *restart, const struct save *save)
{
    for (size_t i = 0; i < save->count; i++)
        if (index_find(restart->stored, save->files[i]->path, IN_TREE))
            return true;
    return false;
}

/* A trainer that keeps only its last saves, as Lightning does, has deleted the others while the job
 * ran elsewhere. It no longer knows their copies on this disk, so they would stay for ever. */
static void move_superseded(const struct restart *restart, struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    if (!point || choice->is_guess || !choice->path || strcmp(choice->path, point->path) != 0)
        return;
    saves_foreach (restart, save) {
        bool is_own = save->modified_ns >= restart->came_ns && save->changed_ns <= restart->left_ns;
        bool is_earlier = paths_are_of_one_series(save->path, point->path) &&
                          paths_compare_numbers(save->path, point->path) < 0;
        if (is_own && is_earlier && save->certainty >= SAVE_NAMED &&
            !is_stored_in_part(restart, save))
            take_back(restart, save, choice);
    }
}

static void choose_as_one_host(const struct restart *restart, struct choice *ret)
{
    const struct save *best = best_on_disk(restart, NULL);
    const Wafer__IndexedSave *point = stored_point(restart);

    if (best)
        choose_on_disk(restart, best, ret);
    replace_unfinished(restart, best, ret);
    if (needs_repair(restart, best)) {
        choose_stored(restart, ret);
        restore_stored_save(restart, ret);
    }
    /* If an unfinished save stays in the place of the stored one, the program gets a copy. */
    bool is_displaced = point && index_find(restart->files, point->path, IN_TREE) &&
                        restart->listing->count && !best && !ret->path;
    if (is_displaced && !is_users(restart, restart->listing->items)) {
        choose_stored(restart, ret);
        add(ret, ACTION_COPY, point->path);
    }
    if (!ret->path && last_resort(restart))
        choose_on_disk(restart, last_resort(restart), ret);
    /* An older checkpoint may have a resume point whose name is not that of a save. */
    if (!ret->path && point && !restart->listing->count && stored_save_is_on_disk(restart))
        choose_stored(restart, ret);
    step_back(restart, ret);
    if (restart->left_ns && !restart->has_other_hosts)
        move_superseded(restart, ret);
}

/* A private copy and the private directory are on one host only. */
static bool is_usable_by_all_hosts(const struct restart *restart, const struct choice *choice)
{
    const Wafer__IndexedSave *point = stored_point(restart);

    for (size_t i = 0; i < choice->count; i++)
        if (choice->actions[i].type == ACTION_COPY)
            return false;
    return !(point && path_is_within(point->path, PRIVATE_PREFIX)) &&
           !(choice->path && path_is_within(choice->path, PRIVATE_PREFIX));
}

static void choose(const struct restart *restart, struct choice *ret)
{
    *ret = (struct choice){ .path = NULL };
    if (!restart->is_rollback && !restart->is_shared &&
        (!restart->has_other_hosts || restart->hosts_share_disk)) {
        choose_as_one_host(restart, ret);
        ret->is_for_all_hosts = restart->has_other_hosts;
        if (!restart->has_other_hosts || is_usable_by_all_hosts(restart, ret))
            return;
        choice_donep(ret);
        *ret = (struct choice){ .path = NULL };
    }
    if (restart->in_place && (restart->is_rollback || restart->is_shared) &&
        (!restart->has_other_hosts || restart->hosts_share_disk))
        return_to_in_place(restart, ret);
    else
        return_to_stored(restart, ret);
}

void resume_choose(const struct restart *restart, struct choice *ret)
{
    choose(restart, ret);
    if (ret->is_guess && restart->no_guess) {
        free(ret->actions);
        *ret = (struct choice){ .is_for_all_hosts = ret->is_for_all_hosts };
    }
}
