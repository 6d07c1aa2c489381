#include "cli/personal/cluster.h"

#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/hint.h"
#include "batch/gres.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/listing.h"
#include "cli/client/submission.h"
#include "cli/options/message.h"
#include "cli/personal/controller.h"
#include "cli/personal/login.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "gpu/vendor.h"
#include "model/job/job.h"
#include "model/message.h"
#include "model/personal.h"

#define CHECK_US (2 * MINUTE_US)
#define POLL_US  (SECOND_US / 4)
enum { NODES_MAX = 16, NATIVE_NODES = 64 };

/* A login shell finds sinfo where the site's profile puts it, and may print anything itself. */
static const char probe[] =
    "mkdir -p ~/.cache/waferd/output && echo && echo \"waferd-home=$HOME\" && "
    "sinfo -h -o 'waferd-nodes=%P|%a|%D|%G'";

/* Names the partitions that the pool's account, or else the user's default account, may not use. */
static const char account_probe[] =
    " && : \"${account:=$(sacctmgr -nP show user \"$(id -un)\" format=DefaultAccount "
    "2>/dev/null)}\""
    " && scontrol -o show partition | tr ' ' '\\n' | awk -F= -v account=\",$account,\" '"
    "$1 == \"PartitionName\" { name = $2 } { has = index(\",\" $2 \",\", account) } "
    "account != \",,\" && ($1 == \"DenyAccounts\" && has || $1 == \"AllowAccounts\" && $2 != "
    "\"ALL\" && !has) "
    "{ print \"waferd-closed=\" name }'";

/* The nodes of one partition that have the same GPUs. */
struct nodes {
    const char *partition, *gres;
    unsigned count, gpus;
    bool is_default, is_closed;
};

static int ask_cluster(const struct command *command, const Wafer__SlurmPool *slurm, char **ret)
{
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;

    for (size_t i = 0; i < slurm->n_env; i++) {
        owned(free) char *pair = text_format("%s=%s", slurm->env[i]->key, slurm->env[i]->value);
        shell_quote(&script, "export ", pair);
        buffer_append_text(&script, "\n");
    }
    shell_quote(&script, "account=", slurm->account ? slurm->account : "");
    buffer_format(&script, "\n%s%s", probe, slurm->partition ? "" : account_probe);
    owned(free) char *text = buffer_text(&script);
    int status = login_run(&SSH_LOGIN_OF(slurm), text, ret);
    if (status == 0 && strstr(*ret, "\nwaferd-home="))
        return 0;
    return message_fail(command, EXIT_UNREACHABLE, "cannot run sinfo on %s%s%s%s",
                        command->values[FLAG_SLURM_HOST], status < 0 ? ": " : "",
                        status < 0 ? strerror(-status) : "",
                        slurm->ssh ? HINT "'ssh HOST sinfo' must work without a prompt" : "");
}

/* "gpu:a100:4(S:0,1),gpu:t4:2,tmp:1T" has 6. */
static unsigned count_gpus(const char *gres)
{
    unsigned total = 0;

    for (const char *at = gres; *at; at += strcspn(at, ","), at += *at == ',') {
        const char *last = memrchr(at, ':', strcspn(at, ",("));
        if (strncmp(at, "gpu:", 4) == 0)
            total += (unsigned)strtoul(last + 1, NULL, 10);
    }
    return total;
}

/* "gpu:a100:4(S:0,1),tmp:1T" gives "gpu:a100:4". With the type, a job cannot get another kind of
 * node in the same partition. A node with several types gives only their total. */
static char *gres_request(const struct nodes *nodes)
{
    for (const char *at = nodes->gres; *at; at += strcspn(at, ","), at += *at == ',') {
        owned(free) char *entry = text_copy_length(at, strcspn(at, ",("));
        if (count_gpus(entry) == nodes->gpus)
            return TAKE(entry);
    }
    return text_format("gpu:%u", nodes->gpus);
}

/* Nodes with GPUs come first, then those open to the account, then the default partition,
 * then the larger group. */
static bool is_better(const struct nodes *a, const struct nodes *b)
{
    if (!a->gpus != !b->gpus)
        return a->gpus > 0;
    if (a->is_closed != b->is_closed)
        return b->is_closed;
    return a->is_default != b->is_default ? a->is_default : a->count > b->count;
}

/* `ret` borrows from `text`, which is modified. */
static int choose_nodes(const struct command *command, char *text, const char *wanted,
                        struct nodes *ret)
{
    const char *empty = NULL; /* a partition that is up, but lists no node */

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        if (strcmp(strsep(&line, "="), "waferd-nodes") != 0)
            continue;
        char *name = strsep(&line, "|"), *state = strsep(&line, "|"), *count = strsep(&line, "|");
        if (!line || strcmp(state, "up") != 0)
            continue;
        struct nodes nodes = { name,
                               line,
                               (unsigned)strtoul(count, NULL, 10),
                               count_gpus(line),
                               strchr(name, '*') != NULL,
                               false };
        name[strcspn(name, "*")] = '\0';
        owned(free) char *mark = text_format("waferd-closed=%s\n", name);
        nodes.is_closed = rest && strstr(rest, mark);
        owned(free) char *request = nodes.gpus ? gres_request(&nodes) : text_copy("no GPUs");
        message_note(command, "partition %s has %u node%s with %s%s", name, nodes.count,
                     nodes.count == 1 ? "" : "s", request,
                     nodes.is_closed ? ", but not for your account" : "");
        if (wanted && strcmp(wanted, name) != 0)
            continue;
        if (!nodes.count)
            empty = name;
        else if (!ret->partition || is_better(&nodes, ret))
            *ret = nodes;
    }
    if (ret->partition)
        return 0;
    if (empty)
        return message_fail(command, EXIT_USAGE,
                            "sinfo lists no node in partition %s" HINT
                            "Slurm may hide cloud nodes that are powered down; ask the cluster's "
                            "administrator to set PrivateData=cloud in slurm.conf",
                            empty);
    return message_fail(command, EXIT_USAGE, "the cluster has no partition %s%sthat is up",
                        wanted ? wanted : "", wanted ? " " : "");
}

/* Through ssh, a relay connects to the loopback address. Otherwise the nodes connect directly. */
static void set_listener(Wafer__Site *site, Wafer__SlurmPool *slurm)
{
    unsigned port = login_listen(site, slurm->ssh && !slurm->controller);
    char host[HOST_NAME_MAX + 1] = "";

    gethostname(host, sizeof(host) - 1);
    if (!slurm->ssh && !slurm->controller)
        slurm->controller = text_format("%s:%u", host, port);
}

/* The site's Slurm pool. A new one is called gpu, unless the host's own GPUs have that name. */
static Wafer__Pool *pool_of(Wafer__Site *site)
{
    const char *name = "gpu";

    for (size_t i = 0; i < site->n_pools; i++) {
        if (site->pools[i]->slurm)
            return site->pools[i];
        if (strcmp(site->pools[i]->name, name) == 0)
            name = "cluster";
    }
    Wafer__Pool *pool = message_create(&wafer__pool__descriptor);
    pool->name = text_copy(name);
    SET(pool, backend, WAFER__POOL_BACKEND__slurm);
    MESSAGE_APPEND(site, pools, pool);
    return pool;
}

static int read_flags(const struct command *command, Wafer__SlurmPool *slurm)
{
    struct flag_values sets = command_values(command, FLAG_SET);
    const char *host = command->values[FLAG_SLURM_HOST];
    struct bind_errors errors = { .count = 0 };
    int exit = 0;

    slurm->ssh = strcmp(host, "localhost") == 0 ? NULL : text_copy(host);
    slurm->partition = text_copy(command->values[FLAG_SLURM_PARTITION]);
    slurm->account = text_copy(command->values[FLAG_SLURM_ACCOUNT]);
    slurm->setup = text_copy(command->values[FLAG_SLURM_SETUP]);
    SET(slurm, on_lost_contact, WAFER__PROGRAM__LOST_CONTACT__continue);
    for (size_t i = 0; !exit && i < sets.count; i++)
        if (bind_set(&slurm->base, sets.items[i], &errors) < 0)
            exit = message_bind(command, "--set", &errors);
    bind_errors_done(&errors);
    return exit;
}

/* Each job takes at least one of the pool's nodes, even if it shares a node of the cluster. */
static uint32_t default_nodes(const Wafer__SlurmPool *slurm, unsigned in_partition)
{
    return slurm->native ? NATIVE_NODES : in_partition < NODES_MAX ? in_partition : NODES_MAX;
}

int cluster_make_native(const struct command *command, Wafer__Site *site, bool *ret_changed)
{
    if (!command_has(command, FLAG_SLURM_NATIVE) || command_has(command, FLAG_SLURM_HOST))
        return 0;
    Wafer__SlurmPool *slurm = pool_of(site)->slurm;
    if (!slurm)
        return message_fail(command, EXIT_USAGE,
                            "--native needs a Slurm pool" HINT "add one with --slurm HOST");
    if (slurm->native)
        return 0;
    SET(slurm, native, true);
    if (slurm->nodes < NATIVE_NODES)
        slurm->nodes = NATIVE_NODES;
    *ret_changed = true;
    return 0;
}

int cluster_add(const struct command *command, Wafer__Site *site, const Wafer__Pool **ret_pool)
{
    owned(free) char *text = NULL;
    struct nodes nodes = { .partition = NULL };

    if (!command_has(command, FLAG_SLURM_HOST))
        return 0;
    Wafer__Pool *pool = pool_of(site);
    /* The scripts of an existing pool may rely on the values of these three. */
    bool shares_run_dir = !pool->slurm || pool->slurm->share_run_dir;
    bool has_ckpt_in_run_dir = !pool->slurm || pool->slurm->ckpt_in_run_dir;
    bool is_native =
        command_has(command, FLAG_SLURM_NATIVE) || (pool->slurm && pool->slurm->native);
    wafer__slurm_pool__free_unpacked(pool->slurm, NULL);
    Wafer__SlurmPool *slurm = pool->slurm = message_create(&wafer__slurm_pool__descriptor);
    slurm->has_share_run_dir = slurm->share_run_dir = shares_run_dir;
    slurm->has_ckpt_in_run_dir = slurm->ckpt_in_run_dir = has_ckpt_in_run_dir;
    slurm->has_native = slurm->native = is_native;
    int exit = read_flags(command, slurm);
    if (exit || (exit = ask_cluster(command, slurm, &text)))
        return exit;
    owned(free) char *home = ssh_value(text, "\nwaferd-home=");
    if (!slurm->output_dir)
        slurm->output_dir = text_format("%s/.cache/waferd/output", home);
    if ((exit = choose_nodes(command, text, slurm->partition, &nodes)))
        return exit;
    if (!slurm->partition)
        slurm->partition = text_copy(nodes.partition);
    if (!slurm->nodes)
        slurm->nodes = default_nodes(slurm, nodes.count);
    if (!slurm->gres && nodes.gpus)
        slurm->gres = gres_request(&nodes);
    message_note(command, "using partition %s%s%s; --partition chooses another", slurm->partition,
                 slurm->gres ? " with " : ", which has no GPUs", slurm->gres ? slurm->gres : "");
    free(pool->platform);
    pool->platform = text_copy(gpu_vendor.platform_of(nodes.gres));
    set_listener(site, slurm);
    UNSET(site, on_lost_contact); /* it would also cover the jobs that the pool's excludes */
    *ret_pool = pool;
    return 0;
}

/* With one GPU, because a whole node may not be free for days. */
static int submit_check(struct connection *connection, const Wafer__Pool *pool, Wafer__Target *ret)
{
    static const char text[] = "{apiVersion: wafer/v1, kind: Job, name: slurm-check, limit: 5m,"
                               " program: {command: [uname, -n]}}";
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *spec = NULL;
    Wafer__Job **jobs;

    if (bind_yaml(&wafer__job_spec__descriptor, text, strlen(text), sizeof(text), &spec, NULL,
                  &errors) < 0)
        abort();
    body.spec = (Wafer__JobSpec *)spec;
    body.spec->queue = text_copy(pool->name);
    if (slurm_gres_gpus(pool->slurm->gres))
        SET(body.spec->program, gpus_per_system, 1);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    int exit = connection_call(connection, &request, RESPONSE_HAS_JOBS, &response);
    if (!exit && response_jobs(response, &jobs))
        *ret = target_of_job(jobs[0]);
    wafer__job_spec__free_unpacked(body.spec, NULL);
    return exit;
}

/* Waiting does not help if the login node refuses forwarding, or cannot run the agent. */
static int check_login_node(const struct command *command, struct connection *connection,
                            const char *pool, Wafer__Target *target)
{
    owned(response_free) Wafer__Response *list = NULL;
    int exit = connection_queues(connection, &list);

    for (size_t i = 0; !exit && i < list->queues->n_items; i++) {
        const Wafer__Queue *queue = list->queues->items[i];
        const char *error = strcmp(queue->name, pool) == 0 ? queue->backend_error : NULL;
        if (!error || (!strstr(error, FORWARDING_REFUSED) && !strstr(error, AGENT_UNUSABLE)))
            continue;
        submission_cancel(command, target, "the check failed");
        if (strstr(error, AGENT_UNUSABLE))
            return message_fail(command, EXIT_WOULD_FAIL, "the check failed: %s", error);
        return message_fail(command, EXIT_WOULD_FAIL,
                            "the check failed: %s" HINT
                            "if the nodes can reach this host, add --set controller=HOST:PORT; "
                            "otherwise run 'wafer up --slurm localhost' on the login node",
                            queue->backend_error);
    }
    return exit;
}

int cluster_check(const struct command *command, struct connection *connection,
                  const Wafer__Pool *config)
{
    const char *pool = config->name;
    int64_t deadline_us =
        connection_now_us() + (command->timeout_us ? command->timeout_us : CHECK_US);
    Wafer__Target target = WAFER__TARGET__INIT;
    int exit = submit_check(connection, config, &target);

    output_flush();
    if (!exit)
        message_note(command, "checking the cluster with job %" PRIu64, target.job);
    for (; !exit; connection_pause(connection, POLL_US)) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_show(connection, &target, &response);
        if (exit || (exit = check_login_node(command, connection, pool, &target)))
            break;
        const Wafer__Job *job = response->show->job;
        const char *detail = job->detail ? job->detail : job_state_name(job->state);
        if (job->state == WAFER__JOB__STATE__SUCCEEDED) {
            message_note(command, "the cluster works; submit to it with --queue %s", pool);
            return 0;
        }
        if (job_state_is_terminal(job->state) || job->cause == WAFER__CAUSE__LAUNCH_REFUSED) {
            if (!job_state_is_terminal(job->state))
                submission_cancel(command, &target, "the check failed");
            return message_fail(command, EXIT_WOULD_FAIL,
                                "the check failed: %s" HINT "run 'wafer up --slurm' again with "
                                "another --partition, --account or --setup",
                                detail);
        }
        if (connection_now_us() > deadline_us) {
            message_note(command,
                         "warning: the check has not finished (%s); see 'wafer show "
                         "slurm-check' and 'wafer queue show %s'",
                         detail, pool);
            return 0;
        }
    }
    return exit;
}
