#include "ssh/login.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <systemd/sd-id128.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "io/system.h"

enum { MESSAGE_BYTES = 280 };

#define FAST_CIPHER "aes256-gcm@openssh.com"
/* ssh reallocates the buffers of busy channels all the time. With these settings of mallopt(3), it
 * reuses that memory instead of asking the kernel for new pages. */
#define KEEP_HEAP "env MALLOC_MMAP_THRESHOLD_=16777216 MALLOC_TRIM_THRESHOLD_=33554432"

/* Checkpoints travel through a forwarding login, and ssh encrypts on one core. With AES
 * instructions, FAST_CIPHER needs much less of it than ssh's default. This appends shell text that
 * expands to an option which puts that cipher first, if the user's configuration allows it. */
static void append_cipher_option(struct buffer *command, const struct strings *ssh_words)
{
    buffer_append_text(command, " $(ssh -G");
    for (size_t i = 1; i < ssh_words->count; i++)
        shell_quote(command, " ", ssh_words->items[i]);
    buffer_append_text(command, " </dev/null 2>/dev/null | sed -n '/" FAST_CIPHER
                                "/s/^ciphers /-oCiphers=" FAST_CIPHER ",/p')");
}

static void append_ssh(struct buffer *command, const struct ssh_login *login, const char *forward)
{
    owned(strings_done) struct strings words = { NULL, 0 };

    ssh_command_add(&words, login, forward);
    for (size_t i = 0; i < words.count; i++) {
        bool ends_options = strcmp(words.items[i], "--") == 0;
        if (forward && ends_options)
            append_cipher_option(command, &words);
        shell_quote(command, " ", words.items[i]);
    }
}

void login_append_shell(struct buffer *command, const struct ssh_login *login, const char *forward)
{
    if (!login->destination) {
        buffer_append_text(command, "sh");
        return;
    }
    if (forward)
        buffer_append_text(command, KEEP_HEAP);
    append_ssh(command, login, forward);
    shell_quote(command, " ", SSH_LOGIN_SHELL);
}

void login_append_copy(struct buffer *script, const struct ssh_login *login,
                       const char *platforms_dir, const char *directory)
{
    owned(free) char *program =
        installed_path("waferd-copy-agent", NULL, HELPERDIR "/waferd-copy-agent");

    shell_quote(script, "", program);
    shell_quote(script, " ", platforms_dir);
    shell_quote(script, " ", directory ? directory : ".cache/waferd");
    append_ssh(script, login, NULL);
}

char *login_socket_path(void)
{
    sd_id128_t random = SD_ID128_NULL;

    sd_id128_randomize(&random);
    return text_format("/tmp/waferd-%016" PRIx64 ".sock", random.qwords[0]);
}

struct diag login_fault(const char *what, char *output)
{
    size_t length = 0;
    struct diag fault;

    for (size_t i = 0; output[i]; i++)
        if (!strchr("\r\n", output[i]))
            output[length++] = output[i];
        else if (length > 0 && !strchr("\r\n", output[i + 1]))
            output[length++] = ' ';
    size_t skipped = length > MESSAGE_BYTES ? length - MESSAGE_BYTES : 0;
    owned(free) char *text = utf8_escape(output + skipped, length - skipped);
    diag_fail(&fault, -EIO, "%s: %s", what, *text ? text : "no message");
    return fault;
}
