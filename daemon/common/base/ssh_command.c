#include "base/ssh_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"

void ssh_command_add(struct strings *words, const struct ssh_login *login, const char *forward)
{
    if (!login->destination) {
        strings_add_all(words, "sh", "-c", NULL);
        return;
    }
    strings_add_all(words, "ssh", NULL);
    /* ssh uses the first value of an option, so the user's options override ours. */
    for (size_t i = 0; i < login->option_count; i++)
        strings_add_all(words, login->options[i], NULL);
    strings_add_all(words, "-T", "-x", "-a", "-oBatchMode=yes", "-oConnectTimeout=20",
                    "-oServerAliveInterval=15", "-oRemoteCommand=none", NULL);
    if (forward)
        strings_add_all(words, "-R", forward, NULL);
    strings_add_all(words, "--", login->destination, NULL);
}

void shell_quote(struct buffer *script, const char *prefix, const char *text)
{
    if (!text)
        return;
    buffer_format(script, "%s'", prefix);
    for (; *text; text++)
        if (*text == '\'')
            buffer_append_text(script, "'\\''");
        else
            buffer_append(script, text, 1);
    buffer_append_text(script, "'");
}

void shell_add_word(struct buffer *line, const char *prefix, const char *text)
{
    static const char plain[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789@%+=:,./_-";

    if (text && *text && !text[strspn(text, plain)])
        buffer_format(line, "%s%s", prefix, text);
    else
        shell_quote(line, prefix, text);
}

char *shell_word(const char *text)
{
    struct buffer word = BUFFER_EMPTY;

    shell_add_word(&word, "", text);
    char *result = buffer_text(&word);
    buffer_done(&word);
    return result;
}

void shell_add_call_list(struct buffer *script, const char *command, va_list arguments)
{
    buffer_append_text(script, command);
    for (const char *word; (word = va_arg(arguments, const char *));)
        shell_quote(script, " ", word);
}

void shell_add_call(struct buffer *script, const char *command, ...)
{
    va_list arguments;

    va_start(arguments, command);
    shell_add_call_list(script, command, arguments);
    va_end(arguments);
}

struct shell_number shell_number(uint64_t number)
{
    struct shell_number word;

    snprintf(word.text, sizeof(word.text), "%" PRIu64, number);
    return word;
}

char *ssh_value(const char *output, const char *label)
{
    const char *found = strstr(output, label);

    if (!found)
        return NULL;
    found += strlen(label);
    return text_copy_length(found, strcspn(found, "\n"));
}
