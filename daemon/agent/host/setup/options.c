#include "host/setup/options.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/number.h"
#include "base/size.h"
#include "gpu/devices.h"
#include "model/fault.h"
#include "model/limits.h"
#include "model/job/program.h"
#include "model/site/agent_options.h"
#include "plan/cpu_platform.h"
#include "remote/tls.h"

enum { FILLER_DEFAULT_BYTES = 64 << 10 };

#define GPUS_MAX 256 /* the count of an "auto" pool until its GPUs are known */
#define CPUS_MAX 1024

const char options_usage[] =
    "Usage: wafer-agent --socket PATH --vault DIR --platforms DIR --pool POOL [--pool POOL]...\n"
    "\n"
    "Provides systems to a controller (waferd) and runs the jobs allocated to them.\n"
    "It is also installed as wafersim.\n"
    "\n"
    "  --socket PATH      the controller's socket for agents; retried indefinitely\n"
    "  --vault DIR        checkpoint and log storage, shared with the controller\n"
    "                     (default: from --site)\n"
    "  --platforms DIR    directory of platform files, which describe each type of system\n"
    "  --pool POOL        NAME=PLATFORM:COUNT[:PREFIX]: COUNT systems of PLATFORM (a file in\n"
    "                     --platforms, without .yaml) in pool NAME, called PREFIX1, PREFIX2, ...\n"
    "                     (default prefix: NAME-); at most 2048 systems in total;\n"
    "                     COUNT \"auto\" is one system for each GPU that nvidia-smi finds,\n"
    "                     or for each CPU with the built-in platform \"cpu\"\n"
    "  --cpus N           CPUs that jobs may request in total (default: all that they may use)\n"
    "  --memory SIZE      memory that jobs may request in total (default: most of the host's)\n"
    "  --gpus LIST        offer only these GPUs in that pool: indices or UUIDs, such as 2,3\n"
    "  --groups GROUPS    POOL=SYSTEMS[:MEMORY[:WORKERS]]: each group of SYSTEMS systems is "
    "behind\n"
    "                     one switch, and shares MEMORY of MemoryX and WORKERS input workers\n"
    "  --host NAME        agent name; keep it across restarts (default: the host name)\n"
    "  --seed N           random seed for the duration of each phase (default 1)\n"
    "  --filler SIZE      padding in each checkpoint shard, such as 0 or 16M (default 64 KiB)\n"
    "  --faults FACTOR    inject random faults at FACTOR times the rate seen in production\n"
    "                     (default 0: never)\n"
    "  --site FILE        controller configuration file; a pool's `faults` overrides --faults;\n"
    "                     with `standby` and without --vault, the agent follows the leader\n"
    "  --linger DURATION  exit after DURATION without a controller (default: never)\n"
    "  --spool DIR        run real programs, and keep their state in DIR (default: run none)\n"
    "  --run-socket PATH  start programs through this socket of systemd, as their owners\n"
    "  --env VARIABLE     TARGET:NAME=VALUE: set a variable for programs on a system or pool\n"
    "  --ports RANGE      FIRST-LAST: ports for MASTER_PORT (default 20000-29399)\n"
    "  --controller ADDR  HOST:PORT of a controller on another host; replaces --socket and "
    "--vault\n"
    "  --controller-key K that controller's public key, as wafer-enroll prints it\n"
    "  --key-file FILE    this host's private key; created if it is missing\n"
    "  --once             exit when the controller refuses or dismisses this agent\n"
    "  --outbox DIR       with --once, leave the job's end there if the controller is away\n"
    "  --inbox DIR, --epoch N\n"
    "                     with --once, start the program from the order in DIR if it is away\n"
    "  --start-wait DURATION, --give-up-file FILE\n"
    "                     with --once, create FILE and exit if a program cannot start because\n"
    "                     the controller has been away for DURATION\n"
    "  --help, --version\n";

/* --- values --- */

static int number_parse(const char *option, const char *text, uint64_t max, uint64_t *ret,
                        struct diag *diag)
{
    char *end;

    errno = 0;
    unsigned long long number = strtoull(text, &end, 10);
    if (!isdigit((unsigned char)text[0]) || *end || errno == ERANGE || number > max)
        return diag_fail(diag, -EINVAL, "%s '%.80s': expected an integer up to %llu", option, text,
                         (unsigned long long)max);
    *ret = number;
    return 0;
}

static int filler_parse(const char *text, int64_t *ret, struct diag *diag)
{
    if (strcmp(text, "0") == 0) {
        *ret = 0;
        return 0;
    }
    int r = size_parse_exact(text, ret, diag);
    if (r == 0 && *ret > INT64_C(1) << 30)
        r = diag_fail(diag, -EINVAL, "'%.80s' is more than 1 GiB", text);
    return r < 0 ? diag_prefix(diag, -EINVAL, "--filler") : 0;
}

/* --- pools --- */

static void pool_done(struct pool_option *pool)
{
    free(pool->name);
    free(pool->platform);
    free(pool->prefix);
}

static int pool_fill(struct pool_option *pool, const char *text, struct diag *diag)
{
    struct pool_definition definition;
    int r = pool_definition_parse(text, LIMIT_SYSTEMS, &definition, diag);

    if (r < 0)
        return r;
    pool->name = text_copy(definition.name);
    pool->platform = text_copy(definition.platform);
    pool->prefix = *definition.prefix ? text_copy(definition.prefix) : text_format("%s-", pool->name);
    pool->is_per_cpu = !definition.count && strcmp(pool->platform, CPU_PLATFORM) == 0;
    pool->is_per_gpu = !definition.count && !pool->is_per_cpu;
    pool->count = pool->is_per_cpu ? CPUS_MAX : pool->is_per_gpu ? GPUS_MAX : definition.count;
    return 0;
}

/* Could `a` with a number be called as `b` with a number? s and s1 could: s11. */
static bool prefixes_clash(const char *a, const char *b)
{
    size_t length = strlen(a);

    return strncmp(a, b, length) == 0 && strspn(b + length, "0123456789") == strlen(b + length);
}

static int pool_add(struct options *options, const char *text, struct diag *diag)
{
    struct pool_option pool = { .count = 0 };
    uint64_t systems = 0;

    int r = pool_fill(&pool, text, diag);
    for (size_t i = 0; r == 0 && i < options->pool_count; i++) {
        const struct pool_option *other = &options->pools[i];
        systems += other->count;
        if (strcmp(other->name, pool.name) == 0)
            r = diag_fail(diag, -EINVAL, "--pool: pool '%s' is defined twice", pool.name);
        else if (other->is_per_gpu && pool.is_per_gpu)
            r = diag_fail(diag, -EINVAL, "--pool: only one pool of GPUs can have the count auto");
        else if (prefixes_clash(other->prefix, pool.prefix) ||
                 prefixes_clash(pool.prefix, other->prefix))
            r = diag_fail(diag, -EINVAL,
                          "--pool: prefixes '%s' and '%s' could give two systems the same name",
                          other->prefix, pool.prefix);
    }
    if (r == 0 && systems + pool.count > LIMIT_SYSTEMS)
        r = diag_fail(diag, -EINVAL, "--pool: %llu systems exceed the maximum of %d per process",
                      (unsigned long long)(systems + pool.count), LIMIT_SYSTEMS);
    if (r < 0) {
        pool_done(&pool);
        return r;
    }
    ARRAY_RESERVE(options->pools, options->pool_count, options->pool_capacity);
    options->pools[options->pool_count++] = pool;
    return 0;
}

/* --- groups --- */

static struct pool_option *pool_named(struct options *options, const char *name)
{
    for (size_t i = 0; i < options->pool_count; i++)
        if (strcmp(options->pools[i].name, name) == 0)
            return &options->pools[i];
    return NULL;
}

/* Of a pool that is there already. */
static int groups_add(struct options *options, const char *text, struct diag *diag)
{
    owned(free) char *copy = text_copy(text);
    char *systems = strchr(copy, '=');
    char *memory = systems ? strchr(systems, ':') : NULL;
    char *workers = memory ? strchr(memory + 1, ':') : NULL;
    uint64_t number = 0;

    if (!systems)
        return diag_fail(
            diag, -EINVAL,
            "--groups '%.80s': expected POOL=SYSTEMS[:MEMORY[:WORKERS]], such as wafer=16:24T:64",
            text);
    *systems++ = '\0';
    if (memory)
        *memory++ = '\0';
    if (workers)
        *workers++ = '\0';
    struct pool_option *pool = pool_named(options, copy);
    if (!pool)
        return diag_fail(diag, -EINVAL, "--groups: unknown pool '%.80s'; put its --pool first",
                         copy);
    int r = number_parse("--groups: systems", systems, LIMIT_SYSTEMS, &number, diag);
    if (r == 0 && number == 0)
        r = diag_fail(diag, -EINVAL, "--groups '%.80s': a group needs at least one system", text);
    pool->group.systems = (unsigned)number;
    if (r == 0 && memory && *memory &&
        (r = size_parse(memory, &pool->group.memory_bytes, diag)) < 0)
        diag_prefix(diag, r, "--groups: memory");
    if (r == 0 && workers) {
        r = number_parse("--groups: workers", workers, LIMIT_GROUP_WORKERS, &number, diag);
        pool->group.workers = (unsigned)number;
    }
    return r;
}

/* --- programs --- */

static bool is_hosted(const struct options *options, const char *name)
{
    for (size_t i = 0; i < options->pool_count; i++) {
        const struct pool_option *pool = &options->pools[i];
        size_t length = strlen(pool->prefix);
        uint64_t number;
        if (strcmp(name, pool->name) == 0 ||
            (strncmp(name, pool->prefix, length) == 0 && name[length] != '0' &&
             number_parse("", name + length, pool->count, &number, NULL) == 0))
            return true;
    }
    return false;
}

static int variable_add(struct options *options, const char *text, struct diag *diag)
{
    struct programs_config *config = &options->programs;
    const char *colon = strchr(text, ':'),
               *own = colon && !strchr(text, '=') ? getenv(colon + 1) : NULL;
    owned(free) char *target = own ? text_format("%s=%s", text, own) : text_copy(text);
    char *name = strchr(target, ':'), *value = name ? strchr(name, '=') : NULL;

    if (!value || !variable_name_is_valid(name + 1, (size_t)(value - name - 1)))
        return diag_fail(diag, -EINVAL,
                         "--env '%.80s': expected TARGET:NAME=VALUE, such as "
                         "g1:CUDA_VISIBLE_DEVICES=0",
                         text);
    *name++ = *value++ = '\0';
    if (!is_hosted(options, target))
        return diag_fail(diag, -EINVAL, "--env: no earlier --pool has a pool or system '%.80s'",
                         target);
    struct system_variable added = { TAKE(target), WAFER__KEY_VALUE__INIT };
    added.variable.key = name;
    added.variable.value = value;
    config->variables = memory_resize(config->variables, config->variable_count + 1, sizeof(added));
    config->variables[config->variable_count++] = added;
    return 0;
}

static int ports_parse(const char *text, struct programs_config *ret, struct diag *diag)
{
    owned(free) char *copy = text_copy(text);
    char *rest = copy;
    uint64_t first = 0, last = 0;

    if (number_parse("", strsep(&rest, "-"), UINT16_MAX, &first, NULL) < 0 || !rest ||
        number_parse("", rest, UINT16_MAX, &last, NULL) < 0 || first < 1024 || first > last)
        return diag_fail(diag, -EINVAL, "--ports '%.80s': expected FIRST-LAST, from 1024 to 65535",
                         text);
    ret->first_port = (uint32_t)first;
    ret->last_port = (uint32_t)last;
    return 0;
}

/* --- the command line --- */

enum {
    OPTION_SOCKET = 1,
    OPTION_VAULT,
    OPTION_PLATFORMS,
    OPTION_POOL,
    OPTION_GPUS,
    OPTION_GROUPS,
    OPTION_CPUS,
    OPTION_MEMORY,
    OPTION_HOST,
    OPTION_SEED,
    OPTION_FILLER,
    OPTION_FAULTS,
    OPTION_SITE,
    OPTION_LINGER,
    OPTION_SPOOL,
    OPTION_RUN_SOCKET,
    OPTION_ENV,
    OPTION_PORTS,
    OPTION_CONTROLLER,
    OPTION_CONTROLLER_KEY,
    OPTION_KEY_FILE,
    OPTION_ONCE,
    OPTION_OUTBOX,
    OPTION_INBOX,
    OPTION_EPOCH,
    OPTION_START_WAIT,
    OPTION_GIVE_UP_FILE,
    OPTION_HELP,
    OPTION_VERSION
};

static int option_take(struct options *options, int option, const char *value, struct diag *diag)
{
    switch (option) {
    case OPTION_SOCKET: options->socket = value; return 0;
    case OPTION_VAULT: options->vault = value; return 0;
    case OPTION_PLATFORMS: options->platforms = options->programs.platforms = value; return 0;
    case OPTION_POOL: return pool_add(options, value, diag);
    case OPTION_GPUS:
        options->gpus = value;
        return devices_are_valid(value) || strcmp(value, "none") == 0
                   ? 0
                   : diag_fail(diag, -EINVAL,
                               "--gpus '%.80s': expected indices or UUIDs, such as 2,3", value);
    case OPTION_GROUPS: return groups_add(options, value, diag);
    case OPTION_CPUS:
        if (number_parse("", value, UINT16_MAX, &options->cpus, NULL) < 0 || !options->cpus)
            return diag_fail(diag, -EINVAL, "--cpus '%.80s': expected an integer from 1 to %d",
                             value, UINT16_MAX);
        return 0;
    case OPTION_MEMORY:
        return size_parse(value, &options->memory_bytes, diag) < 0
                   ? diag_prefix(diag, -EINVAL, "--memory")
                   : 0;
    case OPTION_HOST:
        free(options->host);
        options->host = text_copy(value);
        return 0;
    case OPTION_SEED: return number_parse("--seed", value, UINT64_MAX, &options->seed, diag);
    case OPTION_FILLER: return filler_parse(value, &options->filler_bytes, diag);
    case OPTION_FAULTS: return fault_factor_parse(value, &options->fault_micro, diag);
    case OPTION_SITE: options->site = value; return 0;
    case OPTION_LINGER:
        return duration_parse(value, &options->linger_us, diag) < 0
                   ? diag_prefix(diag, -EINVAL, "--linger")
                   : 0;
    case OPTION_SPOOL: options->programs.spool = value; return 0;
    case OPTION_RUN_SOCKET: options->programs.run_socket = value; return 0;
    case OPTION_ENV: return variable_add(options, value, diag);
    case OPTION_PORTS: return ports_parse(value, &options->programs, diag);
    case OPTION_CONTROLLER: options->controller = value; return 0;
    case OPTION_CONTROLLER_KEY: options->controller_key = value; return 0;
    case OPTION_KEY_FILE: options->key_file = value; return 0;
    case OPTION_ONCE: options->once = true; return 0;
    case OPTION_OUTBOX: options->programs.outbox = value; return 0;
    case OPTION_INBOX: options->programs.inbox = value; return 0;
    case OPTION_EPOCH:
        return number_parse_whole(value, INT64_MAX, &options->programs.first_epoch) < 0
                   ? diag_fail(diag, -EINVAL, "--epoch must be a whole number")
                   : 0;
    case OPTION_START_WAIT:
        return duration_parse(value, &options->programs.start_wait_us, diag) < 0
                   ? diag_prefix(diag, -EINVAL, "--start-wait")
                   : 0;
    case OPTION_GIVE_UP_FILE: options->programs.give_up_file = value; return 0;
    case OPTION_HELP: options->what = OPTIONS_HELP; return 0;
    case OPTION_VERSION: options->what = OPTIONS_VERSION; return 0;
    default: return -EINVAL;
    }
}

static int check_complete(struct options *options, struct diag *diag)
{
    struct sockaddr_un address;
    char name[256] = "";

    if (options->controller) {
        if (options->socket || options->vault)
            return diag_fail(diag, -EINVAL, "--controller replaces --socket and --vault");
        if (!options->key_file || !options->controller_key ||
            !tls_key_is_valid(options->controller_key))
            return diag_fail(
                diag, -EINVAL,
                "--controller needs --key-file, and --controller-key with 64 hexadecimal digits");
        options->socket = options->vault = "-";
    }
    bool has_vault = options->vault || options->site;
    if (!options->socket || !has_vault || !options->platforms || options->pool_count == 0)
        return diag_fail(diag, -EINVAL, "%s is missing",
                         !options->socket      ? "--socket PATH"
                         : !has_vault          ? "--vault DIR"
                         : !options->platforms ? "--platforms DIR"
                                               : "--pool NAME=PLATFORM:COUNT");
    if (strlen(options->socket) == 0 || strlen(options->socket) >= sizeof(address.sun_path))
        return diag_fail(diag, -EINVAL, "--socket: expected a path of 1 to %zu bytes, not %zu",
                         sizeof(address.sun_path) - 1, strlen(options->socket));
    if (!options->host) {
        if (gethostname(name, sizeof(name) - 1) < 0)
            return diag_fail(diag, -EINVAL, "this machine has no host name: specify --host NAME");
        options->host = text_copy_length(name, strnlen(name, LIMIT_NAME_BYTES));
    }
    return agent_name_check("--host", options->host, LIMIT_NAME_BYTES, diag);
}

int options_parse(int argc, char **argv, struct options *ret, struct diag *diag)
{
    static const struct option known[] = {
        { "socket", required_argument, NULL, OPTION_SOCKET },
        { "vault", required_argument, NULL, OPTION_VAULT },
        { "platforms", required_argument, NULL, OPTION_PLATFORMS },
        { "pool", required_argument, NULL, OPTION_POOL },
        { "gpus", required_argument, NULL, OPTION_GPUS },
        { "groups", required_argument, NULL, OPTION_GROUPS },
        { "cpus", required_argument, NULL, OPTION_CPUS },
        { "memory", required_argument, NULL, OPTION_MEMORY },
        { "host", required_argument, NULL, OPTION_HOST },
        { "seed", required_argument, NULL, OPTION_SEED },
        { "filler", required_argument, NULL, OPTION_FILLER },
        { "faults", required_argument, NULL, OPTION_FAULTS },
        { "site", required_argument, NULL, OPTION_SITE },
        { "linger", required_argument, NULL, OPTION_LINGER },
        { "spool", required_argument, NULL, OPTION_SPOOL },
        { "run-socket", required_argument, NULL, OPTION_RUN_SOCKET },
        { "env", required_argument, NULL, OPTION_ENV },
        { "ports", required_argument, NULL, OPTION_PORTS },
        { "controller", required_argument, NULL, OPTION_CONTROLLER },
        { "controller-key", required_argument, NULL, OPTION_CONTROLLER_KEY },
        { "key-file", required_argument, NULL, OPTION_KEY_FILE },
        { "once", no_argument, NULL, OPTION_ONCE },
        { "outbox", required_argument, NULL, OPTION_OUTBOX },
        { "inbox", required_argument, NULL, OPTION_INBOX },
        { "epoch", required_argument, NULL, OPTION_EPOCH },
        { "start-wait", required_argument, NULL, OPTION_START_WAIT },
        { "give-up-file", required_argument, NULL, OPTION_GIVE_UP_FILE },
        { "help", no_argument, NULL, OPTION_HELP },
        { "version", no_argument, NULL, OPTION_VERSION },
        { NULL, 0, NULL, 0 },
    };

    *ret = (struct options){ .seed = 1, .filler_bytes = FILLER_DEFAULT_BYTES };
    /* Below torchrun's default ports and the kernel's ephemeral range. */
    ret->programs = (struct programs_config){ .first_port = 20000, .last_port = 29399 };
    optind = 1;
    opterr = 0;
    for (int option; (option = getopt_long(argc, argv, ":", known, NULL)) != -1;) {
        const char *word = argv[optind - 1];
        if (option == '?')
            return diag_fail(diag, -EINVAL, "unknown option '%.80s'; see --help", word);
        if (option == ':')
            return diag_fail(diag, -EINVAL, "%.80s needs a value", word);
        int r = option_take(ret, option, optarg, diag);
        if (r < 0)
            return r;
        if (ret->what != OPTIONS_RUN)
            return 0;
    }
    if (optind < argc)
        return diag_fail(diag, -EINVAL, "unexpected argument '%.80s'", argv[optind]);
    return check_complete(ret, diag);
}

void options_done(struct options *options)
{
    for (size_t i = 0; i < options->pool_count; i++)
        pool_done(&options->pools[i]);
    for (size_t i = 0; i < options->programs.variable_count; i++)
        free(options->programs.variables[i].target);
    free(options->programs.variables);
    for (size_t i = 0; i < options->programs.system_count; i++)
        free(options->programs.systems[i].name);
    free(options->programs.systems);
    wafer__host_facts__free_unpacked(options->programs.facts, NULL);
    free(options->pools);
    free(options->host);
}
