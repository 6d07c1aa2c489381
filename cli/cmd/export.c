/* export — a checkpoint, copied out of the controller's vault. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/targets.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/units.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/bind.h"

struct export
{
    const struct command *command;
    struct connection *connection;
    const char *dir;
    Wafer__CheckpointTarget target;
    Wafer__Manifest *manifest;
    uint32_t files; /* that were begun */
};

static char *file_path(const struct export *export, uint32_t file)
{
    return file < export->manifest->checkpoint->n_shards
               ? text_format("%s/shard-%03" PRIu32, export->dir, file)
               : text_format("%s/manifest.json", export->dir);
}

static int ask(struct export *export, const uint32_t *shard, uint64_t offset, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointReadRequest body = WAFER__CHECKPOINT_READ_REQUEST__INIT;

    body.target = &export->target;
    body.has_shard = body.has_offset = shard != NULL;
    body.shard = shard ? *shard : 0;
    body.offset = offset;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_READ;
    request.checkpoint_read = &body;
    return connection_call(export->connection, &request, BIT(WAFER__RESPONSE__BODY_CHECKPOINT_PART),
                           ret);
}

static int cannot_write(const struct export *export, const char *path)
{
    return message_fail(export->command, EXIT_CANNOT_CREATE, "cannot write '%s': %s", path,
                        strerror(errno));
}

static int write_bytes(const struct export *export, const char *path, int fd, const void *bytes,
                       size_t length)
{
    for (const char *rest = bytes, *end = rest + length; rest < end;) {
        ssize_t n = write(fd, rest, (size_t)(end - rest));
        if (n < 0)
            return cannot_write(export, path);
        rest += n;
    }
    return 0;
}

/* All parts of one shard; what came must be what the manifest says. */
static int copy_shard(struct export *export, uint32_t shard, const char *path, int fd)
{
    const Wafer__ShardState *state = export->manifest->checkpoint->shards[shard];
    struct digest_stream stream;
    struct digest digest;

    digest_begin(&stream);
    for (int64_t offset = 0, more = 1; more && offset < state->bytes; offset += more) {
        owned(response_free) Wafer__Response *response = NULL;
        int exit = ask(export, &shard, (uint64_t)offset, &response);
        if (exit)
            return exit;
        const ProtobufCBinaryData *data = &response->checkpoint_part->data;
        digest_add(&stream, data->data, data->len);
        exit = write_bytes(export, path, fd, data->data, data->len);
        if (exit)
            return exit;
        more = (int64_t)data->len;
    }
    digest_end(&stream, &digest);
    if (state->digest.len == DIGEST_BYTES &&
        memcmp(state->digest.data, digest.bytes, DIGEST_BYTES) == 0)
        return 0;
    return message_fail(export->command, EXIT_IO,
                        "shard %" PRIu32 " is not what was stored" HINT
                        "'wafer ckpt verify %s' has the controller read it back",
                        shard, export->command->targets[0]);
}

static int write_manifest(const struct export *export, const char *path, int fd)
{
    owned(free) char *text = bind_json_text(&export->manifest->base, true);
    owned(free) char *line = text_format("%s\n", text);

    return write_bytes(export, path, fd, line, strlen(line));
}

/* The manifest comes last: a directory without it is no checkpoint. */
static int write_files(struct export *export)
{
    uint32_t shards = (uint32_t) export->manifest->checkpoint->n_shards;

    while (export->files <= shards) {
        uint32_t file = export->files;
        owned(free) char *path = file_path(export, file);
        owned(fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
        if (fd < 0)
            return cannot_write(export, path);
        export->files++;
        int exit =
            file < shards ? copy_shard(export, file, path, fd) : write_manifest(export, path, fd);
        if (exit)
            return exit;
        if (fsync(fd) < 0 || close(fd_take(&fd)) < 0)
            return cannot_write(export, path);
    }
    return 0;
}

static void remove_files(const struct export *export)
{
    for (uint32_t i = 0; i < export->files; i++) {
        owned(free) char *path = file_path(export, i);
        unlink(path);
    }
    rmdir(export->dir);
}

/* As the controller shows it. */
static int tell(struct export *export)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointShowRequest body = WAFER__CHECKPOINT_SHOW_REQUEST__INIT;

    body.target = &export->target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_SHOW;
    request.checkpoint_show = &body;
    int exit = connection_call(export->connection, &request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS),
                               &response);
    if (exit || response->checkpoints->n_items != 1)
        return exit;
    const Wafer__Checkpoint *checkpoint = response->checkpoints->items[0];
    if (!noun_print_item(export->command, &checkpoint_noun, &checkpoint->base, false) &&
        !command_has(export->command, FLAG_QUIET))
        output_line(export->command, "checkpoint %s: %s in %s", checkpoint->id,
                    units_bytes(checkpoint->bytes).text, export->dir);
    return output_flush() ? 0 : EXIT_BROKEN_PIPE;
}

int run_ckpt_export(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    struct export export = { .command = command, .dir = command->targets[1] };
    int exit = noun_check_columns(command, &checkpoint_noun);

    if (!exit)
        exit = checkpoint_target_read(command, command->targets[0], &export.target);

    if (!exit)
        exit = connection_open(command, &connection);
    export.connection = connection;
    if (!exit)
        exit = ask(&export, NULL, 0, &response);
    if (exit)
        return exit;
    export.manifest = response->checkpoint_part->manifest;
    if (!export.manifest)
        return message_fail(command, EXIT_PROTOCOL, "the controller sent no manifest");
    /* Of several epochs the newest was meant; from now on it is this one. */
    export.target.has_epoch = true;
    export.target.epoch = export.manifest->checkpoint->fence->epoch;
    connection_catch_interrupt(); /* it would leave half a checkpoint */
    if (mkdir(export.dir, 0700) < 0)
        return cannot_write(&export, export.dir);
    exit = write_files(&export);
    if (exit)
        remove_files(&export);
    return exit ? exit : tell(&export);
}
