#include "cli/spec/code/stored_code.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "base/digest.h"
#include "base/memory.h"
#include "base/strings.h"
#include "base/utf8.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "io/durable.h"
#include "io/files.h"
#include "model/code_snapshot.h"
#include "model/message.h"

enum { NAMES_MAX = 8 };

static int download(const struct command *command, struct stored_code code, bool is_optional,
                    struct buffer *ret)
{
    owned(connection_close) struct connection *connection = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SnapshotReadRequest body = WAFER__SNAPSHOT_READ_REQUEST__INIT;
    Wafer__Target target = WAFER__TARGET__INIT;
    int exit = connection_open(command, &connection);
    char hex[DIGEST_HEX_SIZE];
    struct digest digest;

    SET(&target, job, code.job);
    request.body_case =
        code.job ? WAFER__REQUEST__BODY_SNAPSHOT_EXPORT : WAFER__REQUEST__BODY_SNAPSHOT_READ;
    request.snapshot_read = &body;
    body.approval = code.approval;
    body.target = code.job ? &target : NULL;
    for (; !exit && (body.bytes = code_piece(code.snapshot->bytes, body.number).bytes);
         body.number++) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_send(connection, &request) ?: connection_answer(connection, &response);
        if (exit)
            break;
        bool is_refused = response->body_case == WAFER__RESPONSE__BODY_ERROR;
        if (is_refused && !is_optional)
            return message_refused(command, response->error);
        if (response->body_case != WAFER__RESPONSE__BODY_CHECKPOINT_PART) {
            message_note(command, "warning: cannot read the snapshot of job %" PRIu64 ": %s",
                         code.snapshot->job,
                         is_refused ? response->error->message : "unexpected response");
            return EXIT_PROTOCOL;
        }
        buffer_append(ret, response->checkpoint_part->data.data,
                      response->checkpoint_part->data.len);
    }
    if (exit)
        return exit;
    digest_of(buffer_data(ret), ret->length, &digest);
    digest_hex(&digest, hex);
    if (!code.snapshot->digest || strcmp(hex, code.snapshot->digest) != 0)
        return message_fail(command, EXIT_IO,
                            "the stored snapshot does not match the digest in the job file");
    return 0;
}

int stored_code_extract(const struct command *command, struct stored_code code,
                        struct extraction *extraction)
{
    owned(buffer_done) struct buffer archive = BUFFER_EMPTY;
    int exit = download(command, code, false, &archive);
    struct diag diag;
    int r = exit ? 0 : extraction_feed(extraction, buffer_data(&archive), archive.length, &diag);

    extraction_done(extraction);
    return r < 0 ? message_fail(command, r == -EBADMSG ? EXIT_IO : EXIT_CANNOT_CREATE, "%s",
                                diag.text)
                 : exit;
}

int stored_code_export(const struct command *command, struct stored_code code,
                       const char *directory)
{
    owned(fd_close) int root =
        mkdir(directory, 0700) < 0 ? -1 : open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct extraction extraction;

    if (root < 0)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot create '%s': %s", directory,
                            strerror(errno));
    extraction_init(&extraction, root, true);
    int exit = stored_code_extract(command, code, &extraction);
    int r = exit ? 0 : durable_sync_tree(AT_FDCWD, directory);
    if (r < 0)
        exit = message_fail(command, EXIT_CANNOT_CREATE, "cannot sync '%s' to the disk: %s",
                            directory, strerror(-r));
    if (exit)
        files_remove_tree(AT_FDCWD, directory);
    return exit;
}

bool stored_code_try(const struct command *command, struct stored_code code, struct buffer *ret)
{
    return download(command, code, true, ret) == 0;
}

/* ---- comparing ---- */

struct contents {
    const struct buffer *archive;
    struct extraction extraction;
    stored_file_fn each;
    void *userdata;
};

static void on_file(void *userdata, const char *path, uint64_t bytes, const char *link)
{
    struct contents *self = userdata;
    size_t offset = self->extraction.fed_bytes;

    if (bytes <= self->archive->length - offset)
        self->each(self->userdata, path, buffer_data(self->archive) + offset, bytes, link);
}

void stored_code_each_file(const struct buffer *archive, stored_file_fn each, void *userdata)
{
    struct contents self = { .archive = archive, .each = each, .userdata = userdata };
    struct diag diag;

    extraction_init(&self.extraction, -1, false);
    self.extraction.list = on_file;
    self.extraction.userdata = &self;
    extraction_feed(&self.extraction, buffer_data(archive), archive->length, &diag);
    extraction_done(&self.extraction);
}

/* As the path, a zero byte and the digest. */
static void add_file(void *files, const char *path, const uint8_t *bytes, size_t length,
                     const char *link)
{
    strings_add(files, text_format("%s%c%016" PRIx64, path, '\0',
                                   link ? ~hash64(link, strlen(link)) : hash64(bytes, length)));
}

static int by_path(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static struct strings list_files(const struct buffer *archive)
{
    struct strings files = {};

    stored_code_each_file(archive, add_file, &files);
    if (files.count)
        qsort(files.items, files.count, sizeof(char *), by_path);
    return files;
}

/* `each` gets a digest of each version of a path that differs, or NULL where it is missing. */
static void compare(const struct buffer *a, const struct buffer *b,
                    void (*each)(void *, const char *, const char *, const char *), void *userdata)
{
    owned(strings_done) struct strings one = list_files(a), other = list_files(b);

    for (size_t i = 0, j = 0; i < one.count || j < other.count;) {
        int order = i == one.count     ? 1
                    : j == other.count ? -1
                                       : strcmp(one.items[i], other.items[j]);
        const char *path = order <= 0 ? one.items[i] : other.items[j];
        const char *in_a = order <= 0 ? strchr(one.items[i++], '\0') + 1 : NULL;
        const char *in_b = order >= 0 ? strchr(other.items[j++], '\0') + 1 : NULL;
        owned(free) char *name = utf8_escape(path, strlen(path));
        if (order != 0 || strcmp(in_a, in_b) != 0)
            each(userdata, name, in_a, in_b);
    }
}

/* Files that both snapshots have come first, because a new file is often a fetched output. */
static void note_change(void *userdata, const char *path, const char *in_a, const char *in_b)
{
    struct strings *names = userdata;

    strings_add(&names[!(in_a && in_b)], text_format("%s%s", path,
                                                     !in_a   ? " (new)"
                                                     : !in_b ? " (deleted)"
                                                             : ""));
}

void stored_code_warn_of_changes(const struct command *command, const Wafer__CodeSnapshot *earlier,
                                 const struct buffer *archive)
{
    owned(buffer_done) struct buffer before = BUFFER_EMPTY, list = BUFFER_EMPTY;
    struct strings names[2] = { { NULL, 0 }, { NULL, 0 } };

    if (stored_code_try(command, (struct stored_code){ earlier, .job = earlier->job }, &before))
        compare(&before, archive, note_change, names);
    size_t count = names[0].count + names[1].count;
    for (size_t i = 0; i < count && i < NAMES_MAX; i++)
        buffer_format(&list, "%s%s", i ? ", " : "",
                      i < names[0].count ? names[0].items[i] : names[1].items[i - names[0].count]);
    if (count > NAMES_MAX)
        buffer_format(&list, " and %zu more", count - NAMES_MAX);
    owned(free) char *text = buffer_text(&list);
    if (count)
        message_note(command,
                     "warning: the new snapshot differs from that of job %" PRIu64 " in %s; to run "
                     "the earlier code, run 'wafer ckpt export --code %" PRIu64 " DIR', and add "
                     "--set program.workdir=DIR",
                     earlier->job, text, earlier->job);
    strings_done(&names[0]);
    strings_done(&names[1]);
}
