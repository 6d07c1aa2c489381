#include "cli/client/submission.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/types.h>

#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "io/private_mount.h"
#include "model/message.h"
#include "model/trainer/command_line.h"

bool submission_is_held(Wafer__Response *response, Wafer__Target *ret)
{
    Wafer__Job **jobs;

    if (response_jobs(response, &jobs) == 0 || jobs[0]->state != WAFER__JOB__STATE__HELD ||
        jobs[0]->attempt > 0)
        return false;
    SET(ret, job, jobs[0]->id);
    return true;
}

int submission_release(const struct command *command, struct connection *connection,
                       Wafer__Target *target, const char *reason, const char *expected,
                       Wafer__Response **response)
{
    owned(response_free) Wafer__Response *released = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ReleaseRequest body = WAFER__RELEASE_REQUEST__INIT;

    if (command_has(command, FLAG_HOLD))
        return 0;
    body.target = target;
    body.reason = (char *)reason;
    request.body_case = WAFER__REQUEST__BODY_RELEASE;
    request.release = &body;
    int exit = connection_call_once_expecting(connection, &request, RESPONSE_HAS_JOBS, expected,
                                              &released);
    if (exit || released->body_case == WAFER__RESPONSE__BODY_ERROR)
        return exit;
    free(released->warning);
    released->warning = TAKE((*response)->warning);
    released->note = TAKE((*response)->note);
    response_free(*response);
    *response = TAKE(released);
    return 0;
}

int submission_cancel(const struct command *command, Wafer__Target *target, const char *reason)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CancelRequest body = WAFER__CANCEL_REQUEST__INIT;

    body.target = target;
    body.reason = (char *)reason;
    request.body_case = WAFER__REQUEST__BODY_CANCEL;
    request.cancel = &body;
    return connection_ask(command, &request, ~(bit_set)0, &response);
}

void submission_key(char ret[static SUBMISSION_KEY_SIZE])
{
    uint8_t bytes[(SUBMISSION_KEY_SIZE - 1) / 2];

    for (size_t got = 0; got < sizeof(bytes);) {
        ssize_t n = getrandom(bytes + got, sizeof(bytes) - got, 0);
        got += n > 0 ? (size_t)n : 0;
    }
    for (size_t i = 0; i < sizeof(bytes); i++)
        snprintf(ret + 2 * i, 3, "%02x", bytes[i]);
}

void submission_check_mount(const struct command *command, const Wafer__JobSpec *spec)
{
    bool needs_mount = spec && spec->program && spec->checkpoint && spec->checkpoint->output_dir &&
                       !command_line_passes(spec->program, OUTPUT_DIR_VARIABLE);
    int r = needs_mount && !command->ssh_host ? private_mount_check() : 0;

    if (r < 0)
        message_note(command,
                     "warning: a drill or pilot run with an output directory needs a private "
                     "mount, which this machine forbids (%s). On such a host it will fail; %s",
                     strerrordesc_np(-r), PRIVATE_MOUNT_REMEDY);
}
