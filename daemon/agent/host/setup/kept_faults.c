#include "host/setup/kept_faults.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/files.h"
#include "io/system.h"
#include "log/log.h"
#include "model/personal.h"

/* The path of the file, or NULL if it does not exist. */
static char *find_file(const char *spool)
{
    owned(free) char *path = spool ? text_format("%s/" KEPT_FAULTS_NAME, spool) : NULL;

    return path && access(path, F_OK) == 0 ? TAKE(path) : NULL;
}

void kept_faults_save(const char *spool, const struct agent *agent)
{
    owned(free) char *path = find_file(spool);

    if (!path)
        return;
    owned(free) char *text = agent_format_faults(agent);
    int r = files_replace(AT_FDCWD, path, text, strlen(text),
                          &(struct replace_options){ .no_sync = true });
    if (r < 0)
        log_warning("cannot write the injected faults to %s: %s", path, strerror(-r));
}

void kept_faults_restore(const char *spool, struct agent *agent)
{
    owned(free) char *path = find_file(spool);

    if (!path)
        return;
    owned(free) char *text = text_of_file("%s", path);
    unlink(path);
    agent_restore_faults(agent, text);
}
