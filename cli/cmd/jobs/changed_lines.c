#include "cli/cmd/jobs/changed_lines.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cli/view/output.h"
#include "io/files.h"
#include "io/process.h"

enum { DIFF_TIMEOUT_MS = 5000, DIFF_BYTES = 256 << 10, HEADER_LINES = 2 };

static bool is_text(const struct buffer *contents)
{
    return !contents->length || !memchr(buffer_data(contents), 0, contents->length);
}

/* The texts stay in memory, and diff inherits the descriptors. */
static bool run_diff_on(const struct buffer *a, const struct buffer *b, struct buffer *ret)
{
    owned(fd_close) int one = memfd_create("a", 0), other = memfd_create("b", 0);
    owned(free) char *path_a = text_format("/dev/fd/%d", one);
    owned(free) char *path_b = text_format("/dev/fd/%d", other);
    const char *arguments[] = { "diff", "-U1", "--", path_a, path_b, NULL };

    if (files_write_all(one, buffer_data(a), a->length) < 0 ||
        files_write_all(other, buffer_data(b), b->length) < 0)
        return false;
    int status = process_run(
        &(struct process_options){ .arguments = (char **)arguments, .errors = PROCESS_DEV_NULL },
        DIFF_TIMEOUT_MS, DIFF_BYTES, ret);
    return status >= 0 && WIFEXITED(status) && WEXITSTATUS(status) <= 1;
}

const char *changed_lines_find(const struct buffer *a, const struct buffer *b, size_t lines_max,
                               struct strings *ret)
{
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    size_t count = 0;

    if (!is_text(a) || !is_text(b))
        return "the file is not text";
    if (!run_diff_on(a, b, &output))
        return "the program diff is missing or has failed";
    bool is_cut = output.length >= DIFF_BYTES;
    owned(free) char *text = buffer_text(&output);
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) && rest; count++) {
        if (count == lines_max + HEADER_LINES)
            return "more lines have changed";
        if (count >= HEADER_LINES)
            strings_add(ret, utf8_repair(line, strlen(line)));
    }
    return is_cut ? "more lines have changed" : NULL;
}

void changed_lines_print(const struct command *command, char *const *lines, size_t count)
{
    for (size_t i = 0; i < count; i++)
        output_line(command, "    %s", lines[i]);
}
