#include "core/governance/owner_groups.h"

#include "base/map.h"
#include "base/memory.h"
#include "policy/access.h"

/* ---- sets of groups ---- */

bool gids_have(const struct gids *groups, gid_t gid)
{
    for (size_t i = 0; i < groups->count; i++)
        if (groups->items[i] == gid)
            return true;
    return false;
}

void gids_add(struct gids *to, const gid_t *groups, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (gids_have(to, groups[i]))
            continue;
        ARRAY_RESERVE(to->items, to->count, to->capacity);
        to->items[to->count++] = groups[i];
    }
}

static void gids_set(struct gids *to, const gid_t *groups, size_t count)
{
    to->count = 0;
    gids_add(to, groups, count);
}

static bool are_equal(const struct gids *known, const gid_t *groups, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!gids_have(known, groups[i]))
            return false;
    return known->count == count;
}

static int by_number(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) -
           (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* ---- questions ---- */

const struct job_owner *owner_find(const struct core *core, uid_t uid)
{
    return map_get(&core->governance.owners, uid);
}

bool owner_was_found(const struct job_owner *owner)
{
    return owner && (owner->had_account || owner->stored);
}

/* Whether the group is missing, or is a number in the roles that the user database lacks. */
static bool group_is_absent(const struct core *core, gid_t gid)
{
    const struct gids *unknown = &core->governance.unknown_gids;

    return gids_have(&core->governance.missing_groups, gid) ||
           (unknown->count &&
            bsearch(&gid, unknown->items, unknown->count, sizeof(gid), by_number));
}

/* ---- news ---- */

static struct job_owner *owner_of(struct core *core, uid_t uid)
{
    struct job_owner *owner = map_get(&core->governance.owners, uid);

    if (!owner) {
        map_put(&core->governance.owners, uid, owner = NEW(struct job_owner));
        owner->id = uid;
    }
    return owner;
}

void core_set_missing_groups(struct core *core, const gid_t *groups, size_t count)
{
    gids_set(&core->governance.missing_groups, groups, count);
    core->governance.review_owners = true; /* also if the lookup of every user has failed */
}

void core_set_unknown_gids(struct core *core, const gid_t *groups, size_t count)
{
    struct gids *unknown = &core->governance.unknown_gids;

    if (are_equal(unknown, groups, count))
        return;
    core->governance.review_members = true;
    gids_set(unknown, groups, count);
    if (count)
        qsort(unknown->items, unknown->count, sizeof(gid_t), by_number);
}

static void add_absent(const struct core *core, struct gids *to, const struct gids *from)
{
    for (size_t i = 0; i < from->count; i++)
        if (group_is_absent(core, from->items[i]))
            gids_add(to, &from->items[i], 1);
}

/* What `newest` becomes after a lookup with these groups. The caller frees the result. */
static struct gids groups_after(const struct core *core, const struct job_owner *owner,
                                const gid_t *groups, size_t count)
{
    struct gids next = { 0 };

    gids_add(&next, groups, count);
    add_absent(core, &next, &owner->newest);
    return next;
}

bool core_confirm_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count)
{
    struct job_owner *owner = owner_of(core, core_user_id(core, uid));
    owned(gids_done) struct gids next = groups_after(core, owner, groups, count);

    gids_add(&owner->listed, groups, count);
    return !count || are_equal(&owner->newest, next.items, next.count);
}

static void take_lookup(struct core *core, struct job_owner *owner, const gid_t *groups,
                        size_t count)
{
    struct governance *governance = &core->governance;
    owned(gids_done) struct gids newest = groups_after(core, owner, groups, count);
    owned(gids_done) struct gids presumed = { 0 };
    size_t kept = 0;

    if (owner_was_found(owner)) {
        add_absent(core, &presumed, &owner->presumed);
    } else {
        add_absent(core, &presumed, &governance->missing_groups);
        add_absent(core, &presumed, &governance->unknown_gids);
    }
    gids_add(&owner->listed, groups, count);
    for (size_t i = 0; i < owner->of_logins.count; i++) {
        gid_t gid = owner->of_logins.items[i];
        if (!gids_have(&owner->listed, gid))
            owner->of_logins.items[kept++] = gid;
        else if (!gids_have(&newest, gid))
            governance->review_members = true;
    }
    owner->of_logins.count = kept;
    governance->review_members |=
        !owner->had_account || !are_equal(&owner->newest, newest.items, newest.count);
    gids_set(&owner->newest, newest.items, newest.count);
    gids_set(&owner->presumed, presumed.items, presumed.count);
    owner->had_account = true;
}

static bool is_in_missing_group(const struct core *core, const struct job_owner *owner)
{
    const struct gids *missing = &core->governance.missing_groups;

    for (size_t i = 0; i < missing->count; i++)
        if (gids_have(&owner->newest, missing->items[i]) ||
            gids_have(&owner->presumed, missing->items[i]))
            return true;
    return false;
}

void core_set_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count)
{
    uid_t id = core_user_id(core, uid);
    struct job_owner *owner = owner_of(core, id);

    if (count)
        take_lookup(core, owner, groups, count);
    /* An account that vanishes together with its groups points to an outage. */
    owner->is_deleted = owner->had_account && !count && !is_in_missing_group(core, owner);
    bool is_bare = !owner_was_found(owner) && !core_user(core, id);
    owner->found = count ? FOUND_ACCOUNT : is_bare ? FOUND_BARE_UID : FOUND_NO_ACCOUNT;
    if (owner->is_outdated && (count || owner->is_deleted || !owner_was_found(owner))) {
        owner->is_outdated = false;
        core->governance.review_members = true;
    }
    owner->has_called = false;
    core->governance.review_owners = true;
}

void owner_groups_note_caller(struct core *core, const struct subject *caller)
{
    struct job_owner *owner = owner_of(core, caller->uid);

    gids_add(&owner->of_logins, &caller->gid, 1);
    gids_add(&owner->of_logins, caller->groups, caller->group_count);
    owner->has_called = true;
}

void owner_groups_note_roles(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));) {
        owner->is_outdated = true;
        owner->found = FOUND_NOTHING;
    }
}

void owner_groups_note_review(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));)
        owner->found = FOUND_NOTHING;
}

void owner_groups_end_presumption(struct core *core, uid_t uid)
{
    owner_of(core, uid)->presumed.count = 0;
}

/* ---- the journal ---- */

static bool is_recorded(const struct job_owner *owner)
{
    const Wafer__UserGroups *stored = owner->stored;

    return stored && are_equal(&owner->newest, stored->gids, stored->n_gids) &&
           are_equal(&owner->presumed, stored->presumed, stored->n_presumed);
}

static void record_owner(struct core *core, const struct job_owner *owner)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__UserGroups next = WAFER__USER_GROUPS__INIT;

    next.id = owner->id;
    next.gids = owner->newest.items;
    next.n_gids = owner->newest.count;
    next.presumed = owner->presumed.items;
    next.n_presumed = owner->presumed.count;
    record.kind = WAFER__RECORD_KIND__NAME_RECORDED;
    record.user_groups = &next;
    core_record(core, &record);
}

void owner_groups_record(struct core *core)
{
    owned(free) uid_t *ids = NULL;
    size_t count = 0, capacity = 0, cursor = 0;
    bool binds_groups = access_binds_groups(core->access);

    for (const struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));)
        if (owner->had_account && (binds_groups || owner->stored) && !is_recorded(owner)) {
            ARRAY_RESERVE(ids, count, capacity);
            ids[count++] = owner->id;
        }
    if (count) /* records must not depend on the order of a hash table */
        qsort(ids, count, sizeof(*ids), by_number);
    for (size_t i = 0; i < count; i++)
        record_owner(core, owner_find(core, ids[i]));
}

void owner_groups_change(struct core *core, const Wafer__UserGroups *next)
{
    struct job_owner *owner = owner_of(core, next->id);

    hash_exchange(core, owner->stored ? &owner->stored->base : NULL, &next->base);
    wafer__user_groups__free_unpacked(owner->stored, NULL);
    owner->stored = MESSAGE_COPY(next);
    if (owner->had_account)
        return;
    gids_set(&owner->newest, next->gids, next->n_gids);
    gids_set(&owner->presumed, next->presumed, next->n_presumed);
    owner->is_outdated = true;
}

void owner_groups_free(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));) {
        free(owner->newest.items);
        free(owner->presumed.items);
        free(owner->of_logins.items);
        free(owner->listed.items);
        wafer__user_groups__free_unpacked(owner->stored, NULL);
        free(owner);
    }
    map_done(&core->governance.owners);
    free(core->governance.missing_groups.items);
    free(core->governance.unknown_gids.items);
}
