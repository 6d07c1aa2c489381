/* export — a checkpoint, copied out of the controller's vault or the directory that has it. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "archive/archive.h"
#include "archive/hints.h"
#include "archive/in_place.h"
#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/jobs/last_backup.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/jobs/vault_outputs.h"
#include "cli/cmd/in_place/remote.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/code/stored_code.h"
#include "cli/text/units.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "io/durable.h"
#include "io/files.h"
#include "model/bind/bind.h"
#include "model/attempt_files.h"
#include "model/job/program.h"

struct export
{
    const struct command *command;
    struct connection *connection;
    const char *dir;
    Wafer__CheckpointTarget target;
    Wafer__Manifest *manifest;
    int64_t copied_bytes, shown_us;
    bool is_in_place;
    bool is_remote; /* it is in place on a cluster, and comes through ssh */
    struct in_place found;         /* its files, if it is in place */
    struct extraction *extraction; /* of a program's files; NULL: shards are copied as they are */
};

static char *file_path(const struct export *export, uint32_t file)
{
    return file < export->manifest->checkpoint->n_shards
               ? text_format("%s/shard-%03" PRIu32, export->dir, file)
               : text_format("%s/manifest.json", export->dir);
}

/* Without a shard, ask for the manifest. */
static int ask(struct export *export, const uint32_t *shard, uint64_t offset)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointReadRequest body = WAFER__CHECKPOINT_READ_REQUEST__INIT;

    body.target = &export->target;
    body.has_shard = body.has_offset = shard != NULL;
    body.shard = shard ? *shard : 0;
    body.offset = offset;
    body.has_metadata = body.metadata = true; /* for the previous release */
    body.has_in_place = body.in_place = export->is_in_place;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_READ;
    request.checkpoint_read = &body;
    return connection_send(export->connection, &request);
}

static int receive_part(struct export *export, Wafer__Response **ret)
{
    int exit = connection_receive(export->connection, ret);

    if (!exit && (*ret)->body_case != WAFER__RESPONSE__BODY_CHECKPOINT_PART)
        return message_fail(export->command, EXIT_PROTOCOL,
                            "the controller sent an unexpected response");
    return exit;
}

static int cannot_write(const struct export *export, const char *path)
{
    return message_fail(export->command, EXIT_CANNOT_CREATE, "cannot write '%s': %s", path,
                        strerror(errno));
}

static int write_bytes(const struct export *export, const char *path, int fd, const void *bytes,
                       size_t length)
{
    struct diag diag;

    if (export->extraction) {
        int r = extraction_feed(export->extraction, bytes, length, &diag);
        return r < 0 ? message_fail(export->command, r == -EBADMSG ? EXIT_IO : EXIT_CANNOT_CREATE,
                                    "%s", diag.text)
                     : 0;
    }
    return files_write_all(fd, bytes, length) < 0 ? cannot_write(export, path) : 0;
}

static void show_progress(struct export *export, int64_t bytes)
{
    const Wafer__CheckpointState *checkpoint = export->manifest->checkpoint;
    int64_t now_us = connection_now_us(), total = 0;

    export->copied_bytes += bytes;
    if (!export->shown_us)
        export->shown_us = now_us;
    if (now_us - export->shown_us < 5 * SECOND_US || command_has(export->command, FLAG_QUIET))
        return;
    export->shown_us = now_us;
    for (size_t i = 0; i < checkpoint->n_shards; i++)
        total += checkpoint->shards[i]->bytes;
    fprintf(stderr, "wafer: exported %s of %s\n", units_bytes(export->copied_bytes).text,
            units_bytes(total).text);
}

/* Copy one shard and check its digest. The controller reads the next part while this one is
 * written. */
static int copy_shard(struct export *export, uint32_t shard, const char *path, int fd)
{
    const Wafer__ShardState *state = export->manifest->checkpoint->shards[shard];
    struct digest_stream stream;
    struct digest digest;

    digest_begin(&stream);
    int exit = state->bytes > 0 ? ask(export, &shard, 0) : 0;
    for (int64_t offset = 0, more = 1; !exit && more && offset < state->bytes; offset += more) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = receive_part(export, &response);
        if (exit)
            break;
        const ProtobufCBinaryData *data = &response->checkpoint_part->data;
        more = (int64_t)data->len;
        if (more && offset + more < state->bytes)
            exit = ask(export, &shard, (uint64_t)(offset + more));
        if (state->digest.len)
            digest_add(&stream, data->data, data->len);
        if (!exit)
            exit = write_bytes(export, path, fd, data->data, data->len);
        show_progress(export, more);
    }
    if (exit)
        return exit;
    digest_end(&stream, &digest);
    if (state->digest.len == 0) /* the controller has checked each piece */
        return 0;
    if (state->digest.len == DIGEST_BYTES &&
        memcmp(state->digest.data, digest.bytes, DIGEST_BYTES) == 0)
        return 0;
    return message_fail(export->command, EXIT_IO,
                        "shard %" PRIu32 " is damaged" HINT "run 'wafer ckpt verify %s'", shard,
                        export->command->targets[0]);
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

    for (uint32_t file = 0; file <= shards; file++) {
        owned(free) char *path = file_path(export, file);
        owned(fd_close) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
        if (fd < 0)
            return cannot_write(export, path);
        int exit =
            file < shards ? copy_shard(export, file, path, fd) : write_manifest(export, path, fd);
        if (exit)
            return exit;
        if (fsync(fd) < 0 || close(fd_take(&fd)) < 0)
            return cannot_write(export, path);
    }
    return 0;
}

static int extract_files(struct export *export)
{
    owned(fd_close) int root = open(export->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct extraction extraction;
    int exit = root < 0 ? cannot_write(export, export->dir) : 0;

    extraction_init(&extraction, root, true);
    export->extraction = &extraction;
    for (uint32_t i = 0; !exit && i < export->manifest->checkpoint->n_shards; i++)
        exit = copy_shard(export, i, export->dir, -1);
    if (!exit && !extraction.is_complete)
        exit = message_fail(export->command, EXIT_IO, "the checkpoint is truncated");
    extraction_done(TAKE(export->extraction));
    return exit;
}

static int cannot_use_originals(const struct export *export, const struct diag *diag)
{
    const Wafer__CheckpointState *checkpoint = export->manifest->checkpoint;

    owned(free) char *advice = export->is_remote ? NULL : text_format(HINT "if that is another machine, copy it to the vault with 'wafer ckpt store %s'", export->command->targets[0]);

    return message_fail(export->command, EXIT_IO,
                        "checkpoint %" PRIu64 "@%" PRIu64
                        " has no backup, and was left in %s on %s: %s%s",
                        checkpoint->job, checkpoint->step, checkpoint->originals->directory,
                        checkpoint->originals->host, diag->text, advice ?: "");
}

static int copy_originals(const struct export *export)
{
    const struct in_place_copy copy = { .to = export->dir };
    owned(free) char *lost = in_place_lost_text(&export->found);
    struct diag diag;

    const Wafer__CheckpointState *checkpoint = export->manifest->checkpoint;
    if ((export->is_remote ? remote_copy(export->command, checkpoint, export->dir, &diag) : in_place_copy(checkpoint->originals, &export->found, &copy, &diag)) < 0)
        return cannot_use_originals(export, &diag);
    if (!export->is_remote && export->found.lost_count)
        message_note(export->command,
                     "warning: the export lacks %s, which changed after the checkpoint", lost);
    return 0;
}

static int write_checkpoint(struct export *export)
{
    if (export->is_in_place)
        return copy_originals(export);
    return export->manifest->resume->archive ? extract_files(export) : write_files(export);
}

/* Of the latest attempt, because a rollback abandons the higher steps of an earlier one. */
static const Wafer__Checkpoint *newest_of(const Wafer__CheckpointList *list)
{
    const Wafer__Checkpoint *newest = NULL;

    for (size_t i = 0; i < list->n_items + list->n_in_place; i++) {
        const Wafer__Checkpoint *each =
            i < list->n_items ? list->items[i] : list->in_place[i - list->n_items];
        if ((each->directory || (each->state >= WAFER__CHECKPOINT__STATE__WRITTEN &&
                                 each->state <= WAFER__CHECKPOINT__STATE__VERIFIED)) &&
            (!newest || each->attempt > newest->attempt ||
             (each->attempt == newest->attempt && each->step > newest->step)))
            newest = each;
    }
    return newest;
}

/* Fail if the job has no checkpoint, or if `newest` is older than its result. A role that may not
 * show the job gets only the first check. */
static int check_newest(struct export *export, const char *name, Wafer__Target *target,
                        const Wafer__Checkpoint *newest)
{
    owned(response_free) Wafer__Response *response = NULL;

    int exit = connection_try_show(export->connection, target, &response);
    if (exit)
        return exit;
    const Wafer__Job *job = response ? response->show->job : NULL;
    if (newest && job && result_of_view(job).has_lacks)
        return message_fail(export->command, EXIT_NOTHING_MATCHED,
                            "job %s %s" HINT "to export its older checkpoint, name %s", name,
                            result_lack_text(result_of_view(job).lacks), newest->id);
    if (newest && job && result_of_view(job).behind_link)
        message_note(export->command, "warning: the export lacks the files in " BEHIND_LINK_TEXT);
    const Wafer__Checkpoint *in_place = job && job->checkpoint ? job->checkpoint->in_place : NULL;
    if (newest &&
        ((in_place && in_place->is_result) || !(job && result_of_view(job).only_in_place)))
        return 0;
    if (!job || !job->output_dir || !job->output_host ||
        (!newest && program_outputs_are_private(response->show->spec)))
        return message_fail(export->command, EXIT_NOTHING_MATCHED, "job %s has no checkpoint",
                            name);
    if (!newest)
        return message_fail(export->command, EXIT_NOTHING_MATCHED,
                            "job %s has no checkpoint" HINT "its output directory is %s on %s",
                            name, job->output_dir, job->output_host);
    return message_fail(export->command, EXIT_NOTHING_MATCHED,
                        "the final files of job %s have no backup, and are only in %s on %s" HINT
                        "to export its older checkpoint, name %s",
                        name, job->output_dir, job->output_host, newest->id);
}

/* The newest checkpoint of a job. That of a job that has just ended may await its verification. */
static int find_newest(struct export *export, const char *job)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointListRequest body = WAFER__CHECKPOINT_LIST_REQUEST__INIT;
    int64_t deadline_us =
        connection_now_us() +
        (export->command->timeout_us ? export->command->timeout_us : 10 * MINUTE_US);
    Wafer__Target target;
    int exit = target_read(export->command, job, &target);

    if (!exit)
        exit = last_backup_await(export->command, &target);
    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_LIST;
    request.checkpoint_list = &body;
    for (; !exit; connection_pause(export->connection, SECOND_US / 10)) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_call(export->connection, &request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS),
                               &response);
        if (exit)
            break;
        const Wafer__Checkpoint *newest = newest_of(response->checkpoints);
        if (newest && !newest->directory && newest->state != WAFER__CHECKPOINT__STATE__VERIFIED &&
            connection_now_us() <= deadline_us)
            continue;
        if (response->warning)
            message_note(export->command, "warning: %s", response->warning);
        exit = check_newest(export, job, &target, newest);
        return exit || !newest
                   ? exit
                   : checkpoint_target_read(export->command, newest->id, &export->target);
    }
    return exit;
}

static int show(struct export *export, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointShowRequest body = WAFER__CHECKPOINT_SHOW_REQUEST__INIT;

    body.target = &export->target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_SHOW;
    request.checkpoint_show = &body;
    return connection_call(export->connection, &request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS),
                           ret);
}

static int choose_form(struct export *export)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = show(export, &response);

    export->is_in_place = !exit && response->checkpoints->n_in_place == 1;
    return exit;
}

/* Print the exported checkpoint as the controller shows it. */
static int tell(struct export *export)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = show(export, &response);

    if (exit || response->checkpoints->n_items + response->checkpoints->n_in_place != 1)
        return exit;
    const Wafer__Checkpoint *checkpoint = response->checkpoints->n_items
                                              ? response->checkpoints->items[0]
                                              : response->checkpoints->in_place[0];
    if (!noun_print_item(export->command, &checkpoint_noun, &checkpoint->base, false) &&
        !command_has(export->command, FLAG_QUIET))
        output_line(export->command, "checkpoint %s: %s in %s", checkpoint->id,
                    units_bytes(checkpoint->bytes).text, export->dir);
    if (!output_flush())
        return EXIT_BROKEN_PIPE;
    vault_outputs_warn_of_export(export->command, export->connection, export->command->targets[0],
                                 export->dir);
    return 0;
}

/* The whole checkpoint is fetched first, so a failed transfer changes nothing in the directory. */
static int update_directory(struct export *export)
{
    const char *directory = export->dir;
    owned(free) char *staging = text_format("%s/.waferd-export-%d", directory, (int)getpid());
    size_t aside_count = 0;
    struct diag diag;

    if (mkdir(staging, 0700) < 0)
        return cannot_write(export, directory);
    export->dir = staging;
    int exit = write_checkpoint(export);
    export->dir = directory;
    owned(fd_close) int from = open(staging, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    owned(fd_close) int to = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (!exit && archive_merge(from, to, &aside_count, &diag) < 0)
        exit = message_fail(export->command, EXIT_CANNOT_CREATE, "%s", diag.text);
    files_remove_tree(AT_FDCWD, staging);
    if (!exit)
        hints_remove_mark(directory, export->manifest->checkpoint->job, export->target.epoch);
    if (aside_count && !command_has(export->command, FLAG_QUIET))
        fprintf(stderr, "wafer: the earlier versions of %zu file%s are in %s/.waferd/replaced\n",
                aside_count, aside_count == 1 ? "" : "s", directory);
    return exit ? exit : tell(export);
}

static int write_directory(struct export *export)
{
    connection_catch_termination(); /* a signal would leave half a checkpoint */
    int error = mkdir(export->dir, 0700) < 0 ? errno : 0;

    if (error == EEXIST && command_has(export->command, FLAG_UPDATE))
        return update_directory(export);
    if (error)
        return message_fail(export->command, EXIT_CANNOT_CREATE, "cannot write '%s': %s%s",
                            export->dir, strerror(error),
                            error == EEXIST ? HINT "--update adds the checkpoint's files to it"
                                            : "");
    int exit = write_checkpoint(export);
    int r = exit ? 0 : durable_sync_tree(AT_FDCWD, export->dir);
    if (r < 0)
        exit = message_fail(export->command, EXIT_CANNOT_CREATE, "cannot sync '%s' to the disk: %s",
                            export->dir, strerror(-r));
    if (exit)
        files_remove_tree(AT_FDCWD, export->dir);
    return exit ? exit : tell(export);
}

static int export_checkpoint(struct export *export)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit = ask(export, NULL, 0);
    struct diag diag;

    if (!exit)
        exit = receive_part(export, &response);
    if (exit)
        return exit;
    export->manifest = response->checkpoint_part->manifest;
    if (!export->manifest)
        return message_fail(export->command, EXIT_PROTOCOL, "the controller sent no manifest");
    /* Of several epochs the newest was meant; from now on it is this one. */
    export->target.has_epoch = true;
    export->target.epoch = export->manifest->checkpoint->fence->epoch;
    const Wafer__Originals *originals = export->manifest->checkpoint->originals;
    export->is_in_place = originals != NULL;
    bool is_elsewhere = originals && in_place_scan(originals, &export->found, &diag) < 0;
    export->is_remote = is_elsewhere && remote_has_checkpoint(export->command, export->manifest->checkpoint);
    if (is_elsewhere && !export->is_remote)
        exit = cannot_use_originals(export, &diag);
    else
        exit = write_directory(export);
    in_place_donep(&export->found);
    return exit;
}

/* A personal vault may free a backup while it is being exported. This takes a new connection,
 * because the old one may have unread replies. */
static bool was_freed(struct export *export, struct connection **connection)
{
    connection_closep(connection);
    *connection = NULL;
    if (connection_open(export->command, connection))
        return false;
    export->connection = *connection;
    return choose_form(export) == 0 && export->is_in_place;
}

static int export_code(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Target target;

    if (command_has(command, FLAG_UPDATE))
        return message_fail(command, EXIT_USAGE, "--code needs a new directory, so omit --update");
    int exit = target_read(command, command->targets[0], &target);
    if (exit || (exit = connection_open(command, &connection)) ||
        (exit = connection_show(connection, &target, &response)))
        return exit;
    const Wafer__JobSpec *spec = response->show->spec;
    if (!spec)
        return message_fail(command, EXIT_DENIED, "you may not read the files of job %s",
                            command->targets[0]);
    if (!spec->program || !spec->program->snapshot)
        return message_fail(command, EXIT_NOTHING_MATCHED, "job %s has no code snapshot",
                            command->targets[0]);
    const struct stored_code code = { spec->program->snapshot, .job = response->show->job->id };
    exit = stored_code_export(command, code, command->targets[1]);
    if (!exit && command_is_for_people(command) && !command_has(command, FLAG_QUIET))
        output_line(command, "job %s: its code is in %s", command->targets[0], command->targets[1]);
    return exit;
}

int run_ckpt_export(const struct command *command)
{
    if (command_has(command, FLAG_CODE))
        return export_code(command);
    owned(connection_close) struct connection *connection = NULL;
    struct export export = { .command = command, .dir = command->targets[1] };
    int exit = noun_check_columns(command, &checkpoint_noun);
    bool has_step = strchr(command->targets[0], '@') != NULL;

    if (!exit && has_step)
        exit = checkpoint_target_read(command, command->targets[0], &export.target);

    if (!exit)
        exit = connection_open(command, &connection);
    export.connection = connection;
    if (!exit && !has_step)
        exit = find_newest(&export, command->targets[0]);
    if (!exit)
        exit = choose_form(&export);
    if (exit)
        return exit;
    bool was_stored = !export.is_in_place;
    exit = export_checkpoint(&export);
    if (!was_stored || (exit != EXIT_NOTHING_MATCHED && exit != EXIT_IO) ||
        !was_freed(&export, &connection))
        return exit;
    message_note(command, "the vault has just freed this backup, so its original files are copied");
    return export_checkpoint(&export);
}
