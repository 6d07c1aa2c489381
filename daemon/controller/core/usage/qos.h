/* qos — the names that `qos` in scheduling.yaml gives to priorities, for Slurm's commands. As in
 * Slurm, the case of a name is ignored. */
#ifndef WAFERD_CORE_QOS_H
#define WAFERD_CORE_QOS_H

#include <stdbool.h>
#include <stddef.h>

#include "model/bind/priority.h"
#include "model/limits.h"

struct qos_names {
    struct {
        char name[LIMIT_NAME_BYTES + 1];
        uint32_t priority;
    } items[LIMIT_QOS_NAMES];
    size_t count;
};

/* The priority of a name, which may be NULL; 0 if the name is unknown. */
uint32_t qos_priority(const struct qos_names *names, const char *name);
/* Whether a site with names accepts this one. Unless it is listed, "normal" is the default
 * priority. */
bool qos_is_known(const struct qos_names *names, const char *name);
/* The QOS to show for a job that has this priority, and that asked for the QOS `asked` or for none.
 * NULL means "normal". */
const char *qos_of_job(const struct qos_names *names, uint32_t priority, const char *asked);
/* Says that `name` is unknown, and which names are known. The caller frees. */
char *qos_unknown_text(const struct qos_names *names, const char *name);

#endif
