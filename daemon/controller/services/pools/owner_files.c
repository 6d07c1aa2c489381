#include "services/pools/owner_files.h"

#include <fcntl.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "batch/sent_variables.h"
#include "io/files.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/program_resources.h"

enum {
    HOST_BYTES = 512 << 10,  /* with the job file, they fit into one message to the agent */
    CLUSTER_BYTES = 48 << 10 /* they fit into one message from there to the supervisor */
};

static void add_file(Wafer__StartJob *start, const char *path, struct buffer *bytes,
                     size_t *room_bytes)
{
    if (bytes->length > *room_bytes)
        return;
    Wafer__OwnerFile *file = message_create(&wafer__owner_file__descriptor);
    *room_bytes -= bytes->length;
    file->path = text_copy(path);
    file->content.len = bytes->length;
    file->content.data = (uint8_t *)buffer_text(bytes);
    MESSAGE_APPEND(start, owner_files, file);
}

void owner_files_add(Wafer__StartJob *start, const Wafer__Program *program, bool is_for_cluster)
{
    const char *path = program->env_file ?: program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    owned(buffer_done) struct buffer all = BUFFER_EMPTY, sent = BUFFER_EMPTY;
    owned(strings_done) struct strings kept = { NULL, 0 };
    size_t room_bytes = is_for_cluster ? CLUSTER_BYTES : HOST_BYTES;

    if (is_for_cluster && !program_variable(program, SENDS_SETTINGS_VARIABLE))
        return;
    for (size_t i = 0; program->secrets_dir && i < program->n_secrets; i++) {
        owned(free) char *secret = text_format("%s/%s", program->secrets_dir, program->secrets[i]);
        owned(buffer_done) struct buffer value = BUFFER_EMPTY;
        if (files_read_path(AT_FDCWD, secret, room_bytes, &value) == 0)
            add_file(start, secret, &value, &room_bytes);
    }
    if (!path || files_read_path(AT_FDCWD, path, PROGRAM_ENV_FILE_BYTES, &all) < 0)
        return;
    if (is_for_cluster)
        variables_divide(&all, start->confinement || start->approved, &sent, &kept);
    add_file(start, path, is_for_cluster ? &sent : &all, &room_bytes);
}
