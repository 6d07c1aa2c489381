#include "cli/cmd/jobs/edited_code.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "cli/cmd/jobs/changed_lines.h"
#include "cli/view/page.h"
#include "code/code_edits.h"
#include "io/files.h"

enum { LINES_SHOWN = 40 };

static void print_edit(void *command, const struct code_edit *edit)
{
    owned(buffer_done) struct buffer before = BUFFER_EMPTY, now = BUFFER_EMPTY;
    owned(strings_done) struct strings lines = {};

    if (edit->is_undone)
        return;
    page_field(command, "edited", edit->path);
    if (!edit->copy || files_read_path(AT_FDCWD, edit->copy, WATCHED_FILE_BYTES, &before) < 0)
        return;
    int r = files_read_path(AT_FDCWD, edit->path, WATCHED_FILE_BYTES, &now);
    bool is_cut = (r < 0 && r != -ENOENT) || changed_lines_find(&before, &now, LINES_SHOWN, &lines);
    changed_lines_print(command, lines.items, lines.count);
    if (is_cut)
        page_format(command, "", "the earlier version is %s", edit->copy);
}

void edited_code_print(const struct command *command, const Wafer__Job *job)
{
    struct stat status;

    /* The job has named the directory, so another user's client does not follow it. */
    if (!job->code_edits || job->uid != getuid())
        return;
    if (stat(job->code_edits, &status) == 0 && status.st_uid == getuid())
        code_edits_read(job->code_edits, print_edit, (void *)command);
    else
        page_format(command, "edited", "the earlier versions are in %s on the job's host",
                    job->code_edits);
}
