#include "cli/personal/cpu_pool.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/personal/site_file.h"
#include "io/files.h"
#include "model/message.h"

#define NAME "cpu" /* of the pool, its platform and its systems */

void cpu_pool_append(Wafer__Site *site)
{
    Wafer__Pool *pool = message_create(&wafer__pool__descriptor);

    pool->name = text_copy(NAME);
    pool->platform = text_copy(NAME);
    MESSAGE_APPEND(site, pools, pool);
    MESSAGE_APPEND(site, agent_options, text_copy("--pool=" NAME "=" NAME ":auto:" NAME));
}

static bool lacks_pool(const Wafer__Site *site)
{
    for (size_t i = 0; i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, NAME) == 0 || strcmp(site->pools[i]->platform, NAME) == 0)
            return false;
    return site->n_agent_options > 0; /* without them, this host runs no jobs */
}

int cpu_pool_upgrade(const struct command *command, const struct personal *personal,
                     Wafer__Site **site)
{
    static const char text[] =
        "`wafer up` does not add the pool cpu again while this file exists.\n";
    owned(free) char *marker = text_format("%s/.cpu-pool", personal->config_dir);

    if (access(marker, F_OK) == 0)
        return 0;
    if (lacks_pool(*site)) {
        Wafer__Site *next = MESSAGE_COPY(*site);
        cpu_pool_append(next);
        SET(next->pools[next->n_pools - 1], on_request, true);
        if (!site_file_adopt(command, personal, site, next, NAME))
            return 0;
        int exit = site_file_write(command, personal, *site);
        if (exit)
            return exit;
        message_note(command,
                     "added the pool cpu, for jobs with --gpus 0 or --partition cpu; the previous "
                     "site file is %s.old",
                     personal->site_file);
    }
    files_replace(AT_FDCWD, marker, text, strlen(text), &(struct replace_options){ 0 });
    return 0;
}
