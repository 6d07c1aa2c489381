#include "core/usage/qos.h"

#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "core/state/state.h"

void core_set_qos(struct core *core, const Wafer__Scheduling *file)
{
    struct qos_names names;

    memset(&names, 0, sizeof(names));
    names.count = file ? file->n_qos : 0;
    for (size_t i = 0; file && i < names.count; i++) {
        const Wafer__Qos *qos = file->qos[i];
        snprintf(names.items[i].name, sizeof(names.items[i].name), "%s", qos->name);
        priority_parse(qos->priority, &names.items[i].priority, NULL);
        names.items[i].factor_micro = qos->factor ? qos->factor->micro : WEIGHT_ONE;
    }
    bool is_new = memcmp((const char *)&names, (const char *)&core->qos, sizeof(names)) != 0;
    memcpy(&core->qos, &names, sizeof(names));
    if (is_new)
        quotas_renew(core);
}

const struct qos *qos_find(const struct qos_names *names, const char *name)
{
    for (size_t i = 0; name && i < names->count; i++)
        if (strcasecmp(names->items[i].name, name) == 0)
            return &names->items[i];
    return NULL;
}

int64_t qos_factor_micro(const struct qos_names *names, const char *name)
{
    const struct qos *qos = qos_find(names, name ?: "normal");

    return qos ? qos->factor_micro : WEIGHT_ONE;
}

bool qos_is_known(const struct qos_names *names, const char *name)
{
    return qos_find(names, name) || (names->count && strcasecmp(name, "normal") == 0);
}

const char *qos_of_priority(const struct qos_names *names, uint32_t priority, const char *asked)
{
    const struct qos *preferred[] = { qos_find(names, asked), qos_find(names, "normal") };

    for (size_t i = 0; i < ELEMENTS(preferred); i++)
        if (preferred[i] && preferred[i]->priority == priority)
            return preferred[i]->name;
    for (size_t i = 0; i < names->count; i++)
        if (names->items[i].priority == priority)
            return names->items[i].name;
    return NULL;
}

char *qos_unknown_text(const struct qos_names *names, const char *name)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "QOS %.80s has no effect %s", name,
                  names->count ? "at this site; use one of: "
                               : "outside a Slurm pool; use 'wafer submit --priority'");
    for (size_t i = 0; i < names->count; i++)
        buffer_format(&text, "%s%s", i ? ", " : "", names->items[i].name);
    return buffer_text(&text);
}
