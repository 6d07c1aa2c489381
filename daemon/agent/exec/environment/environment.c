#include "exec/environment/environment.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <libgen.h>
#include <netdb.h>
#include <regex.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/variable_use.h"
#include "code/code_texts.h"
#include "exec/environment/gpu_variables.h"
#include "exec/files/restore/workdir.h"
#include "exec/isolation/engines.h"
#include "exec/supervisor/supervisor.h"
#include "gpu/devices.h"
#include "io/files.h"
#include "io/system.h"
#include "model/data/confinement.h"
#include "model/image/image.h"
#include "model/job/program.h"
#include "model/limits.h"
#include "model/pilot/pilot.h"
#include "model/program_resources.h"
#include "spool/processes.h"

enum { MASKED_LEAST_BYTES = 8 }; /* a shorter exported value would mask ordinary output */

static char **slot_of(const struct strings *variables, const char *name, size_t length)
{
    for (size_t i = 0; i < variables->count; i++)
        if (strncmp(variables->items[i], name, length) == 0 && variables->items[i][length] == '=')
            return &variables->items[i];
    return NULL;
}

const char *environment_get(const struct strings *variables, const char *name)
{
    char **slot = slot_of(variables, name, strlen(name));

    return slot ? *slot + strlen(name) + 1 : NULL;
}

/* Add or replace the variable that `format` gives as NAME=VALUE. */
__attribute__((format(printf, 2, 3))) static void set(struct strings *variables, const char *format,
                                                      ...)
{
    va_list arguments;

    va_start(arguments, format);
    char *text = text_vformat(format, arguments);
    va_end(arguments);
    char **slot = slot_of(variables, text, strcspn(text, "="));
    if (!slot) {
        strings_add(variables, text);
        return;
    }
    free(*slot);
    *slot = text;
}

/* The controller's copy of a private file, if this host has no such file of its own. */
static const Wafer__OwnerFile *sent_file(const struct attempt *attempt, const char *path)
{
    const Wafer__StartJob *start = attempt->launch->start;

    for (size_t i = 0; i < start->n_owner_files; i++)
        if (strcmp(start->owner_files[i]->path, path) == 0 && access(path, R_OK) < 0)
            return start->owner_files[i];
    return NULL;
}

static int read_owner_file(const struct attempt *attempt, const char *path, size_t limit,
                           struct buffer *ret)
{
    const Wafer__OwnerFile *file = sent_file(attempt, path);

    if (!file)
        return files_read_path(AT_FDCWD, path, limit, ret);
    if (file->content.len)
        buffer_append(ret, file->content.data, file->content.len);
    return 0;
}

/* Such a variable is wrong on a host that does not share the home directory. */
static bool describes_account(const char *entry)
{
    return fnmatch("@(HOME|USER|LOGNAME|SHELL|XDG_*)=*", entry, FNM_EXTMATCH) == 0;
}

static int secret_read(const struct attempt *attempt, const char *path, struct strings *ret,
                       struct diag *diag)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;
    struct stat status;
    int r = read_owner_file(attempt, path, LIMIT_SECRET_BYTES, &value);

    if (r < 0)
        return diag_fail(diag, r, "cannot read the secret %s: %s", path, strerror(-r));
    if (!sent_file(attempt, path) && (stat(path, &status) < 0 || status.st_mode & S_IRWXO))
        return diag_fail(diag, -EPERM, "other users can access the secret %s; use chmod 600", path);
    while (value.length > 0 && strchr("\r\n", buffer_data(&value)[value.length - 1]))
        value.length--;
    strings_add(ret, buffer_text(&value));
    return 0;
}

/* A job that is confined or approved gets only the variables that its job file shows. */
static void read_submitted(const struct attempt *attempt, struct buffer *ret, struct diag *diag)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const char *path = program_variable(attempt->spec->program, ENVIRONMENT_FILE_VARIABLE);
    const char *names = program_variable(attempt->spec->program, ENVIRONMENT_NAMES_VARIABLE);
    const char *why = start->confinement ? "the job is confined"
                      : start->approved  ? "the job needed an approval"
                                         : NULL;

    if (path && !why && read_owner_file(attempt, path, PROGRAM_ENV_FILE_BYTES, ret) < 0) {
        buffer_clear(ret);
        why = "this host cannot read their file in your home directory";
    }
    if (path && names && why)
        diag_fail(diag, 0, "variables that the job does not get, because %s (use --env NAME): %s",
                  why, names);
}

/* A Slurm cluster gets only some of the submitter's variables; see batch/sent_variables.h. */
static void name_unsent(const Wafer__Program *program, const struct strings *sent,
                        struct diag *diag)
{
    owned(free) char *names = text_copy(program_variable(program, ENVIRONMENT_NAMES_VARIABLE));
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    for (char *rest = names, *name; (name = strsep(&rest, " "));)
        if (!environment_get(sent, name))
            buffer_format(&list, " %s", name);
    owned(free) char *text = buffer_text(&list);
    if (*text)
        diag_fail(diag, 0,
                  "variables that were not sent to the cluster (use --env for a setting, and "
                  "--secret for a secret):%s",
                  text);
}

int exports_read(const struct attempt *attempt, struct strings *ret, struct diag *diag)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    int r = program->env_file
                ? read_owner_file(attempt, program->env_file, PROGRAM_ENV_FILE_BYTES, &bytes)
                : 0;

    if (r < 0)
        return diag_fail(diag, r,
                         "cannot read the exported variables in %s: %s; if this host does not "
                         "share that directory, submit with --export NONE and --env",
                         program->env_file, strerror(-r));
    if (diag)
        diag->text[0] = '\0';
    if (!program->env_file)
        read_submitted(attempt, &bytes, diag);
    buffer_append(&bytes, "", 1);
    const char *entries = (const char *)buffer_data(&bytes);
    const char *path = program->env_file ? program->env_file
                                         : program_variable(program, ENVIRONMENT_FILE_VARIABLE);
    bool was_sent = path && sent_file(attempt, path);
    for (size_t at = 0; at < bytes.length; at += strlen(entries + at) + 1)
        if (strchr(entries + at, '=') && !(was_sent && describes_account(entries + at)))
            set(ret, "%s", entries + at);
    if (was_sent && attempt->launch->in_slurm && diag && !*diag->text)
        name_unsent(program, ret, diag);
    return 0;
}

const char *environment_of_step(const struct attempt *attempt, const char *name)
{
    const struct strings inherited = { attempt->launch->inherited, attempt->launch->n_inherited };

    return environment_get(&inherited, name);
}

char *environment_submitted(const struct attempt *attempt, const char *name)
{
    const char *value = program_variable(attempt->spec->program, name);
    owned(strings_done) struct strings exported = { NULL, 0 };

    if (!value)
        exports_read(attempt, &exported, NULL);
    return text_copy(value ? value : environment_get(&exported, name));
}

static int add_serve_key(struct strings *secrets, struct diag *diag)
{
    struct digest random;
    char key[DIGEST_HEX_SIZE];

    if (getentropy(&random, sizeof(random)) < 0)
        return diag_fail(diag, -errno, "cannot choose the server's key: %s", strerror(errno));
    digest_hex(&random, key);
    strings_add(secrets, text_copy(key));
    return 0;
}

int secrets_read(const struct attempt *attempt, struct strings *ret, struct diag *diag)
{
    const Wafer__Program *program = attempt->spec->program;
    int r = 0;

    for (size_t i = 0; r == 0 && i < program->n_secrets; i++) {
        owned(free) char *path =
            program->secrets_dir
                ? text_format("%s/%s", program->secrets_dir, program->secrets[i])
                : text_format("%s/.config/waferd/secrets/%s", attempt->home, program->secrets[i]);
        r = secret_read(attempt, path, ret, diag);
    }
    if (r == 0 && attempt->launch->start->replica)
        r = add_serve_key(ret, diag);
    owned(strings_done) struct strings exported = { NULL, 0 };
    if (r == 0)
        r = exports_read(attempt, &exported, diag);
    for (size_t i = 0; i < exported.count; i++) {
        char *value = exported.items[i];
        if (env_name_suggests_secret(strsep(&value, "=")) && value &&
            strlen(value) >= MASKED_LEAST_BYTES)
            strings_add(ret, text_copy(value));
    }
    return r;
}

/* A host is what frameworks call a node. */
static void set_ranks(const struct attempt *attempt, unsigned port, struct process_role role,
                      struct strings *job)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__Gang *gang = start->gang;
    const char *master = gang && gang->leader_address ? gang->leader_address : "127.0.0.1";
    uint32_t node = gang ? gang->member : 0, nodes = gang ? gang->member_count : 1;

    set(job, "WAFER_HOSTS=%" PRIu32, nodes);
    set(job, "WAFER_LOCAL_RANKS=%" PRIu32, attempt->local_ranks);
    set(job, "WAFER_WORLD_SIZE=%" PRIu32, attempt->world_size);
    set(job, "WAFER_HOST_RANK=%" PRIu32, node);
    set(job, "WAFER_MASTER_ADDR=%s", master);
    set(job, "WAFER_MASTER_PORT=%u", port);
    if (role.launch == WAFER__PROGRAM__LAUNCH__plain || attempt_omits_rank(attempt))
        return;
    set(job, "MASTER_ADDR=%s", master);
    set(job, "MASTER_PORT=%u", port);
    set(job, "NODE_RANK=%" PRIu32, node);
    if (role.launch == WAFER__PROGRAM__LAUNCH__per_host) {
        set(job, "PET_NNODES=%" PRIu32, nodes);
        set(job, "PET_NODE_RANK=%" PRIu32, node);
        set(job, "PET_NPROC_PER_NODE=%" PRIu32, attempt->local_ranks);
        set(job, "PET_MASTER_ADDR=%s", master);
        set(job, "PET_MASTER_PORT=%u", port);
        set(job, "TORCH_ELASTIC_SHUTDOWN_TIMEOUT=%" PRId64,
            attempt_grace_us(attempt) / SECOND_US + 1);
        return;
    }
    set(job, "RANK=%" PRIu32, attempt->first_rank + role.rank);
    set(job, "LOCAL_RANK=%" PRIu32, role.rank);
    set(job, "GROUP_RANK=%" PRIu32, node);
    set(job, "WORLD_SIZE=%" PRIu32, attempt->world_size);
    set(job, "LOCAL_WORLD_SIZE=%" PRIu32, attempt->local_ranks);
    set(job, "TORCHELASTIC_RUN_ID=wafer-%" PRIu64 "-%" PRIu64, start->job, start->fence->epoch);
}

/* Whether the program, as adapted to this pool, chooses its own run or another server. */
static bool has_own_mlflow(const Wafer__Program *program, const struct strings *exported,
                           const char *url)
{
    const char *server = environment_get(exported, "MLFLOW_TRACKING_URI");

    if (environment_get(exported, "MLFLOW_RUN_ID") || (server && strcmp(server, url) != 0))
        return true;
    for (size_t i = 0; i < program->n_env + program->n_secrets; i++) {
        bool is_secret = i >= program->n_env;
        const char *name = is_secret ? program->secrets[i - program->n_env] : program->env[i]->key;
        if (strcmp(name, "MLFLOW_RUN_ID") == 0 ||
            (strcmp(name, "MLFLOW_TRACKING_URI") == 0 &&
             (is_secret || strcmp(program->env[i]->value, url) != 0)))
            return true;
    }
    return false;
}

static bool is_given(const struct attempt *attempt, const struct strings *exported,
                     const char *name)
{
    return program_variable(attempt->spec->program, name) || environment_get(exported, name);
}

/* MLflow rejects MLFLOW_RUN_ID if that run is on another server or in another experiment. With
 * MLFLOW_EXPERIMENT_NAME, the controller has created it in the experiment that the user names. */
bool environment_code_chooses_mlflow_run(const struct attempt *attempt)
{
    bool names_experiment = program_variable(attempt->spec->program, "MLFLOW_EXPERIMENT_NAME");

    return attempt->launch->start->mlflow_run &&
           code_has_line(attempt->spec, ".", attempt->home,
                         names_experiment ? "set_tracking_uri *[(]"
                                          : "set_(tracking_uri|experiment) *[(]");
}

static void set_mlflow(const struct attempt *attempt, const struct start_facts *facts,
                       const struct strings *exported, struct strings *job)
{
    const Wafer__StartJob *start = attempt->launch->start;
    /* A program without a route to the server would wait for it, and then fail. */
    bool is_offline =
        start->confinement && start->confinement->network != WAFER__CONFINEMENT__NETWORK__any;
    bool is_other_loopback = start->mlflow_host && strcmp(start->mlflow_host, attempt->host) != 0 &&
                             !program_variable(attempt->spec->program, "MLFLOW_TRACKING_URI");

    if (!start->mlflow_run || !start->mlflow_url || is_offline || is_other_loopback ||
        has_own_mlflow(attempt->spec->program, exported, start->mlflow_url))
        return;
    set(job, "MLFLOW_TRACKING_URI=%s", start->mlflow_url);
    if (facts->has_own_mlflow_run)
        return;
    set(job, "MLFLOW_RUN_ID=%s", start->mlflow_run);
    if (start->mlflow_experiment && !is_given(attempt, exported, "MLFLOW_EXPERIMENT_NAME") &&
        !is_given(attempt, exported, "MLFLOW_EXPERIMENT_ID"))
        set(job, "MLFLOW_EXPERIMENT_NAME=%s", start->mlflow_experiment);
}

static void set_job(const struct attempt *attempt, const struct start_facts *facts,
                    const struct strings *exported, struct process_role role, struct strings *job)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__Cadence *every =
        attempt->spec->checkpoint ? attempt->spec->checkpoint->every : NULL;

    set(job, "WAFER_JOB_ID=%" PRIu64, start->job);
    set(job, "WAFER_JOB_NAME=%s", attempt->spec->name);
    set(job, "WAFER_ATTEMPT=%" PRIu32, start->attempt);
    set(job, "WAFER_POOL=%s", attempt->launch->pool);
    if (attempt->spec->code && attempt->spec->code->commit)
        set(job, "WAFER_GIT_COMMIT=%s", attempt->spec->code->commit);
    if (attempt->launch->n_inherited) /* only a Slurm step passes its environment on */
        set(job, "WAFER_BACKEND=slurm");
    set(job, "WAFER_SYSTEM=%s", start->systems[role.rank / attempt->ranks_per_system]);
    set(job, "WAFER_CKPT_DIR=%s%s", attempt->checkpoint_dir,
        attempt->spec->program->snapshot ? "/" WORKDIR_CHECKPOINTS : "");
    set(job, "WAFER_OUTPUT_DIR=%s",
        attempt->output_dir  ? attempt->output_dir
        : attempt->inner_dir ? attempt->inner_dir
                             : environment_get(job, "WAFER_CKPT_DIR"));
    set(job, CONTROL_VARIABLE "=%s", attempt->launch->token);
    set_mlflow(attempt, facts, exported, job);
    if (start->has_array_index)
        set(job, "WAFER_ARRAY_INDEX=%" PRIu32, start->array_index);
    if (every && every->steps)
        set(job, "WAFER_CKPT_EVERY_STEPS=%" PRIu64, every->steps->value);
    if (every && every->time)
        set(job, "WAFER_CKPT_EVERY_SECONDS=%" PRId64, every->time->us / SECOND_US);
    if (attempt->spec->limit && attempt->spec->limit->us)
        set(job, "WAFER_LIMIT_SECONDS=%" PRId64, attempt->spec->limit->us / SECOND_US);
    if (attempt->spec->resume && attempt->spec->resume->init_from) {
        set(job, "WAFER_INIT_FROM=%s", facts->initial ?: NO_BASE_MODEL);
        set(job, "WAFER_BASE_MODEL=%s", facts->initial ?: NO_BASE_MODEL);
    }
    if (facts->restored) {
        set(job, "WAFER_RESUME_FROM=%s", facts->restored);
        set(job, "WAFER_RESUME_STEP=%" PRIu64, facts->resume_step);
    }
    if (attempt->spec->fallback)
        set(job, "WAFER_TAKEOVER_STEP=%" PRIu64, facts->takeover_step);
    if (facts->restored_pool)
        set(job, "WAFER_RESUME_POOL=%s", facts->restored_pool);
    set_ranks(attempt, facts->port, role, job);
}

/* Replace ${NAME} and $NAME for the variables of `job`. Any other text is left for the program. */
static char *expand(const struct strings *job, const char *text)
{
    owned(buffer_done) struct buffer result = BUFFER_EMPTY;

    while (*text) {
        struct variable_use use = variable_use_at(text);
        char **slot = use.length ? slot_of(job, use.name, use.name_length) : NULL;

        if (slot)
            buffer_append_text(&result, *slot + use.name_length + 1);
        if (slot || (use.length && strncmp(use.name, "WAFER_RESUME_", 13) == 0))
            text += use.length;
        else
            buffer_append(&result, text++, 1);
    }
    return buffer_text(&result);
}

char *environment_expand(const struct attempt *attempt, const char *text)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(strings_done) struct strings job = { NULL, 0 }, exported = { NULL, 0 };

    exports_read(attempt, &job, NULL);
    set(&job, "HOME=%s", attempt->home);
    set(&job, "USER=%s", attempt->user);
    for (size_t i = 0; i < program->n_env; i++)
        set(&job, "%s=%s", program->env[i]->key, program->env[i]->value);
    set_job(attempt, &(struct start_facts){ .port = 0 }, &exported,
            (struct process_role){ program->launch, 0 }, &job);
    return expand(&job, text);
}

/* A rank sees the devices of all the job's systems, because LOCAL_RANK is an index into them. */
static void set_systems(const struct attempt *attempt, uint32_t rank, struct strings *variables)
{
    owned(strings_done) struct strings own = { NULL, 0 };

    for (size_t i = 0; i < attempt->launch->n_systems; i++)
        for (size_t j = 0; j < attempt->launch->systems[i]->n_env; j++) {
            const Wafer__KeyValue *variable = attempt->launch->systems[i]->env[j];
            bool is_list = devices_is_variable(variable->key);
            const char *before = is_list ? environment_get(&own, variable->key) : NULL;
            if (before && strcmp(before, variable->value) != 0)
                set(&own, "%s=%s,%s", variable->key, before, variable->value);
            else if (is_list || i == rank / attempt->ranks_per_system)
                set(&own, "%s=%s", variable->key, variable->value);
        }
    for (size_t i = 0; i < own.count; i++)
        set(variables, "%s", own.items[i]);
}

/* Otherwise gloo advertises whatever the host name resolves to, which is often a loopback address.
 */
static void set_interface(const Wafer__Gang *gang, struct strings *variables)
{
    struct ifaddrs *all;
    char address[NI_MAXHOST];

    if (!gang)
        set(variables, "GLOO_SOCKET_IFNAME=lo");
    if (!gang || !gang->address || getifaddrs(&all) < 0)
        return;
    for (const struct ifaddrs *each = all; each; each = each->ifa_next)
        if (each->ifa_addr &&
            getnameinfo(each->ifa_addr, sizeof(struct sockaddr_in6), address, sizeof(address), NULL,
                        0, NI_NUMERICHOST) == 0 &&
            strcmp(address, gang->address) == 0)
            set(variables, "GLOO_SOCKET_IFNAME=%s", each->ifa_name);
    freeifaddrs(all);
}

static void set_defaults(const struct attempt *attempt, struct strings *variables)
{
    owned(free) char *directory = getcwd(NULL, 0);

    set(variables, "HOME=%s", attempt->home);
    set(variables, "USER=%s", attempt->user);
    set(variables, "LOGNAME=%s", attempt->user);
    set(variables, "SHELL=%s", attempt->shell);
    set(variables, "PWD=%s", directory ? directory : ".");
    set(variables, "PATH=/usr/local/bin:/usr/bin:/bin");
    set(variables, "LANG=C.UTF-8");
    set(variables, "PYTHONUNBUFFERED=1");
    if (!attempt->launch->native_dir)
        set_interface(attempt->launch->start->gang, variables);
    if (!attempt->launch->native_dir && attempt->spec->program->batch)
        set(variables, "SLURM_TMPDIR=%s", attempt->private_temporary_dir);
    for (size_t i = 0; i < attempt->launch->n_inherited; i++)
        set(variables, "%s", attempt->launch->inherited[i]);
    /* The real srun would take this directory to nodes that lack it. */
    if (!attempt->launch->native_dir || attempt->launch->start->classified)
        set(variables, "TMPDIR=%s", attempt->temporary_dir);
    if (attempt->world_size > 1 && attempt->spec->program->launch != WAFER__PROGRAM__LAUNCH__plain)
        set(variables, "OMP_NUM_THREADS=1"); /* as torchrun does */
    if (attempt->spec->program->cpus_per_task)
        set(variables, "OMP_NUM_THREADS=%" PRIu32, attempt->spec->program->cpus_per_task);
}

/* A confined job cannot write to its owner's caches, and classified data must not stay there. */
static void set_private_caches(const struct attempt *attempt, struct strings *variables)
{
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__Confinement *rule = start->confinement;
    const Wafer__Program *program = attempt->spec->program;
    bool names_route = program_variable(program, "HF_ENDPOINT") ||
                       program_variable(program, "https_proxy") ||
                       program_variable(program, "HTTPS_PROXY");

    for (const char *const *name = private_caches(rule, start->classified); *name; name++)
        set(variables, "%s=%s/%s", *name, attempt->temporary_dir, *name);
    /* Otherwise each cached file is loaded only after many requests have failed. */
    if (rule && rule->network != WAFER__CONFINEMENT__NETWORK__any &&
        !(rule->n_allow && names_route))
        set(variables, "HF_HUB_OFFLINE=1");
}

static bool has_text(const char *code, const char *pattern)
{
    regex_t compiled;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB) != 0)
        return false;
    bool matches = regexec(&compiled, code, 0, NULL, 0) == 0;
    regfree(&compiled);
    return matches;
}

/* Our entries end in "/.", so that those of a job that submitted this one can be dropped. */
static void add_users_entries(struct buffer *list, const char *value, const char *separator)
{
    owned(free) char *copy = text_copy(value);

    for (char *rest = copy, *entry; (entry = strsep(&rest, separator));)
        if (*entry && fnmatch("?(type=bind,src=)/*/.", entry, FNM_EXTMATCH) != 0)
            buffer_format(list, "%s%s", separator, entry);
}

static void set_list(struct strings *variables, const char *name, struct buffer *list)
{
    owned(free) char *text = buffer_text(list);

    if (*text || environment_get(variables, name))
        set(variables, "%s=%s", name, text + (*text != '\0'));
}

/* Apptainer binds only the home, the working directory and /tmp, and fails if a path is missing.
 * A script that sets a bind variable would replace ours, or lose to it, so it gets APPTAINER_MOUNT.
 * --writable cannot create mount points, and gets neither. */
static void bind_in_containers(const struct attempt *attempt, const char *code,
                               struct strings *variables)
{
    owned(free) char *run_dirs =
        attempt->launch->native_dir ? text_copy(attempt->launch->run_dir) : NULL;
    const char *const own[] = { attempt->scratch_dir, attempt->checkpoint_dir,
                                attempt->temporary_dir, attempt->private_temporary_dir,
                                attempt->output_dir };
    /* The real srun and sbatch pass the variable on, so each path must be on all nodes, and last.
     */
    const char *const lasting[ELEMENTS(own)] = { run_dirs ? dirname(run_dirs) : NULL,
                                                 attempt->output_dir };
    const char *const *paths = run_dirs ? lasting : own;
    bool sets_variable = strstr(code, "_BIND") &&
                         has_text(code, "(APPTAINER|SINGULARITY)_BIND(PATH)?=") &&
                         !has_text(code, "[$][{]?APPTAINER_BIND");
    bool names_engine = strstr(code, "apptainer") || strstr(code, "singularity");
    bool is_writable =
        names_engine && has_text(code, "--writable([^-]|$)| (exec|run)( +-[^ ]+)* +-w ");
    const char *given = environment_get(variables, "APPTAINER_BIND");
    owned(buffer_done) struct buffer binds = BUFFER_EMPTY, mounts = BUFFER_EMPTY;

    if (!given && !sets_variable)
        given = environment_get(variables, "SINGULARITY_BIND");
    add_users_entries(&binds, given, ",");
    add_users_entries(&mounts, environment_get(variables, "APPTAINER_MOUNT"), "\n");
    for (size_t i = 0; i < ELEMENTS(own) && !is_writable; i++) {
        bool is_covered =
            i > 0 && paths[i] && paths[0] && strncmp(paths[i], paths[0], strlen(paths[0])) == 0;
        if (!paths[i] || is_covered || strpbrk(paths[i], ",:") || access(paths[i], F_OK) < 0)
            continue;
        if (sets_variable)
            buffer_format(&mounts, "\ntype=bind,src=%s,dst=%s/.", paths[i], paths[i]);
        else
            buffer_format(&binds, ",%s/.", paths[i]);
    }
    set_list(variables, "APPTAINER_BIND", &binds);
    set_list(variables, "APPTAINER_MOUNT", &mounts);
}

static void prepare_own_containers(const struct attempt *attempt, struct strings *words,
                                   struct strings *variables)
{
    owned(free) char *code = engines_read_code(words);
    const char *path = environment_get(variables, "PATH");
    owned(free) char *wrappers = engines_intercept(attempt, code, path, words);

    if (wrappers)
        set(variables, "PATH=%s:%s", wrappers, path);
    bind_in_containers(attempt, code, variables);
}

/* `wafer ckpt announce` must work with any PATH, also from a build tree. */
static void add_cli_to_path(struct strings *variables)
{
    const char *path = environment_get(variables, "PATH");
    owned(free) char *found = executable_find(path, "wafer");

    if (found)
        return;
    owned(free) char *own = executable_directory();
    found = executable_find(own, "wafer");
    set(variables, "PATH=%s:%s", path, found ? own : BINDIR);
}

/* The submitter's PATH lacks what the cluster's login profile adds. Those directories come last, so
 * they hide no program that the job's own PATH has. */
static void add_cluster_to_path(const struct attempt *attempt, struct strings *variables)
{
    owned(free) char *entries = text_copy(environment_of_step(attempt, "PATH"));

    for (char *rest = entries, *entry; (entry = strsep(&rest, ":"));) {
        const char *path = environment_get(variables, "PATH");
        owned(free) char *list = text_format(":%s:", path), *item = text_format(":%s:", entry);
        if (*entry && !strstr(list, item))
            set(variables, "PATH=%s:%s", path, entry);
    }
}

static bool moves_private_cache(const Wafer__StartJob *start, const char *assignment)
{
    for (const char *const *name = private_caches(start->confinement, start->classified); *name;
         name++)
        if (strncmp(assignment, *name, strlen(*name)) == 0 && assignment[strlen(*name)] == '=')
            return true;
    return false;
}

static void set_image_variables(const struct attempt *attempt, const struct strings *exported,
                                struct strings *variables)
{
    owned(strings_done) struct strings given = { NULL, 0 };

    if (image_of_job(attempt->spec, false))
        image_list_variables(attempt->spec->program, exported, &given);
    for (size_t i = 0; i < given.count; i++)
        if (!gpu_variables_drop(attempt->launch, given.items[i]) &&
            !moves_private_cache(attempt->launch->start, given.items[i]))
            set(variables, "%s", given.items[i]);
}

/* These variables of a job hold its script's options. The real Slurm sets its own. */
static bool is_left_to_slurm(const struct attempt *attempt, const char *name)
{
    return attempt->launch->native_dir &&
           fnmatch("SLURM_@(NTASKS*|CPUS_PER_*|GPU*|MEM_PER_*|DISTRIBUTION|OVERCOMMIT|JOB_ACCOUNT|"
                   "SUBMIT_HOST)",
                   name, FNM_EXTMATCH) == 0;
}

void environment_make(const struct attempt *attempt, const struct start_facts *facts,
                      const struct strings *exported, struct process_role role,
                      struct strings *words, struct strings *ret_variables)
{
    const Wafer__Program *program = attempt->spec->program;
    owned(strings_done) struct strings job = { NULL, 0 };

    set_job(attempt, facts, exported, role, &job);
    for (size_t i = 0; i < program->n_env; i++) /* so that it is expanded in the command */
        if (strcmp(program->env[i]->key, PILOT_SEED_VARIABLE) == 0)
            set(&job, PILOT_SEED_VARIABLE "=%s", program->env[i]->value);
    set_defaults(attempt, ret_variables);
    for (size_t i = 0; i < exported->count; i++)
        if (!gpu_variables_drop(attempt->launch, exported->items[i]))
            set(ret_variables, "%s", exported->items[i]);
    set_private_caches(attempt, ret_variables);
    for (size_t i = 0; i < program->n_env; i++) {
        owned(free) char *value = expand(&job, program->env[i]->value);
        if (!gpu_variables_ignore(attempt->launch, program->env[i]->key) &&
            !is_left_to_slurm(attempt, program->env[i]->key))
            set(ret_variables, "%s=%s", program->env[i]->key, value);
    }
    set_image_variables(attempt, exported, ret_variables);
    for (size_t i = 0; i < program->n_secrets; i++)
        set(ret_variables, "%s=%s", program->secrets[i], facts->secrets.items[i]);
    if (attempt->launch->start->replica && facts->secrets.count > program->n_secrets)
        set(ret_variables, "WAFER_SERVE_KEY=%s", facts->secrets.items[program->n_secrets]);
    set_systems(attempt, role.rank, ret_variables);
    for (size_t i = 0; i < job.count; i++)
        set(ret_variables, "%s", job.items[i]);
    add_cli_to_path(ret_variables);
    if (!image_of_job(attempt->spec, false))
        add_cluster_to_path(attempt, ret_variables);
    prepare_own_containers(attempt, words, ret_variables);

    for (size_t i = 0; i < words->count; i++) {
        owned(free) char *word = words->items[i];
        words->items[i] = expand(&job, word);
    }
}
