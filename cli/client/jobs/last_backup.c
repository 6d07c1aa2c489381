#include "cli/client/jobs/last_backup.h"

#include <sysexits.h>

#include "base/duration.h"
#include "base/hint.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"

#define POLL_US (SECOND_US / 10)

static int give_up(const struct command *command, const Wafer__Job *job, const char *why)
{
    return message_fail(command, EX_TEMPFAIL,
                        "the last backup of job %s %s, so its result is not available yet" HINT
                        "see 'wafer explain %s', or name an older checkpoint as JOB@STEP",
                        job_id_text(job).text, why, job_id_text(job).text);
}

int last_backup_await(const struct command *command, Wafer__Target *target)
{
    owned(connection_close) struct connection *connection = NULL;
    int64_t began_us = connection_now_us();
    uint32_t attempt = 0;
    int exit = connection_open(command, &connection);

    for (bool is_first = true; !exit; is_first = false) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_try_show(connection, target, &response);
        if (exit || !response)
            break;
        const Wafer__Job *job = response->show->job;
        if (job->state == WAFER__JOB__STATE__SUCCEEDED || (is_first && !job->has_last_backup))
            return 0;
        if (is_first)
            attempt = job->attempt;
        /* Between the backup and the job's end, an epilog may run. */
        if (!job_state_has_systems(job->state) || job->attempt != attempt)
            return give_up(command, job, "was interrupted");
        if (job->last_backup == WAFER__JOB__LAST_BACKUP__STALLED)
            return give_up(command, job, "has stalled");
        if (command->timeout_us && connection_now_us() - began_us > command->timeout_us)
            return give_up(command, job, "has not ended within --timeout");
        if (is_first && !command_has(command, FLAG_QUIET))
            message_note(command, "waiting for the last backup of job %s", job_id_text(job).text);
        connection_pause(connection, POLL_US);
    }
    return exit;
}
