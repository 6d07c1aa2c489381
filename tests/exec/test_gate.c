/* The supervisor knows whether a wrapper has let the program start. Children play the wrappers. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/process/command.h"
#include "exec/process/gatekeeper.h"
#include "io/system.h"
#include "spool/gate.h"
#include "tap.h"

/* A rank with `wrappers` wrappers, of which `passes` succeed. Its exec then fails with `error`. */
static pid_t start_rank(struct gatekeeper *keeper, int wrappers, int passes, int error)
{
    owned(free) char *own = executable_directory();
    struct command command = { .input = -1 };

    for (int i = 0; i < wrappers; i++) {
        strings_add(&command.arguments, text_format("%s/wafer-step", own));
        strings_add_all(&command.arguments, "enter", NULL);
    }
    command.wrapper_count = command.arguments.count;
    ck_assert_int_eq(gatekeeper_add(keeper, &command, NULL), 0);
    pid_t pid = fork();
    if (pid != 0) {
        strings_donep(&command.arguments);
        strings_donep(&command.variables);
        return pid;
    }
    for (size_t i = 0; i < command.variables.count; i++)
        putenv(command.variables.items[i]);
    for (int i = 0; i < passes; i++)
        gate_pass();
    gate_report_error(error);
    _exit(getenv(GATE_VARIABLE) != NULL);
}

/* Returns whether the program would have seen the variable. */
static bool serve_until_exit(struct gatekeeper *keeper, pid_t pid)
{
    int status;

    while (waitpid(pid, &status, WNOHANG) == 0) {
        gatekeeper_serve(keeper, true);
        poll(NULL, 0, 1);
    }
    gatekeeper_serve(keeper, true);
    return status != 0;
}

static const struct {
    int wrappers, passes, error;
    bool has_started;
} ranks[] = {
    { 0, 0, 0, true }, { 1, 0, 0, false },      { 1, 1, 0, true },      { 3, 2, 0, false },
    { 3, 3, 0, true }, { 3, 2, ENOENT, false }, { 1, 1, ENOENT, true }, { 1, 1, ENOMEM, false },
};

START_TEST(the_program_has_started_once_its_last_wrapper_has_passed)
{
    struct gatekeeper keeper = { 0 };
    pid_t pid = start_rank(&keeper, ranks[_i].wrappers, ranks[_i].passes, ranks[_i].error);

    ck_assert_int_eq(serve_until_exit(&keeper, pid), ranks[_i].passes < ranks[_i].wrappers);
    ck_assert_int_eq(gatekeeper_has_started(&keeper), ranks[_i].has_started);
}
END_TEST

START_TEST(no_rank_starts_if_the_wrapper_of_another_fails)
{
    struct gatekeeper keeper = { 0 };
    pid_t waiting = start_rank(&keeper, 1, 1, 0), failing = start_rank(&keeper, 1, 0, 0);

    poll(&(struct pollfd){ .fd = gatekeeper_fd(&keeper), .events = POLLIN }, 1, -1);
    serve_until_exit(&keeper, failing);
    bool has_started = gatekeeper_has_started(&keeper);
    kill(waiting, SIGKILL);
    waitpid(waiting, NULL, 0);
    ck_assert(!has_started);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("gate");
    TCase *tcase = tcase_create("gate");

    tcase_add_loop_test(tcase, the_program_has_started_once_its_last_wrapper_has_passed, 0,
                        ELEMENTS(ranks));
    tcase_add_test(tcase, no_rank_starts_if_the_wrapper_of_another_fails);
    suite_add_tcase(suite, tcase);
    return tap_run_apart(suite);
}
