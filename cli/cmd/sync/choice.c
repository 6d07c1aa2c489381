#include "cli/cmd/sync/choice.h"

enum sync_action sync_choose(const struct sync_file *file)
{
    bool is_ours = file->was_sent && file->is_remote_known && !file->is_behind_link;

    if (file->local == VERSION_ABSENT)
        return is_ours && !file->is_omitted ? SYNC_REMOVE : SYNC_FORGET;
    if (file->is_behind_link)
        return file->local == file->remote ? SYNC_SAME : SYNC_KEEP;
    if (file->local == file->remote)
        return file->is_executable && !file->is_remote_executable ? SYNC_SEND : SYNC_SAME;
    if (file->remote == VERSION_ABSENT || file->is_remote_known)
        return SYNC_SEND;
    /* rsync fails unless the directory is empty by then. */
    if (file->remote == VERSION_DIRECTORY && (file->holds_sent || !file->is_link))
        return SYNC_SEND;
    /* A link such as `data` usually leads to another place on each machine. */
    return file->is_local_known || file->is_link ? SYNC_KEEP : SYNC_REPLACE;
}
