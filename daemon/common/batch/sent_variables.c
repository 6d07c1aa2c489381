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

enum variable_fate variable_fate(const char *name, const char *value)
{
    if (matches(name, LOCAL_NAME) || devices_describe_host(name))
        return VARIABLE_LOCAL;
    return (is_number(value) || is_short_word(value)) && !matches(name, SECRET_NAME)
               ? VARIABLE_SENT
               : VARIABLE_KEPT;
}

void variables_divide(const struct buffer *file, bool only_named, struct buffer *ret_sent,
                      struct strings *ret_kept)
{
    const char *entries = (const char *)buffer_data(file);
    bool is_named = false;

    for (size_t at = 0, length; at < file->length; at += length + 1) {
        length = strnlen(entries + at, file->length - at);
        owned(free) char *name = text_copy_length(entries + at, length);
        char *value = name;
        strsep(&value, "=");
        is_named |= length == 0;
        if (!value)
            continue;
        enum variable_fate fate = is_named ? VARIABLE_SENT : variable_fate(name, value);
        if (fate == VARIABLE_SENT && (is_named || !only_named)) {
            buffer_append(ret_sent, entries + at, length);
            buffer_append(ret_sent, "", 1);
        } else if (fate != VARIABLE_LOCAL) {
            strings_add(ret_kept, TAKE(name));
        }
    }
}

char *variables_find_private(const struct buffer *file)
{
    const char *entries = (const char *)buffer_data(file);
    bool is_named = false;

    for (size_t at = 0, length; at < file->length; at += length + 1) {
        length = strnlen(entries + at, file->length - at);
        owned(free) char *name = text_copy_length(entries + at, length);
        char *value = name;
        strsep(&value, "=");
        is_named |= length == 0;
        if (value && is_named && variable_fate(name, value) != VARIABLE_SENT)
            return TAKE(name);
    }
    return NULL;
}
