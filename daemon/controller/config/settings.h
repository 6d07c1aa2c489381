/* settings — how this process is set up: by a site file, or by --dev. */
#ifndef WAFERD_SETTINGS_H
#define WAFERD_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/strings.h"
#include "config/findings.h"
#include "config/options.h"
#include "core/core.h"
#include "notify/secret.h"
#include "platform.pb-c.h"
#include "policy.pb-c.h"
#include "site.pb-c.h"

struct settings {
    char *path; /* of the site file; NULL with --dev */
    char *state_dir, *vault_dir, *socket, *agent_socket, *platforms_dir;
    struct core_pool *pools;     /* their texts are of `site` and of `platforms` */
    Wafer__Platform **platforms; /* of each pool */
    size_t pool_count;
    Wafer__Roles *roles;           /* NULL: as built in */
    Wafer__Scheduling *scheduling; /* NULL: there is no such file */
    struct schedule_rules schedule;
    struct preempt_rules preempt;
    struct quota_rules quotas;     /* their names are of `scheduling` */
    Wafer__Recovery *recovery;     /* NULL: there is no such file */
    Wafer__Labels *labels;         /* likewise */
    Wafer__Fallback *fallback;     /* likewise */
    Wafer__Costs *costs;           /* likewise */
    Wafer__Approvals *approvals;   /* likewise */
    Wafer__Retention *retention;   /* likewise */
    struct core_webhook *webhooks; /* their URLs are in `site` */
    struct secret **secrets;       /* of each; NULL: none, or a credential that is not here */
    size_t webhook_count;
    struct url *notify_allow; /* their paths are of `site` */
    size_t notify_allow_count;
    struct core_mail *mail; /* of site->mail, or NULL */
    char *mail_password;    /* NULL: none, or a credential that is not here */
    Wafer__Mlflow *mlflow; /* with its zone set; or NULL */
    uint32_t speed;
    bool slows_for_programs; /* --dev without --speed */
    int64_t lease_us, program_lease_us;
    uint64_t snapshot_every;
    bool single_user; /* only the controller's own user may use it */
    bool dev;
    Wafer__Site *site;
    unsigned missing_policies; /* files whose rules come from the journal, as POLICY_* bits */
    unsigned lost_policies;    /* those of them that have been missing since start-up */
    char *warnings; /* a line for each policy file or key that has no effect; may be NULL */
};

struct settings *settings_free(struct settings *settings); /* always NULL */
OWNED_DEFINE(settings_free, struct settings *);

/* Read and check a site file, its policy files, and the platform file of each of its pools.
 * `leniency` may be NULL.
 * -EINVAL  with one line for each mistake in `errors`: "file:line:column: field: text\n" */
int settings_read(const char *path, struct settings **ret, struct buffer *errors,
                  const struct leniency *leniency);

/* Only the policy files of `dir`. There are no pools, so references to pools are not checked. */
struct settings *settings_read_policies(const char *dir, struct buffer *errors);

/* As --dev sets it up; `platforms_dir` NULL: no such directory was found. -EINVAL as above */
int settings_dev(const struct options *options, const char *platforms_dir, struct settings **ret,
                 struct buffer *errors);
bool settings_are_personal(const struct settings *settings); /* as those of `wafer up` */

/* The core's configuration, without what depends on this machine or on its clients. */
struct core_config settings_core_config(const struct settings *settings);

/* Read and check only the site file. -EINVAL as above */
int settings_read_site(const char *path, Wafer__Site **ret, struct buffer *errors);

struct settings_changes {
    const char *site;                 /* NULL: the site has only these pools, as with --dev */
    const char *policies_dir;         /* NULL: that of the site */
    const struct options_pool *pools; /* each is added, or sets the platform of the site's pool */
    size_t pool_count;
    struct recorded_users users; /* that the policy files may name */
};

/* A site for `wafer simulate`. All pools are simulated, and no secret is read. It has no webhooks and
 * no MLflow server. Roles and approvals are checked, but not applied. -EINVAL as above */
int settings_for_simulation(const struct settings_changes *changes, struct settings **ret,
                            struct buffer *errors);

/* Set each KEY=VALUE in the platform of a simulated pool. A new price replaces the site's price of
 * that pool. -EINVAL as above, and nothing changes */
int settings_change_platform(struct settings *settings, struct core_pool *pool,
                             const struct strings *assignments, struct buffer *errors);
/* Whether one of the assignments sets `key`, such as "faults.mtbf", or a mapping that contains it. */
bool assignments_set_key(const struct strings *assignments, const char *key);

#endif
