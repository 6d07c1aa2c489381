#include "cli/client/stop_request.h"

#include <signal.h>
#include <stdatomic.h>

#include "base/duration.h"
#include "io/clock.h"

static _Atomic int64_t ends_process_us; /* when a signal does that; 0: none has come */

static void on_signal(int number)
{
    int64_t now_us = monotonic_us();

    if (!ends_process_us) {
        ends_process_us = now_us + SECOND_US;
    } else if (now_us >= ends_process_us) {
        signal(number, SIG_DFL);
        raise(number);
    }
}

void stop_request_catch(const struct command *command)
{
    struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_RESTART }, hangup;

    sigfillset(&action.sa_mask);
    sigaction(SIGINT, &action, NULL);
    if (!command->is_bound_to_job)
        return;
    sigaction(SIGTERM, &action, NULL);
    if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* as under nohup */
        sigaction(SIGHUP, &action, NULL);
}

bool stop_request_is_made(void)
{
    return ends_process_us != 0;
}

void stop_request_settle(void)
{
    ends_process_us = monotonic_us();
}
