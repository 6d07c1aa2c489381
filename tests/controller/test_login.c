/* With -G among the options, the real ssh prints its settings instead of connecting. */
#include "ssh/login.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/process.h"
#include "io/system.h"
#include "tap.h"

#define GCM "aes256-gcm@openssh.com"

static const struct {
    const char *configured, *option, *forward, *used;
} ciphers[] = {
    { "aes128-ctr," GCM, "-q", "/s:localhost:1", GCM ",aes128-ctr" },
    { "aes128-ctr", "-q", "/s:localhost:1", "aes128-ctr" },
    { GCM, "-oCiphers=aes256-ctr," GCM, "/s:localhost:1", "aes256-ctr," GCM },
    { "aes128-ctr," GCM, "-q", NULL, "aes128-ctr," GCM },
};

START_TEST(a_forwarding_login_prefers_the_fast_cipher_if_the_user_allows_it)
{
    char path[] = "/tmp/ssh config.XXXXXX";
    owned(fd_close) int config = mkstemp(path);
    char *options[] = { (char *)"-G", (char *)"-F", path, (char *)ciphers[_i].option };
    owned(buffer_done) struct buffer command = BUFFER_EMPTY, output = BUFFER_EMPTY;

    ck_assert_int_gt(dprintf(config, "Host login\nCiphers %s\n", ciphers[_i].configured), 0);
    login_append_shell(&command, &(struct ssh_login){ "login", options, ELEMENTS(options) },
                       ciphers[_i].forward);
    owned(free) char *line = buffer_text(&command);
    char *arguments[] = { (char *)"sh", (char *)"-c", line, NULL };
    int status =
        process_run(&(struct process_options){ .arguments = arguments }, -1, SIZE_MAX, &output);
    unlink(path);
    ck_assert_int_eq(status, 0);
    owned(free) char *settings = buffer_text(&output), *used = ssh_value(settings, "\nciphers ");
    ck_assert_pstr_eq(used, ciphers[_i].used);
}
END_TEST

int main(void)
{
    owned(free) char *ssh = executable_find(getenv("PATH") ?: "", "ssh");

    if (!ssh)
        return puts("1..0 # SKIP missing: ssh") < 0;
    Suite *suite = suite_create("login");
    TCase *tcase = tcase_create("login");

    tcase_add_loop_test(tcase, a_forwarding_login_prefers_the_fast_cipher_if_the_user_allows_it, 0,
                        ELEMENTS(ciphers));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
