#include "batch/sent_variables.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "gpu/devices.h"

/* MAX_TOKENS and PIN_MEMORY are settings, unlike HF_TOKEN_2 and CARD_PIN. */
#define SECRET_NAME                                                                                \
    "@(*@(SECRET|PASSW|PASSPHRASE|PASSCODE|CRED|AUTH|COOKIE|PRIVATE|LICEN|CERT|ACCOUNT|LOGIN|"     \
    "WEBHOOK|BEARER|SIGNATURE)*|*@(TOKEN|KEY?(S)|PASS|PW?(D)|SALT|OTP|JWT|DSN|SID)*([0-9])?(_*)|"  \
    "?(*_)@(API|PAT|TOK|USER?(NAME))?(_*)|?(*_)@(PIN|CODE))"
#define LOCAL_NAME                                                                                 \
    "@(_*|HOME|USER?(NAME)|LOGNAME|NAME|SHELL*|MAIL|PATH|MANPATH|INFOPATH|?(OLD)PWD|SHLVL|TMOUT|"  \
    "PS[0-4]|PROMPT*|HIST@(SIZE|FILE*|CONTROL)|BASH*|ZSH*|TERM?(_*|INAL*|INFO*)|COLORTERM|"        \
    "*_COLOR?(S)|COLUMNS|LINES|EDITOR|VISUAL|?(MAN|GIT_)PAGER|BROWSER|LESS?(OPEN|CLOSE)|"          \
    "LANG?(UAGE)|*DISPLAY|*DESKTOP*|*SESSION*|XAUTHORITY|XMODIFIERS|WINDOW*(ID|PATH)|STY|TMUX*|"   \
    "HOST?(NAME|TYPE)|*_PID|*_PROXY|*_IFNAME|LOADEDMODULES|MODULE?(S)@(HOME|PATH)*|VIRTUAL_ENV*|"  \
    "?(X)CONDA*|@(LC|XDG|SSH|DBUS|GNOME|GTK|GDK|GIO|KDE|QT|VTE|GPG|SUDO|MOTD|WSL?(2)|VSCODE|"      \
    "ITERM|KITTY|SYSTEMD|MAMBA|PYENV|NVM|LMOD|WAFER|SLURM|SBATCH|SALLOC|SRUN)_*)"

enum { WORD_BYTES_MAX = 16, NUMBER_BYTES_MAX = 24, WHOLE_DIGITS_MAX = 10 };

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* A seed has at most ten digits. A longer whole number may be that of an account or a card. */
static bool is_number(const char *value)
{
    const char *digits = value + (*value == '-' || *value == '+');

    return strlen(value) <= NUMBER_BYTES_MAX && strspn(digits, "0123456789") <= WHOLE_DIGITS_MAX &&
           matches(digits, "@(+([0-9])?(.*([0-9]))|.+([0-9]))?(e?([-+])+([0-9]))");
}

static bool is_short_word(const char *value)
{
    return strlen(value) <= WORD_BYTES_MAX &&
           matches(value, "@([a-z]|+([0-9])[a-z])*([-a-z0-9_.])");
}

bool variable_may_be_secret(const char *name)
{
    return matches(name, SECRET_NAME);
}

enum variable_fate variable_fate(const char *name, const char *value)
{
    if (matches(name, LOCAL_NAME) || devices_describe_host(name))
        return VARIABLE_LOCAL;
    return (is_number(value) || is_short_word(value)) && !variable_may_be_secret(name)
               ? VARIABLE_SENT
               : VARIABLE_KEPT;
}

/* Walks an environment file. An empty entry precedes the variables that the user has named. */
struct cursor {
    size_t at;
    bool is_named;
    char *name; /* owned; `value` follows it */
    char *value;
};

static bool next_variable(const struct buffer *file, struct cursor *cursor)
{
    free(TAKE(cursor->name));
    while (cursor->at < file->length) {
        const char *entry = (const char *)buffer_data(file) + cursor->at;
        size_t length = strnlen(entry, file->length - cursor->at);
        cursor->at += length + 1;
        cursor->is_named |= length == 0;
        if (!memchr(entry, '=', length))
            continue;
        cursor->value = cursor->name = text_copy_length(entry, length);
        strsep(&cursor->value, "=");
        return true;
    }
    return false;
}

void variables_divide(const struct buffer *file, bool only_named, struct buffer *ret_sent,
                      struct strings *ret_kept)
{
    for (struct cursor at = { .name = NULL }; next_variable(file, &at);) {
        enum variable_fate fate = at.is_named ? VARIABLE_SENT : variable_fate(at.name, at.value);
        if (fate == VARIABLE_SENT && (at.is_named || !only_named)) {
            buffer_format(ret_sent, "%s=%s", at.name, at.value);
            buffer_append(ret_sent, "", 1);
        } else if (fate != VARIABLE_LOCAL) {
            strings_add(ret_kept, TAKE(at.name));
        }
    }
}

char *variables_find_private(const struct buffer *file)
{
    for (struct cursor at = { .name = NULL }; next_variable(file, &at);)
        if (at.is_named && variable_fate(at.name, at.value) != VARIABLE_SENT)
            return at.name;
    return NULL;
}
