#include "cli/personal/remote_pools.h"

#include <string.h>

#include "base/memory.h"

const Wafer__SlurmPool *remote_pool_named(const Wafer__Site *site, const char *name)
{
    for (size_t i = 0; site && name && i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, name) == 0 && site->pools[i]->slurm)
            return site->pools[i]->slurm->ssh ? site->pools[i]->slurm : NULL;
    return NULL;
}

Wafer__Site *remote_pools_site(const struct command *command)
{
    owned(site_free) Wafer__Site *site = personal_site_of(command);

    for (size_t i = 0; site && i < site->n_pools; i++)
        if (remote_pool_named(site, site->pools[i]->name))
            return TAKE(site);
    return NULL;
}
