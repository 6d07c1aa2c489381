/* personal — where the controller of `wafer up` keeps its files.
 *
 * Both directories have the controller's name. That is the value of PERSONAL_VARIABLE, or else the
 * short host name, so hosts that share a home have one controller each. A host name may change, so
 * it can stand for another controller: one that was adopted, or that is running on this machine. */
#ifndef WAFERD_CLI_PERSONAL_H
#define WAFERD_CLI_PERSONAL_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/cleanup.h"
#include "base/strings.h"
#include "model/bind/bind.h"
#include "site.pb-c.h"

#define SITE_SOCKET       "/run/waferd/waferd.sock" /* of an installation; clients prefer it */
#define PERSONAL_VARIABLE "WAFER_UP_NAME"
#define PERSONAL_ADOPTED  "adopted" /* this file in a config directory names another controller */

struct personal {
    char *config_dir, *state_dir, *site_file;
};

/* The controller that commands use. False without a home directory, or with an invalid name. */
bool personal_init(struct personal *ret);
/* The controller with exactly this name. */
bool personal_init_named(const char *name, struct personal *ret);
const char *personal_name(const struct personal *personal);
void personal_done(struct personal *personal);
static inline void personal_donep(struct personal *personal)
{
    personal_done(personal);
}

/* The name that the variable or the host name gives. The caller frees it. */
char *personal_default_name(void);
/* The names of all controllers in this home directory, sorted. */
void personal_list(struct strings *ret);

/* The process that has locked the state directory. 0: none; -1: it is on another machine or in
 * another container. */
pid_t personal_lock_holder(const char *state_dir);
bool personal_runs_here(const struct personal *personal);

/* Read the site file. -EINVAL with `errors`, or the error of reading it. */
int personal_read_site(const struct personal *personal, Wafer__Site **ret,
                       struct bind_errors *errors);

struct command;
/* The site of the command's controller if that is the user's own, or NULL. The caller frees it. */
Wafer__Site *personal_site_of(const struct command *command);
/* Whether `name`, which may be NULL, is a pool of that site that submits jobs with sbatch. */
bool personal_pool_uses_sbatch(const struct command *command, const char *name);
/* The name of that site's native Slurm pool, or NULL. The caller frees it. */
char *personal_native_pool(const struct command *command);
bool personal_pool_is_native(const struct command *command, const char *name); /* may be NULL */

/* The socket of the user's controller on this host, or NULL if `wafer up` has never run here. The
 * caller frees it. */
char *personal_socket(void);

static inline void site_free(Wafer__Site *site)
{
    wafer__site__free_unpacked(site, NULL);
}
OWNED_DEFINE(site_free, Wafer__Site *);

#endif
