#include "teams.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/bind/bind.h"

/* As on a real site, a former member keeps the rights of `engineer` over the user's own jobs. */
#define ROLES                                                                                      \
    "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: ["                                      \
    " {name: engineer, clearance: confidential,"                                                   \
    "  own: [show, read, hold, release, cancel, requeue, resume, update]},"                        \
    " {name: member, clearance: confidential, own: [submit], project: [show, read]},"              \
    " {name: guest, clearance: confidential, own: [submit]},"                                      \
    " {name: leader, project: [hold, release, cancel, requeue, update]},"                          \
    " {name: admin, clearance: restricted, all: [submit, urgent, show, read, hold, release, "      \
    "cancel,"                                                                                      \
    "  requeue, resume, update, systems, operate, queues, reserve]}],"                             \
    "bindings: [{role: engineer, everyone: true}, {role: guest, everyone: true},"                  \
    " {role: admin, uids: [0]}, {role: leader, uids: [1003], projects: [a]}%s]}"

enum { DELETED_GROUP = 98, WRONG_GROUP = 99 };

void *teams_parse(const ProtobufCMessageDescriptor *type, const char *yaml)
{
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *message = NULL;

    if (bind_yaml(type, yaml, strlen(yaml), 4096, &message, NULL, &errors) < 0) {
        fprintf(stderr, "%s: %s: %s\n", yaml, errors.items[0].field, errors.items[0].text);
        abort();
    }
    bind_errors_done(&errors);
    return message;
}

static bool is_in_project(const struct world *world, uid_t uid, unsigned project)
{
    return uid < FIRST_MEMBER || world->controller.relaxed ||
           !(world->teams.absences >> ((uid - FIRST_MEMBER) * PROJECTS + project) & 1);
}

static bool has_typo(const struct world *world, unsigned project)
{
    return world->teams.typo == project + 1 && !world->controller.relaxed;
}

static gid_t group_of(const struct world *world, unsigned project)
{
    return project + (world->teams.has_new_gids ? 11 : 1);
}

/* In half of the worlds, each project's binding also names a group that nobody can look up. */
static bool binds_deleted_group(const struct world *world)
{
    return world->seed % 2;
}

bool teams_has_old_session(const struct world *world, uid_t uid)
{
    return uid == OLD_SESSION_USER && world->seed / 2 % 2;
}

bool teams_is_open(const struct world *world, const char *project)
{
    return *project == 'c' && world->teams.is_open && !world->controller.relaxed;
}

bool teams_is_member(const struct world *world, uid_t uid, const char *project)
{
    unsigned number = (unsigned)(*project - 'a');

    return uid < FIRST_MEMBER || teams_is_open(world, project) ||
           (is_in_project(world, uid, number) && !has_typo(world, number));
}

bool teams_is_blind(const struct world *world)
{
    return world->teams.directory != DIRECTORY_UP &&
           world->teams.lookup_life != world->controller.life;
}

size_t teams_groups(const struct world *world, uid_t uid, gid_t ret[static PROJECTS + 1])
{
    size_t count = 0;

    ret[count++] = uid;
    for (unsigned project = 0; project < PROJECTS; project++)
        if (is_in_project(world, uid, project))
            ret[count++] = group_of(world, project);
    return count;
}

size_t teams_session_groups(struct world *world, uid_t uid, gid_t ret[static PROJECTS + 1])
{
    bool is_old = teams_has_old_session(world, uid) && world_one_in(world, 2);
    size_t count = teams_groups(world, is_old ? 0 : uid, ret); /* root is in every group */

    ret[0] = uid;
    return count;
}

struct quota_rules teams_quotas(const struct world *world)
{
    static struct quota_rule rules[5];
    bool is_strict = world->teams.is_strict;

    rules[0] = (struct quota_rule){ .kind = QUOTA_PROJECT, .every = false, .name = "a" };
    SET_LIMIT(&rules[0], EACH, TIME)->most = (is_strict ? 30 : 80) * SECOND_US;
    SET_LIMIT(&rules[0], EACH, PRIORITY)->least = is_strict ? 299 : 0;
    SET_LIMIT(&rules[0], EACH, TASKS)->most = 2;
    rules[1] = (struct quota_rule){ .kind = QUOTA_PROJECT, .every = false, .name = "b" };
    SET_LIMIT(&rules[1], ACTIVE, JOBS)->most = is_strict ? 2 : 5;
    SET_LIMIT(&rules[1], EACH, SYSTEMS)->most = is_strict ? 1 : 2;
    SET_LIMIT(&rules[1], EACH, TIME)->least = 20 * SECOND_US;
    rules[2] = (struct quota_rule){ .kind = QUOTA_PROJECT, .every = false, .name = "c" };
    SET_LIMIT(&rules[2], WAITING, JOBS)->most = 8;
    SET_LIMIT(&rules[2], EACH, SYSTEMS)->least = is_strict ? 2 : 0;
    rules[3] = (struct quota_rule){ .kind = QUOTA_QUEUE, .every = false, .name = "gpu" };
    SET_LIMIT(&rules[3], EACH, TIME)->most = 60 * SECOND_US;
    SET_LIMIT(&rules[3], ACTIVE, JOBS)->most = 3;
    rules[4] = (struct quota_rule){ .kind = QUOTA_USER, .every = true, .name = NULL };
    rules[4].only.levels = 1U << 1;
    SET_LIMIT(&rules[4], EACH, TIME)->most = 50 * SECOND_US;
    SET_LIMIT(&rules[4], WAITING, JOBS)->most = 2;
    return (struct quota_rules){ rules, world->controller.relaxed ? 0 : ELEMENTS(rules), 0 };
}

static void look_up(const struct world *world, struct core *core)
{
    bool has_groups =
        world->teams.directory == DIRECTORY_UP || world->teams.directory == DIRECTORY_LACKS_USERS;
    gid_t groups[PROJECTS + 1];
    size_t missing = 0;

    for (unsigned project = 0; project < PROJECTS && !has_groups; project++)
        groups[missing++] = group_of(world, project);
    if (binds_deleted_group(world))
        groups[missing++] = DELETED_GROUP;
    core_set_missing_groups(core, groups, missing);
    for (uid_t uid = FIRST_MEMBER; uid < FIRST_MEMBER + MEMBERS; uid++) {
        size_t count = teams_groups(world, uid, groups);
        if (world->teams.directory != DIRECTORY_UP) /* a local account keeps its primary group */
            count = world->teams.directory == DIRECTORY_LACKS_GROUPS;
        core_set_groups(core, uid, groups, count);
    }
}

static void set_quotas(const struct world *world, struct core *core)
{
    const struct quota_rules quotas = teams_quotas(world);

    core_set_quotas(core, &quotas);
}

static void set_roles(const struct world *world, struct core *core)
{
    owned(buffer_done) struct buffer members = BUFFER_EMPTY;

    for (unsigned project = 0; project < PROJECTS; project++) {
        const char name[] = { (char)('a' + project), '\0' };
        gid_t gid = has_typo(world, project) ? WRONG_GROUP : group_of(world, project);
        if (!teams_is_open(world, name))
            buffer_format(&members, ", {role: member, gids: [%u, %u], projects: [%s]}", gid,
                          binds_deleted_group(world) ? DELETED_GROUP : gid, name);
    }
    owned(free) char *bindings = buffer_text(&members);
    owned(free) char *text = text_format(ROLES, bindings);
    Wafer__Roles *file = teams_parse(&wafer__roles__descriptor, text);
    core_set_access(core, access_new(file));
    wafer__roles__free_unpacked(file, NULL);
}

void teams_set_rules(const struct world *world, struct core *core)
{
    set_roles(world, core);
    core_set_gateway(core, "http://gateway");
    set_quotas(world, core);
}

static void tell(struct world *world, void (*set)(const struct world *world, struct core *core))
{
    if (!world->controller.core)
        return;
    set(world, world->controller.core);
    set(world, world->controller.shadow);
}

void teams_look_up(struct world *world)
{
    if (world->settings.has_teams)
        tell(world, look_up);
}

static void tell_lookup(struct world *world)
{
    world->teams.lacks_lookup = false;
    world->teams.lookup_life = world->controller.core ? world->controller.life : UINT64_MAX;
    tell(world, look_up);
    if (world->controller.core)
        controller_timer(world);
    world->teams.lookup_count = world->controller.count;
    if (world->controller.core && world->teams.directory == DIRECTORY_UP)
        teams_check_lookup(world);
}

/* As the gateway would, so that a revision becomes ready and can be rolled back to. */
static void route(struct core *core)
{
    struct gateway_routes routes;

    core_routes(core, &routes);
    for (size_t i = 0; i < routes.count; i++)
        for (size_t k = 0; k < routes.items[i].count; k++)
            routes.items[i].replicas[k].is_up = routes.items[i].replicas[k].pem != NULL;
    core_set_routed(core, &routes, NULL);
    gateway_routes_done(&routes);
}

static void reload_roles(struct world *world)
{
    if (world->teams.is_open || (!world->teams.typo && world_one_in(world, 3)))
        world->teams.is_open = !world->teams.is_open;
    else if (world->teams.typo || world_one_in(world, 3))
        world->teams.typo = world->teams.typo ? 0 : 1 + (unsigned)world_below(world, PROJECTS);
    else
        world->teams.has_new_gids = !world->teams.has_new_gids;
    world->teams.lacks_lookup = true;
    world_trace(world, "reload: typo %u, new gids %d, c is open %d", world->teams.typo,
                world->teams.has_new_gids, world->teams.is_open);
    tell(world, set_roles);
    if (world->controller.core)
        controller_timer(world);
}

static void change_members_and_quotas(struct world *world)
{
    /* About two of the nine memberships are missing at a time. */
    world->teams.absences &= (unsigned)world_below(world, 1U << MEMBERS * PROJECTS);
    world->teams.absences |= 1U << world_below(world, (uint64_t)MEMBERS * PROJECTS);
    world->teams.is_strict = world_one_in(world, 4);
    world_trace(world, "absences %03o, strict quotas %d", world->teams.absences,
                world->teams.is_strict);
    tell(world, set_quotas);
    tell_lookup(world);
}

/* The controller cannot know of a change that it has missed, so a partial outage needs a stored
 * lookup. */
static void begin_outage(struct world *world)
{
    const struct controller *controller = &world->controller;

    world->teams.is_stored = controller->core && world->teams.lookup_life == controller->life &&
                             controller->durable >= world->teams.lookup_count;
    if (world->teams.is_stored && world_one_in(world, 3))
        world->teams.directory = DIRECTORY_LACKS_GROUPS;
    else
        world->teams.directory =
            world_one_in(world, 2) ? DIRECTORY_LACKS_USERS : DIRECTORY_LACKS_ALL;
    world_trace(world, "the directory is down (%d)", world->teams.directory);
    tell_lookup(world);
}

/* Nothing else changes before an outage has ended, or a reload has had its lookup. */
void teams_change(struct world *world)
{
    bool is_unsettled = world->teams.directory != DIRECTORY_UP || world->teams.lacks_lookup;

    if (world->controller.frozen)
        return;
    if (world->controller.core)
        route(world->controller.core);
    if (is_unsettled && (world->calm || world_one_in(world, 6))) {
        world_trace(world, "the directory answers");
        world->teams.directory = DIRECTORY_UP;
        tell_lookup(world);
    } else if (is_unsettled || world->calm || !world_one_in(world, 12)) {
        return;
    } else if (world_one_in(world, world->teams.typo || world->teams.is_open ? 2 : 5)) {
        reload_roles(world);
    } else if (!world->teams.is_open && world_one_in(world, 5)) {
        begin_outage(world);
    } else {
        change_members_and_quotas(world);
    }
}
