#include "config/settings.h"

#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <stdckdint.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "batch/gres.h"
#include "batch/pool_options.h"
#include "config.h"
#include "config/http_settings.h"
#include "config/mlflow_settings.h"
#include "config/policy_files.h"
#include "config/standby_settings.h"
#include "config/store_settings.h"
#include "config/webhook_settings.h"
#include "io/system.h"
#include "model/job_name.h"
#include "model/limits.h"
#include "model/message.h"
#include "model/personal.h"
#include "net/address.h"
#include "plan/cpu_platform.h"
#include "plan/machine.h"

#define PROGRAM_LEASE_US (5 * MINUTE_US)

#define LEASE_US       (15 * SECOND_US)
#define LEASE_LEAST_US (1 * SECOND_US)
#define LEASE_MOST_US  (10 * MINUTE_US)
#define SNAPSHOT_EVERY 100000
#define SNAPSHOT_LEAST 1000
#define POOLS_MAX      64

/* ---- platforms ---- */

static bool is_file_name(const char *name)
{
    return *name && *name != '.' && !strchr(name, '/') && strlen(name) <= LIMIT_NAME_BYTES;
}

static int is_yaml(const struct dirent *entry)
{
    const char *dot = strrchr(entry->d_name, '.');

    return entry->d_name[0] != '.' && dot && keyword_in(dot + 1, "yaml yml json");
}

/* A file of the same name replaces the built-in platform. */
static bool is_built_in(const char *dir, const char *name)
{
    owned(free) char *path = text_format("%s/%s.yaml", dir, name);

    return strcmp(name, CPU_PLATFORM) == 0 && access(path, F_OK) < 0;
}

/* Add the platforms of `dir` to `names`, unless `name` is exactly one of them. */
static void list_other_platforms(const char *dir, const char *name, struct strings *names)
{
    owned(free) char *path = text_format("%s/%s.yaml", dir, name);
    owned(free) struct dirent **entries = NULL;
    int count = access(path, F_OK) < 0 && errno == ENOENT && !is_built_in(dir, name)
                    ? scandir(dir, &entries, is_yaml, alphasort)
                    : 0;

    for (int i = 0; i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        const char *dot = strrchr(entry->d_name, '.');
        if (strcmp(dot, ".yaml") == 0)
            strings_add(names, text_copy_length(entry->d_name, (size_t)(dot - entry->d_name)));
    }
}

/* If `dir` has platforms but not this one, list them. read_platform() reports all other errors. */
static void check_platform(struct findings *findings, const char *field, const char *dir,
                           const char *name)
{
    owned(strings_done) struct strings names = { .count = 0 };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    list_other_platforms(dir, name, &names);
    for (size_t i = 0; i < names.count; i++)
        buffer_format(&list, "%s%s", i ? ", " : "", names.items[i]);
    if (names.count)
        findings_add(findings, field, "%s/%s.yaml does not exist; the platforms are %.*s", dir, name,
                     (int)list.length, (const char *)buffer_data(&list));
}

/* The platform that `name` stands for, as h100 does for h100x8; or else `name`. The caller frees. */
static char *expand_platform(const char *dir, const char *name)
{
    owned(strings_done) struct strings names = { .count = 0 };

    list_other_platforms(dir, name, &names);
    size_t found = keyword_find(name, names.items, names.count);
    return text_copy(found < names.count ? names.items[found] : name);
}

/* `currency`: of the other pools; NULL: it is the first. */
static Wafer__Platform *read_platform(const char *dir, const char *name, const char *currency,
                                      struct buffer *errors)
{
    owned(free) char *path = text_format("%s/%s.yaml", dir, name);
    owned(findings_done) struct findings findings = { .file = path, .lines = errors };
    ProtobufCMessage *message = NULL;

    if (findings_read(&findings, &wafer__platform__descriptor, false, &message) < 0)
        return NULL;
    Wafer__Platform *platform = (Wafer__Platform *)message;
    findings_check_kind(&findings, platform->apiversion, platform->kind, "Platform");
    if (strcmp(platform->name, name) != 0)
        findings_add(&findings, "name", "\"%s\" must match the file name, %s", platform->name,
                     name);
    machine_check(&(struct bind_report){ findings.places, &findings.errors }, platform);
    /* Jobs move between pools, and what they cost is one sum. */
    if (currency && strcmp(platform->price_per_hour->currency, currency) != 0)
        findings_add(&findings, "price_per_hour",
                     "the currency is %s, but other pools use %s; use one currency",
                     platform->price_per_hour->currency, currency);
    return platform;
}

/* price_micro becomes the price of a job that has one system and requests nothing else. */
static void set_pool_price(const struct settings *settings, struct core_pool *pool,
                           const Wafer__Price *price, struct buffer *errors)
{
    const Wafer__Platform *figures = pool->figures;
    bool is_gpu = figures && figures->target == WAFER__PLATFORM__TARGET__gpu;
    uint32_t devices = is_gpu ? figures->hardware ? figures->hardware->devices : 1 : 0;
    const struct {
        enum resource resource;
        const Wafer__Money *money;
        int64_t of_one_system;
    } rows[] = {
        { RESOURCE_SYSTEMS, price->systems, 1 },
        { RESOURCE_NODES, price->nodes, 1 },
        { RESOURCE_GPUS, price->gpus, pool->gpus ?: devices },
        { RESOURCE_CPUS, price->cpus, figures && figures->target == WAFER__PLATFORM__TARGET__cpu },
        { RESOURCE_MEMORY, price->memory, 0 },
    };

    pool->price_micro = 0;
    for (size_t i = 0; i < ELEMENTS(rows); i++) {
        const Wafer__Money *money = rows[i].money;
        int64_t micro;
        if (!money)
            continue;
        if (strcmp(money->currency, pool->currency) != 0 || money->micro < 0 ||
            ckd_mul(&micro, money->micro, rows[i].of_one_system)) {
            buffer_format(errors, "%s: pool %s: price_per_hour must be 0 or more, in %s like its platform\n",
                          settings->path, pool->name, pool->currency);
            return;
        }
        pool->prices[rows[i].resource] = money->micro;
        pool->has_prices |= rows[i].resource != RESOURCE_SYSTEMS;
        pool->price_micro = micro > pool->price_micro ? micro : pool->price_micro;
    }
}

static void add_pool(struct settings *settings, const char *name, const char *platform_name,
                     unsigned classes, struct buffer *errors)
{
    size_t i = settings->pool_count;
    const char *currency = NULL;

    for (size_t other = 0; other < i; other++)
        if (settings->platforms[other]->target != WAFER__PLATFORM__TARGET__cpu)
            currency = settings->pools[other].currency;
    Wafer__Platform *platform =
        is_built_in(settings->platforms_dir, platform_name)
            ? cpu_platform_new(currency ? currency : "EUR")
            : read_platform(settings->platforms_dir, platform_name, currency, errors);

    if (!platform)
        return;
    settings->pools = memory_resize(settings->pools, i + 1, sizeof(*settings->pools));
    settings->platforms = memory_resize(settings->platforms, i + 1, sizeof(*settings->platforms));
    settings->platforms[i] = platform;
    settings->pools[i] = (struct core_pool){ .name = name,
                                             .platform = platform_name,
                                             .price_micro = platform->price_per_hour->micro,
                                             .currency = platform->price_per_hour->currency,
                                             .classes = classes,
                                             .figures = platform,
                                             .mtbf_us = platform->faults->mtbf->us };
    settings->pool_count++;
    for (size_t other = 0; !currency && other < i; other++) /* pools of CPUs came first */
        settings->pools[other].currency = settings->pools[i].currency;
}

/* Without a word, what is confidential or more goes to no pool. */
static unsigned classes_of(const Wafer__Pool *pool)
{
    unsigned classes = 0;

    for (size_t i = 0; i < pool->n_classes; i++)
        classes |= 1u << pool->classes[i];
    return pool->n_classes
               ? classes
               : 1u << WAFER__LABEL__LEVEL__public | 1u << WAFER__LABEL__LEVEL__internal;
}

/* ---- policies ---- */

/* A misnamed file is only reported: reading it would change a running site's policy on upgrade. */
static void warn_of_unread(const char *dir, const char *site_path, struct buffer *warnings)
{
    owned(free) struct dirent **entries = NULL;
    int count = scandir(dir, &entries, is_yaml, alphasort);

    if (count < 0)
        buffer_format(warnings, "cannot list policies_dir %s: %s\n", dir, strerror(errno));
    for (int i = 0; i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        const struct policy_file *file = policy_files;
        while (file->name && strcmp(file->name, entry->d_name) != 0)
            file++;
        if (file->name || strcmp(entry->d_name, basename(site_path)) == 0)
            continue;
        owned(free) char *name = utf8_escape(entry->d_name, strlen(entry->d_name));
        buffer_format(warnings, "%s/%s is ignored; a policy file must be named", dir, name);
        for (file = policy_files; file->name; file++)
            buffer_format(warnings, "%s %s",
                          file == policy_files ? ""
                          : file[1].name       ? ","
                                               : " or",
                          file->name);
        buffer_append_text(warnings, "\n");
    }
}

static void read_policies(struct settings *settings, const char *dir, struct buffer *errors,
                          const struct leniency *leniency)
{
    owned(buffer_done) struct buffer warnings = BUFFER_EMPTY;

    warn_of_unread(dir, settings->path, &warnings);
    for (const struct policy_file *file = policy_files; file->name; file++) {
        owned(free) char *path = text_format("%s/%s", dir, file->name);
        owned(findings_done) struct findings findings = {
            .file = path, .lines = errors, .leniency = leniency, .warnings = &warnings
        };
        bool may_be_missing = leniency && leniency->is_simulation;
        if (!may_be_missing || access(path, F_OK) == 0 || errno != ENOENT)
            file->read(settings, &findings);
    }
    settings->warnings = buffer_text(&warnings);
}

struct settings *settings_read_policies(const char *dir, struct buffer *errors)
{
    struct settings *settings = NEW(struct settings);

    settings->path = text_copy("waferd.yaml");
    policy_files_init(settings);
    read_policies(settings, dir, errors, NULL);
    return settings;
}

/* ---- the site ---- */

static void check_path(struct findings *findings, const char *field, const char *path)
{
    if (*path != '/')
        findings_add(findings, field, "\"%s\" is not an absolute path", path);
}

static void check_socket(struct findings *findings, const char *field, const char *path)
{
    struct sockaddr_un address;
    struct diag diag;

    check_path(findings, field, path);
    if (address_unix(path, &address, &diag) < 0)
        findings_add(findings, field, "%s", diag.text);
}

static void check_slurm_transport(struct findings *findings, const char *field,
                                  const Wafer__SlurmPool *slurm)
{
    if (slurm->url && strncmp(slurm->url, "http://", 7) != 0 &&
        strncmp(slurm->url, "https://", 8) != 0)
        findings_add(findings, field, "url must start with http:// or https://");
    if (!slurm->url != !slurm->token)
        findings_add(findings, field, "url and token must be used together");
    if (slurm->url && (slurm->ssh || slurm->n_sbatch_options || slurm->agent_dir))
        findings_add(findings, field, "ssh, sbatch_options and agent_dir cannot be used with url");
    if (!slurm->ssh && (slurm->n_ssh_options || slurm->relay_host || slurm->max_outage))
        findings_add(findings, field, "ssh_options, relay_host and max_outage need ssh");
    if (slurm->ssh && slurm->agent && !slurm->controller)
        findings_add(
            findings, field,
            "with ssh, agent needs controller, because the relay is part of the copied agent");
    if (slurm->agent_dir && (!*slurm->agent_dir || strpbrk(slurm->agent_dir, ":;\n")))
        findings_add(findings, field, "agent_dir must be a path without ':', ';' or a line break");
    if (slurm->max_time && slurm->max_time->us < MINUTE_US)
        findings_add(findings, field, "max_time must be at least 1m");
}

/* A name that this host does not know stands for nobody, so a deleted user stops no controller. */
static void set_pool_users(struct core_pool *pool, const Wafer__SlurmPool *slurm)
{
    if (!slurm || (slurm->url && !slurm->n_users))
        return;
    pool->user_count = slurm->n_users ? slurm->n_users : 1;
    pool->users = memory_new(pool->user_count * sizeof(*pool->users));
    pool->users[0] = getuid();
    for (size_t i = 0; i < slurm->n_users; i++) {
        const struct passwd *user = getpwnam(slurm->users[i]);
        pool->users[i] = user ? user->pw_uid : UINT32_MAX;
    }
}

static void check_slurm(struct findings *findings, const Wafer__Site *site, size_t index)
{
    const Wafer__Pool *pool = site->pools[index];
    const Wafer__SlurmPool *slurm = pool->slurm;
    owned(free) char *field = text_format("pools[%zu].%s", index, slurm ? "slurm" : "backend");

    if ((pool->backend == WAFER__POOL_BACKEND__slurm) != (slurm != NULL))
        findings_add(findings, field,
                     "`backend: slurm` and the `slurm` section must be used together");
    if (!slurm)
        return;
    check_slurm_transport(findings, field, slurm);
    if (slurm->nodes < 1 || slurm->nodes > 256)
        findings_add(findings, field, "nodes must be from 1 to 256");
    if (slurm->has_cpus && (slurm->cpus < 1 || slurm->cpus > 65533))
        findings_add(findings, field, "cpus must be from 1 to 65533");
    if (strlen(pool->name) > 55)
        findings_add(findings, field, "the name of a Slurm pool must have at most 55 characters");
    if (!site->remote)
        findings_add(findings, field,
                     "the site needs `remote`, because the nodes connect over TCP");
    else if (!slurm->controller && !slurm->ssh &&
             (strncmp(site->remote->listen, "0.0.0.0:", 8) == 0 ||
              strncmp(site->remote->listen, "[::]:", 5) == 0))
        findings_add(findings, field,
                     "set controller to the HOST:PORT at which the nodes reach waferd");
}

static void check_pools(struct findings *findings, const Wafer__Site *site)
{
    if (site->n_pools == 0)
        findings_add(findings, "pools",
                     "requires at least one entry, such as {name: wafer, platform: cs3}");
    if (site->n_pools > POOLS_MAX)
        findings_add(findings, "pools", "must have at most %d entries", POOLS_MAX);
    for (size_t i = 0; i < site->n_pools; i++) {
        owned(free) char *name = text_format("pools[%zu].name", i);
        owned(free) char *platform = text_format("pools[%zu].platform", i);
        check_slurm(findings, site, i);
        if (!job_name_is_valid(site->pools[i]->name)) /* job files name it */
            findings_add(findings, name, "\"%s\" is not a valid name", site->pools[i]->name);
        if (!is_file_name(site->pools[i]->platform))
            findings_add(findings, platform, "\"%s\" is not a valid name",
                         site->pools[i]->platform);
        else
            check_platform(findings, platform, site->platforms_dir, site->pools[i]->platform);
        for (size_t j = 0; j < i; j++)
            if (strcmp(site->pools[i]->name, site->pools[j]->name) == 0)
                findings_add(findings, name, "pool \"%s\" is defined twice", site->pools[i]->name);
    }
}

static void check_ssh_hosts(struct findings *findings, const Wafer__Site *site)
{
    if (site->n_ssh_hosts && (!site->remote || !site->single_user))
        findings_add(findings, "ssh_hosts", "needs `remote` and `single_user: true`");
    for (size_t i = 0; i < site->n_ssh_hosts; i++) {
        const Wafer__SshHost *host = site->ssh_hosts[i];
        owned(free) char *field = text_format("ssh_hosts[%zu]", i);
        if (!job_name_is_valid(host->name) || strcmp(host->name, LOCAL_HOST) == 0)
            findings_add(findings, field, "\"%s\" is not a valid name", host->name);
        if (!host->n_agent_options)
            findings_add(findings, field, "agent_options needs at least one --pool");
        if (host->agent_dir && (!*host->agent_dir || strpbrk(host->agent_dir, ":;\n")))
            findings_add(findings, field,
                         "agent_dir must be a path without ':', ';' or a line break");
        for (size_t j = 0; j < i; j++)
            if (strcmp(host->name, site->ssh_hosts[j]->name) == 0)
                findings_add(findings, field, "host \"%s\" is defined twice", host->name);
    }
}

static void check_site(struct findings *findings, const Wafer__Site *site)
{
    struct diag diag;

    findings_check_kind(findings, site->apiversion, site->kind, "Site");
    check_path(findings, "state_dir", site->state_dir);
    check_path(findings, "vault_dir", site->vault_dir);
    check_path(findings, "platforms_dir", site->platforms_dir);
    if (site->policies_dir)
        check_path(findings, "policies_dir", site->policies_dir);
    check_socket(findings, "socket", site->socket);
    check_socket(findings, "agent_socket", site->agent_socket);
    if (strcmp(site->socket, site->agent_socket) == 0)
        findings_add(findings, "agent_socket", "must differ from socket");
    check_pools(findings, site);
    check_ssh_hosts(findings, site);
    if (site->http && http_settings_check(site->http, &diag) < 0)
        findings_add(findings, "http", "%s", diag.text);
    if (site->gateway && gateway_settings_check(site->gateway, &diag) < 0)
        findings_add(findings, "gateway", "%s", diag.text);
    if (site->has_speed && (site->speed < 1 || site->speed > CLOCK_SPEED_MAX))
        findings_add(findings, "speed", "%u is out of range; use 1 to %d", site->speed,
                     CLOCK_SPEED_MAX);
    if (site->lease && (site->lease->us < LEASE_LEAST_US || site->lease->us > LEASE_MOST_US))
        findings_add(findings, "lease", "must be between 1s and 10m");
    if (site->program_lease && site->program_lease->us > DAY_US)
        findings_add(findings, "program_lease", "must be at most 1d");
    if (site->has_snapshot_every && site->snapshot_every < SNAPSHOT_LEAST)
        findings_add(findings, "snapshot_every", "must be at least %d records", SNAPSHOT_LEAST);
}

static char *installed_platforms(void)
{
    return installed_path("policies/platforms", "../share/waferd/platforms", PKGDATADIR "/platforms");
}

/* A simulation reads no secret and uses none of these paths, so its file may omit them. */
static const char *const simulated_paths[] = { "state_dir=/unused/state", "vault_dir=/unused/vault",
                                               "socket=/unused/waferd.sock",
                                               "agent_socket=/unused/agent.sock", NULL };

static int read_site(const char *path, bool is_simulation, struct settings *settings,
                     struct buffer *errors)
{
    owned(findings_done) struct findings findings = {
        .file = path, .lines = errors, .sets = is_simulation ? simulated_paths : NULL
    };
    ProtobufCMessage *message = NULL;

    if (findings_read(&findings, &wafer__site__descriptor, false, &message) < 0)
        return -EINVAL;
    settings->site = (Wafer__Site *)message;
    if (!settings->site->platforms_dir)
        settings->site->platforms_dir = installed_platforms();
    check_site(&findings, settings->site);
    webhook_settings_check(&findings, settings->site);
    standby_settings_check(&findings, settings->site);
    store_settings_check(&findings, settings->site);
    mlflow_settings_check(&findings, settings->site->mlflow);
    if (!is_simulation && findings.errors.count == 0)
        webhook_settings_read(settings, &findings);
    return findings.errors.count ? -EINVAL : 0;
}

struct settings *settings_free(struct settings *settings)
{
    if (!settings)
        return NULL;
    for (size_t i = 0; i < settings->pool_count; i++)
        wafer__platform__free_unpacked(settings->platforms[i], NULL);
    free(settings->platforms);
    for (size_t i = 0; i < settings->pool_count; i++)
        free(settings->pools[i].users);
    free(settings->pools);
    webhook_settings_free(settings);
    wafer__mlflow__free_unpacked(settings->mlflow, NULL);
    wafer__site__free_unpacked(settings->site, NULL);
    for (const struct policy_file *file = policy_files; file->name; file++)
        file->free(settings);
    free(settings->path);
    free(settings->warnings);
    free(settings->state_dir);
    free(settings->vault_dir);
    free(settings->socket);
    free(settings->agent_socket);
    free(settings->platforms_dir);
    free(settings);
    return NULL;
}

/* Set everything that follows from `settings->site`, and read the files that it names. */
static void take_site(struct settings *settings, const char *path, struct buffer *errors,
                      const struct leniency *leniency)
{
    const Wafer__Site *site = settings->site;

    settings->path = text_copy(path);
    settings->single_user = site->single_user;
    settings->state_dir = text_copy(site->state_dir);
    settings->vault_dir = text_copy(site->vault_dir);
    settings->socket = text_copy(site->socket);
    settings->agent_socket = text_copy(site->agent_socket);
    settings->platforms_dir = text_copy(site->platforms_dir);
    settings->speed = site->has_speed ? site->speed : 1;
    settings->lease_us = site->lease ? site->lease->us : LEASE_US;
    settings->program_lease_us = site->program_lease ? site->program_lease->us : PROGRAM_LEASE_US;
    settings->snapshot_every = site->has_snapshot_every ? site->snapshot_every : SNAPSHOT_EVERY;
    for (size_t i = 0; i < site->n_pools; i++)
        add_pool(settings, site->pools[i]->name, site->pools[i]->platform,
                 classes_of(site->pools[i]), errors);
    for (size_t i = 0; i < settings->pool_count; i++) {
        settings->pools[i].is_slurm = site->pools[i]->slurm != NULL;
        settings->pools[i].is_native = site_pool_is_native(site, site->pools[i]);
        const Wafer__SlurmPool *slurm = site->pools[i]->slurm;
        settings->pools[i].sets_lost_contact = slurm && slurm->has_on_lost_contact;
        settings->pools[i].programs_continue =
            slurm && slurm->on_lost_contact == WAFER__PROGRAM__LOST_CONTACT__continue;
        if (site->pools[i]->slurm) {
            settings->pools[i].gpus = slurm_gres_gpus(site->pools[i]->slurm->gres);
            settings->pools[i].account = slurm_pool_option(site->pools[i]->slurm, POOL_ACCOUNT);
            settings->pools[i].qos = slurm_pool_option(site->pools[i]->slurm, POOL_QOS);
        }
        set_pool_users(&settings->pools[i], site->pools[i]->slurm);
        settings->pools[i].is_hardware = site->pools[i]->hardware;
        settings->pools[i].on_request = site->pools[i]->on_request;
        if (site->pools[i]->per_gpu) {
            machine_keep_one_device(settings->platforms[i]);
            settings->pools[i].price_micro = site->single_user ? 0 : settings->platforms[i]->price_per_hour->micro;
        }
        if (site->pools[i]->price_per_hour)
            set_pool_price(settings, &settings->pools[i], site->pools[i]->price_per_hour, errors);
    }
    policy_files_init(settings);
    if (site->policies_dir)
        read_policies(settings, site->policies_dir, errors, leniency);
    if (!errors->length)
        store_settings_check_zone(settings, errors);
}

/* An agent reads a pool's `faults` only from the file of its --site. */
static void warn_of_ignored_faults(struct settings *settings)
{
    const Wafer__Site *site = settings->site;

    for (size_t i = 0; i < site->n_agent_options; i++)
        if (strncmp(site->agent_options[i], "--site", strlen("--site")) == 0)
            return;
    for (size_t i = 0; site->n_agent_options && i < site->n_pools; i++) {
        if (!site->pools[i]->faults)
            continue;
        owned(free) char *earlier = settings->warnings;
        settings->warnings = text_format(
            "%s%s: the local agent ignores the faults of pool %s; add --site=%s to agent_options\n",
            earlier ?: "", settings->path, site->pools[i]->name, settings->path);
    }
}

int settings_read(const char *path, struct settings **ret, struct buffer *errors,
                  const struct leniency *leniency)
{
    owned(settings_free) struct settings *settings = NEW(struct settings);
    int r = read_site(path, false, settings, errors);

    if (r < 0)
        return r;
    take_site(settings, path, errors, leniency);
    warn_of_ignored_faults(settings);
    if (settings->site->mlflow && !errors->length)
        mlflow_settings_set(settings, settings->site->mlflow, errors);
    if (errors->length > 0)
        return -EINVAL;
    *ret = TAKE(settings);
    return 0;
}

int settings_dev(const struct options *options, const char *platforms_dir, struct settings **ret,
                 struct buffer *errors)
{
    owned(settings_free) struct settings *settings = NEW(struct settings);
    const char *dir = options->dev_dir;

    settings->dev = settings->single_user = true;
    settings->state_dir = text_copy(dir);
    settings->vault_dir = text_format("%s/vault", dir);
    settings->socket = text_format("%s/waferd.sock", dir);
    settings->agent_socket = text_format("%s/agent.sock", dir);
    settings->platforms_dir = text_copy(platforms_dir);
    settings->speed = options->speed;
    settings->slows_for_programs = !options->has_speed;
    settings->lease_us = LEASE_US;
    settings->program_lease_us = PROGRAM_LEASE_US;
    settings->snapshot_every = SNAPSHOT_EVERY;
    policy_files_init(settings);
    for (size_t i = 0; i < options->pool_count; i++)
        add_pool(settings, options->pools[i].name, options->pools[i].platform, 0, errors);
    if (options->mlflow_url)
        mlflow_settings_dev(settings, options->mlflow_url, errors);
    if (errors->length > 0)
        return -EINVAL;
    *ret = TAKE(settings);
    return 0;
}

bool settings_are_personal(const struct settings *settings)
{
    return settings->site && settings->single_user;
}

/* Two heartbeats are missing by then, and the lease goes on. */
static int64_t silence_us(int64_t lease_us)
{
    int64_t span_us = lease_us / 3 * 2;

    return span_us < SILENCE_MOST_US ? span_us : SILENCE_MOST_US;
}

struct core_config settings_core_config(const struct settings *settings)
{
    return (struct core_config){
        .pools = settings->pools,
        .pool_count = settings->pool_count,
        .speed = settings->speed,
        .slows_for_programs = settings->slows_for_programs,
        .has_only_own_host = settings->site && settings->site->single_user &&
                             settings->site->n_agent_options && !settings->site->remote,
        .lease_us = settings->lease_us,
        .program_lease_us = settings->program_lease_us,
        .programs_continue = settings->site && settings->site->on_lost_contact ==
                                                   WAFER__PROGRAM__LOST_CONTACT__continue,
        .has_added_hosts = settings->site && settings->site->n_ssh_hosts &&
                           !(settings->site->has_on_lost_contact &&
                             settings->site->on_lost_contact == WAFER__PROGRAM__LOST_CONTACT__stop),
        /* An agent counts its lease from before we heard from it, so that it has always run out
         * first; this is for clocks that run at unlike speeds, and for stopping. */
        .lease_margin_us = settings->lease_us / 2,
        .silence_us = silence_us(settings->lease_us),
        .operator_uid = geteuid(),
        .version = PACKAGE_VERSION,
        .schedule = settings->schedule,
        .preempt = settings->preempt,
        .is_personal = settings->site && settings->single_user,
        .store_zone = store_settings_zone(settings),
        .mlflow_zone = settings->mlflow ? settings->mlflow->zone : NULL,
        .requires_quality_target = settings->site && settings->site->mlflow &&
                                   settings->site->mlflow->require_quality_target,
        .webhooks = settings->webhooks,
        .webhook_count = settings->webhook_count,
        .notify_allow = settings->notify_allow,
        .notify_allow_count = settings->notify_allow_count,
        .mail = settings->mail,
    };
}

/* ---- a simulated site ---- */

int settings_read_site(const char *path, Wafer__Site **ret, struct buffer *errors)
{
    owned(settings_free) struct settings *settings = NEW(struct settings);
    int r = read_site(path, true, settings, errors);

    if (r == 0)
        *ret = TAKE(settings->site);
    return r;
}

/* A pool with another platform loses the price and the size of a system that the file gives it. */
static void change_pool(Wafer__Site *site, const struct options_pool *change, struct buffer *errors)
{
    owned(findings_done) struct findings findings = { .file = "--pool", .lines = errors };
    char *platform = expand_platform(site->platforms_dir, change->platform);
    size_t i = 0;

    check_platform(&findings, NULL, site->platforms_dir, platform);
    while (i < site->n_pools && strcmp(site->pools[i]->name, change->name) != 0)
        i++;
    if (i == site->n_pools) {
        MESSAGE_APPEND(site, pools, message_create(&wafer__pool__descriptor));
        site->pools[i]->name = text_copy(change->name);
    } else if (strcmp(site->pools[i]->platform, platform) != 0) {
        wafer__price__free_unpacked(TAKE(site->pools[i]->price_per_hour), NULL);
        UNSET(site->pools[i], per_gpu);
    }
    free(site->pools[i]->platform);
    site->pools[i]->platform = platform;
}

static void make_simulated(struct settings *settings, bool accepts_all_classes)
{
    for (struct core_pool *pool = settings->pools; pool < settings->pools + settings->pool_count; pool++) {
        pool->is_slurm = pool->is_native = false;
        pool->classes = accepts_all_classes ? 0 : pool->classes;
        pool->user_count = 0;
        free(TAKE(pool->users));
    }
    settings->speed = 1;
    settings->site->single_user = false; /* each pool gets a host of its own */
    wafer__roles__free_unpacked(TAKE(settings->roles), NULL);
    wafer__approvals__free_unpacked(TAKE(settings->approvals), NULL);
}

int settings_for_simulation(const struct settings_changes *changes, struct settings **ret,
                            struct buffer *errors)
{
    const struct leniency leniency = { .is_start = true, .is_simulation = true, .recorded = changes->users };
    owned(settings_free) struct settings *settings = NEW(struct settings);

    if (!changes->site) {
        settings->site = message_create(&wafer__site__descriptor);
        settings->site->platforms_dir = installed_platforms();
    } else if (read_site(changes->site, true, settings, errors) < 0) {
        return -EINVAL;
    }
    for (size_t i = 0; i < changes->pool_count; i++)
        change_pool(settings->site, &changes->pools[i], errors);
    if (changes->policies_dir) {
        free(settings->site->policies_dir);
        settings->site->policies_dir = text_copy(changes->policies_dir);
    }
    if (!errors->length)
        take_site(settings, changes->site ?: "waferd.yaml", errors, &leniency);
    if (errors->length)
        return -EINVAL;
    make_simulated(settings, !changes->site);
    *ret = TAKE(settings);
    return 0;
}

bool assignments_set_key(const struct strings *assignments, const char *key)
{
    for (size_t i = 0; i < assignments->count; i++) {
        size_t length = strcspn(assignments->items[i], "=");
        if (strncmp(assignments->items[i], key, length) == 0 && strchr(".", key[length]))
            return true;
    }
    return false;
}

static void check_changed_platform(struct findings *findings, const Wafer__Platform *old,
                                   const Wafer__Platform *changed)
{
    const struct bind_report report = { NULL, &findings->errors };
    const Wafer__Money *price = changed->price_per_hour;

    findings_check_kind(findings, changed->apiversion, changed->kind, "Platform");
    if (strcmp(changed->name, old->name) != 0)
        findings_add(findings, "name", "cannot be changed; choose a platform with --pool");
    if (strcmp(price->currency, old->price_per_hour->currency) != 0 || price->micro < 0)
        findings_add(findings, "price_per_hour", "must be 0 or more, in %s",
                     old->price_per_hour->currency);
    machine_check(&report, changed);
    machine_check_phases(&report, changed);
}

int settings_change_platform(struct settings *settings, struct core_pool *pool,
                             const struct strings *assignments, struct buffer *errors)
{
    Wafer__Platform **place = &settings->platforms[pool - settings->pools], *old = *place;
    owned(free) char *subject = text_format("platform %s", old->name);
    owned(findings_done) struct findings findings = { .file = subject, .lines = errors };
    Wafer__Platform *changed = MESSAGE_COPY(old);

    for (size_t i = 0; i < assignments->count; i++)
        bind_set(&changed->base, assignments->items[i], &findings.errors);
    if (!findings.errors.count)
        check_changed_platform(&findings, old, changed);
    if (findings.errors.count) {
        wafer__platform__free_unpacked(changed, NULL);
        return -EINVAL;
    }
    for (size_t i = 0; i < settings->pool_count; i++) /* pools of CPUs borrow it too */
        if (settings->pools[i].currency == old->price_per_hour->currency)
            settings->pools[i].currency = changed->price_per_hour->currency;
    if (assignments_set_key(assignments, "price_per_hour")) {
        pool->price_micro = changed->price_per_hour->micro;
        pool->has_prices = false;
    }
    pool->mtbf_us = changed->faults->mtbf->us;
    pool->figures = *place = changed;
    wafer__platform__free_unpacked(old, NULL);
    return 0;
}
