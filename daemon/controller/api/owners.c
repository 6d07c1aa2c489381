#include "api/owners.h"

#include <stdlib.h>
#include <string.h>

#include "api/identity.h"
#include "api/session.h"
#include "async/workers.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "config/policy_files.h"
#include "config/policy_names.h"
#include "config/roles.h"
#include "log/log.h"
#include "runtime/daemon.h"

#define INTERVAL_US    (5 * SECOND_US)
#define PATIENCE_US    (2 * SECOND_US) /* of a new client with the directory */
#define USERS_PER_TURN 64

struct uids {
    uid_t *items;
    size_t count, capacity;
};

struct owners {
    struct daemon *daemon;
    sd_event_source *timer, *patience, *reload_patience;
    enum { TURN_NONE, TURN_RUNNING, TURN_OUTDATED } turn; /* outdated: there is newer news */
    struct effects reloads;                               /* replies that wait for a turn */
    struct uids round;                                    /* the users that later turns look up */
    uint64_t reload_count;
    bool has_read_history;
    struct list arrivals; /* oldest first */
    bool is_slow;         /* the last client's lookup is overdue, so new clients do not wait */
};

static void add_uid(void *userdata, uid_t uid)
{
    struct uids *uids = userdata;

    ARRAY_RESERVE(uids->items, uids->count, uids->capacity);
    uids->items[uids->count++] = uid;
}

static void start_timer(sd_event_source *timer, int64_t after_us)
{
    sd_event_source_set_time_relative(timer, (uint64_t)after_us);
    sd_event_source_set_enabled(timer, SD_EVENT_ONESHOT);
}

/* Returns whether that changed anything. */
static bool tell_login(struct daemon *daemon, const struct identity *identity)
{
    const struct login login = { identity->uid, identity->name, identity->home, identity->group };
    const struct records *records = pipeline_records(&daemon->pipeline);
    size_t count = records->count;

    if (!identity->account)
        return false;
    daemon_step(daemon, &(struct input){ .type = INPUT_LOGIN, .login = &login });
    return pipeline_records(&daemon->pipeline)->count != count;
}

static void follow_names(struct daemon *daemon)
{
    if (!policy_names_recall(daemon->settings, daemon->core, false))
        return;
    log_notice("the users or groups of the policy files have changed");
    policy_files_install(daemon->settings, daemon->core);
}

/* ---- reloads ---- */

/* `jobs` may be NULL. */
static void name_in_replies(struct owners *owners, const char *what, const char *jobs)
{
    for (size_t i = 0; jobs && i < owners->reloads.count; i++) {
        Wafer__Response *response = owners->reloads.items[i].response;
        owned(free) char *others = response->warning;
        response->warning = text_format("%s: %s\n%s", what, jobs, others ?: "");
    }
}

/* Call this before the step that ends the holds. */
static void name_released_jobs(struct owners *owners, bool is_confirmed)
{
    owned(free) char *jobs = owners->reloads.count
                                 ? core_jobs_regaining_access(owners->daemon->core, is_confirmed)
                                 : NULL;

    name_in_replies(owners,
                    is_confirmed ? "released, because access is restored"
                                 : "to be released when the user database answers",
                    jobs);
}

static void answer_reloads(struct owners *owners)
{
    struct effects *effects = pipeline_effects(&owners->daemon->pipeline);

    if (!owners->reloads.count)
        return;
    owned(free) char *jobs = core_jobs_without_access(owners->daemon->core);
    name_in_replies(owners, "held for lost access", jobs);
    for (size_t i = 0; i < owners->reloads.count; i++) {
        ARRAY_RESERVE(effects->items, effects->count, effects->capacity);
        effects->items[effects->count++] = owners->reloads.items[i];
    }
    owners->reloads.count = 0;
    sd_event_source_set_enabled(owners->reload_patience, SD_EVENT_OFF);
}

static int on_reload_patience(sd_event_source *source, uint64_t now_us, void *userdata)
{
    name_released_jobs(userdata, false);
    answer_reloads(userdata);
    return 0;
}

void owners_follow_reload(struct owners *owners, uint64_t client, Wafer__Response *response)
{
    struct effects *reloads = &owners->reloads;

    owners->reload_count++;
    if (owners->turn == TURN_NONE)
        start_timer(owners->timer, 0);
    else
        owners->turn = TURN_OUTDATED;
    if (!response)
        return;
    if (!reloads->count)
        start_timer(owners->reload_patience, PATIENCE_US);
    ARRAY_RESERVE(reloads->items, reloads->count, reloads->capacity);
    reloads->items[reloads->count++] =
        (struct effect){ .type = EFFECT_REPLY, .client = client, .response = response };
}

/* ---- a turn ---- */

struct name {
    bool is_group;
    char *text;
    uint32_t number;
    bool is_missing;           /* `number` is then the last known one */
    struct identity *identity; /* of a user */
};

struct turn {
    struct task task; /* first */
    struct owners *owners;
    struct uids uids;
    size_t cleared_count; /* of the first uids, the groups are needed too */
    struct identity **found;
    struct map names;               /* by a hash */
    struct uids gids, unknown_gids; /* of the bindings; each is in one of the lists */
};

static void find_name(struct name *name)
{
    /* A missing group whose gid has another name was deleted. Otherwise the directory may be down.
     */
    if (name->is_group && !identity_find_group(name->text, &name->number)) {
        name->is_missing = true;
        if (identity_has_group(name->number) && !identity_find_group(name->text, &name->number))
            name->number = ROLES_NOBODY;
    } else if (!name->is_group && !name->identity) {
        name->is_missing = !identity_find_user(name->text, &name->number);
        name->identity = name->is_missing ? NULL : identity_find_login(name->number);
    }
}

static void find_names(struct turn *turn)
{
    size_t cursor = 0;

    for (struct name *name; (name = map_next(&turn->names, &cursor));)
        find_name(name);
    for (size_t i = turn->gids.count; i--;) {
        if (identity_has_group(turn->gids.items[i]))
            continue;
        add_uid(&turn->unknown_gids, turn->gids.items[i]);
        turn->gids.items[i] = turn->gids.items[--turn->gids.count];
    }
}

/* Groups are looked up before and after their members, since an outage may begin or end between. */
static void run_turn(struct task *task)
{
    struct turn *turn = (struct turn *)task;

    find_names(turn);
    for (size_t i = 0; i < turn->uids.count; i++)
        turn->found[i] =
            (i < turn->cleared_count ? identity_find : identity_find_login)(turn->uids.items[i]);
    if (turn->cleared_count)
        find_names(turn);
}

static void drop_turn(struct task *task)
{
    struct turn *turn = (struct turn *)task;
    size_t cursor = 0;

    for (size_t i = 0; i < turn->uids.count; i++)
        identity_free(turn->found[i]);
    for (struct name *name; (name = map_next(&turn->names, &cursor));) {
        identity_free(name->identity);
        free(name->text);
        free(name);
    }
    map_done(&turn->names);
    free(turn->found);
    free(turn->gids.items);
    free(turn->unknown_gids.items);
    free(turn->uids.items);
    free(turn);
}

static void tell_names(struct daemon *daemon, const struct turn *turn)
{
    struct uids missing = { 0 };
    size_t cursor = 0;

    for (const struct name *name; (name = map_next(&turn->names, &cursor));) {
        Wafer__PolicyName state = WAFER__POLICY_NAME__INIT;
        state.is_group = name->is_group;
        state.name = name->text;
        state.id = name->number;
        if (name->identity)
            tell_login(daemon, name->identity);
        if (name->is_group || !name->is_missing)
            daemon_step(daemon,
                        &(struct input){ .type = INPUT_POLICY_NAME, .policy_name = &state });
        if (name->is_group && name->is_missing && name->number != ROLES_NOBODY)
            add_uid(&missing, name->number);
    }
    follow_names(daemon);
    core_set_missing_groups(daemon->core, missing.items, missing.count);
    core_set_unknown_gids(daemon->core, turn->unknown_gids.items, turn->unknown_gids.count);
    free(missing.items);
}

static void tell_turn(struct daemon *daemon, const struct turn *turn)
{
    for (size_t i = 0; i < turn->uids.count; i++)
        tell_login(daemon, turn->found[i]);
    tell_names(daemon, turn);
    for (size_t i = 0; i < turn->cleared_count; i++)
        if (!turn->found[i]->error)
            core_set_groups(daemon->core, turn->uids.items[i], turn->found[i]->groups,
                            turn->found[i]->group_count);
}

static void finish_turn(struct task *task)
{
    const struct turn *turn = (struct turn *)task;
    struct daemon *daemon = turn->owners->daemon;
    bool is_outdated = turn->owners->turn == TURN_OUTDATED;

    turn->owners->turn = TURN_NONE;
    if (is_outdated) {
        start_timer(turn->owners->timer, 0);
    } else if (!daemon->stopping) {
        tell_turn(daemon, turn);
        name_released_jobs(turn->owners, true);
        daemon_step(daemon, &(struct input){ .type = INPUT_TIMER });
        answer_reloads(turn->owners);
        start_timer(turn->owners->timer, INTERVAL_US);
    }
    drop_turn(task);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): it is a policy_name_fn */
static void add_name(void *userdata, bool is_group, const char *text, uint32_t *number)
{
    struct map *names = userdata;
    uint64_t key = hash64(text, strlen(text)) >> 2 << 1 | is_group;
    const struct name name = { .is_group = is_group, .number = *number };

    if (map_get(names, key))
        return;
    struct name *copy = memory_copy(&name, sizeof(name));
    copy->text = text_copy(text);
    map_put(names, key, copy);
}

static bool note_bucket(void *userdata, const Wafer__Job *view)
{
    struct owners *owners = userdata;

    if (!core_user(owners->daemon->core, view->uid))
        add_uid(&owners->round, view->uid);
    return false;
}

static int by_uid(const void *a, const void *b)
{
    return (*(const uid_t *)a > *(const uid_t *)b) - (*(const uid_t *)a < *(const uid_t *)b);
}

/* The first round also records the owners of the jobs that earlier releases ran. */
static void begin_round(struct owners *owners)
{
    const struct store_job_query query = { .selects = note_bucket, .userdata = owners };
    struct uids *round = &owners->round;
    struct diag diag;
    size_t kept = 0;

    if (!owners->has_read_history)
        owners->has_read_history =
            store_history_jobs(owners->daemon->store, &query, NULL, &diag) >= 0;
    core_each_uid(owners->daemon->core, add_uid, round);
    if (round->count)
        qsort(round->items, round->count, sizeof(uid_t), by_uid);
    for (size_t i = 0; i < round->count; i++)
        if (core_tracks_uid(owners->daemon->core, round->items[i]) &&
            (!kept || round->items[kept - 1] != round->items[i]))
            round->items[kept++] = round->items[i];
    round->count = kept;
}

static void add_bound_gids(struct uids *gids, const Wafer__Roles *roles)
{
    struct map seen = { 0 };

    for (size_t i = 0; i < roles->n_bindings; i++)
        for (size_t n = 0; n < roles->bindings[i]->n_gids; n++) {
            gid_t gid = roles->bindings[i]->gids[n];
            if (gid != ROLES_NOBODY && !map_get(&seen, gid))
                add_uid(gids, gid);
            map_put(&seen, gid, &seen);
        }
    map_done(&seen);
}

/* A turn for the groups of these users. Takes `uids`. */
static struct turn *turn_for(struct owners *owners, uid_t *uids, size_t count)
{
    struct turn *turn = NEW(struct turn);

    turn->task = (struct task){
        .kind = TASK_ACCOUNTS, .run = run_turn, .finish = finish_turn, .drop = drop_turn
    };
    turn->owners = owners;
    turn->uids.items = uids;
    turn->uids.count = turn->uids.capacity = turn->cleared_count = count;
    policy_names_each(owners->daemon->settings, add_name, &turn->names);
    if (count)
        add_bound_gids(&turn->gids, access_file(core_access(owners->daemon->core)));
    turn->found = memory_new((count + USERS_PER_TURN) * sizeof(struct identity *));
    return turn;
}

/* The regular turn, which also takes the next users of the round. */
static struct turn *turn_new(struct owners *owners)
{
    size_t count;
    uid_t *uids = core_cleared_owners(owners->daemon->core, &count);
    struct turn *turn = turn_for(owners, uids, count);

    if (!owners->round.count)
        begin_round(owners);
    for (int i = 0; i < USERS_PER_TURN && owners->round.count; i++)
        add_uid(&turn->uids, owners->round.items[--owners->round.count]);
    return turn;
}

static int on_timer(sd_event_source *source, uint64_t now_us, void *userdata)
{
    struct owners *owners = userdata;
    struct turn *turn = turn_new(owners);

    if (turn->uids.count || map_count(&turn->names)) {
        owners->turn = TURN_RUNNING;
        workers_add(owners->daemon->workers, &turn->task);
    } else {
        drop_turn(&turn->task);
        answer_reloads(owners);
        start_timer(owners->timer, INTERVAL_US);
    }
    return 0;
}

/* ---- new clients ---- */

/* If the user's groups have changed, the client also waits for a turn of its own. Only a turn can
 * tell a removal from an outage, because it looks up the groups too. */
struct arrival {
    struct task task; /* first */
    struct list link;
    struct owners *owners;
    uint64_t client;
    uid_t uid;
    bool needs_groups;
    struct identity *identity;
    struct turn *turn;     /* or NULL */
    uint64_t reload_count; /* when that began */
};

static void run_arrival(struct task *task)
{
    struct arrival *arrival = (struct arrival *)task;

    if (arrival->turn)
        run_turn(&arrival->turn->task);
    else
        arrival->identity =
            (arrival->needs_groups ? identity_find : identity_find_login)(arrival->uid);
}

static void drop_arrival(struct task *task)
{
    struct arrival *arrival = (struct arrival *)task;

    if (arrival->turn)
        drop_turn(&arrival->turn->task);
    identity_free(arrival->identity);
    free(arrival);
}

/* False if the arrival needs a turn, or a new one. */
static bool tell_arrival(const struct arrival *arrival)
{
    struct owners *owners = arrival->owners;
    struct daemon *daemon = owners->daemon;

    if (!arrival->turn) {
        if (tell_login(daemon, arrival->identity))
            follow_names(daemon);
        return core_confirm_groups(daemon->core, arrival->uid, arrival->identity->groups,
                                   arrival->identity->group_count);
    }
    if (arrival->reload_count != owners->reload_count)
        return false;
    if (owners->turn == TURN_RUNNING) /* it may have the user's earlier groups */
        owners->turn = TURN_OUTDATED;
    tell_turn(daemon, arrival->turn);
    name_released_jobs(owners, true);
    daemon_step(daemon, &(struct input){ .type = INPUT_TIMER });
    return true;
}

static void begin_own_turn(struct arrival *arrival)
{
    struct owners *owners = arrival->owners;

    if (arrival->turn)
        drop_turn(&arrival->turn->task);
    arrival->turn = turn_for(owners, memory_copy(&arrival->uid, sizeof(uid_t)), 1);
    arrival->reload_count = owners->reload_count;
    workers_add(owners->daemon->workers, &arrival->task);
}

static void finish_arrival(struct task *task)
{
    struct arrival *arrival = (struct arrival *)task;
    struct owners *owners = arrival->owners;
    struct daemon *daemon = owners->daemon;

    if (!daemon->stopping && !tell_arrival(arrival)) {
        begin_own_turn(arrival);
        return;
    }
    list_remove(&arrival->link);
    if (!daemon->stopping) {
        owners->is_slow = false;
        if (list_is_empty(&owners->arrivals))
            sd_event_source_set_enabled(owners->patience, SD_EVENT_OFF);
        else
            start_timer(owners->patience, PATIENCE_US);
        sessions_identified(daemon->sessions, arrival->client);
    }
    drop_arrival(task);
}

static int on_patience(sd_event_source *source, uint64_t now_us, void *userdata)
{
    struct owners *owners = userdata;

    owners->is_slow = true;
    log_write_some(LOG_WARNING, NULL, "the user database does not answer; using recorded names");
    list_foreach (&owners->arrivals, link)
        sessions_identified(owners->daemon->sessions,
                            CONTAINER_OF(link, struct arrival, link)->client);
    return 0;
}

void owners_identify(struct owners *owners, uint64_t client, uid_t uid)
{
    if (owners->is_slow || !core_tracks_uid(owners->daemon->core, uid)) {
        sessions_identified(owners->daemon->sessions, client);
        return;
    }
    struct arrival *arrival = NEW(struct arrival);
    *arrival =
        (struct arrival){ .task = { .kind = TASK_LOGINS,
                                    .run = run_arrival,
                                    .finish = finish_arrival,
                                    .drop = drop_arrival },
                          .owners = owners,
                          .client = client,
                          .uid = uid,
                          .needs_groups = access_binds_groups(core_access(owners->daemon->core)) };
    if (list_is_empty(&owners->arrivals))
        start_timer(owners->patience, PATIENCE_US);
    list_push_tail(&owners->arrivals, &arrival->link);
    workers_add(owners->daemon->workers, &arrival->task);
}

/* ---- the whole ---- */

int owners_new(struct daemon *daemon, struct owners **ret, struct diag *diag)
{
    struct owners *owners = *ret = NEW(struct owners);
    int r = sd_event_add_time(daemon->event, &owners->timer, CLOCK_MONOTONIC, 0, 1000, on_timer,
                              owners);

    owners->daemon = daemon;
    list_init(&owners->arrivals);
    if (r >= 0)
        r = sd_event_add_time(daemon->event, &owners->patience, CLOCK_MONOTONIC, UINT64_MAX, 1000,
                              on_patience, owners);
    if (r >= 0)
        r = sd_event_add_time(daemon->event, &owners->reload_patience, CLOCK_MONOTONIC, UINT64_MAX,
                              1000, on_reload_patience, owners);
    return r < 0 ? diag_fail(diag, r, "cannot create the timers for the user database") : 0;
}

void owners_catch_up(struct owners *owners)
{
    if (!core_has_jobs_from_earlier_bindings(owners->daemon->core))
        return;
    struct turn *turn = turn_new(owners);
    run_turn(&turn->task);
    finish_turn(&turn->task);
}

struct owners *owners_free(struct owners *owners)
{
    if (!owners)
        return NULL;
    sd_event_source_disable_unref(owners->timer);
    sd_event_source_disable_unref(owners->patience);
    sd_event_source_disable_unref(owners->reload_patience);
    for (size_t i = 0; i < owners->reloads.count; i++)
        wafer__response__free_unpacked(owners->reloads.items[i].response, NULL);
    free(owners->reloads.items);
    free(owners->round.items);
    free(owners);
    return NULL;
}

char *owners_describe(const void *core, uint32_t id)
{
    const Wafer__UserState *user = core_user(core, id);

    return user ? text_format("%s (uid %u)", user->name, user->uid) : text_format("uid %u", id);
}
