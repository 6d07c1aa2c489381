/* engine_command — recognises a command in which the user starts a container, such as
 * `docker run` or `apptainer exec`. */
#ifndef WAFERD_MODEL_ENGINE_COMMAND_H
#define WAFERD_MODEL_ENGINE_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

#include "base/strings.h"

struct engine_command {
    size_t engine, image; /* positions of these words; the container's command follows the image */
    bool is_apptainer;    /* otherwise Docker or Podman */
    bool inherits_variables;
    bool has_variable_file;
    struct strings mounts, variables; /* the values of -v or -B, and of -e or --env */
};

/* False if no word starts a container. Call engine_command_donep() in both cases. */
bool engine_command_parse(char *const *words, size_t count, struct engine_command *ret);
void engine_command_donep(struct engine_command *command);

#endif
