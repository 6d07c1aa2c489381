#include "exec/output/advance.h"

#include <string.h>

#include "model/message.h"

#define SAVES_APART_NS INT64_C(1000000000) /* files that appear together are not two saves */

static bool has_time_in_name(const Wafer__IndexedSave *save)
{
    return save->certainty != SAVE_ANNOUNCED && name_has_time(basename(save->path));
}

static bool is_doubtful(const Wafer__IndexedSave *save)
{
    return save->certainty < SAVE_NAMED || has_time_in_name(save);
}

/* A numbered file that has only grown is still one save. */
static bool is_earlier_save(const struct advance *advance, const char *path, int64_t modified_ns)
{
    const Wafer__IndexedSave *save = advance->header->save;
    bool is_same = save->number != UNNUMBERED && strcmp(path, save->path) == 0;

    return !is_same && modified_ns >= advance->began_ns &&
           paths_are_of_one_series(path, save->path);
}

static bool has_saved_twice(const struct advance *advance)
{
    const Wafer__IndexHeader *header = advance->header;
    int64_t latest_ns = header->save->modified_ns - SAVES_APART_NS;

    for (size_t i = 0; i < advance->listing->count; i++) {
        const struct save *each = &advance->listing->items[i];
        if (each->modified_ns <= latest_ns &&
            is_earlier_save(advance, each->path, each->modified_ns))
            return true;
    }
    /* The time is no proof here, because a restart can follow its save within one clock tick. */
    return advance->has_saved && header->previous &&
           is_earlier_save(advance, header->previous->path, header->previous->modified_ns);
}

/* A save can be later without a higher `number`, as `epoch_1_step_10` after `epoch_0_step_90`. */
static bool has_later_name(const Wafer__IndexHeader *header)
{
    if (!header->previous || !paths_are_of_one_series(header->save->path, header->previous->path))
        return false;
    return header->save->number <= header->previous->number &&
           paths_compare_numbers(basename(header->save->path), basename(header->previous->path)) >
               0;
}

/* The numbers of two series cannot be compared, as after a move to another trainer. */
static bool continues_in_other_series(const struct advance *advance)
{
    const Wafer__IndexHeader *header = advance->header;
    const struct progress *progress = advance->progress;

    if (!header->previous || paths_are_of_one_series(header->save->path, header->previous->path))
        return false;
    return !progress_has_restarted(progress) && progress->own_step > progress->previous_step;
}

static bool raise_highest(Wafer__IndexHeader *header, uint64_t step)
{
    if (header->has_highest_step && step <= header->highest_step)
        return false;
    SET(header, highest_step, step);
    return true;
}

bool advance_is_progress(const struct advance *advance)
{
    Wafer__IndexHeader *header = advance->header;
    const Wafer__IndexedSave *save = header->save;
    const struct progress *progress = advance->progress;
    bool is_unconfirmed = is_doubtful(save) && !has_saved_twice(advance);

    if (is_unconfirmed || (has_time_in_name(save) && progress->has_step))
        return progress->own_step > 0 && raise_highest(header, progress->own_step);
    if (has_later_name(header) && !progress_has_restarted(progress))
        return true;
    /* Without any step, nothing shows that a restarted program has got further. */
    bool has_own_step = save->number != UNNUMBERED || save->certainty == SAVE_ANNOUNCED;
    uint64_t step = has_own_step || !progress->has_step ? save->step : progress->own_step;
    if (has_own_step)
        step += advance->step_offset;
    if (continues_in_other_series(advance))
        UNSET(header, highest_step);
    return raise_highest(header, step);
}

bool advance_follows(const struct advance *advance, const char *path)
{
    const Wafer__IndexedSave *save = advance->header->save;

    if (!path || is_doubtful(save) || save->modified_ns < advance->began_ns)
        return false;
    return paths_are_of_one_series(basename(save->path), basename(path)) &&
           paths_compare_numbers(basename(save->path), basename(path)) > 0;
}

bool advance_suits_drill(const struct advance *advance)
{
    const Wafer__IndexedSave *save = advance->header->save;
    uint64_t first_step = advance->progress->first_step;

    if (save->number == 0 || (save->certainty < SAVE_NAMED && !has_saved_twice(advance)))
        return false;
    /* progress_has_restarted() cannot tell a start at `first_step` from one at this save. */
    return save->step <= first_step || save->step > 2 * first_step;
}
