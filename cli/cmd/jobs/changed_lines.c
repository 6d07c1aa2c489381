#include "cli/cmd/jobs/changed_lines.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "cli/spec/secret_mask.h"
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

/* A text is masked as a whole, because a secret may begin above the lines that diff shows. */
struct masked {
    char *text;
    const char *line;
    size_t number; /* of `line`, from 1 */
};

static void masked_donep(struct masked *masked)
{
    free(masked->text);
}

static struct masked masked_of(const struct buffer *contents)
{
    owned(free) char *text = text_copy_length(
        contents->length ? (const char *)buffer_data(contents) : "", contents->length);
    char *masked = secret_mask(text);

    return (struct masked){ masked, masked, 1 };
}

static void go_to_line(struct masked *masked, size_t number)
{
    for (; masked->number < number && *masked->line; masked->number++) {
        masked->line = strchrnul(masked->line, '\n');
        masked->line += *masked->line == '\n';
    }
}

/* The masked form of the next line of the diff. The caller frees it. */
static char *mask_line(const char *line, struct masked *a, struct masked *b)
{
    if (strncmp(line, "@@ -", strlen("@@ -")) == 0 && strchr(line, '+')) {
        go_to_line(a, strtoul(strchr(line, '-') + 1, NULL, 10));
        go_to_line(b, strtoul(strchr(line, '+') + 1, NULL, 10));
    }
    if (*line == '@' || *line == '\\')
        return text_copy(line);
    /* An edit may have made a line of the context a part of a secret in only one of the texts. */
    size_t length = strcspn(a->line, "\n");
    bool is_plain_in_a = length + 1 == strlen(line) && memcmp(a->line, line + 1, length) == 0;
    bool is_of_b = *line == '+' || (*line == ' ' && is_plain_in_a);
    const char *text = is_of_b ? b->line : a->line;
    char *masked = text_format("%.1s%.*s", line, (int)strcspn(text, "\n"), text);
    go_to_line(a, a->number + (*line != '+'));
    go_to_line(b, b->number + (*line != '-'));
    return masked;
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
    owned(masked_done) struct masked one = masked_of(a), other = masked_of(b);
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) && rest; count++) {
        if (count == lines_max + HEADER_LINES)
            return "more lines have changed";
        if (count < HEADER_LINES)
            continue;
        owned(free) char *masked = mask_line(line, &one, &other);
        strings_add(ret, utf8_repair(masked, strlen(masked)));
    }
    return is_cut ? "more lines have changed" : NULL;
}

void changed_lines_print(const struct command *command, char *const *lines, size_t count)
{
    for (size_t i = 0; i < count; i++)
        output_line(command, "    %s", lines[i]);
}
