#include "cli/cmd/in_place/comparison.h"

#include <errno.h>
#include <limits.h>

#include "archive/in_place.h"
#include "base/memory.h"
#include "cli/client/jobs/targets.h"
#include "model/files/originals.h"

enum { COMPARISONS_MAX = 500 };

/* NULL if the controller cannot be asked. The answer may be a refusal. */
static Wafer__Response *ask_for_originals(struct comparison *self, const char *id)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointReadRequest body = WAFER__CHECKPOINT_READ_REQUEST__INIT;
    Wafer__CheckpointTarget target;
    Wafer__Response *response = NULL;
    char hostname[HOST_NAME_MAX + 1] = "";

    gethostname(hostname, HOST_NAME_MAX);
    body.target = &target;
    body.compare_on = hostname;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_READ;
    request.checkpoint_read = &body;
    int exit = checkpoint_target_read(self->command, id, &target);
    if (!exit && !self->connection)
        exit = connection_open(self->command, &self->connection);
    if (exit || connection_send(self->connection, &request) ||
        connection_answer(self->connection, &response))
        self->count = COMPARISONS_MAX; /* one message is enough */
    return response;
}

void comparison_check(struct comparison *self, Wafer__Checkpoint *checkpoint)
{
    owned(in_place_done) struct in_place found = { .lost_count = 0 };
    bool is_wanted = command_is_for_people(self->command) && !self->command->ssh_host;
    struct diag diag;

    if (!is_wanted || !checkpoint->directory || checkpoint->detail)
        return;
    owned(response_free) Wafer__Response *response =
        self->count++ < COMPARISONS_MAX ? ask_for_originals(self, checkpoint->id) : NULL;
    if (!response || response->body_case != WAFER__RESPONSE__BODY_CHECKPOINT_PART)
        return;
    const Wafer__Manifest *manifest = response->checkpoint_part->manifest;
    const Wafer__Originals *originals = manifest ? manifest->checkpoint->originals : NULL;
    int r = originals ? in_place_scan(originals, &found, &diag) : 0;
    if (r == -ESTALE || r == -ENOENT)
        checkpoint->detail = text_copy(IN_PLACE_CHANGED);
}

void comparison_check_job(struct comparison *self, Wafer__Job *job)
{
    if (job->checkpoint && job->checkpoint->in_place && job->uid == getuid())
        comparison_check(self, job->checkpoint->in_place);
}

void comparison_donep(struct comparison *self)
{
    connection_closep(&self->connection);
}
