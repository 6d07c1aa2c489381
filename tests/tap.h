/* tap — run one Check suite and print TAP, which automake's tap-driver counts test by test. */
#ifndef WAFERD_TESTS_TAP_H
#define WAFERD_TESTS_TAP_H

#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#ifndef __has_feature
#define __has_feature(x) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
#define TAP_IS_SANITIZED 1
#else
#define TAP_IS_SANITIZED 0
#endif

/* How many of `count` rounds to run, if they differ only by their seed. A fifth runs with
 * sanitizers, and in ./check, which sets WAFERD_FEW_SEEDS. ./check --all runs all of them. */
static inline int tap_rounds(size_t count)
{
    return (int)(TAP_IS_SANITIZED || getenv("WAFERD_FEW_SEEDS") ? (count + 4) / 5 : count);
}

/* In a child that may be killed at any moment: every assertion tells Check where it is, in a file
 * without a name that was opened before all others, and half a word there ends the whole run. A
 * failed one still ends the child. */
static inline void tap_hush(void)
{
    int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    struct stat status;

    for (int fd = STDERR_FILENO + 1; fd < nowhere; fd++)
        if (fstat(fd, &status) == 0 && S_ISREG(status.st_mode) && !status.st_nlink)
            dup2(nowhere, fd);
}

static inline int tap_run_with(Suite *suite, enum fork_status processes)
{
    SRunner *runner = srunner_create(suite);

    srunner_set_fork_status(runner, processes);
    srunner_set_tap(runner, "-");
    srunner_run_all(runner, CK_SILENT);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Each test in a process of its own, with an end to its time; with sanitizers in one, because there
 * a process takes longer than most tests. */
static inline int tap_run(Suite *suite)
{
    return tap_run_with(suite, TAP_IS_SANITIZED ? CK_NOFORK : CK_FORK_GETENV);
}

/* Always run each test in its own process. Use this if a test changes its process, or makes
 * assertions in a child: with a single process, a child that fails one runs the remaining tests. */
static inline int tap_run_apart(Suite *suite)
{
    return tap_run_with(suite, CK_FORK);
}

#endif
