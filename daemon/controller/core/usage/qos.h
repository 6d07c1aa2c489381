/* qos — the entries of `qos` in scheduling.yaml. As in Slurm, the case of a name is ignored. */
#ifndef WAFERD_CORE_QOS_H
#define WAFERD_CORE_QOS_H

#include <stdbool.h>
#include <stddef.h>

#include "model/bind/priority.h"
#include "model/limits.h"

struct qos {
    char name[LIMIT_NAME_BYTES + 1];
    uint32_t priority;
    int64_t factor_micro; /* of the cost */
};

struct qos_names {
    struct qos items[LIMIT_QOS_NAMES];
    size_t count;
};

/* `name` may be NULL. Returns NULL if it is not listed. */
const struct qos *qos_find(const struct qos_names *names, const char *name);
/* NULL stands for normal. A name that is not listed has the factor 1. */
int64_t qos_factor_micro(const struct qos_names *names, const char *name);
/* Whether a site with names accepts this one. Unless it is listed, "normal" is the default
 * priority. */
bool qos_is_known(const struct qos_names *names, const char *name);
/* A name with this priority: `asked`, which may be NULL, or else normal, or else the first. NULL
 * if there is none. */
const char *qos_of_priority(const struct qos_names *names, uint32_t priority, const char *asked);
/* Says that `name` is unknown, and which names are known. The caller frees. */
char *qos_unknown_text(const struct qos_names *names, const char *name);

#endif
