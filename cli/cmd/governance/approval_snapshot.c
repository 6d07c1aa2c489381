#include "cli/cmd/governance/approval_snapshot.h"

#include "base/memory.h"
#include "cli/spec/code/stored_code.h"
#include "model/message.h"

const Wafer__CodeSnapshot *approval_snapshot(const Wafer__Approval *approval)
{
    return approval->spec && approval->spec->program ? approval->spec->program->snapshot : NULL;
}

static struct stored_code code_of(const Wafer__Approval *approval)
{
    return (struct stored_code){ approval_snapshot(approval), .approval = approval->id };
}

static void add_file(void *userdata, const char *path, uint64_t bytes, const char *link)
{
    Wafer__Approval *approval = userdata;
    Wafer__Approval__File *file = message_create(&wafer__approval__file__descriptor);

    file->path = text_copy(path);
    file->bytes = bytes;
    file->link = text_copy(link);
    MESSAGE_APPEND(approval, snapshot_files, file);
}

int approval_snapshot_list(const struct command *command, Wafer__Approval *approval)
{
    struct extraction extraction;

    extraction_init(&extraction, -1, false);
    extraction.list = add_file;
    extraction.userdata = approval;
    return stored_code_extract(command, code_of(approval), &extraction);
}

int approval_snapshot_export(const struct command *command, const Wafer__Approval *approval,
                             const char *directory)
{
    return stored_code_export(command, code_of(approval), directory);
}
