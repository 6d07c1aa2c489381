#include "doctor/doctor.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "doctor/site_files.h"
#include "io/clock.h"
#include "io/durable.h"
#include "main/self_check.h"
#include "model/job/capability.h"
#include "model/view.h"
#include "net/client.h"
#include "remote/certificate.h"
#include "runtime/clock_watch.h"
#include "runtime/daemon.h"
#include "standby/members.h"
#include "store/evidence.h"
#include "store/ledger.h"
#include "store/store.h"
#include "vault/store/checkpoint_store.h"
#include "vault/encryption.h"
#include "vault/vault.h"

#define CLOCK_SLACK_S 60
#define FREE_WARN     (INT64_C(1) << 30)
#define FREE_FAIL     (INT64_C(64) << 20)
#define FILES_WANTED  8192 /* for 1,000 waiting clients of one user; see net/listener.c */
#define MISSING_TOLD  5
#define EXPIRY_US     (30 * DAY_US)
#define SELF_CHECK_MS 60000 /* S3 may take 20 s to fail, and a periodic run may come first */
#define ANSWER_MS     2000
#define CONFIRM_MS    10000
#define PUBLISH_MS    100 /* between looks at etcd, for up to ANSWER_MS */

struct doctor {
    const struct doctor_place *place;
    Wafer__Doctor *ret;
    size_t capacity;
    struct vault *vault;
    struct map suspects; /* numbers of checkpoints whose manifest was not there at the first look */
    uint64_t missing;    /* manifests */
    Wafer__Doctor *self_check; /* of this host's controller, or NULL */
};

static const Wafer__Finding__Verdict OK = WAFER__FINDING__VERDICT__OK,
                                     WARN = WAFER__FINDING__VERDICT__WARN,
                                     FAIL = WAFER__FINDING__VERDICT__FAIL;

/* `remedy` NULL: none is needed. */
__attribute__((format(printf, 5, 6))) static void find(struct doctor *doctor, const char *check,
                                                       Wafer__Finding__Verdict verdict,
                                                       const char *remedy, const char *format, ...)
{
    Wafer__Doctor *ret = doctor->ret;
    va_list arguments;

    ARRAY_RESERVE(ret->items, ret->n_items, doctor->capacity);
    Wafer__Finding *finding = ret->items[ret->n_items++] = NEW(Wafer__Finding);
    wafer__finding__init(finding);
    finding->check = text_copy(check);
    finding->verdict = verdict;
    va_start(arguments, format);
    finding->text = text_vformat(format, arguments);
    va_end(arguments);
    finding->remedy = text_copy(remedy);
    ret->healthy &= verdict != FAIL;
}

static struct doctor doctor_new(const struct doctor_place *place)
{
    struct doctor doctor = { .place = place, .ret = NEW(Wafer__Doctor) };

    wafer__doctor__init(doctor.ret);
    doctor.ret->schema = text_copy("wafer.doctor/v1");
    doctor.ret->generated_at = view_time(realtime_us());
    doctor.ret->healthy = true;
    return doctor;
}

/* ---- directories ---- */

static const char *user_of(uid_t uid)
{
    const struct passwd *entry = getpwuid(uid);

    return entry ? entry->pw_name : "an unknown user";
}

/* A site has a service and a file; who runs `waferd --dev` has neither. */
static const char *by_place(const struct doctor *doctor, const char *of_site, const char *of_dev)
{
    return doctor->place->speed ? of_site : of_dev;
}

/* Whether `wafer up` runs the controller. It then has a site file, but no system service. */
static bool is_personal(const struct doctor *doctor)
{
    return doctor->place->settings && doctor->place->settings->single_user;
}

/* What only its owner may look into, and the owner's name. False: it cannot be looked at. */
static bool check_directory(struct doctor *doctor, const char *check, const char *dir)
{
    struct stat st;

    if (stat(dir, &st) < 0) {
        find(doctor, check, FAIL,
             errno == ENOENT
                 ? by_place(doctor, "start the controller once, or correct the configuration file",
                            "specify the directory given to 'waferd --dev DIR'")
                 : "run as the controller's user, or as root",
             "%s: %s", dir, strerror(errno));
        return false;
    }
    if (!S_ISDIR(st.st_mode)) {
        find(doctor, check, FAIL, "correct the configuration file", "%s is not a directory", dir);
        return false;
    }
    if (st.st_mode & (S_IRWXG | S_IRWXO))
        find(doctor, check, WARN, "run chmod 0700 on the directory",
             "%s has mode %04o: other users can access it", dir, (unsigned)(st.st_mode & 07777));
    else
        find(doctor, check, OK, NULL, "%s is accessible only to %s (mode %04o)", dir,
             user_of(st.st_uid), (unsigned)(st.st_mode & 07777));
    return true;
}

static void check_room(struct doctor *doctor, const char *check, const char *dir)
{
    struct statvfs fs;

    if (statvfs(dir, &fs) < 0) {
        find(doctor, check, WARN, NULL, "%s: cannot determine free space: %s", dir,
             strerror(errno));
        return;
    }
    int64_t bytes = (int64_t)fs.f_bavail * (int64_t)fs.f_frsize;
    Wafer__Finding__Verdict verdict = bytes < FREE_FAIL ? FAIL : bytes < FREE_WARN ? WARN : OK;
    find(doctor, check, verdict, verdict == OK ? NULL : "free some disk space",
         "%s has %lld MiB free on its file system", dir, (long long)(bytes >> 20));
}

/* ---- state and vault ---- */

static struct vault_place place_of(const Wafer__CheckpointState *checkpoint)
{
    return (struct vault_place){ checkpoint->job, checkpoint->step, checkpoint->fence->term,
                                 checkpoint->fence->epoch };
}

/* Is the manifest of the checkpoint there, and as the journal says? */
static bool has_manifest(const struct doctor *doctor, const Wafer__CheckpointState *checkpoint,
                         struct diag *diag)
{
    struct vault_place place = place_of(checkpoint);
    Wafer__Manifest *manifest;
    struct digest digest;
    bool has_digest = checkpoint->manifest_digest.len == DIGEST_BYTES;

    if (has_digest)
        memcpy(digest.bytes, checkpoint->manifest_digest.data, DIGEST_BYTES);
    if (vault_manifest_read(doctor->vault, &place, has_digest ? &digest : NULL, &manifest, NULL,
                            diag) < 0)
        return false;
    wafer__manifest__free_unpacked(manifest, NULL);
    return true;
}

static void suspect(void *userdata, const Wafer__CheckpointState *checkpoint)
{
    struct doctor *doctor = userdata;
    struct diag diag;

    if (doctor->vault && !has_manifest(doctor, checkpoint, &diag))
        map_put(&doctor->suspects, checkpoint->number, doctor);
}

/* Between the journal and the vault a controller that runs may have deleted it, as it should: what
 * the journal still names at a second look is missing. */
static void look_again(void *userdata, const Wafer__CheckpointState *checkpoint)
{
    struct doctor *doctor = userdata;
    struct diag diag;

    if (!map_get(&doctor->suspects, checkpoint->number) || has_manifest(doctor, checkpoint, &diag))
        return;
    if (doctor->missing++ < MISSING_TOLD)
        find(doctor, "vault", FAIL,
             "run 'wafer ckpt verify' to mark it, so that its job resumes from an older checkpoint",
             "%s", diag.text);
}

/* An open would make what is not there. */
static void open_vault(struct doctor *doctor)
{
    const char *parts[] = { "ckpt", "logs" };
    struct diag diag;

    if (!check_directory(doctor, "vault", doctor->place->vault_dir))
        return;
    check_room(doctor, "vault", doctor->place->vault_dir);
    for (size_t i = 0; i < ELEMENTS(parts); i++) {
        owned(free) char *part = text_format("%s/%s", doctor->place->vault_dir, parts[i]);
        if (access(part, R_OK | X_OK) < 0) {
            find(doctor, "vault", FAIL, "run as the controller's user, or as root", "%s: %s", part,
                 strerror(errno));
            return;
        }
    }
    if (vault_open(doctor->place->vault_dir, &doctor->vault, &diag) < 0)
        find(doctor, "vault", FAIL, NULL, "%s", diag.text);
}

static void check_version(struct doctor *doctor, const struct store_check *state)
{
    if (state->version > state->version_known || state->version < 1)
        find(doctor, "schema", FAIL, "install the version that wrote it",
             "the state has format %lld; this version reads up to %lld", (long long)state->version,
             (long long)state->version_known);
    else if (state->version < state->version_known)
        find(doctor, "schema", WARN, "start the controller to migrate the state",
             "the state has format %lld; this version writes %lld", (long long)state->version,
             (long long)state->version_known);
    else
        find(doctor, "schema", OK, NULL, "the state has format %lld", (long long)state->version);
}

static void check_clock(struct doctor *doctor, const struct store_check *state)
{
    uint32_t speed = doctor->place->speed ? doctor->place->speed : state->speed;
    int64_t ahead_s = (state->newest_us - realtime_us()) / SECOND_US;

    if (!state->records)
        return;
    if (speed > 1)
        find(doctor, "clock", OK, NULL,
             "cluster time runs %" PRIu32 " times as fast as the system clock", speed);
    else if (state->doubted_us)
        find(doctor, "clock", WARN,
             "correct or synchronise the leader's clock; if it is right, run 'wafer doctor "
             "--confirm-clock' there",
             "the system clock is %lld s %s cluster time, so retention waits",
             llabs(state->doubted_us) / SECOND_US, state->doubted_us > 0 ? "ahead of" : "behind");
    else if (state->jumped_us)
        find(doctor, "clock", WARN,
             "synchronise the leader's clock; if it is right, run 'wafer doctor --confirm-clock' "
             "there",
             "the system clock has jumped forward by %lld s without synchronisation, so retention "
             "waits that much longer",
             (long long)(state->jumped_us / SECOND_US));
    else if (ahead_s > CLOCK_SLACK_S)
        find(doctor, "clock", WARN, "check the system clock with timedatectl",
             "the system clock is %lld s behind the journal", (long long)ahead_s);
    else
        find(doctor, "clock", OK, NULL, "the system clock is not behind the journal");
}

/* The highest job with files in the vault. Read it before the journal, which may grow. */
static uint64_t last_vault_job(const struct doctor *doctor)
{
    uint64_t job;
    struct diag diag;

    return doctor->vault && vault_last_job(doctor->vault, &job, &diag) == 0 ? job : 0;
}

/* Completes `state->loss` with what only the vault can tell. */
static bool has_loss(struct store_check *state, uint64_t vault_job)
{
    if (!state->loss.text[0] && !state->damaged && state->version <= state->version_known &&
        vault_job >= state->next_job)
        diag_fail(&state->loss, 0,
                  "the journal ends early: it has no job after %" PRIu64
                  ", but the vault has files of job %" PRIu64,
                  state->next_job - 1, vault_job);
    return state->loss.text[0];
}

static void check_state(struct doctor *doctor, struct store_check *state)
{
    struct diag diag;

    if (!check_directory(doctor, "state", doctor->place->state_dir))
        return;
    check_room(doctor, "state", doctor->place->state_dir);
    uint64_t vault_job = last_vault_job(doctor);
    pid_t locker = store_write_locker(doctor->place->state_dir);
    int r = store_check(doctor->place->state_dir, suspect, doctor, state, &diag);
    if (locker > 0 && locker != state->holder)
        find(doctor, "journal", FAIL, "end its transaction",
             "the journal is stalled: process %d holds a write lock on state.db", (int)locker);
    if (r >= 0 && map_count(&doctor->suspects))
        r = store_each_checkpoint(doctor->place->state_dir, look_again, doctor, &diag);
    map_done(&doctor->suspects);
    if (r < 0) {
        find(doctor, "journal", FAIL, NULL, "%s", diag.text);
        return;
    }
    if (has_loss(state, vault_job))
        find(doctor, "journal", state->is_copy ? WARN : FAIL,
             state->is_copy ? NULL : STORE_LOSS_REMEDY, "%s", state->loss.text);
    check_version(doctor, state);
    if (state->version < 1 || state->version > state->version_known)
        return;
    if (state->damaged)
        find(doctor, "journal", FAIL,
             "damage to one job's records affects only that job; otherwise restore a backup, see "
             "waferd(8)",
             "%" PRIu64 " of %" PRIu64 " rows are damaged; the first: %s", state->damaged,
             state->rows, state->first_damage.text);
    else if (!state->loss.text[0])
        find(doctor, "journal", OK, NULL,
             "the hash chain of %" PRIu64 " records in %" PRIu64 " rows is intact", state->records,
             state->rows);
    if (state->is_copy)
        find(doctor, "journal", OK, NULL,
             "this is an unused backup: when started, it assigns job IDs above all earlier ones");
    if (doctor->vault && doctor->missing == 0)
        find(doctor, "vault", OK, NULL,
             "the manifests of all %" PRIu64 " checkpoints match the journal", state->checkpoints);
    else if (doctor->missing > MISSING_TOLD)
        find(doctor, "vault", FAIL, NULL, "and %" PRIu64 " more", doctor->missing - MISSING_TOLD);
    check_clock(doctor, state);
}

static void check_floor(struct doctor *doctor)
{
    struct vault_floor floor;
    struct diag diag;

    if (!doctor->vault)
        return;
    if (vault_floor_read(doctor->vault, &floor, &diag) == 0)
        find(doctor, "floor", OK, NULL, "all job IDs are below the reserved limit of %" PRIu64,
             floor.next_job);
    else
        find(doctor, "floor", WARN, "free space in the vault and start the controller once", "%s",
             diag.text);
}

static void check_gap(struct doctor *doctor)
{
    owned(protections_free) Wafer__Protections *all = protections_new();
    struct diag damage = { "" };
    char from[TIMESTAMP_TEXT_SIZE];

    /* The leader may be another head, and the vault may be full. */
    owned(protections_free) Wafer__Protections
        *of_state = ledger_read(doctor->place->state_dir, 0, all, &damage),
        *of_vault = ledger_read(doctor->place->vault_dir, 0, all, &damage);
    const Wafer__Protections *latest = of_vault ?: of_state;
    if (!latest || !latest->holds->gap_from)
        return;
    timestamp_format_end(latest->holds->gap_from->us, from);
    find(doctor, "restore", FAIL, "repeat them, and run 'wafer data confirm-gap'",
         "classified data is withheld, because the erasures, legal holds, suspensions and other protections since "
         "%s may be lost",
         from);
}

/* ---- the process ---- */

static void check_programs(struct doctor *doctor)
{
    if (doctor->place->speed == 0)
        find(doctor, "programs", OK, NULL,
             "--dev starts programs directly, without the cgroup and watchdog of systemd");
}

static void check_slurm(struct doctor *doctor, struct client *client)
{
    Wafer__QueueListRequest body = WAFER__QUEUE_LIST_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__Response *response = NULL;
    struct diag diag;

    request.body_case = WAFER__REQUEST__BODY_QUEUE_LIST;
    request.queue_list = &body;
    if (client_send(client, &request, &diag) < 0 ||
        client_receive(client, ANSWER_MS, &response, &diag) < 0)
        return;
    for (size_t i = 0;
         response->body_case == WAFER__RESPONSE__BODY_QUEUES && i < response->queues->n_items;
         i++) {
        const Wafer__Queue *queue = response->queues->items[i];
        if (queue->backend_error)
            find(doctor, "slurm", FAIL,
                 "check slurmctld, and the pool's ssh login or slurmrestd token", "pool %s: %s",
                 queue->name, queue->backend_error);
    }
    wafer__response__free_unpacked(response, NULL);
}

static bool confines_jobs(const struct doctor *doctor)
{
    const struct settings *settings = doctor->place->settings;

    return settings && settings->labels && settings->labels->n_confine;
}

static void check_agent(struct doctor *doctor, const Wafer__System *system)
{
    bool lets_owner_in = false, gets_no_job = false;
    bool is_current = strcmp(system->agent_version, PACKAGE_VERSION) == 0;
    owned(buffer_done) struct buffer names = BUFFER_EMPTY;

    for (size_t i = 0; i < system->n_missing_capabilities; i++) {
        const char *name = system->missing_capabilities[i];
        if (strcmp(name, capability_name(CAPABILITY_OWNER_EXCLUSION)) == 0)
            lets_owner_in = true;
        else if (strcmp(name, capability_name(CAPABILITY_RELEASE)) == 0)
            gets_no_job = true;
        else if (strcmp(name, capability_name(CAPABILITY_JOB_LIMITS)) != 0) /* no job needs it */
            buffer_format(&names, "%s%s",
                          names.length ? ", " : " and gets no jobs that need: ", name);
    }
    for (size_t i = 0; i < system->n_setting_errors; i++)
        find(doctor, "agents", FAIL, "correct it and restart the agent; see wafer-run(8)", "%s: %s",
             system->host, system->setting_errors[i]);
    if (system->no_limits && doctor->place->speed != 0)
        find(doctor, "agents", WARN, "see Limits in wafer-run(8)",
             "one job on %s can use up its memory or disk, because %s", system->host,
             system->no_limits);
    if (lets_owner_in && confines_jobs(doctor))
        find(doctor, "agents", WARN, "see Confinement in wafer-run(8), and the agent's log",
             "on %s, the owner of a confined job can read its files", system->host);
    owned(free) char *missing =
        gets_no_job ? text_copy(" and gets no new job from this controller") : buffer_text(&names);
    if (!is_current || *missing)
        find(doctor, "agents", gets_no_job ? FAIL : is_current ? OK : WARN,
             is_current ? NULL : "install " PACKAGE_VERSION " on that host and restart its agent",
             "the agent on %s is version %s%s", system->host, system->agent_version, missing);
}

static bool has_agent(const Wafer__System *system)
{
    return !system->silent_since &&
           (system->agent_version || system->state == WAFER__SYSTEM__STATE__UP);
}

static bool any_has_agent(const Wafer__SystemList *list)
{
    for (size_t i = 0; i < list->n_items; i++)
        if (has_agent(list->items[i]))
            return true;
    return false;
}

/* After a restart of the controller, the agents need a second to return. NULL: no answer. */
static Wafer__Response *list_systems(struct client *client)
{
    enum { TRIES = 30, PAUSE_US = 100000 };

    for (int tries = 1;; tries++, usleep(PAUSE_US)) {
        Wafer__SystemListRequest body = WAFER__SYSTEM_LIST_REQUEST__INIT;
        Wafer__Request request = WAFER__REQUEST__INIT;
        Wafer__Response *response = NULL;
        struct diag diag;
        request.body_case = WAFER__REQUEST__BODY_SYSTEM_LIST;
        request.system_list = &body;
        if (client_send(client, &request, &diag) < 0 ||
            client_receive(client, ANSWER_MS, &response, &diag) < 0)
            return NULL;
        bool is_list = response->body_case == WAFER__RESPONSE__BODY_SYSTEMS;
        if (is_list &&
            (tries == TRIES || !response->systems->n_items || any_has_agent(response->systems)))
            return response;
        wafer__response__free_unpacked(response, NULL);
        if (!is_list)
            return NULL;
    }
}

/* Name a pool whose connected systems are all drained or down, as with a broken GPU driver. */
static void check_pool(struct doctor *doctor, const Wafer__SystemList *list, const char *pool)
{
    const char *why = NULL;

    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        if (strcmp(system->pool, pool) != 0 || !has_agent(system))
            continue;
        if (system->state == WAFER__SYSTEM__STATE__UP && !system->drained)
            return;
        why = system->drained ? system->drain_reason : system->reason;
        why = why ? why : "its systems are drained or down";
    }
    if (why)
        find(doctor, "pools", WARN, "see 'wafer system ls'", "no job can start in pool %s: %s",
             pool, why);
}

/* Name the users who have active jobs and no account. */
static void check_owners(struct doctor *doctor, struct client *client)
{
    Wafer__QuotaShowRequest body = WAFER__QUOTA_SHOW_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__Response *response = NULL;
    struct diag diag;

    request.body_case = WAFER__REQUEST__BODY_QUOTA_SHOW;
    request.quota_show = &body;
    if (client_send(client, &request, &diag) < 0 ||
        client_receive(client, ANSWER_MS, &response, &diag) < 0)
        return;
    for (size_t i = 0; response->body_case == WAFER__RESPONSE__BODY_QUOTAS && i < response->n_users;
         i++) {
        const Wafer__Account *user = response->users[i];
        owned(free) char *remedy = text_format(
            "if the user has left, run 'wafer cancel --user %s'; otherwise check the directory",
            user->name);
        for (size_t k = 0; k < response->quotas->n_items; k++) {
            const Wafer__Quota *quota = response->quotas->items[k];
            if (quota->has_uid && quota->uid == user->id && quota->running + quota->pending > 0 &&
                !getpwuid(user->id))
                find(doctor, "users", WARN, remedy, "%s has active jobs, but no account",
                     user->name);
        }
    }
    wafer__response__free_unpacked(response, NULL);
}

/* Name each host that has no agent, or whose agent is of another version or lacks a capability. */
static void check_agents(struct doctor *doctor, struct client *client)
{
    const struct settings *settings = doctor->place->settings;
    const char *remedy = settings && settings->site && settings->site->n_agent_options
                             ? "run 'wafer up', which says why"
                             : "start its agent, or see that agent's log";
    Wafer__Response *response = list_systems(client);

    if (!response)
        return;
    const Wafer__SystemList *list = response->systems;
    bool is_idle = !any_has_agent(list);
    if (is_idle)
        find(doctor, "agents", list->n_items ? FAIL : WARN,
             list->n_items ? NULL : "start an agent; see wafer-agent(8)",
             "no agent is connected, so no job can start");
    for (size_t i = 0; i < list->n_items; i++) {
        const Wafer__System *system = list->items[i];
        size_t of_host = 0, of_pool = 0;
        while (strcmp(list->items[of_host]->host, system->host) != 0)
            of_host++;
        while (strcmp(list->items[of_pool]->pool, system->pool) != 0)
            of_pool++;
        if (of_host == i && system->agent_version)
            check_agent(doctor, system);
        else if (of_host == i && !has_agent(system))
            find(doctor, "agents", is_idle ? FAIL : WARN, remedy, "host %s has no agent: %s",
                 system->host, system->reason ? system->reason : "it is not connected");
        if (of_pool == i)
            check_pool(doctor, list, system->pool);
    }
    wafer__response__free_unpacked(response, NULL);
}

/* All services if `name` is NULL. Returns NULL after any error. */
static Wafer__Response *list_services(struct client *client, char *name)
{
    Wafer__ServiceListRequest body = WAFER__SERVICE_LIST_REQUEST__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__Response *response = NULL;
    struct diag diag;

    request.body_case = WAFER__REQUEST__BODY_SERVICE_LIST;
    request.service_list = &body;
    body.name = name;
    if (client_send(client, &request, &diag) < 0 ||
        client_receive(client, ANSWER_MS, &response, &diag) < 0)
        return NULL;
    if (response->body_case != WAFER__RESPONSE__BODY_SERVICES)
        wafer__response__free_unpacked(TAKE(response), NULL);
    return response;
}

static bool runs_vllm_on_port(const Wafer__Service *service)
{
    const Wafer__Program *program = service->definition ? service->definition->spec->program : NULL;
    bool is_vllm = false, has_port = false;

    for (size_t i = 0; program && i < program->n_command; i++) {
        is_vllm |= strstr(program->command[i], "vllm") != NULL;
        has_port |= strstr(program->command[i], "WAFER_PORT") != NULL;
    }
    return is_vllm && has_port;
}

/* Name the services whose replicas cannot be replaced: those of an owner who has lost access, and
 * those whose stored command starts vLLM on a port. */
static void check_services(struct doctor *doctor, struct client *client)
{
    Wafer__Response *all = list_services(client, NULL);

    for (size_t i = 0; all && i < all->services->n_items; i++) {
        char *name = all->services->items[i]->name;
        Wafer__Response *one = list_services(client, name);
        const char *loss = all->services->items[i]->lost_access;
        if (loss)
            find(doctor, "serving", WARN, "restore the owner's access, or run 'wafer serve down NAME'",
                 "service %s can start no replica, because %.*s", name, (int)strcspn(loss, ";"), loss);
        if (one && one->services->n_items && runs_vllm_on_port(one->services->items[0]))
            find(doctor, "serving", WARN, "run 'wafer serve up' with --uds '$WAFER_SERVE_SOCKET'",
                 "service %s runs vLLM on a TCP port, so its next replica will be refused", name);
        wafer__response__free_unpacked(one, NULL);
    }
    wafer__response__free_unpacked(all, NULL);
}

/* Check that a controller responds, is the installed version, and can reach its Slurm clusters. */
static void check_socket(struct doctor *doctor, const struct store_check *state)
{
    const char *path = doctor->place->socket;
    struct client *client;
    struct diag diag;
    const char *restart = is_personal(doctor)
                              ? "restart it: wafer up"
                              : by_place(doctor, "restart it: systemctl restart waferd",
                                         "restart it: stop it, then run 'waferd --dev DIR'");
    int r = client_connect(path, DAEMON_PROGRAM, NULL, ANSWER_MS, &client, &diag);

    if (r == 0) {
        const char *program = client_peer_program(client);
        bool same = strcmp(program, DAEMON_PROGRAM) == 0;
        find(doctor, "socket", OK, NULL, "%s is responding at %s", program, path);
        find(doctor, "version", same ? OK : WARN, same ? NULL : restart,
             "%s is installed, and %s is running", DAEMON_PROGRAM, program);
        check_slurm(doctor, client);
        check_agents(doctor, client);
        check_owners(doctor, client);
        check_services(doctor, client);
        client_free(client);
    } else if (r == -EPROTONOSUPPORT) {
        find(doctor, "version", FAIL, restart, "%s", diag.text);
    } else if (state->holder > 0) {
        find(doctor, "socket", FAIL,
             by_place(doctor,
                      "check the controller's log: journalctl -u waferd, or waferd.log in the "
                      "state directory after 'wafer up'",
                      "check the controller's standard error"),
             "process %d holds the state lock but does not respond: %s; after a restore it first "
             "waits for old leases to end",
             (int)state->holder, diag.text);
    } else {
        find(doctor, "socket", WARN,
             is_personal(doctor) ? "start the controller: wafer up"
                                 : by_place(doctor, "start the controller: systemctl start waferd",
                                            "start the controller: 'waferd --dev DIR'"),
             "the controller is not running: %s", diag.text);
    }
}

/* Of the controller if it runs, else of whoever would start it from here. */
static void check_limits(struct doctor *doctor, pid_t holder)
{
    struct rlimit limit;
    const char *whose = holder > 0 ? "the controller" : "a controller started from this shell";

    if (prlimit(holder > 0 ? holder : 0, RLIMIT_NOFILE, NULL, &limit) < 0)
        find(doctor, "limits", WARN, geteuid() ? "run as root" : NULL,
             "cannot read the limits of process %d: %s",
             (int)holder, strerror(errno));
    else if (limit.rlim_max < FILES_WANTED)
        find(doctor, "limits", WARN, "set LimitNOFILE=65536 in its unit, or raise ulimit -Hn",
             "%s can open only %llu files, which limits its connections", whose,
             (unsigned long long)limit.rlim_max);
    else
        find(doctor, "limits", OK, NULL, "%s can open %llu files", whose,
             (unsigned long long)limit.rlim_max);
}

static void check_key(struct doctor *doctor)
{
    const char *path = doctor->place->key_path;
    bool is_needed = doctor->vault && vault_needs_key(doctor->vault);
    owned(keyring_wipe) struct keyring ring = { .count = 0 };
    struct key_census census = { 0 };
    struct stat status;
    struct diag diag;

    if (!is_needed && !keyring_exists(path))
        find(doctor, "key", WARN, "run 'wafer-key init'",
             "%s does not exist, so confidential checkpoints and logs are not encrypted", path);
    else if (keyring_read(path, &ring, &diag) < 0)
        find(doctor, "key", FAIL, "restore it from a backup; see wafer-key(8)", "%s", diag.text);
    else if (is_needed && vault_check_keys(doctor->vault, &ring, false, &census, &diag) < 0)
        find(doctor, "key", FAIL, NULL, "%s", diag.text);
    else if (census.locked > 0)
        find(doctor, "key", FAIL, "append that key from a backup",
             "%s lacks the master key of %" PRIu64 " files, for example of job %" PRIu64, path,
             census.locked, census.locked_job);
    else if (is_needed && vault_verify_key(doctor->vault, &ring, path, &diag) < 0)
        find(doctor, "key", FAIL, NULL, "%s", diag.text);
    else if (stat(path, &status) == 0 && status.st_mode & S_IRWXO)
        find(doctor, "key", FAIL, "run 'chmod o=' on it, then 'wafer-key rotate'",
             "%s is accessible to all users", path);
    else
        find(doctor, "key", census.damaged ? WARN : OK, NULL,
             "%s opens %" PRIu64 " encrypted files%s", path, census.readable,
             census.damaged ? "; others have a damaged header" : "");
}

/* A chain is valid until its first certificate ends, and a list of authorities until its last. */
static void check_certificate(struct doctor *doctor, const char *key, const char *path,
                              bool is_chain)
{
    int64_t first_us, last_us, now_us = realtime_us();
    char date[TIMESTAMP_TEXT_SIZE];

    if (!path)
        return;
    int r = certificate_file_ends(path, &first_us, &last_us);
    if (r < 0) {
        find(doctor, "certificate", WARN, r == -EACCES ? "run as root" : NULL, "%s: %s: %s", key,
             path, r == -ENODATA ? "it has no certificate" : strerror(-r));
        return;
    }
    int64_t end_us = is_chain ? first_us : last_us;
    bool is_near = end_us - now_us < EXPIRY_US, is_over = end_us < now_us;
    timestamp_format(end_us, date);
    find(doctor, "certificate",
         is_over   ? FAIL
         : is_near ? WARN
                   : OK,
         is_near ? "replace it on each head" : NULL, "%s: %s %s on %.10s", key, path,
         is_over ? "expired" : "expires", date);
}

static void check_certificates(struct doctor *doctor)
{
    const Wafer__Site *site = doctor->place->settings ? doctor->place->settings->site : NULL;

    if (!site)
        return;
    if (site->standby) {
        check_certificate(doctor, "standby.cert_file", site->standby->cert_file, true);
        check_certificate(doctor, "standby.ca_file", site->standby->ca_file, false);
    }
    if (site->http && site->http->tls_cert) {
        const char *name = site->http->tls_cert;
        owned(free) char *path =
            text_format("%s%s", strchr(name, '/') ? "" : "/run/credentials/waferd.service/", name);
        if (strchr(name, '/') || access(path, F_OK) == 0)
            check_certificate(doctor, "http.tls_cert", path, true);
    }
    if (site->gateway)
        check_certificate(doctor, "gateway.tls_pem", site->gateway->tls_pem, true);
    if (site->mlflow)
        check_certificate(doctor, "mlflow.ca_file", site->mlflow->ca_file, false);
    if (site->checkpoint_store)
        check_certificate(doctor, "checkpoint_store.ca_file", site->checkpoint_store->ca_file,
                          false);
    for (size_t i = 0; i < site->n_pools; i++)
        if (site->pools[i]->slurm)
            check_certificate(doctor, "slurm.ca_file", site->pools[i]->slurm->ca_file, false);
}

static void check_controller(struct doctor *doctor, const struct standby_member *member)
{
    if (member->is_leader)
        find(doctor, "standby", OK, NULL, "%s is the leader", member->name);
    else if (member->problem.text[0])
        find(doctor, "standby", FAIL, NULL, "%s cannot take over: %s", member->name,
             member->problem.text);
    else if (member->impairment.text[0])
        find(doctor, "standby", FAIL, NULL, "%s is not ready to take over: %s", member->name,
             member->impairment.text);
    else
        find(doctor, "standby", OK, NULL, "%s is standing by, %" PRIu64 " records behind",
             member->name, member->lag);
    if (member->differences.text[0])
        find(doctor, "standby", WARN, "make them the same on both hosts",
             "%s differs from the leader in %s", member->name, member->differences.text);
}

static void print_self_check(struct doctor *doctor, const struct standby_member *member)
{
    for (size_t i = 0; i < member->checks.count; i++) {
        const struct standby_check *check = &member->checks.items[i];
        find(doctor, check->name, check->has_passed ? OK : FAIL,
             check->has_passed ? NULL : "run 'wafer doctor' on that host", "%s: %s", member->name,
             check->result.text);
    }
}

/* Whether etcd still has an older self-check of the controller `name` than the one just printed. */
static bool is_outdated(const struct standby_status *status, const char *name,
                        const Wafer__Doctor *fresh)
{
    for (size_t i = 0; fresh && i < status->count; i++) {
        const struct standby_checks *checks = &status->members[i].checks;
        for (size_t k = 0; k < checks->count && k < fresh->n_items; k++)
            if (strcmp(status->members[i].name, name) == 0 &&
                checks->items[k].has_passed != (fresh->items[k]->verdict == OK))
                return true;
    }
    return false;
}

static int read_status(const struct doctor *doctor, const char *name, struct standby_status *ret,
                       struct diag *diag)
{
    for (int waited_ms = 0;; waited_ms += PUBLISH_MS) {
        int r = standby_status_read(doctor->place->settings->site->standby, ret, diag);
        if (r < 0 || waited_ms >= ANSWER_MS || !is_outdated(ret, name, doctor->self_check))
            return r;
        usleep(PUBLISH_MS * 1000);
    }
}

/* Returns true if this host's controller is a standby, which serves no socket. */
static bool check_standby(struct doctor *doctor)
{
    const struct settings *settings = doctor->place->settings;
    bool has_leader = false, is_standby = false;
    struct standby_status status;
    struct diag diag;

    if (!settings || !settings->site->standby)
        return false;
    owned(free) char *name = member_name(settings->site->standby);
    if (read_status(doctor, name, &status, &diag) < 0) {
        find(doctor, "standby", FAIL, "check etcd's quorum and the certificates", "%s", diag.text);
        return false;
    }
    for (size_t i = 0; i < status.count; i++) {
        bool is_local = strcmp(status.members[i].name, name) == 0;
        check_controller(doctor, &status.members[i]);
        if (!is_local)
            print_self_check(doctor, &status.members[i]);
        has_leader |= status.members[i].is_leader;
        is_standby |= is_local && !status.members[i].is_leader;
    }
    if (!settings->site->remote)
        find(doctor, "standby", WARN, "add 'remote' to waferd.yaml and restart them",
             "agents cannot follow the leader to another head");
    if (!has_leader)
        find(doctor, "standby", FAIL, NULL, "no controller is the leader");
    else if (status.count < 2)
        find(doctor, "standby", WARN, "start waferd on the other host", "no standby is running");
    return is_standby;
}

/* Print what the running controller finds with its own rights. False: it did not answer. */
static bool check_service(struct doctor *doctor)
{
    const struct settings *settings = doctor->place->settings;
    Wafer__Doctor *answer = NULL;

    if (!settings || !settings->site)
        return false;
    bool uses_network = settings->site->checkpoint_store || settings->site->standby || settings->site->mail;
    int r =
        self_check_ask(settings->state_dir, uses_network ? SELF_CHECK_MS : 2 * ANSWER_MS, &answer);
    if (r == -ETIMEDOUT)
        find(doctor, "service", WARN, "check the controller's log, and that its vault responds",
             "the controller did not finish its self-check in time");
    for (size_t i = 0; r >= 0 && i < answer->n_items; i++)
        if (strcmp(answer->items[i]->check, SELF_CHECK_SETTINGS) != 0)
            find(doctor, answer->items[i]->check, answer->items[i]->verdict,
                 answer->items[i]->remedy, "%s", answer->items[i]->text);
    doctor->self_check = answer;
    return r >= 0;
}

static void check_store(struct doctor *doctor)
{
    const struct settings *settings = doctor->place->settings;
    const Wafer__CheckpointStore *store =
        settings && settings->site ? settings->site->checkpoint_store : NULL;
    struct diag diag;

    if (check_service(doctor) && store)
        return;
    int r = store ? checkpoint_store_check(store, &diag) : 0;
    if (r < 0) /* only the service may have the credentials */
        find(doctor, "store", r == -ENOTSUP ? FAIL : WARN, "see checkpoint_store in waferd.yaml(5)",
             "%s", diag.text);
    else if (store)
        find(doctor, "store", OK, NULL,
             "%s answers this user; only a running controller can test its own access",
             store->directory ? store->directory : store->s3);
    if (!doctor->vault)
        return;
    vault_use_store(doctor->vault, store);
    if (checkpoint_store_check_folders(doctor->vault, &diag) < 0)
        find(doctor, "store", FAIL, "see checkpoint_store in waferd.yaml(5)", "%s", diag.text);
}

static void check_policies(struct doctor *doctor, const char *warnings)
{
    for (const char *line = warnings; line && *line; line += strcspn(line, "\n") + 1) {
        owned(free) char *text = text_copy_length(line, strcspn(line, "\n"));
        find(doctor, "policies", WARN,
             strstr(text, "not found on this host")
                 ? "check the directory; if the name is gone, replace or remove it, and run 'wafer policy "
                   "reload'"
                 : "correct the policy files, then run 'wafer policy reload'",
             "%s", text);
    }
}

Wafer__Doctor *doctor_examine(const struct doctor_place *place)
{
    struct doctor doctor = doctor_new(place);
    struct store_check state = { .holder = 0 };

    open_vault(&doctor);
    check_state(&doctor, &state);
    check_floor(&doctor);
    check_gap(&doctor);
    check_key(&doctor);
    check_certificates(&doctor);
    check_store(&doctor);
    if (!check_standby(&doctor))
        check_socket(&doctor, &state);
    check_programs(&doctor);
    check_policies(&doctor, place->warnings);
    check_limits(&doctor, state.holder);
    wafer__doctor__free_unpacked(doctor.self_check, NULL);
    vault_close(doctor.vault);
    return doctor.ret;
}

/* ---- a clock in doubt ---- */

/* Leave a file for the controller. Returns 0 once it has taken it. */
static int offer_confirmation(const struct doctor_place *place, struct diag *diag)
{
    owned(free) char *path = text_format("%s/" CLOCK_CONFIRMED_NAME, place->state_dir);

    if (mknod(path, S_IFREG | 0600, 0) < 0 && errno != EEXIST)
        return diag_fail(diag, -errno, "cannot create %s: %m", path);
    for (int waited_ms = 0; waited_ms < CONFIRM_MS && access(path, F_OK) == 0; waited_ms += 100)
        usleep(100000);
    return unlink(path) < 0
               ? 0
               : diag_fail(diag, -ETIMEDOUT, "no controller on this host took the confirmation");
}

Wafer__Doctor *doctor_confirm_clock(const struct doctor_place *place)
{
    struct doctor doctor = doctor_new(place);
    struct store_check state;
    struct diag diag;

    if (store_check(place->state_dir, NULL, NULL, &state, &diag) < 0)
        find(&doctor, "clock", FAIL, "run as the controller's user, or as root", "%s", diag.text);
    else if (!state.doubted_us && !state.jumped_us)
        find(&doctor, "clock", OK, NULL, "the clock is not in doubt; nothing was changed");
    else if (offer_confirmation(place, &diag) < 0)
        find(&doctor, "clock", FAIL, "run this on the leader, while its journal is writable", "%s",
             diag.text);
    else if (!state.doubted_us)
        find(&doctor, "clock", OK, NULL, "the jumps of the clock now count as elapsed time");
    else
        find(&doctor, "clock", OK, NULL,
             "cluster time moves %s by %lld s to the system clock, and retention continues",
             state.doubted_us > 0 ? "forward" : "back", llabs(state.doubted_us) / SECOND_US);
    return doctor.ret;
}

/* ---- a journal that ends early ---- */

Wafer__Doctor *doctor_accept_loss(const struct doctor_place *place)
{
    struct doctor doctor = doctor_new(place);
    struct store_check state;
    struct diag diag;

    open_vault(&doctor);
    uint64_t vault_job = last_vault_job(&doctor);
    vault_close(doctor.vault);
    int r = store_check(place->state_dir, NULL, NULL, &state, &diag);
    if (r >= 0 && !has_loss(&state, vault_job)) {
        find(&doctor, "journal", OK, NULL, "no records are missing; nothing was changed");
        return doctor.ret;
    }
    if (r >= 0 || r == -EBADMSG)
        r = store_accept_loss(place->state_dir, realtime_us(), &diag);
    if (r >= 0)
        r = store_check(place->state_dir, NULL, NULL, &state, &diag);
    if (r < 0) {
        find(&doctor, "journal", FAIL, NULL, "%s", diag.text);
        return doctor.ret;
    }
    if (has_loss(&state, vault_job))
        find(&doctor, "journal", WARN, NULL, "%s", state.loss.text);
    if (state.last_sequence)
        find(&doctor, "journal", OK, NULL,
             "the controller will continue after record %" PRIu64 " and will not reuse job IDs",
             state.last_sequence);
    else
        find(&doctor, "journal", OK, NULL,
             "the controller will start without jobs and will not reuse job IDs");
    return doctor.ret;
}

/* ---- a copy ---- */

struct listing {
    FILE *file;
    uint64_t count;
};

static void list_manifest(void *userdata, const Wafer__CheckpointState *checkpoint)
{
    struct listing *listing = userdata;
    char hex[DIGEST_HEX_SIZE] = "-";
    struct digest digest;

    if (checkpoint->manifest_digest.len == DIGEST_BYTES) {
        memcpy(digest.bytes, checkpoint->manifest_digest.data, DIGEST_BYTES);
        digest_hex(&digest, hex);
    }
    fprintf(listing->file, "ckpt/%" PRIu64 "/%012" PRIu64 ".%" PRIu64 ".%" PRIu64 "/manifest\t%s\n",
            checkpoint->job, checkpoint->step, checkpoint->fence->term, checkpoint->fence->epoch,
            hex);
    listing->count++;
}

/* List what the copy needs of the vault, as paths below it. This is the last file of a backup, so
 * the whole directory is then synced. */
static int write_manifests(const char *to, uint64_t *ret_count, struct diag *diag)
{
    owned(free) char *path = text_format("%s/manifests.tsv", to);
    struct listing listing = { .file = fopen(path, "wxe") };

    if (!listing.file)
        return diag_fail(diag, -errno, "%s cannot be created: %s", path, strerror(errno));
    int r = store_each_checkpoint(to, list_manifest, &listing, diag);
    bool written = fflush(listing.file) == 0 && fsync(fileno(listing.file)) == 0 &&
                   durable_sync_tree(AT_FDCWD, to) == 0;
    int error = errno;
    fclose(listing.file);
    if (r >= 0 && !written)
        r = diag_fail(diag, -error, "%s cannot be written: %s", path, strerror(error));
    *ret_count = listing.count;
    return r;
}

static void back_up_key(struct doctor *doctor, const char *to)
{
    owned(free) char *copy = text_format("%s/" KEYRING_NAME, to);
    owned(keyring_wipe) struct keyring ring = { .count = 0 };
    const char *path = doctor->place->key_path;
    struct diag diag;

    if (!keyring_exists(path))
        find(doctor, "backup", WARN, NULL,
             "the backup has no master key, because %s does not exist", path);
    else if (keyring_read(path, &ring, &diag) < 0 || keyring_write(copy, &ring, NULL, &diag) < 0)
        find(doctor, "backup", FAIL, "make another backup", "%s", diag.text);
    else
        find(doctor, "backup", OK, NULL,
             "%s is the master key; store it apart from copies of the vault", copy);
}

Wafer__Doctor *doctor_backup(const struct doctor_place *place, const char *to)
{
    struct doctor doctor = doctor_new(place);
    struct store_check state;
    struct diag diag;
    uint64_t count = 0;

    umask(077);
    if (store_backup(place->state_dir, to, realtime_us(), &state, &diag) < 0) {
        find(&doctor, "backup", FAIL, "no backup was made", "%s", diag.text);
        return doctor.ret;
    }
    find(&doctor, "backup", OK, NULL,
         "%s/state.db contains the state up to record %" PRIu64 "; its hash chain is intact", to,
         state.last_sequence);
    back_up_key(&doctor, to);
    owned(free) char *shared = place->settings && place->settings->site->standby
                                   ? standby_path(place->settings, "")
                                   : NULL;
    if (store_note_backup(shared ? shared : place->state_dir, to, realtime_us(), &diag) < 0)
        find(&doctor, "backup", WARN, "erasure certificates will not list this backup", "%s",
             diag.text);
    if (site_files_back_up(place, to, &diag) < 0 || write_manifests(to, &count, &diag) < 0)
        find(&doctor, "backup", FAIL, "make another backup", "%s", diag.text);
    else
        find(&doctor, "backup", OK, NULL,
             "%s/manifests.tsv lists the %" PRIu64
             " manifests that the backup needs from the vault",
             to, count);
    return doctor.ret;
}

Wafer__Doctor *doctor_restore(const struct doctor_place *place, const char *from)
{
    struct doctor doctor = doctor_new(place);
    struct diag diag;

    umask(077);
    if (site_files_restore(place, from, &diag) < 0)
        find(&doctor, "restore", FAIL, NULL, "%s", diag.text);
    else
        find(&doctor, "restore", OK, NULL, "%s is restored to %s; start the controller, and create new tokens, because it revokes all earlier ones; the jobs that were active in the backup will run again", from,
             place->state_dir);
    return doctor.ret;
}
