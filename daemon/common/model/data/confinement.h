/* confinement — the rules of labels.yaml that restrict a program's network and files. */
#ifndef WAFERD_MODEL_DATA_CONFINEMENT_H
#define WAFERD_MODEL_DATA_CONFINEMENT_H

#include <stdbool.h>

#include "base/memory.h"
#include "governance.pb-c.h"
#include "model/data/data_label.h"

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

/* Why the gateway could not reach a replica under this rule, or NULL. `rule` may be NULL. */
const char *confinement_serving_refusal(const Wafer__Confinement *rule, bool spans_hosts);
/* The variables that Waferd points to private directories of such a job. The list ends with NULL.
 * It omits the caches of downloaded models, which the job reads from its owner's home. */
static inline const char *const *private_caches(bool is_confined, bool is_classified)
{
    static const char *const names[] = {
        "HF_MODULES_CACHE",        "HF_ASSETS_CACHE",      "TRITON_CACHE_DIR",
        "TORCHINDUCTOR_CACHE_DIR", "TORCH_EXTENSIONS_DIR", "VLLM_CACHE_ROOT",
        "HF_DATASETS_CACHE",       "HF_METRICS_CACHE",     NULL
    };
    enum { WITH_DATA = 2 }; /* the last ones hold copies of the job's data */

    return is_confined ? names : names + ELEMENTS(names) - 1 - (is_classified ? WITH_DATA : 0);
}

/* Differs between rules with different effects. 0 for NULL. */
uint64_t confinement_hash(const Wafer__Confinement *rule);

#endif
