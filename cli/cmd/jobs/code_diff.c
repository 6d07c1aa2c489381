#include "cli/cmd/jobs/code_diff.h"

#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cli/cmd/jobs/changed_lines.h"
#include "cli/spec/code/stored_code.h"
#include "code/code_store.h"
#include "model/message.h"

enum { LINES_MAX = 1000, DIFFED_FILES_MAX = 400, NAMES_SHOWN = 4 };

struct file {
    struct code_file listed;
    const uint8_t *bytes; /* in the snapshot's archive; NULL for a link */
    size_t length;
};

struct side { /* the code of one job */
    const Wafer__Job *job;
    const Wafer__Program *program;
    bool is_unwatched;
    struct buffer archive;
    char *store; /* NULL for a snapshot */
    struct file *files;
    size_t count, capacity;
    bool is_partial;
    struct strings unmatched; /* the files that the other job may have had too */
};

static void side_donep(struct side *side)
{
    for (size_t i = 0; i < side->count; i++)
        free(side->files[i].listed.path);
    free(side->files);
    free(side->store);
    buffer_done(&side->archive);
    strings_done(&side->unmatched);
}

static struct side side_of(const Wafer__ShowResponse *show)
{
    const Wafer__CodeSpec *code = show->spec->code;

    return (struct side){ show->job, show->spec->program,
                          .is_unwatched =
                              code && code->on_change == WAFER__CODE_SPEC__ON_CHANGE__run };
}

static const Wafer__CodeSnapshot *snapshot_of(const struct side *side)
{
    return side->program ? side->program->snapshot : NULL;
}

/* ---- the files of a job ---- */

static void add_file(struct side *side, struct file file)
{
    ARRAY_RESERVE(side->files, side->count, side->capacity);
    side->files[side->count++] = file;
}

static void add_of_snapshot(void *side, const char *path, const uint8_t *bytes, size_t length,
                            const char *link)
{
    uint64_t hash =
        link ? ~code_contents_hash(link, strlen(link)) : code_file_hash(path, bytes, length);

    add_file(side, (struct file){ { text_copy(path), .hash = hash }, link ? NULL : bytes, length });
}

/* This and the next two return NULL, or why the files are unknown. The caller frees that. */
static char *read_snapshot(const struct command *command, struct side *side)
{
    const struct stored_code code = { snapshot_of(side), .job = side->job->id };

    if (!stored_code_try(command, code, &side->archive))
        return text_format("the snapshot of job %" PRIu64 " cannot be read", side->job->id);
    stored_code_each_file(&side->archive, add_of_snapshot, side);
    return NULL;
}

static char *describe_missing(const struct side *side)
{
    const char *place = side->job->code_copies;
    owned(free) char *host = text_copy_length(place, strcspn(place, ":"));
    char own[HOST_NAME_MAX + 1] = "";

    gethostname(own, sizeof(own) - 1);
    if (strcmp(basename(side->store), CODE_STORE) != 0)
        return text_format("job %" PRIu64 " has copies only while it runs, in %s:%s; --snapshot "
                           "keeps the code of a job in Slurm or with protected data",
                           side->job->id, host, side->store);
    if (strcmp(host, own) == 0)
        return text_format("the copies of job %" PRIu64 " are no longer in %s", side->job->id,
                           side->store);
    return text_format("the copies of job %" PRIu64 " are in %s on host %s; run this command there",
                       side->job->id, side->store, host);
}

static const char *why_unrecorded(const struct side *side)
{
    const Wafer__Job *job = side->job;

    if (!job->started_at)
        return "has not started";
    if (side->is_unwatched && job->array_id && job->array_id != job->id)
        return "has code.on_change=run, so only the first task of its array has copies";
    return job->ended_at ? "has no record of its code: its program did not start, or ran under a "
                           "release before 0.14.0"
                         : "has not reported its code";
}

static char *read_copies(struct side *side)
{
    const Wafer__Job *job = side->job;
    const char *path = job->code_copies ? strchr(job->code_copies, '/') : NULL;
    owned(code_version_done) struct code_version version = {};
    struct stat status;

    if (!job->code_copies)
        return text_format("job %" PRIu64 " %s", job->id, why_unrecorded(side));
    if (!path)
        return NULL;
    /* The job has named the directory, so another user's client does not follow it. */
    if (job->uid != getuid())
        return text_format("only the owner of job %" PRIu64 " can read its copies", job->id);
    side->store = text_copy_length(path, (size_t)(basename(path) - 1 - path));
    if (stat(side->store, &status) < 0 || status.st_uid != getuid() ||
        !code_store_read_version(side->store, strtoull(basename(path), NULL, 16), &version))
        return describe_missing(side);
    for (size_t i = 0; i < version.count; i++) {
        add_file(side, (struct file){ .listed = version.files[i] });
        version.files[i].path = NULL;
    }
    side->is_partial = version.is_partial;
    return NULL;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct file *)a)->listed.path, ((const struct file *)b)->listed.path);
}

/* A job may name one file by a relative and by an absolute path. */
static void sort_files(struct side *side)
{
    size_t kept = 0;

    if (side->count)
        qsort(side->files, side->count, sizeof(*side->files), by_path);
    for (size_t i = 0; i < side->count; i++)
        if (kept && by_path(&side->files[kept - 1], &side->files[i]) == 0)
            free(side->files[i].listed.path);
        else
            side->files[kept++] = side->files[i];
    side->count = kept;
}

static bool read_side(const struct command *command, struct side *side, Wafer__DifferenceList *list)
{
    char *why = !side->program      ? NULL
                : snapshot_of(side) ? read_snapshot(command, side)
                                    : read_copies(side);

    if (why)
        MESSAGE_APPEND(list, not_compared, why);
    sort_files(side);
    return !why;
}

/* ---- the comparison ---- */

static void set_lines(Wafer__Difference *difference, const struct buffer *a, const struct buffer *b)
{
    struct strings lines = {};

    difference->omitted = text_copy(changed_lines_find(a, b, LINES_MAX, &lines));
    difference->lines = lines.items;
    difference->n_lines = lines.count;
}

void code_diff_scripts(const char *a, const char *b, Wafer__Difference *difference)
{
    owned(buffer_done) struct buffer one = BUFFER_EMPTY, other = BUFFER_EMPTY;

    buffer_append_text(&one, a);
    buffer_append_text(&other, b);
    set_lines(difference, &one, &other);
}

/* Returns NULL, or why the lines cannot be shown. */
static const char *read_contents(const struct side *side, const struct file *file,
                                 struct buffer *ret)
{
    if (code_name_is_secret(file->listed.path))
        return "the file's name suggests a secret";
    if (side->store)
        return code_store_read_file(side->store, &file->listed, ret) ? NULL
                                                                     : "a copy is gone or damaged";
    if (!file->bytes)
        return "the file is a link";
    if (file->length > WATCHED_FILE_BYTES)
        return "the file is larger than 1 MiB";
    buffer_append(ret, file->bytes, file->length);
    return NULL;
}

struct comparison {
    struct side *sides[2];
    Wafer__DifferenceList *list;
    bool shows_equal;
    size_t diffed_count;
};

static void add_lines(struct comparison *self, const struct file *files[2],
                      Wafer__Difference *difference)
{
    owned(buffer_done) struct buffer a = BUFFER_EMPTY, b = BUFFER_EMPTY;
    const char *why = self->diffed_count++ >= DIFFED_FILES_MAX
                          ? "too many files have changed"
                          : read_contents(self->sides[0], files[0], &a)
                                ?: read_contents(self->sides[1], files[1], &b);

    if (why)
        difference->omitted = text_copy(why);
    else
        set_lines(difference, &a, &b);
}

/* Takes the texts. NULL if it is not shown. */
static Wafer__Difference *add_item(struct comparison *self, char *path, char *a, char *b)
{
    Wafer__Difference *item = message_create(&wafer__difference__descriptor);

    item->section = WAFER__DIFFERENCE__SECTION__code;
    item->path = path;
    item->a = a;
    item->b = b;
    item->equal = a && b && strcmp(a, b) == 0;
    self->list->equal += item->equal;
    self->list->different += !item->equal;
    if (item->equal && !self->shows_equal) {
        wafer__difference__free_unpacked(item, NULL);
        return NULL;
    }
    MESSAGE_APPEND(self->list, items, item);
    return item;
}

static char *hash_text(const struct file *file)
{
    return file ? text_format("%016" PRIx64, file->listed.hash) : NULL;
}

/* One of `files` may be NULL. */
static void compare_file(struct comparison *self, const struct file *files[2])
{
    assert(files[0] || files[1]);
    const struct code_file *file = &(files[0] ?: files[1])->listed;
    struct side *own = self->sides[!files[0]], *other = self->sides[!!files[0]];
    bool is_alone = !files[0] || !files[1];
    bool has_snapshots = snapshot_of(own) && snapshot_of(other);

    if (is_alone && snapshot_of(own) && !has_snapshots) /* it has the whole project */
        return;
    owned(free) char *name = utf8_escape(file->path, strlen(file->path));
    /* A snapshot job also reads ignored files through links, and files outside the project. */
    if (is_alone && !has_snapshots &&
        (file->is_imported || other->is_partial || snapshot_of(other))) {
        strings_add(&own->unmatched, TAKE(name));
        return;
    }
    const char *prefix = has_snapshots ? "snapshot/" : *name == '/' ? "" : "code/";
    Wafer__Difference *item =
        add_item(self, text_format("%s%s", prefix, name), hash_text(files[0]), hash_text(files[1]));
    if (item && !item->equal && !is_alone)
        add_lines(self, files, item);
}

static void compare_files(struct comparison *self)
{
    const struct side *a = self->sides[0], *b = self->sides[1];

    for (size_t i = 0, j = 0; i < a->count || j < b->count;) {
        int order = i == a->count ? 1 : j == b->count ? -1 : by_path(&a->files[i], &b->files[j]);
        const struct file *files[] = { order <= 0 ? &a->files[i] : NULL,
                                       order >= 0 ? &b->files[j] : NULL };
        i += order <= 0;
        j += order >= 0;
        compare_file(self, files);
    }
}

static void note_gaps(const struct side *side, Wafer__DifferenceList *list)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    size_t count = side->unmatched.count;

    if (side->is_partial)
        MESSAGE_APPEND(
            list, not_compared,
            text_format("job %" PRIu64 " has more files than Waferd watches", side->job->id));
    if (!count)
        return;
    buffer_format(&text, "only job %" PRIu64 " has a record of ", side->job->id);
    for (size_t i = 0; i < count && i < NAMES_SHOWN; i++)
        buffer_format(&text, "%s%s", i ? ", " : "", side->unmatched.items[i]);
    if (count > NAMES_SHOWN)
        buffer_format(&text, " and %zu more", count - NAMES_SHOWN);
    MESSAGE_APPEND(list, not_compared, buffer_text(&text));
}

/* A name of all the job's code, or NULL. */
static const char *version_of(const struct side *side)
{
    if (snapshot_of(side))
        return snapshot_of(side)->digest;
    return side->job->code_copies && *side->job->code_copies ? basename(side->job->code_copies)
                                                             : NULL;
}

void code_diff(const struct command *command, const Wafer__ShowResponse *a,
               const Wafer__ShowResponse *b, Wafer__DifferenceList *list)
{
    owned(side_done) struct side one = side_of(a), other = side_of(b);
    struct comparison self = { { &one, &other },
                               list,
                               .shows_equal = command_has(command, FLAG_EQUAL) };
    const char *version = version_of(&one);

    if (a->job->id == b->job->id)
        return;
    /* This needs no copies, so it also works on another host. */
    if (version && version_of(&other) && strcmp(version, version_of(&other)) == 0) {
        add_item(&self, text_copy("code"), text_copy(version), text_copy(version));
        if (strstr(version, CODE_PARTIAL))
            MESSAGE_APPEND(list, not_compared,
                           text_copy("the jobs have more files than Waferd watches"));
        return;
    }
    /* Reading a snapshot counts as an export, so the other job comes first. */
    struct side *first = snapshot_of(&one) && !snapshot_of(&other) ? &other : &one;
    struct side *second = first == &one ? &other : &one;
    if (!read_side(command, first, list) || !read_side(command, second, list))
        return;
    compare_files(&self);
    note_gaps(&one, list);
    note_gaps(&other, list);
}
