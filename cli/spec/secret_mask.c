#include "cli/spec/secret_mask.h"

#include <ctype.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/login_mask.h"
#include "base/memory.h"
#include "batch/sent_variables.h"
#include "model/job/program.h"

#define BLANKS          " \t"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
enum { NAME_BYTES = 128 };

bool secret_mask_hides(const char *name, size_t length)
{
    char upper[NAME_BYTES + 1] = "";
    size_t skipped = length > NAME_BYTES ? length - NAME_BYTES : 0;
    bool is_variable = true;

    for (size_t i = skipped; i < length; i++) {
        upper[i - skipped] = name[i] == '-' ? '_' : (char)toupper((unsigned char)name[i]);
        is_variable &= upper[i - skipped] == name[i];
    }
    /* The wider rule would hide settings such as trust_remote_code and num_key_value_heads. */
    return env_name_suggests_secret(upper) || (is_variable && variable_may_be_secret(upper));
}

struct span {
    const char *start, *end; /* NULL: none */
};

static bool is_quote(char c)
{
    return c == '"' || c == '\'';
}

static const char *skip_blanks(const char *at)
{
    return at + strspn(at, BLANKS);
}

static const char *line_end(const char *at)
{
    return at + strcspn(at, "\r\n");
}

/* Only triple quotes span lines: the quote in print("token=" + x) opens nothing. */
static const char *skip_quoted(const char *at)
{
    char quote = *at;

    if (at[1] == quote && at[2] == quote) {
        const char quotes[] = { quote, quote, quote, '\0' };
        const char *end = strstr(at + 3, quotes);
        return end ? end + 3 : at + strlen(at);
    }
    for (at++; *at && *at != '\n' && *at != quote; at++)
        at += *at == '\\' && at[1] && at[1] != '\n';
    return at + (*at == quote);
}

/* A word of a shell, or an argument of a call. */
static const char *skip_word(const char *at)
{
    while (*at && !isspace((unsigned char)*at)) {
        if (!is_quote(*at)) {
            at += *at == '\\' && at[1] && at[1] != '\n' ? 2 : 1;
            continue;
        }
        at = skip_quoted(at);
        if (*at && strchr(",;)]}", *at))
            break;
    }
    return at;
}

/* Skip the lines after `at` that are indented further than `indent`, as after `key: |`. */
static const char *skip_block(const char *at, size_t indent)
{
    const char *end = line_end(at);

    for (const char *line = end; (line = strchr(line, '\n'));) {
        const char *first = skip_blanks(++line);
        if (first == line_end(first))
            continue;
        if ((size_t)(first - line) <= indent)
            break;
        end = line_end(first);
    }
    return end;
}

/* Where the value of the name from `name` to `end` begins, or NULL if the name gets none. */
static const char *value_start(const char *name, const char *end)
{
    const char *closed = end + strspn(end, "\\\"']"), *at = skip_blanks(closed);

    at += (*at == ':' || *at == '?' || *at == '+') && at[1] == '=';
    if (*at == '=')
        return at[1] == '=' ? NULL : skip_blanks(at + 1);
    if (*at == ':')
        return at[1] == ':' || (at[1] == '/' && at[2] == '/') ? NULL : skip_blanks(at + 1);
    /* os.getenv("HF_TOKEN", "default") */
    if (*at == ',' && is_quote(*end) && is_quote(*skip_blanks(at + 1)))
        return skip_blanks(at + 1);
    bool is_option = name[0] == '-' && name[1] == '-' && closed == end && at > end;
    return is_option && *at != '-' && *at != '\\' ? at : NULL;
}

static struct span find_value(const char *line, const char *name, const char *end)
{
    const char *start = value_start(name, end);

    if (!start || !secret_mask_hides(name, (size_t)(end - name)))
        return (struct span){};
    bool is_word = *name == '-' || start[-1] == '=';
    if (is_quote(*start) || (is_word && *start != '('))
        return (struct span){ start, skip_word(start) };
    const char *opening_end = skip_blanks(start + strspn(start, "|>+-([{\\"));
    bool begins_line = line + strspn(line, BLANKS "\"'-") >= name;
    if (begins_line && opening_end == line_end(opening_end))
        return (struct span){ start, skip_block(start, (size_t)(name - line) -
                                                           (name > line && is_quote(name[-1]))) };
    return (struct span){ start, line_end(start) };
}

/* `at` follows a word, which may be the scheme of a URL. */
static struct span find_password(const char *at)
{
    if (strncmp(at, "://", 3) != 0)
        return (struct span){};
    at += 3;
    const char *end = memrchr(at, '@', strcspn(at, "/\"' \t\r\n"));
    const char *colon = end ? memchr(at, ':', (size_t)(end - at)) : NULL;
    return colon ? (struct span){ colon + 1, end } : (struct span){};
}

static void append_masked(struct buffer *text, struct span secret)
{
    for (const char *at = secret.start; at < secret.end;) {
        const char *end = memchr(at, '\n', (size_t)(secret.end - at)) ?: secret.end;
        size_t indent = strspn(at, BLANKS "\r");
        if (at + indent < end) {
            buffer_append(text, at, indent);
            buffer_append_text(text, LOGIN_PLACEHOLDER);
        }
        if (end < secret.end)
            buffer_append_text(text, "\n");
        at = end + (end < secret.end);
    }
}

char *secret_mask(const char *text)
{
    owned(buffer_done) struct buffer masked = BUFFER_EMPTY;
    const char *copied = text, *line = text;

    for (const char *at = text; *at;) {
        const char *name = at;
        at += strspn(at, NAME_CHARACTERS);
        if (at == name) {
            line = *at++ == '\n' ? at : line;
            continue;
        }
        struct span secret = find_value(line, name, at);
        if (!secret.start)
            secret = find_password(at);
        if (!secret.start)
            continue;
        buffer_append(&masked, copied, (size_t)(secret.start - copied));
        append_masked(&masked, secret);
        copied = at = secret.end;
    }
    buffer_append_text(&masked, copied);
    return buffer_text(&masked);
}
