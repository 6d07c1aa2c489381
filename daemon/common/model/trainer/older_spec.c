#include "model/trainer/older_spec.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "model/message.h"
#include "model/trainer/framework.h"

static bool drop_from_framework(Wafer__Framework *rules)
{
    if (!rules || !(rules->has_adapter || rules->n_outages))
        return false;
    rules->has_adapter = false;
    while (rules->n_outages)
        free(rules->outages[--rules->n_outages]);
    return true;
}

bool spec_drop_implied_keys(Wafer__JobSpec *spec)
{
    Wafer__FallbackSpec *fallback = spec->fallback;
    bool has_dropped = spec->program && drop_from_framework(spec->program->framework_rules);

    if (spec->program)
        UNSET(spec->program, adapter);
    if (fallback && fallback->program)
        has_dropped |= drop_from_framework(fallback->program->framework_rules);
    if (fallback) {
        has_dropped |= fallback->has_keep;
        UNSET(fallback, keep);
    }
    return has_dropped;
}

void spec_fit_older_agent(Wafer__JobSpec *spec)
{
    spec_drop_implied_keys(spec);
    if (!spec->fallback)
        return;
    wafer__fallback_systems__free_unpacked(TAKE(spec->fallback->systems), NULL);
    UNSET(spec->fallback, gpus);
}

static void drop_loop_adapter(Wafer__Framework *rules)
{
    if (framework_is_for_loops(rules))
        rules->has_adapter = false;
}

void spec_drop_loop_adapter(Wafer__JobSpec *spec)
{
    if (spec->program)
        drop_loop_adapter(spec->program->framework_rules);
    if (spec->fallback && spec->fallback->program)
        drop_loop_adapter(spec->fallback->program->framework_rules);
}
