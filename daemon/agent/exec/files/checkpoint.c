#include "exec/files/checkpoint.h"

#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "exec/files/cache.h"
#include "model/message.h"

struct indexed_file *index_find_version(const struct file_index *index,
                                        const struct indexed_file *file)
{
    struct indexed_file *each = index ? index_find(index, file->path, UINT32_MAX) : NULL;

    for (; each && each < index->files + index->count && strcmp(each->path, file->path) == 0;
         each++)
        if (each->version == file->version)
            return each;
    return NULL;
}

static bool is_subset(const struct file_index *part, const struct file_index *whole, uint32_t flag)
{
    index_foreach (part, file) {
        const struct indexed_file *other = index_find_version(whole, file);
        if (file->flags & flag && !(other && other->flags & flag))
            return false;
    }
    return true;
}

bool index_has_same_save(const struct file_index *a, const struct file_index *b)
{
    const Wafer__IndexedSave *left = a->header->save, *right = b->header->save;

    return left && right ? message_is_equal(&left->base, &right->base) : left == right;
}

bool index_has_same_tree(const struct file_index *a, const struct file_index *b)
{
    return is_subset(a, b, IN_TREE) && is_subset(b, a, IN_TREE);
}

bool index_is_same(const struct file_index *a, const struct file_index *b)
{
    return index_has_same_save(a, b) && index_has_same_tree(a, b) && is_subset(a, b, IN_PRIVATE) &&
           is_subset(b, a, IN_PRIVATE);
}

/* Whether the program has only added files to the resume point. */
static bool amends(const struct file_index *latest, const struct file_index *files,
                   const Wafer__IndexedSave *save)
{
    return latest->header->save && strcmp(latest->header->save->path, save->path) == 0 &&
           is_subset(latest, files, PART_OF_SAVE);
}

struct checkpoint *checkpoint_new(const struct file_index *latest, const struct file_index *files,
                                  const Wafer__IndexedSave *save)
{
    uint32_t current = IN_TREE | (save ? IN_SAVE : 0);
    bool shifts = save && !amends(latest, files, save);
    struct checkpoint *checkpoint = NEW(struct checkpoint);
    Wafer__IndexHeader header = *latest->header;

    header.previous = shifts ? header.save : header.previous;
    header.save = save ? (Wafer__IndexedSave *)save : header.save;
    checkpoint->index.header = MESSAGE_COPY(&header);
    checkpoint->has_new_save = save != NULL;
    index_foreach (latest, before) {
        const struct indexed_file *now = index_find(files, before->path, IN_TREE);
        bool is_current = now && now->version == before->version;
        bool stands_in = now ? now->flags & FILE_SKIPPED : before->flags & FILE_EXTERNAL && !save;
        struct indexed_file file = is_current ? *now : *before;
        file.extent_count = 0;
        file.flags &= ~(FILE_VIEWS | FILE_PARTS | FILE_SKIPPED);
        if (!save)
            file.flags |= before->flags & (IN_SAVE | PART_OF_SAVE);
        if (stands_in && before->flags & IN_TREE)
            file.flags |= save && !(before->flags & IN_SAVE) ? IN_TREE : current;
        else if (is_current && !stands_in)
            file.flags |= current | (now->flags & PART_OF_SAVE);
        if (is_current && now->flags & FILE_LATER && save)
            file.flags &= ~IN_SAVE;
        index_add(&checkpoint->index, &file);
    }
    index_foreach (files, now)
        if (!(now->flags & FILE_SKIPPED) && !index_find_version(latest, now))
            index_add(&checkpoint->index, now)->flags |=
                now->flags & FILE_LATER ? IN_TREE : current;
    index_sort(&checkpoint->index);
    checkpoint->versions = memory_resize(NULL, checkpoint->index.count + 1, sizeof(uint64_t));
    index_foreach (&checkpoint->index, file) {
        file->flags &= ~FILE_LATER;
        checkpoint->versions[checkpoint->version_count++] = file->version;
    }
    return checkpoint;
}

struct checkpoint *checkpoint_free(struct checkpoint *checkpoint)
{
    if (!checkpoint)
        return NULL;
    index_donep(&checkpoint->index);
    wafer__checkpoint_report__free_unpacked(checkpoint->report, NULL);
    wafer__originals__free_unpacked(checkpoint->originals, NULL);
    free((char *)checkpoint->external.root);
    capture_release(&checkpoint->capture);
    free(checkpoint->skip_reason);
    free(checkpoint->changing);
    strings_done(&checkpoint->changed);
    strings_done(&checkpoint->private_saves);
    free(checkpoint->unstored);
    free(checkpoint->versions);
    free(checkpoint);
    return NULL;
}

void checkpoint_select(struct checkpoint *checkpoint, const struct file_index *base)
{
    checkpoint->unstored = memory_resize(NULL, checkpoint->index.count + 1, sizeof(void *));
    index_foreach (&checkpoint->index, file) {
        /* A long log is read where it is: what it holds so far does not change. */
        bool is_long_log = file->flags & FILE_APPENDED && !(file->flags & PART_OF_SAVE) &&
                           file->bytes > PIECE_BYTES_MAX;
        if (file->bytes && (file->flags & (IN_TREE | FILE_BORROWED)) == IN_TREE && !is_long_log &&
            (checkpoint->external.root || !(file->flags & FILE_EXTERNAL)) &&
            !index_find_version(base, file))
            checkpoint->unstored[checkpoint->unstored_count++] = file;
    }
}

int checkpoint_capture(void *userdata, struct diag *diag)
{
    struct checkpoint *checkpoint = userdata;

    return cache_fill(checkpoint->tree, &checkpoint->external, checkpoint->unstored,
                      checkpoint->unstored_count, &checkpoint->capture, diag);
}
