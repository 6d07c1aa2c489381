#include "cli/personal/cluster.h"

#include <inttypes.h>
#include <limits.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/duration.h"
#include "base/hint.h"
#include "base/strings.h"
#include "cli/client/submission.h"
#include "cli/client/targets.h"
#include "cli/options/message.h"
#include "cli/personal/controller.h"
#include "cli/personal/site_file.h"
#include "cli/view/job_text.h"
#include "cli/view/output.h"
#include "gpu/vendor.h"
#include "io/process.h"
#include "model/job.h"
#include "model/message.h"

#define CHECK_US (2 * MINUTE_US)
#define POLL_US  (SECOND_US / 4)
enum { SINFO_MS = 60000, SINFO_BYTES = 4 << 20, NODES_MAX = 16, FIRST_PORT = 10000, PORTS = 8000 };

/* A login shell finds sinfo where the site's profile puts it, and may print anything itself. */
static const char probe[] =
    "bash -lc 'mkdir -p ~/.cache/waferd/output && echo && echo \"waferd-home=$HOME\" && "
    "sinfo -h -o \"waferd-nodes=%P|%a|%D|%G\"'";

/* The nodes of one partition that have the same GPUs. */
struct nodes {
    const char *partition, *gres;
    unsigned count, gpus;
    bool is_default;
};

static int ask_cluster(const struct command *command, const Wafer__SlurmPool *slurm, char **ret)
{
    owned(strings_done) struct strings words = { NULL, 0 };
    owned(buffer_done) struct buffer output = BUFFER_EMPTY, script = BUFFER_EMPTY;

    strings_add_all(&words, slurm->ssh ? "ssh" : "sh", NULL);
    for (size_t i = 0; slurm->ssh && i < slurm->n_ssh_options; i++)
        strings_add_all(&words, slurm->ssh_options[i], NULL);
    if (slurm->ssh)
        strings_add_all(&words, "-T", "-oBatchMode=yes", "-oConnectTimeout=20",
                        "-oRemoteCommand=none", "--", slurm->ssh, NULL);
    else
        strings_add_all(&words, "-c", NULL);
    buffer_append_text(&script, "env ");
    for (size_t i = 0; i < slurm->n_env; i++) {
        owned(free) char *pair = text_format("%s=%s", slurm->env[i]->key, slurm->env[i]->value);
        buffer_append_text(&script, "'");
        for (const char *c = pair; *c; c++)
            buffer_format(&script, "%c%s", *c, *c == '\'' ? "\\''" : "");
        buffer_append_text(&script, "' ");
    }
    buffer_append_text(&script, probe);
    strings_add(&words, buffer_text(&script));
    const struct process_options process = { .arguments = words.items, .input = PROCESS_DEV_NULL };
    int status = process_run(&process, SINFO_MS, SINFO_BYTES, &output);
    *ret = buffer_text(&output);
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

/* Nodes with GPUs come first, then the default partition, then the larger group. */
static bool is_better(const struct nodes *a, const struct nodes *b)
{
    if (!a->gpus != !b->gpus)
        return a->gpus > 0;
    return a->is_default != b->is_default ? a->is_default : a->count > b->count;
}

/* `ret` borrows from `text`, which is modified. */
static int choose_nodes(const struct command *command, char *text, const char *wanted,
                        struct nodes *ret)
{
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        if (strcmp(strsep(&line, "="), "waferd-nodes") != 0)
            continue;
        char *name = strsep(&line, "|"), *state = strsep(&line, "|"), *count = strsep(&line, "|");
        if (!line || strcmp(state, "up") != 0)
            continue;
        struct nodes nodes = { name, line, (unsigned)strtoul(count, NULL, 10), count_gpus(line),
                               strchr(name, '*') != NULL };
        name[strcspn(name, "*")] = '\0';
        message_note(command, "partition %s has %u nodes with %u GPUs each", name, nodes.count,
                     nodes.gpus);
        if (nodes.count && (!wanted || strcmp(wanted, name) == 0) &&
            (!ret->partition || is_better(&nodes, ret)))
            *ret = nodes;
    }
    if (ret->partition)
        return 0;
    return message_fail(command, EXIT_USAGE, "the cluster has no partition %s%sthat is up",
                        wanted ? wanted : "", wanted ? " " : "");
}

/* A port that is free now, and that other users are unlikely to choose. */
static unsigned choose_port(const char *state_dir)
{
    uint64_t first = hash64(state_dir, strlen(state_dir)) % PORTS;

    for (unsigned i = 0;; i++) {
        unsigned port = FIRST_PORT + (unsigned)((first + i) % PORTS);
        owned(fd_close) int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };
        if (bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0 || i == PORTS)
            return port;
    }
}

/* Through ssh, a relay connects to the loopback address. Otherwise the nodes connect directly. */
static void set_listener(Wafer__Site *site, Wafer__SlurmPool *slurm)
{
    const char *colon = site->remote ? strrchr(site->remote->listen, ':') : NULL;
    unsigned port = colon ? (unsigned)strtoul(colon + 1, NULL, 10) : choose_port(site->state_dir);
    char host[HOST_NAME_MAX + 1] = "";

    if (!site->remote) {
        site->remote = message_create(&wafer__remote_agents__descriptor);
        site->remote->hosts_dir = text_format("%s/hosts", site->state_dir);
    }
    bool is_relayed = slurm->ssh && !slurm->controller;
    if (!site->remote->listen || !is_relayed) {
        free(site->remote->listen);
        site->remote->listen = text_format("%s:%u", is_relayed ? "127.0.0.1" : "0.0.0.0", port);
    }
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
    for (size_t i = 0; !exit && i < sets.count; i++)
        if (bind_set(&slurm->base, sets.items[i], &errors) < 0)
            exit = message_bind(command, "--set", &errors);
    bind_errors_done(&errors);
    return exit;
}

int cluster_add(const struct command *command, Wafer__Site *site, const char **ret_pool)
{
    owned(free) char *text = NULL;
    struct nodes nodes = { .partition = NULL };

    if (!command_has(command, FLAG_SLURM_HOST))
        return command_has(command, FLAG_SET) || command_has(command, FLAG_SLURM_PARTITION) ||
                       command_has(command, FLAG_SLURM_ACCOUNT) ||
                       command_has(command, FLAG_SLURM_SETUP)
                   ? message_fail(command, EXIT_USAGE,
                                  "--partition, --account, --setup and --set need --slurm HOST")
                   : 0;
    Wafer__Pool *pool = pool_of(site);
    wafer__slurm_pool__free_unpacked(pool->slurm, NULL);
    Wafer__SlurmPool *slurm = pool->slurm = message_create(&wafer__slurm_pool__descriptor);
    int exit = read_flags(command, slurm);
    if (exit || (exit = ask_cluster(command, slurm, &text)))
        return exit;
    const char *home = strchr(strstr(text, "\nwaferd-home="), '=') + 1;
    if (!slurm->output_dir)
        slurm->output_dir =
            text_format("%.*s/.cache/waferd/output", (int)strcspn(home, "\n"), home);
    if ((exit = choose_nodes(command, text, slurm->partition, &nodes)))
        return exit;
    if (!slurm->partition)
        slurm->partition = text_copy(nodes.partition);
    if (!slurm->nodes)
        slurm->nodes = nodes.count < NODES_MAX ? nodes.count : NODES_MAX;
    if (!slurm->gres && nodes.gpus)
        slurm->gres = text_format("gpu:%u", nodes.gpus);
    message_note(command, "using partition %s%s; --partition chooses another", slurm->partition,
                 slurm->gres ? "" : ", which has no GPUs");
    free(pool->platform);
    pool->platform = text_copy(gpu_vendor.platform_of(nodes.gres));
    set_listener(site, slurm);
    UNSET(site, on_lost_contact); /* a job must not hold nodes for a controller that is gone */
    *ret_pool = pool->name;
    return 0;
}

static int submit_check(struct connection *connection, const char *pool, Wafer__Target *ret)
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
    body.spec->queue = text_copy(pool);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    int exit = connection_call(connection, &request, RESPONSE_HAS_JOBS, &response);
    if (!exit && response_jobs(response, &jobs))
        *ret = target_of_job(jobs[0]);
    wafer__job_spec__free_unpacked(body.spec, NULL);
    return exit;
}

int cluster_check(const struct command *command, struct connection *connection, const char *pool)
{
    int64_t deadline_us =
        connection_now_us() + (command->timeout_us ? command->timeout_us : CHECK_US);
    Wafer__Target target = WAFER__TARGET__INIT;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__ShowRequest body = WAFER__SHOW_REQUEST__INIT;
    int exit = submit_check(connection, pool, &target);

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_SHOW;
    request.show = &body;
    output_flush();
    if (!exit)
        message_note(command, "checking the cluster with job %" PRIu64, target.job);
    for (; !exit; connection_pause(connection, POLL_US)) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_SHOW), &response);
        if (exit)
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
