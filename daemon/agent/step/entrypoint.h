/* entrypoint — what a rank runs in the job's image, given the image's ENTRYPOINT and CMD. */
#ifndef WAFERD_STEP_ENTRYPOINT_H
#define WAFERD_STEP_ENTRYPOINT_H

#include <stdbool.h>

#include "spool/container.h"

/* Call this in the container. A command that the image has runs as it is. Any other becomes the
 * arguments of the ENTRYPOINT, if the image has one that takes arguments.
 * With `uses_cmd`, the job has no command: `words` follow the ENTRYPOINT and the CMD. */
struct strings entrypoint_command(const Wafer__Container *container, char **words, bool uses_cmd);

#endif
