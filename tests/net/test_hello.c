#include <errno.h>

#include "base/memory.h"
#include "net/hello.h"
#include "tap.h"

static const struct {
    const char *program;
    int error;
} peers[] = {
    { "wafer " PREVIOUS_RELEASE, 0 },
    { "wafersim " PREVIOUS_RELEASE, 0 },
    { "waferd 0.100.0", 0 },
    { "wafer 1.0.0", 0 },
    { "wafer 0.12.0", -EPROTONOSUPPORT },
    { "waferd 0.12.9", -EPROTONOSUPPORT },
    { "wafersim 0.9.0", -EPROTONOSUPPORT }, /* later as a text, but earlier as a version */
    { "wafer", 0 },
    { "wafertop 0.1.0", 0 }, /* the version of another program is no release of Waferd */
};

START_TEST(only_a_program_of_waferd_before_the_previous_release_is_too_old)
{
    Wafer__Hello peer = WAFER__HELLO__INIT;
    struct diag diag = { .text = "" };

    peer.program = (char *)peers[_i].program;
    ck_assert_int_eq(hello_check_release(&peer, "waferd 99.0.0", &diag), peers[_i].error);
    if (peers[_i].error)
        ck_assert(strstr(diag.text, peer.program) && strstr(diag.text, "waferd 99.0.0"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("hello");
    TCase *tcase = tcase_create("hello");

    tcase_add_loop_test(tcase, only_a_program_of_waferd_before_the_previous_release_is_too_old, 0,
                        ELEMENTS(peers));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
