/* The transport that runs sbatch, squeue, sacct and scancel in one shell, locally or through ssh.
 * A probe copies the agent, opens the shell and starts the relay, as far as each is necessary. */
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/list.h"
#include "base/memory.h"
#include "batch/pool_options.h"
#include "model/personal.h"
#include "slurm/batch.h"
#include "slurm/inbox.h"
#include "slurm/listing.h"
#include "slurm/outbox.h"
#include "ssh/login.h"
#include "ssh/shell.h"

#define COMMAND_US   (3 * MINUTE_US)
#define COPY_US      (15 * MINUTE_US)
#define POLL_GAP_US  SECOND_US /* between two runs of squeue, however urgent */
#define PARTITION_US (10 * MINUTE_US)
enum { AGENT_IS_MISSING = 66, SSH_FAILED = 255, SKIPPED_PROBES_MAX = 8 };

static const char login_functions[] =
#include <daemon/controller/slurm/login.inc>
    ;

struct batches {
    struct slurm_batch **items;
    size_t count;
};

struct commands {
    struct slurm_transport transport;
    struct shell *session, *copier;
    char *name, *relay_to;
    char *socket;   /* on the login node; the session forwards it to `relay_to` */
    char *clusters; /* that sbatch may submit to or has named, with commas; NULL: the default */
    bool is_probing;
    unsigned failed_logins, probes_to_skip;
    int64_t now_us, poll_due_us, partition_due_us;
    struct batches collected, polled;
};

static struct commands *commands_of(struct slurm_transport *transport)
{
    return CONTAINER_OF(transport, struct commands, transport);
}

static void run(struct shell *shell, struct buffer *script, shell_done_fn *done, void *userdata)
{
    owned(free) char *text = buffer_text(script);

    buffer_done(script);
    shell_run(shell, text, done, userdata);
}

/* ---- clusters ---- */

static void add_cluster(struct commands *self, const char *name)
{
    owned(free) char *known = text_format(",%s,", self->clusters ? self->clusters : "");
    owned(free) char *wanted = text_format(",%s,", name), *before = NULL;

    if (!*name || strstr(known, wanted))
        return;
    before = self->clusters;
    self->clusters = text_format("%s%s%s", before ? before : "", before ? "," : "", name);
}

/* After a restart, jobs must be found before sbatch has named any cluster. */
static void add_configured_clusters(struct commands *self, const Wafer__SlurmPool *config)
{
    for (size_t i = 0; i < config->n_sbatch_options; i++) {
        const char *option = config->sbatch_options[i];
        bool is_letter = strncmp(option, "-M", 2) == 0;
        size_t length = is_letter ? 2 : strcspn(option, "=");
        if (!is_letter && fnmatch("--cluster?(s)?(=*)", option, FNM_EXTMATCH) != 0)
            continue;
        if (option[length])
            add_cluster(self, option + length + !is_letter);
        else if (i + 1 < config->n_sbatch_options)
            add_cluster(self, config->sbatch_options[i + 1]);
    }
}

/* ---- probing ---- */

static void fail_probe(struct commands *self, const char *what, char *output)
{
    self->is_probing = self->transport.is_healthy = false;
    self->transport.fault = login_fault(what, output);
}

/* Sites block an address that fails to log in too often. */
static void fail_login(struct commands *self, const char *what, char *output)
{
    fail_probe(self, what, output);
    self->probes_to_skip = self->failed_logins;
    self->failed_logins += self->failed_logins < SKIPPED_PROBES_MAX;
}

static void on_partitions(void *userdata, int status, char *output)
{
    struct commands *self = userdata;

    if (status != 0) {
        fail_probe(self, "sinfo failed", output);
        return;
    }
    self->transport.max_minutes =
        listing_max_minutes(output, slurm_pool_option(self->transport.config, POOL_PARTITION));
    free(self->transport.limits);
    self->transport.limits = text_copy(output);
    self->transport.fault.text[0] = '\0';
    self->transport.is_healthy = true;
    self->is_probing = false;
    self->partition_due_us = self->now_us + PARTITION_US;
}

static void on_checked(void *userdata, int status, char *output)
{
    struct commands *self = userdata;
    struct slurm_transport *transport = &self->transport;
    owned(free) char *uid = ssh_value(output, "waferd-uid=");

    if (status != 0 || !uid) {
        fail_login(self, "cannot use the login node", output);
        if (status == AGENT_IS_MISSING)
            free(TAKE(transport->agent_dir));
        shell_close(self->session);
        return;
    }
    self->failed_logins = 0;
    transport->uid = (uint32_t)strtoul(uid, NULL, 10);
    if (transport->is_healthy && self->now_us < self->partition_due_us) {
        self->is_probing = false;
        return;
    }
    login_call(transport, on_partitions, self, "w_partitions", self->clusters ?: "", NULL);
}

/* Appends what the new shell must run first to `script`. */
static void open_session(struct commands *self, struct buffer *script)
{
    const Wafer__SlurmPool *config = self->transport.config;
    owned(buffer_done) struct buffer command = BUFFER_EMPTY;
    const struct ssh_login login = SSH_LOGIN_OF(config);

    /* By default sshd forwards only from the login node itself, hence the relay. */
    free(self->socket);
    self->socket = login_socket_path();
    owned(free) char *forward =
        self->relay_to ? text_format("%s:%s", self->socket, self->relay_to) : NULL;
    login_append_shell(&command, &login, forward);
    owned(free) char *text = buffer_text(&command);
    shell_open(self->session, text);
    buffer_format(script, "%sw_open", login_functions);
    for (size_t i = 0; i < config->n_env; i++) {
        shell_quote(script, " ", config->env[i]->key);
        shell_quote(script, "=", config->env[i]->value);
    }
    buffer_append_text(script, "\n");
}

static void check_session(struct commands *self)
{
    const struct slurm_transport *transport = &self->transport;
    struct buffer script = BUFFER_EMPTY;

    if (!shell_is_open(self->session))
        open_session(self, &script);
    shell_add_call(&script, "w_check", transport->agent_dir ?: "", NULL);
    if (self->relay_to) /* relay_host may be NULL */
        shell_add_call(&script, "", self->socket, transport->relay_file,
                       transport->config->relay_host, NULL);
    run(self->session, &script, on_checked, self);
}

static void on_copied(void *userdata, int status, char *output)
{
    struct commands *self = userdata;
    owned(free) char *directory = ssh_value(output, "waferd-agent=");

    shell_close(self->copier);
    if (status != 0 || !directory) {
        bool has_ssh_failed = status < 0 || status == SSH_FAILED;
        fail_login(self, has_ssh_failed ? "cannot copy the agent to the cluster" : AGENT_UNUSABLE,
                   output);
        return;
    }
    self->transport.agent_dir = text_copy(directory);
    free(TAKE(self->transport.relay_file));
    if (self->relay_to) /* outside the directory of one version, for jobs that outlive an upgrade */
        self->transport.relay_file = text_format("%s/relay-%s", dirname(directory), self->name);
    check_session(self);
}

static void copy_agent(struct commands *self)
{
    const Wafer__SlurmPool *config = self->transport.config;
    const struct ssh_login login = SSH_LOGIN_OF(config);
    struct buffer script = BUFFER_EMPTY;

    login_append_copy(&script, &login, config->platforms_dir, config->agent_dir);
    shell_open(self->copier, "sh");
    run(self->copier, &script, on_copied, self);
}

static void probe(struct slurm_transport *transport)
{
    struct commands *self = commands_of(transport);

    if (self->is_probing)
        return;
    if (self->probes_to_skip > 0) {
        self->probes_to_skip--;
        return;
    }
    self->is_probing = true;
    if (!transport->config->agent && !transport->agent_dir)
        copy_agent(self);
    else
        check_session(self);
}

/* ---- jobs ---- */

static void on_submitted(void *userdata, int status, char *output)
{
    int64_t id = status == 0 ? listing_job_id(output) : 0;
    owned(free) char *label = text_format("%" PRId64 ";", id);
    owned(free) char *cluster = id ? ssh_value(output, label) : NULL;
    bool is_refused = status > 0 && (status < 128 || status == 255) && !listing_is_unclear(output);
    struct diag fault = login_fault(is_refused ? "Slurm reports" : "sbatch failed", output);

    if (cluster)
        add_cluster(commands_of(((struct slurm_batch *)userdata)->transport), cluster);
    slurm_batch_on_submitted(userdata, id,
                             is_refused                 ? SUBMISSION_REFUSED
                             : status == SHELL_NOT_SENT ? SUBMISSION_NOT_SENT
                                                        : SUBMISSION_UNCLEAR,
                             &fault);
}

static void append_log(const char *option, const char *workdir, const char *pattern,
                       struct buffer *script)
{
    buffer_format(script, " \"%s=$(", option);
    shell_add_call(script, "w_log_file", workdir, pattern, NULL);
    buffer_append_text(script, ")\"");
}

/* The agent truncates the logs when that is due. */
static void append_script_paths(const struct script_paths *paths, struct buffer *script)
{
    if (!paths->workdir)
        return;
    shell_quote(script, " --open-mode=append --chdir=", paths->workdir);
    append_log("--output", paths->workdir, paths->output, script);
    if (paths->error)
        append_log("--error", paths->workdir, paths->error, script);
}

/* sbatch takes the last of two equal options, so these follow the pool's. An unknown option that
 * lacks its value would take the next word, which is therefore one that changes nothing. */
static void append_script_options(const struct slurm_submission *job, struct buffer *script)
{
    append_script_paths(&job->paths, script);
    if (job->minutes)
        buffer_format(script, " --time=%" PRId64, job->minutes);
    for (size_t i = 0; i < job->options.count; i++)
        shell_quote(script, " ", job->options.items[i]);
    buffer_append_text(script, " --parsable");
}

static void submit(struct slurm_transport *transport, struct slurm_batch *batch)
{
    const Wafer__SlurmPool *config = transport->config;
    const struct slurm_submission *job = &batch->submission;
    struct buffer script = BUFFER_EMPTY;

    owned(free) char *inbox = inbox_path(transport, &batch->agents);
    shell_quote(&script, "w_keep_id ", inbox);
    shell_add_call(&script, " w_submit", job->script, job->directory ?: "", NULL);
    if (job->cpus)
        buffer_format(&script, " --cpus-per-task=%u", job->cpus);
    else if (job->least_cpus > 1)
        buffer_format(&script, " --mincpus=%u", job->least_cpus);
    shell_quote(&script, " --chdir=", job->directory);
    shell_quote(&script, " --partition=", config->partition);
    shell_quote(&script, " --account=", job->account);
    shell_quote(&script, " --qos=", job->qos);
    shell_quote(&script, " --gres=", job->gres);
    if (job->memory_mib)
        buffer_format(&script, " --mem=%" PRId64 "M", job->memory_mib);
    if (job->minutes && !batch->agents.plan.has_real_slurm)
        buffer_format(&script, " --time=%" PRId64, job->minutes);
    for (size_t i = 0; i < config->n_sbatch_options; i++)
        shell_quote(&script, " ", config->sbatch_options[i]);
    shell_quote(&script, " --partition=", job->partition);
    if (batch->agents.plan.may_be_requeued)
        buffer_append_text(&script, " --requeue --open-mode=append");
    if (batch->agents.plan.has_real_slurm)
        append_script_options(job, &script);
    else
        buffer_format(&script, " --nodes=%u --ntasks=%u", job->nodes, job->nodes);
    shell_quote(&script, " --constraint=", job->constraint);
    shell_quote(&script, " --nodelist=", job->nodelist);
    shell_quote(&script, " --exclude=", job->exclude);
    shell_quote(&script, " --job-name=", job->name);
    buffer_format(&script, " --parsable%s --dependency=singleton",
                  batch->agents.plan.may_be_requeued ? "" : " --no-requeue");
    if (job->dependency)
        buffer_format(&script, "%s --kill-on-invalid-dep=yes", job->dependency);
    run(commands_of(transport)->session, &script, on_submitted, batch);
}

static void on_updated(void *userdata, int status, char *output)
{
    struct diag fault = status ? login_fault("scontrol failed", output) : (struct diag){ "" };

    slurm_batch_on_updated(userdata, &fault);
}

static void update(struct slurm_transport *transport, struct slurm_batch *batch)
{
    struct commands *self = commands_of(transport);
    const struct slurm_submission *job = &batch->submission;
    struct buffer script = BUFFER_EMPTY;

    owned(free) char *inbox = inbox_path(transport, &batch->agents);
    if (inbox && batch->is_cut_short) {
        shell_add_call(&script, "w_mark_cut_short", inbox, NULL);
        buffer_append_text(&script, " && ");
    }
    shell_add_call(&script, "w_update", self->clusters ?: "", job->name, NULL);
    if (job->minutes)
        buffer_format(&script, " TimeLimit=%" PRId64, job->minutes);
    if (!slurm_pool_option(transport->config, POOL_GRES))
        shell_quote(&script, " Gres=", job->gres);
    run(self->session, &script, on_updated, batch);
}

static void on_cancelled(void *userdata, int status, char *output)
{
    struct diag fault = status ? login_fault("scancel failed", output) : (struct diag){ "" };

    slurm_batch_on_cancelled(userdata, &fault);
}

static void cancel(struct slurm_transport *transport, struct slurm_batch *batch)
{
    login_call(transport, on_cancelled, batch, "w_cancel", commands_of(transport)->clusters ?: "",
               batch->submission.name, shell_number((uint64_t)batch->status.id).text, NULL);
}

static void collect(struct slurm_transport *transport, struct slurm_batch *batch)
{
    struct batches *collected = &commands_of(transport)->collected;

    collected->items = memory_resize(collected->items, collected->count + 1, sizeof(void *));
    collected->items[collected->count++] = batch;
}

static void on_listed(void *userdata, int status, char *output)
{
    struct commands *self = userdata;
    struct diag fault = status ? login_fault("squeue failed", output) : (struct diag){ "" };

    for (size_t i = 0; i < self->polled.count; i++) {
        struct slurm_batch *batch = self->polled.items[i];
        struct slurm_status found = batch->status;
        bool is_known = status == 0 &&
                        listing_status(output, batch->submission.name, &found, &fault) == 0 &&
                        inbox_read_listings(batch, output, &found.runs);
        owned(free) char *label = text_format("waferd-output-%" PRId64 "=", batch->status.id);
        owned(free) char *lines = ssh_value(output, label);
        if (lines && *lines)
            batch->output = login_fault("its output ends with", lines);
        owned(free) char *gave_up = text_format("waferd-gave-up=%s.", batch->submission.name);
        /* An installed agent says so only in its output. */
        batch->has_given_up = strstr(output, gave_up) ||
                              strstr(batch->output.text, "the controller has been unreachable");
        slurm_batch_on_status(batch, is_known ? &found : NULL, &fault);
    }
    free(TAKE(self->polled.items));
    self->polled.count = 0;
}

/* If no agent has connected, only the job's output file can say why. */
static void ask_for_output(const struct slurm_batch *batch, struct buffer *script)
{
    if (!batch->has_run && batch->status.id)
        shell_add_call(script, " && w_tail_output", batch->submission.directory ?: ".",
                       shell_number((uint64_t)batch->status.id).text, NULL);
}

static void ask_whether_given_up(const struct slurm_batch *batch, struct buffer *script)
{
    owned(free) char *path = outbox_give_up_path(batch->transport, &batch->agents);

    if (path)
        shell_add_call(script, " && w_list_given_up", path, batch->submission.name, NULL);
}

/* After a restart, only the inbox has the ID of a job that squeue has forgotten. sacct needs it,
 * because a search by time omits a job that has never been eligible. */
static void append_id(const struct slurm_batch *batch, struct buffer *script)
{
    owned(free) char *inbox = inbox_path(batch->transport, &batch->agents);

    if (batch->status.id) {
        buffer_format(script, " %" PRId64, batch->status.id);
    } else if (inbox) {
        shell_add_call(script, " $(w_kept_id", inbox, NULL);
        buffer_append_text(script, ")");
    }
}

/* One squeue covers all jobs. */
static void list_jobs(struct commands *self)
{
    struct buffer script = BUFFER_EMPTY;

    self->polled = self->collected;
    self->collected = (struct batches){ .count = 0 };
    buffer_append_text(&script, "true");
    for (size_t i = 0; i < self->polled.count; i++)
        inbox_append_listing(self->polled.items[i], &script);
    shell_add_call(&script, " && w_list_jobs", self->clusters ?: "", NULL);
    for (size_t i = 0; i < self->polled.count; i++)
        shell_quote(&script, i ? "," : " ", self->polled.items[i]->submission.name);
    for (size_t i = 0; i < self->polled.count; i++)
        append_id(self->polled.items[i], &script);
    for (size_t i = 0; i < self->polled.count; i++) {
        inbox_append_listing(self->polled.items[i], &script);
        ask_for_output(self->polled.items[i], &script);
        ask_whether_given_up(self->polled.items[i], &script);
    }
    run(self->session, &script, on_listed, self);
}

static void flush(struct slurm_transport *transport, int64_t now_us)
{
    struct commands *self = commands_of(transport);

    self->now_us = now_us;
    if (transport->is_healthy && !shell_is_open(self->session)) {
        transport->is_healthy = false;
        diag_fail(&transport->fault, -EIO, "the connection to the login node was lost");
    }
    if (self->collected.count == 0 || self->polled.count > 0 || now_us < self->poll_due_us)
        return;
    self->poll_due_us = now_us + POLL_GAP_US;
    list_jobs(self);
}

static void run_script(struct slurm_transport *transport, const char *script, shell_done_fn *done,
                       void *userdata)
{
    shell_run(commands_of(transport)->session, script, done, userdata);
}

static void commands_free(struct slurm_transport *transport)
{
    struct commands *self = commands_of(transport);

    shell_free(self->session);
    shell_free(self->copier);
    free(self->collected.items);
    free(self->polled.items);
    free(self->name);
    free(self->clusters);
    free(self->relay_to);
    free(self->socket);
    free(transport->limits);
    free(transport->agent_dir);
    free(transport->relay_file);
    free(self);
}

struct slurm_transport *slurm_commands_new(sd_event *event, const Wafer__SlurmPool *config,
                                           const char *name, const char *relay_to)
{
    static const struct slurm_ops ops = { probe,  submit, collect,       update,
                                          cancel, flush,  commands_free, run_script };
    struct commands *self = NEW(struct commands);

    *self = (struct commands){ .transport = { .ops = &ops, .config = config },
                               .session = shell_new(event, COMMAND_US),
                               .copier = shell_new(event, COPY_US),
                               .name = text_copy(name),
                               .relay_to = text_copy(relay_to) };
    add_configured_clusters(self, config);
    return &self->transport;
}
