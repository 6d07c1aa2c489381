/* owner_groups — what the core knows about the groups of the jobs' owners.
 *
 * The core cannot look up groups. It learns them from each submission, and from the user database
 * through core_set_groups(). A "missing" group is one of the roles that the database does not have
 * now. It may have been deleted, or the directory may be down.
 *
 * Classified and registered data depend only on `newest` and `presumed`. The journal has both, so
 * they outlast a restart during an outage. clearance.h turns the groups into rights. */
#ifndef WAFERD_GOVERNANCE_OWNER_GROUPS_H
#define WAFERD_GOVERNANCE_OWNER_GROUPS_H

#include <stdlib.h>

#include "core/state/state.h"

struct job_owner {
    uid_t id;
    /* The groups of the newest lookup that found the account. A missing group stays if the last
     * lookup that found that group listed the user in it. */
    struct gids newest;
    /* The groups that have been missing since before the user's first lookup. They count until a
     * lookup confirms the user's access without them; see lost_access_end_presumptions(). */
    struct gids presumed;
    /* The groups of the user's submissions. A lookup removes those that are in `listed`. */
    struct gids of_logins;
    struct gids listed; /* all that the user database has named since start-up */

    Wafer__UserGroups *stored; /* durable: the last record of the first two sets; or NULL */
    bool had_account;          /* a lookup since start-up has found it */
    bool is_deleted;
    bool is_outdated; /* the roles may be newer than `newest` */
    bool has_called;  /* the user has submitted since the last lookup */
    /* What a lookup has found since the last review of the jobs. */
    enum { FOUND_NOTHING, FOUND_ACCOUNT, FOUND_NO_ACCOUNT, FOUND_BARE_UID } found;
};

bool gids_have(const struct gids *groups, gid_t gid);
void gids_add(struct gids *to, const gid_t *groups, size_t count);

static inline void gids_donep(struct gids *gids)
{
    free(gids->items);
}

/* NULL if nothing is known of the user. */
const struct job_owner *owner_find(const struct core *core, uid_t uid);
/* Whether `newest` is valid: a lookup has found the account, perhaps before a restart. */
bool owner_was_found(const struct job_owner *owner);

void owner_groups_note_caller(struct core *core, const struct subject *caller);
void owner_groups_note_roles(struct core *core);  /* they have been loaded */
void owner_groups_note_review(struct core *core); /* it has used the latest lookups */
void owner_groups_end_presumption(struct core *core, uid_t uid);

/* Record the groups that have changed, if the roles bind any group. */
void owner_groups_record(struct core *core);
/* For records and snapshots. It copies its argument. */
void owner_groups_change(struct core *core, const Wafer__UserGroups *next);
void owner_groups_free(struct core *core);

#endif
