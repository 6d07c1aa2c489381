#include "exec/files/saves/suggest.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/ssh_command.h"

#define TOGETHER_NS INT64_C(60000000000) /* between two files of a save without a number */
enum { PATTERNS_MAX = 4 };

/* The name with a star for each number. Its own wildcards match only themselves. */
static char *pattern_of(const char *name)
{
    owned(buffer_done) struct buffer pattern = BUFFER_EMPTY;
    const char *dot = strrchr(name, '.');
    /* The digits of an extension such as .h5 are no number, but those of .snapshot_iter_20 are. */
    bool has_extension = dot && isalpha((unsigned char)dot[1]) && !strpbrk(dot, "_-=");

    for (const char *at = name; *at; at++) {
        bool is_number = isdigit((unsigned char)*at) && (!has_extension || at < dot);
        if (strchr("*?[", *at))
            buffer_format(&pattern, "[%c]", *at);
        else if (!is_number)
            buffer_append(&pattern, at, 1);
        else if (!isdigit((unsigned char)at[1]))
            buffer_append_text(&pattern, "*");
    }
    return buffer_text(&pattern);
}

static bool is_companion(struct format *format, const struct indexed_file *file,
                         const struct indexed_file *save)
{
    int64_t number = name_last_number(basename(save->path));
    bool is_data = file_is_regular(save) && file->flags & IN_TREE && file_is_regular(file) &&
                   file->bytes && !(file->flags & FILE_APPENDED) &&
                   !format_is_report(format, file->path) &&
                   !format_is_temporary(format, file->path) && basename(file->path)[0] != '.';

    if (!is_data || !paths_are_siblings(file->path, save->path) ||
        name_last_number(basename(file->path)) != number)
        return false;
    return number != UNNUMBERED || llabs(file->modified_ns - save->modified_ns) <= TOGETHER_NS;
}

static bool is_listed(const struct strings *patterns, const char *pattern)
{
    for (size_t i = 0; i < patterns->count; i++)
        if (strcmp(patterns->items[i], pattern) == 0)
            return true;
    return false;
}

char *suggest_saves(struct format *format, const struct file_index *files, const char *path)
{
    const struct indexed_file *save = index_find(files, path, IN_TREE);
    owned(strings_done) struct strings patterns = { NULL, 0 };
    owned(buffer_done) struct buffer options = BUFFER_EMPTY;

    strings_add(&patterns, pattern_of(basename(path)));
    index_foreach (files, file) {
        if (patterns.count > PATTERNS_MAX || !save || !is_companion(format, file, save))
            continue;
        owned(free) char *pattern = pattern_of(basename(file->path));
        if (!is_listed(&patterns, pattern))
            strings_add(&patterns, TAKE(pattern));
    }
    /* So many files are more likely to be the program's other outputs. */
    size_t count = patterns.count > PATTERNS_MAX ? 1 : patterns.count;
    for (size_t i = 0; i < count; i++)
        shell_quote(&options, i ? " --saves " : "--saves ", patterns.items[i]);
    return buffer_text(&options);
}
