#include "cli/spec/code/python_imports.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"

#define ENDS_OF_STATEMENT "\n;:"
#define SPACES            " \t\r\f,"
#define BYTE_ORDER_MARK   "\xef\xbb\xbf"
enum { NAME_BYTES_MAX = 255 };

struct reader {
    const char *at;
    bool is_in_parentheses;
};

/* The statement's next word, or NULL at its end. The caller frees it. */
static char *next_word(struct reader *reader)
{
    for (;;) {
        const char *at = reader->at;
        if (!*at || (!reader->is_in_parentheses && strchr(ENDS_OF_STATEMENT, *at)))
            return NULL;
        size_t length = strcspn(at, ENDS_OF_STATEMENT SPACES "#()\\");
        reader->at += length ?: 1;
        if (length)
            return text_format("%.*s", length < NAME_BYTES_MAX ? (int)length : NAME_BYTES_MAX, at);
        if (*at == '#')
            reader->at += strcspn(reader->at, "\n");
        else if (*at == '\\')
            reader->at += strspn(reader->at, "\r\n");
        else if (*at == '(' || *at == ')')
            reader->is_in_parentheses = *at == '(';
    }
}

static void read_names(struct reader *reader, const char *package, struct strings *names)
{
    bool needs_dot = package[strspn(package, ".")] != '\0';

    for (char *word; (word = next_word(reader)); free(word)) {
        if (strcmp(word, "as") == 0)
            free(next_word(reader));
        else
            strings_add(names, text_format("%s%s%s", package, needs_dot ? "." : "", word));
    }
}

static bool skip_keyword(struct reader *reader, const char *keyword)
{
    const char *at = reader->at + strspn(reader->at, " \t\f");
    size_t length = strlen(keyword);

    if (strncmp(at, keyword, length) != 0 || strcspn(at, " \t(*\\") != length)
        return false;
    reader->at = at + length;
    return true;
}

void python_imports(const char *text, struct strings *names)
{
    for (text += strspn(text, BYTE_ORDER_MARK); *text; text += *text != '\0') {
        struct reader reader = { .at = text };
        owned(free) char *package = skip_keyword(&reader, "from") ? next_word(&reader) : NULL;
        if (skip_keyword(&reader, "import"))
            read_names(&reader, package ?: "", names);
        text = reader.at + strcspn(reader.at, ENDS_OF_STATEMENT "#");
        if (*text == '#')
            text += strcspn(text, "\n");
    }
}
