#include "model/data/confinement.h"

#include <string.h>

#include "base/digest.h"
#include "model/data/data_label.h"

static int strictness(const Wafer__Confinement *rule)
{
    return !rule                                               ? 0
           : rule->network == WAFER__CONFINEMENT__NETWORK__any ? 1
           : rule->n_allow                                     ? 2
                                                               : 3;
}

const Wafer__Confinement *confinement_of(const Wafer__Labels *file, struct data_label label)
{
    const Wafer__Confinement *found = NULL;

    for (size_t i = 0; file && i < file->n_confine; i++) {
        const Wafer__Confinement *rule = file->confine[i];
        unsigned categories = category_bits(rule->categories, rule->n_categories);
        bool matches =
            label.level >= rule->class_ && (!categories || categories & label.categories);
        bool adds_serving = strictness(rule) == strictness(found) && rule->serve;
        if (matches && strictness(rule) >= strictness(found) && !adds_serving)
            found = rule;
    }
    return found;
}

uint64_t confinement_hash(const Wafer__Confinement *rule)
{
    uint64_t hash = (uint64_t)strictness(rule);

    for (size_t i = 0; rule && i < rule->n_allow; i++)
        hash += hash64(rule->allow[i], strlen(rule->allow[i]));
    return hash;
}

const char *confinement_serving_refusal(const Wafer__Confinement *rule, bool spans_hosts)
{
    if (!confinement_has_own_network(rule, false) || (rule->serve && !spans_hosts))
        return NULL;
    return spans_hosts ? "labels.yaml gives this model no network; its rule must allow the "
                         "gateway's address"
                       : "labels.yaml gives this model no network; its rule must have 'serve: "
                         "true', or allow the gateway's address";
}
