/* confinement — the rules of labels.yaml that restrict a program's network and files. */
#ifndef WAFERD_MODEL_CONFINEMENT_H
#define WAFERD_MODEL_CONFINEMENT_H

#include <stdbool.h>

#include "governance.pb-c.h"
#include "model/data_label.h"

/* The strictest rule that matches, or NULL. Of two allow-lists, the later one applies. `file` may
 * be NULL. */
const Wafer__Confinement *confinement_of(const Wafer__Labels *file, struct data_label label);
/* Whether the job needs the host's network with a filter. `rule` may be NULL. */
static inline bool confinement_needs_filter(const Wafer__Confinement *rule, bool spans_hosts)
{
    return rule && rule->network != WAFER__CONFINEMENT__NETWORK__any &&
           (rule->n_allow || spans_hosts);
}

/* Whether the job has only a loopback interface of its own. `rule` may be NULL. */
static inline bool confinement_has_own_network(const Wafer__Confinement *rule, bool spans_hosts)
{
    return rule && rule->network != WAFER__CONFINEMENT__NETWORK__any &&
           !confinement_needs_filter(rule, spans_hosts);
}

/* Differs between rules with different effects. 0 for NULL. */
uint64_t confinement_hash(const Wafer__Confinement *rule);

#endif
