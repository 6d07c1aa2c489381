/* ssh_command — how the client and the controller run scripts on another machine without a prompt:
 * the words of the ssh command, the quoting in a script, and the labelled lines of its output.
 *
 * A script travels on standard input, so the account's shell, which may be csh, never parses it. */
#ifndef WAFERD_BASE_SSH_COMMAND_H
#define WAFERD_BASE_SSH_COMMAND_H

#include <stdarg.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/strings.h"

/* Starts a login shell of bash that reads scripts. If the profile switched to another shell, as
 * with `exec fish`, that shell would get the scripts, so such an exec is ignored. The scripts
 * that the profile runs, such as pyenv, inherit the function and need a real exec. */
#define SSH_LOGIN_SHELL                                                                            \
    "env 'BASH_FUNC_exec%%=() { case \"$(shopt -q login_shell || echo bash)$*\" in "               \
    "*bash*) builtin exec \"$@\";; esac; }' bash -l -s"
/* Each script begins with this, which restores exec. */
#define SSH_SCRIPT_START "unset -f exec; "

struct ssh_login {
    const char *destination; /* NULL: this machine */
    char *const *options;    /* of ssh */
    size_t option_count;
};

/* The login of a SlurmPool or an SshHost, which must outlive it. */
#define SSH_LOGIN_OF(config)                                                                       \
    ((struct ssh_login){ (config)->ssh, (config)->ssh_options, (config)->n_ssh_options })

struct shell_number {
    char text[sizeof("18446744073709551615")];
};

/* Append the words of a command that runs its next argument as a command line at the destination.
 * If `forward` is not NULL, it is the argument of ssh -R. */
void ssh_command_add(struct strings *words, const struct ssh_login *login, const char *forward);
/* Append `prefix` as it is, and `text` as one literal word. Appends nothing if `text` is NULL. */
void shell_quote(struct buffer *script, const char *prefix, const char *text);
/* The same for a command that people read, with quotes only if a shell needs them. */
void shell_add_word(struct buffer *line, const char *prefix, const char *text);
char *shell_word(const char *text); /* such a word alone; the caller frees it */
/* Append `command` as it is, and then each argument up to a NULL as one literal word. */
void shell_add_call(struct buffer *script, const char *command, ...) __attribute__((sentinel));
void shell_add_call_list(struct buffer *script, const char *command, va_list arguments);
/* A number as an argument of shell_add_call(): shell_number(epoch).text */
struct shell_number shell_number(uint64_t number);
/* The rest of the line after `label`, such as "waferd-uid=", or NULL. The caller frees it. */
char *ssh_value(const char *output, const char *label);

#endif
