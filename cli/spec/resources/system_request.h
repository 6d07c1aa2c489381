/* system_request — --host and the model in --gpus MODEL:N, which become systems.names.
 *
 * They are typed for this site, unlike the options of a script (node_choice.h). So a name that
 * matches nothing, or too few systems, is an error. The functions that return an int return 0, or
 * an exit status after a message. */
#ifndef WAFERD_CLI_SPEC_RESOURCES_SYSTEM_REQUEST_H
#define WAFERD_CLI_SPEC_RESOURCES_SYSTEM_REQUEST_H

#include "cli/client/connection.h"

struct system_request { /* starts zeroed */
    Wafer__Response *systems;
    bool *matches; /* for each system; NULL: the command has neither flag */
};

/* The value of --gpus without its model, or NULL. */
const char *system_request_gpu_count(const struct command *command);
/* The flags replace the names of a job file. A job without a queue gets one that has matches. */
int system_request_read(const struct command *command, Wafer__JobSpec *spec,
                        struct system_request *ret);
/* Call it once the job has its size. */
int system_request_apply(const struct command *command, const struct system_request *request,
                         Wafer__JobSpec *spec);
void system_request_donep(struct system_request *request);

#endif
