/* Signs that a save is incomplete. */
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/files/saves/format.h"
#include "model/files/torn.h"

#define DCP_MARKER ".metadata"
#define DCP_SHARDS "*.distcp"
#define SHARDS     "*.@(distcp|pt|pth|ckpt|bin|safetensors|npy|npz|pkl|h5|msgpack)"
#define COPY_NS    1000000000 /* the files of a small copy may get their times in any order */

enum { TEXT_BYTES = 256 << 20, SAME_SIZE_PERCENT = 98 };

struct check {
    const struct format *format;
    const void *tree;
    const struct save *save;
    struct diag *diag;
};

static bool is_zip(const struct format *format, const void *tree, const struct indexed_file *file)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (file->bytes >= ZIP_START_BYTES)
        format->probes->read(tree, file->path, 0, ZIP_START_BYTES, &bytes);
    return zip_has_start(buffer_data(&bytes), bytes.length);
}

bool format_is_zip(const struct format *format, const void *tree, const struct save *save)
{
    for (size_t i = save->count; i-- > 0;)
        if (file_is_regular(save->files[i]) && save->files[i]->modified_ns == save->modified_ns)
            return is_zip(format, tree, save->files[i]);
    return false;
}

static bool is_truncated_zip(const struct check *check, const struct indexed_file *file)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    const struct probe_ops *probes = check->format->probes;

    if (!is_zip(check->format, check->tree, file))
        return false;
    probes->read(check->tree, file->path,
                 file->bytes > ZIP_END_BYTES ? file->bytes - ZIP_END_BYTES : 0, ZIP_END_BYTES,
                 &bytes);
    return !zip_has_end(buffer_data(&bytes), bytes.length);
}

/* Python writes NaN and Infinity, which are not JSON, so only a premature end counts. */
static bool is_truncated_json(const struct check *check, const char *path)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    int depth = 0;
    bool in_string = false;

    check->format->probes->read(check->tree, path, 0, TEXT_BYTES, &text);
    for (size_t i = 0; i < text.length; i++) {
        uint8_t byte = buffer_data(&text)[i];
        if (byte == '\\')
            i++;
        else if (byte == '"')
            in_string = !in_string;
        else if (!in_string)
            depth += (byte == '{' || byte == '[') - (byte == '}' || byte == ']');
    }
    return text.length < TEXT_BYTES && (depth != 0 || in_string);
}

static int require(const struct check *check, const char *name, bool may_be_empty)
{
    owned(free) char *path = text_format("%s/%s", check->save->path, name);
    int64_t bytes = check->format->probes->size(check->tree, path);

    if (bytes < 0)
        return diag_fail(check->diag, -EAGAIN, "%s does not exist", path);
    bool is_json = fnmatch("*.json", name, 0) == 0;
    if ((bytes == 0 && !may_be_empty) || (is_json && is_truncated_json(check, path)))
        return diag_fail(check->diag, -EAGAIN, "%s is truncated", path);
    return 0;
}

/* Markers are on the host of rank 0. */
static int check_markers(const struct check *check)
{
    const struct format *format = check->format;
    const Wafer__CheckpointFormat *rules = check->save->rules;
    int r = 0;

    if (format->marker) /* the job knows its program better than the format does */
        return format->first_rank ? 0 : require(check, format->marker, true);
    if (!rules || check->save->certainty != SAVE_MARKED)
        return 0;
    for (size_t i = 0; r == 0 && !format->first_rank && i < rules->n_required; i++)
        r = require(check, rules->required[i], false);
    if (r < 0 || rules != format->chosen) /* a program may start ranks of its own */
        return r;
    if (format->world_size == 1 && rules->single_rank)
        return require(check, rules->single_rank, false);
    for (uint32_t rank = 0; r == 0 && rules->per_rank && rank < format->local_ranks; rank++) {
        int before = (int)strcspn(rules->per_rank, "*");
        owned(free) char *name =
            text_format("%.*s%" PRIu32 "%s", before, rules->per_rank, format->first_rank + rank,
                        rules->per_rank + before + 1);
        r = require(check, name, false);
    }
    return r;
}

static int check_index(const struct check *check)
{
    const struct save *save = check->save;
    const char *name = basename(save->path);
    owned(free) char *index =
        text_format("%.*s%s", (int)(name - save->path), save->path, save->rules->index);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    /* A plain cstorch.save writes no index, and checkpoint_root puts the saves elsewhere. */
    if (check->format->probes->size(check->tree, index) < 0)
        return 0;
    check->format->probes->read(check->tree, index, 0, TEXT_BYTES, &text);
    return text.length && memmem(buffer_data(&text), text.length, name, strlen(name))
               ? 0
               : diag_fail(check->diag, -EAGAIN, "%s does not list %s", index, name);
}

int format_check(const struct format *format, const void *tree, const struct save *save,
                 struct diag *diag)
{
    const struct check check = { format, tree, save, diag };
    bool is_first_host = format->first_rank == 0;
    int r = 0;

    for (size_t i = 0; i < save->count; i++)
        if (save->files[i]->flags & FILE_OPEN)
            return diag_fail(diag, -EAGAIN, "%s is open for writing", save->files[i]->path);
    if (save->is_directory && save->certainty >= SAVE_MARKED)
        r = check_markers(&check);
    if (r == 0 && is_first_host && save->rules && save->rules->index)
        r = check_index(&check);
    for (size_t i = 0; r == 0 && i < save->count; i++)
        if (is_truncated_zip(&check, save->files[i]) ||
            (!save->is_directory &&
             file_is_empty_state(save->files[i]->path, save->files[i]->bytes)))
            r = diag_fail(diag, -EAGAIN, "%s is truncated", save->files[i]->path);
    if (r < 0 || !is_first_host || !save->count)
        return r;
    uint64_t bytes = save->is_directory ? save->bytes : save->files[0]->bytes;
    return bytes ? 0 : diag_fail(diag, -EAGAIN, "%s is empty", save->path);
}

/* A directory without a number is rewritten in place, so its marker may be the old one. A format
 * without a marker relies on the rename of a single file. Lightning's sharded save is a directory,
 * and has no such step. */
bool format_proves(const struct format *format, const struct save *save)
{
    const Wafer__CheckpointFormat *rules = save->rules;
    bool knows_ranks = rules == format->chosen && format->world_size;

    if (rules && rules->per_rank && !knows_ranks && !format->marker)
        return false;
    if (save->certainty == SAVE_MARKED)
        return save->number != UNNUMBERED;
    return rules && rules == format->chosen && !rules->needs_progress && !save->is_directory;
}

static bool is_clearly_less(uint64_t bytes, uint64_t before_bytes)
{
    return (double)bytes * 100 < (double)before_bytes * SAME_SIZE_PERCENT;
}

static bool is_late_shard(const struct indexed_file *file, const struct indexed_file *marker,
                          const char *shards)
{
    size_t length = (size_t)(basename(marker->path) - marker->path);

    return file_is_regular(file) && file->modified_ns > marker->modified_ns &&
           strncmp(file->path, marker->path, length) == 0 &&
           fnmatch(shards, file->path + length, FNM_EXTMATCH | FNM_PATHNAME) == 0;
}

bool save_has_late_shard(const struct save *save)
{
    for (size_t i = 0; i < save->count; i++) {
        bool is_marker = strcmp(basename(save->files[i]->path), DCP_MARKER) == 0;
        for (size_t j = 0; is_marker && j < save->count; j++)
            if (is_late_shard(save->files[j], save->files[i], DCP_SHARDS))
                return true;
    }
    return false;
}

/* The pattern of the files that precede `file` if that is a marker, or else NULL. The Trainer's
 * `checkpoint-N` always holds one step, and callbacks rewrite its weights after the marker. The
 * job's own marker counts whenever it exists, because a program may write it only once. */
static const char *shards_before(const struct format *format, const struct save *save,
                                 const struct indexed_file *file)
{
    const char *name = basename(file->path), *marker = NULL;

    if (strcmp(name, DCP_MARKER) == 0)
        return DCP_SHARDS;
    if (!format->marker && save->number == UNNUMBERED && save->rules && save->rules->n_required)
        marker = save->rules->required[0];
    return marker && strcmp(name, basename(marker)) == 0 ? SHARDS : NULL;
}

bool save_has_stale_marker(const struct format *format, const struct save *save,
                           const struct file_index *stored)
{
    for (size_t i = 0; i < save->count; i++) {
        const struct indexed_file *marker = save->files[i];
        const char *shards = shards_before(format, save, marker);
        const struct indexed_file *old = shards ? index_find(stored, marker->path, IN_SAVE) : NULL;
        for (size_t j = 0; old && j < save->count; j++) {
            const struct indexed_file *file = save->files[j];
            if (!is_late_shard(file, marker, shards))
                continue;
            const struct indexed_file *old_file = index_find(stored, file->path, IN_SAVE);
            if (old_file && old_file->modified_ns <= old->modified_ns &&
                (marker->modified_ns == old->modified_ns ||
                 file->modified_ns - marker->modified_ns > COPY_NS))
                return true;
        }
    }
    return false;
}

/* A save that is rewritten in place may still have its earlier files. */
static enum shortfall shortfall_in_place(const struct save *save, const struct file_index *stored)
{
    uint32_t written_count = 0;
    bool has_shrunk = false;

    for (size_t i = 0; i < save->count; i++) {
        const struct indexed_file *file = save->files[i];
        const struct indexed_file *old = index_find(stored, file->path, IN_SAVE);
        has_shrunk |= old && is_clearly_less(file->bytes, old->bytes);
        written_count += file_is_regular(file) && (!old || old->modified_ns != file->modified_ns);
    }
    bool is_rewritten = written_count > 0 && save->number == UNNUMBERED &&
                        index_find(stored, save->path, PART_OF_SAVE);
    if (is_rewritten && written_count < stored->header->save->written_count)
        return LACKS_FILES;
    return has_shrunk ? LACKS_BYTES : LACKS_NOTHING;
}

bool save_has_shrunk_in_place(const struct save *save, const struct file_index *stored)
{
    return save->number == UNNUMBERED && !save->is_zip && stored->header->save &&
           shortfall_in_place(save, stored) == LACKS_BYTES;
}

static size_t save_file_count(const struct save *save)
{
    size_t count = 0;

    for (size_t i = 0; i < save->count; i++)
        count += !(save->files[i]->flags & FILE_DIRECTORY);
    return count;
}

static enum shortfall shortfall_against(const struct save *save, size_t file_count, uint64_t bytes)
{
    return save_file_count(save) < file_count    ? LACKS_FILES
           : is_clearly_less(save->bytes, bytes) ? LACKS_BYTES
                                                 : LACKS_NOTHING;
}

enum shortfall save_shortfall(const struct save *save, const struct listing *listing,
                              const struct file_index *stored)
{
    const struct save *before = listing_predecessor(listing, save);
    const Wafer__IndexedSave *point = stored->header->save;

    if (save_has_late_shard(save))
        return LACKS_FILES;
    if (before)
        return shortfall_against(save, save_file_count(before), before->bytes);
    if (!point)
        return LACKS_NOTHING;
    struct save earlier = save_of_point(point);
    bool succeeds_point = save->number != UNNUMBERED &&
                          paths_are_of_one_series(point->path, save->path) &&
                          save_compare(save, &earlier) > 0;
    return succeeds_point ? shortfall_against(save, point->written_count, point->bytes)
                          : shortfall_in_place(save, stored);
}
