#include "core/governance/clearance.h"

#include <stdlib.h>

#include "base/ids.h"
#include "base/map.h"
#include "base/memory.h"
#include "core/governance/lineage.h"
#include "core/governance/parents.h"
#include "core/governance/users.h"
#include "core/job/holds.h"
#include "model/job/job.h"
#include "policy/access.h"

struct job_owner {
    struct gids groups;
    struct gids doubted;   /* missing groups that it may still be a member of */
    struct gids of_logins; /* of all its submissions since start-up */
    struct gids listed;    /* all that the user database has named since start-up */
    bool had_account, is_deleted;
    bool is_outdated; /* the roles are newer than `groups` */
    /* What a lookup has found since the last review of the jobs. */
    enum { FOUND_NOTHING, FOUND_ACCOUNT, FOUND_NO_ACCOUNT, FOUND_BARE_UID } found;
};

static struct job_owner *owner_of(struct core *core, uid_t uid)
{
    struct job_owner *owner = map_get(&core->governance.owners, uid);

    if (!owner)
        map_put(&core->governance.owners, uid, owner = NEW(struct job_owner));
    return owner;
}

static bool has_group(const struct gids *groups, gid_t gid)
{
    for (size_t i = 0; i < groups->count; i++)
        if (groups->items[i] == gid)
            return true;
    return false;
}

static void add_groups(struct gids *to, const gid_t *groups, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (has_group(to, groups[i]))
            continue;
        ARRAY_RESERVE(to->items, to->count, to->capacity);
        to->items[to->count++] = groups[i];
    }
}

static int by_gid(const void *a, const void *b)
{
    return (*(const gid_t *)a > *(const gid_t *)b) - (*(const gid_t *)a < *(const gid_t *)b);
}

static bool is_unknown(const struct core *core, gid_t gid)
{
    const struct gids *unknown = &core->governance.unknown_gids;

    return unknown->count && bsearch(&gid, unknown->items, unknown->count, sizeof(gid), by_gid);
}

static void gids_donep(struct gids *gids)
{
    free(gids->items);
}

bool clearance_applies(const struct core *core, const struct job *job)
{
    const Wafer__JobData *data = job->state.data;

    return !job_state_is_terminal(job->state.state) && job->spec->message &&
           ((data ? data->label->level : job->spec->terms.level) >=
                WAFER__LABEL__LEVEL__confidential ||
            (data && lineage_is_registered(core, job_lineage(job))));
}

static void rights_of_groups(const struct core *core, uid_t uid, const struct gids *groups,
                             int64_t us, struct rights *ret)
{
    const struct subject subject = { .uid = uid,
                                     .unix_uid = core_user_uid(core, uid),
                                     .gid = (gid_t)-1,
                                     .groups = groups->items,
                                     .group_count = groups->count };

    access_rights(core->access, &subject, us, ret);
}

bool owner_rights(const struct core *core, uid_t uid, struct rights *ret)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);
    owned(gids_done) struct gids groups = { 0 };

    if (!owner || !owner->groups.count)
        return false;
    add_groups(&groups, owner->groups.items, owner->groups.count);
    add_groups(&groups, owner->doubted.items, owner->doubted.count);
    rights_of_groups(core, uid, &groups, core->now_us, ret);
    return true;
}

bool owner_is_deleted(const struct core *core, uid_t uid)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);

    return owner && owner->is_deleted;
}

bool owner_groups_are_outdated(const struct core *core, uid_t uid)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);

    return owner && owner->is_outdated;
}

void owner_possible_rights(const struct core *core, uid_t uid, int64_t us, struct rights *ret)
{
    const struct subject subject = { .uid = uid, .unix_uid = core_user_uid(core, uid) };

    access_possible_rights(core->access, &subject, us, ret);
}

bool owner_confirmed_rights(const struct core *core, uid_t uid, struct rights *ret)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);
    const struct gids none = { 0 };

    if (!owner || owner->found == FOUND_NOTHING || owner->found == FOUND_NO_ACCOUNT)
        return false;
    rights_of_groups(core, uid, owner->found == FOUND_ACCOUNT ? &owner->groups : &none,
                     core->now_us, ret);
    return true;
}

bool owner_was_missed(const struct core *core, uid_t uid)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);

    return owner && owner->found == FOUND_NO_ACCOUNT;
}

bool owner_listed_rights(const struct core *core, uid_t uid, struct rights *ret)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);
    const struct gids *missing = &core->governance.missing_groups;
    owned(gids_done) struct gids groups = { 0 };

    if (!owner || !owner->listed.count || !owner->groups.count)
        return false;
    for (size_t i = 0; i < owner->groups.count; i++)
        if (has_group(&owner->listed, owner->groups.items[i]) ||
            has_group(missing, owner->groups.items[i]))
            add_groups(&groups, &owner->groups.items[i], 1);
    rights_of_groups(core, uid, &groups, core->now_us, ret);
    return true;
}

bool rights_keep_project(const struct rights *rights, const char *project)
{
    if (project)
        return rights_submit_level(rights, project) >= 0;
    /* The job may be older than require_project. */
    return rights_unbound_role(rights, WAFER__LABEL__LEVEL__public) || rights_project(rights, NULL);
}

static bool may_submit(const struct core *core, uid_t uid, const struct gids *groups,
                       const char *project, int64_t us)
{
    struct rights rights;

    rights_of_groups(core, uid, groups, us, &rights);
    return rights_keep_project(&rights, project);
}

bool membership_is_listed(const struct core *core, uid_t uid, const char *project)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);

    return core->governance.has_roles && owner &&
           may_submit(core, uid, &owner->listed, project, core->now_us);
}

static bool membership_applies(const struct core *core, const struct job *job)
{
    return core->governance.has_roles && job->spec->message &&
           !job_state_is_terminal(job->state.state);
}

/* The groups that the user database has not ruled out. */
static void add_possible_groups(const struct core *core, const struct job_owner *owner,
                                struct gids *groups)
{
    add_groups(groups, owner->groups.items, owner->groups.count);
    add_groups(groups, owner->doubted.items, owner->doubted.count);
    for (size_t i = 0; i < owner->of_logins.count; i++)
        if (!has_group(&owner->listed, owner->of_logins.items[i]))
            add_groups(groups, &owner->of_logins.items[i], 1);
    for (size_t i = 0; i < owner->listed.count; i++)
        if (is_unknown(core, owner->listed.items[i]))
            add_groups(groups, &owner->listed.items[i], 1);
}

/* Whether every binding that can have permitted the job has ended at time `us`. That is
 * certain without the owner's groups, which the user database may not have. */
static bool has_outlived_bindings(const struct core *core, const struct job *job, int64_t us)
{
    const char *project = job->spec->message->project;
    struct rights rights;

    if (us == core->now_us && job->state.submitted_us >= core->governance.bindings.from_us)
        return false;
    owner_possible_rights(core, job->state.uid, us, &rights);
    if (rights_keep_project(&rights, project))
        return false;
    owner_possible_rights(core, job->state.uid, job->state.submitted_us, &rights);
    return rights_keep_project(&rights, project);
}

bool core_has_jobs_from_earlier_bindings(const struct core *core)
{
    size_t cursor = 0;

    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));)
        if (job->state.submitted_us < core->governance.bindings.from_us)
            return true;
    return false;
}

bool membership_is_lost(const struct core *core, const struct job *job, int64_t us,
                        bool *ret_is_member)
{
    const struct job_owner *owner = map_get(&core->governance.owners, job->state.uid);
    const struct gids *unknown = &core->governance.unknown_gids;
    owned(gids_done) struct gids groups = { 0 };

    if (!membership_applies(core, job))
        return false;
    if (!owner || !owner->groups.count)
        return has_outlived_bindings(core, job, us);
    const char *project = job->spec->message->project;
    add_possible_groups(core, owner, &groups);
    if (may_submit(core, job->state.uid, &groups, project, us)) {
        *ret_is_member = true;
        return false;
    }
    if (job->was_member || has_outlived_bindings(core, job, us))
        return true;
    /* The right ended before start-up, or the controller has started during an outage. */
    add_groups(&groups, unknown->items, unknown->count);
    bool was_listed = job->state.owner_is_listed || job_used(&job->state)->owner_is_listed;
    return was_listed && owner->had_account &&
           !may_submit(core, job->state.uid, &groups, project, us);
}

static bool may_read(const struct core *core, uid_t uid, const struct gids *groups,
                     const struct parent *parent)
{
    struct rights rights;

    rights_of_groups(core, uid, groups, core->now_us, &rights);
    return parent_is_readable(parent, &rights);
}

bool reading_is_listed(const struct core *core, uid_t uid, const struct parent *parent)
{
    const struct job_owner *owner = map_get(&core->governance.owners, uid);

    return owner && may_read(core, uid, &owner->listed, parent);
}

bool reading_is_lost(const struct core *core, const struct job *job, const struct parent *parent,
                     bool *ret_is_reader)
{
    uid_t uid = job->state.uid;
    const struct job_owner *owner = map_get(&core->governance.owners, uid);
    const struct gids *unknown = &core->governance.unknown_gids;
    owned(gids_done) struct gids groups = { 0 };
    struct rights most;

    if (owner && owner->groups.count) {
        add_possible_groups(core, owner, &groups);
        *ret_is_reader = may_read(core, uid, &groups, parent);
        if (*ret_is_reader || job->was_reader)
            return !*ret_is_reader;
        add_groups(&groups, unknown->items, unknown->count);
        if (parent->reader_is_listed && owner->had_account)
            return !may_read(core, uid, &groups, parent);
    }
    owner_possible_rights(core, uid, core->now_us, &most);
    return !parent_is_readable(parent, &most);
}

bool clearance_update_groups(const struct core *core, struct subject *subject)
{
    const struct job_owner *owner = map_get(&core->governance.owners, subject->uid);

    subject->unix_uid = core_user_uid(core, subject->uid);
    if (owner && owner->groups.count) {
        subject->gid = owner->groups.items[0];
        subject->groups = owner->groups.items;
        subject->group_count = owner->groups.count;
    }
    return !user_is_replaced(core, subject->uid) && (!owner || !owner->is_deleted);
}

void clearance_note_caller(struct core *core, const struct subject *caller)
{
    struct job_owner *owner = owner_of(core, caller->uid);

    add_groups(&owner->groups, &caller->gid, 1);
    add_groups(&owner->groups, caller->groups, caller->group_count);
    add_groups(&owner->of_logins, &caller->gid, 1);
    add_groups(&owner->of_logins, caller->groups, caller->group_count);
}

uid_t *core_cleared_owners(const struct core *core, size_t *ret_count)
{
    size_t cursor = 0, capacity = 0;
    struct map seen = { 0 };
    uid_t *uids = NULL;

    *ret_count = 0;
    for (const struct job *job; (job = ids_next(&core->jobs, &cursor));) {
        if (map_get(&seen, job->state.uid) ||
            !(membership_applies(core, job) || clearance_applies(core, job) || job->awaits_lookup ||
              hold_is_for_access(job)))
            continue;
        map_put(&seen, job->state.uid, &seen);
        ARRAY_RESERVE(uids, *ret_count, capacity);
        uids[(*ret_count)++] = core_user_uid(core, job->state.uid);
    }
    cursor = 0;
    for (const Wafer__TokenState *state; (state = map_next(&core->tokens, &cursor));) {
        if (!state->token->service || map_get(&seen, state->token->uid))
            continue;
        map_put(&seen, state->token->uid, &seen);
        ARRAY_RESERVE(uids, *ret_count, capacity);
        uids[(*ret_count)++] = core_user_uid(core, state->token->uid);
    }
    map_done(&seen);
    return uids;
}

void core_set_missing_groups(struct core *core, const gid_t *groups, size_t count)
{
    core->governance.missing_groups.count = 0;
    add_groups(&core->governance.missing_groups, groups, count);
    core->governance.review_owners = true; /* also if the lookup of every user has failed */
}

static bool are_equal(const struct gids *known, const gid_t *groups, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!has_group(known, groups[i]))
            return false;
    return known->count == count;
}

void core_set_unknown_gids(struct core *core, const gid_t *groups, size_t count)
{
    struct gids *unknown = &core->governance.unknown_gids;

    if (are_equal(unknown, groups, count))
        return;
    core->governance.review_members = true;
    unknown->count = 0;
    add_groups(unknown, groups, count);
    if (count)
        qsort(unknown->items, unknown->count, sizeof(gid_t), by_gid);
}

void core_confirm_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count)
{
    struct job_owner *owner = owner_of(core, core_user_id(core, uid));

    add_groups(&owner->listed, groups, count);
    if (owner->groups.count) /* an empty list means that the groups are unknown */
        add_groups(&owner->groups, groups, count);
}

void core_set_groups(struct core *core, uid_t uid, const gid_t *groups, size_t count)
{
    uid_t id = core_user_id(core, uid);
    struct job_owner *owner = owner_of(core, id);
    const struct gids *missing = &core->governance.missing_groups;
    struct gids doubted = { 0 };

    /* After a restart, it is not known who was a member. */
    for (size_t i = 0; i < missing->count; i++)
        if (!owner->groups.count || has_group(&owner->groups, missing->items[i]) ||
            has_group(&owner->doubted, missing->items[i]))
            add_groups(&doubted, &missing->items[i], 1);
    core->governance.review_members |= doubted.count < owner->doubted.count;
    free(owner->doubted.items);
    owner->doubted = doubted;
    /* An account that vanishes together with its groups points to an outage. */
    owner->is_deleted = owner->had_account && !count && !doubted.count;
    if (count && !(owner->had_account && are_equal(&owner->groups, groups, count)))
        core->governance.review_members = true;
    add_groups(&owner->listed, groups, count);
    owner->had_account |= count > 0;
    if (count)
        owner->groups.count = 0;
    add_groups(&owner->groups, groups, count);
    bool is_bare = !owner->had_account && !core_user(core, id);
    owner->found = count ? FOUND_ACCOUNT : is_bare ? FOUND_BARE_UID : FOUND_NO_ACCOUNT;
    if (owner->is_outdated && (count || owner->is_deleted || !owner->had_account)) {
        owner->is_outdated = false;
        core->governance.review_members = true;
    }
    core->governance.review_owners = true;
}

void clearance_note_roles(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));) {
        owner->is_outdated = true;
        owner->found = FOUND_NOTHING;
    }
}

void clearance_note_review(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));)
        owner->found = FOUND_NOTHING;
}

void clearance_free(struct core *core)
{
    size_t cursor = 0;

    for (struct job_owner *owner; (owner = map_next(&core->governance.owners, &cursor));) {
        free(owner->groups.items);
        free(owner->doubted.items);
        free(owner->of_logins.items);
        free(owner->listed.items);
        free(owner);
    }
    map_done(&core->governance.owners);
    free(core->governance.missing_groups.items);
    free(core->governance.unknown_gids.items);
}
