/* The pools, their Slurm jobs and the timer that drives them. */
#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "batch/batch_script.h"
#include "batch/gres.h"
#include "batch/pool_options.h"
#include "import/sbatch_native.h"
#include "log/log.h"
#include "model/job/program.h"
#include "model/message.h"
#include "model/personal.h"
#include "model/program_resources.h"
#include "model/trainer/fallback_size.h"
#include "remote/enrolment.h"
#include "services/pools/advances.h"
#include "services/pools/inbox_copy.h"
#include "services/pools/slurm_slots.h"
#include "slurm/inbox.h"
#include "slurm/listing.h"
#include "slurm/outbox.h"
#include "slurm/script_paths.h"
#include "ssh/login.h"

#define ROUND_US            (SECOND_US / 4)
#define SUBMITTING_ROUND_US (SECOND_US / 50)
#define LINGER_US           (10 * MINUTE_US) /* an agent keeps its result for this long beyond the lease */
#define POLL_DELAY_US       (5 * SECOND_US)

/* The pool's own settings come first. sbatch rejects two kinds of memory options. */
static void request_resources(struct slurm_submission *submission, const Wafer__SlurmPool *config,
                              const struct hosted_attempt *attempt)
{
    const char *account = slurm_pool_option(config, POOL_ACCOUNT);
    const char *qos = slurm_pool_option(config, POOL_QOS);

    submission->account = text_copy(account ? account : attempt->account);
    submission->qos = text_copy(qos ? qos : attempt->qos);
    submission->cpus = config->cpus ? config->cpus : attempt->cpus;
    submission->least_cpus = attempt->tasks;
    submission->memory_mib = (int64_t)((attempt->memory_bytes + (1 << 20) - 1) >> 20);
    for (size_t i = 0; i < config->n_sbatch_options; i++)
        if (strncmp(config->sbatch_options[i], "--mem-per-", strlen("--mem-per-")) == 0)
            submission->memory_mib = 0;
    if (config->memory)
        submission->memory_mib = config->memory->bytes >> 20;
}

/* A native script gets its whole --time even for a retry; see time_limit_owner(). */
static struct slurm_asked asked_by(const struct hosted_attempt *attempt)
{
    int64_t left_us = attempt->script_time_us ?: attempt->longest_us - attempt->grace_us;

    return (struct slurm_asked){
        .minutes = attempt->longest_us == INT64_MAX ? 0 : (left_us - 1) / MINUTE_US + 1,
        .gpus = attempt->gpus,
        .ranks = attempt->ranks,
        .takes_checkpoints = attempt->takes_checkpoints,
    };
}

static bool names_pool(const Wafer__Site *site, const char *name)
{
    for (size_t i = 0; name && i < site->n_pools; i++)
        if (strcmp(site->pools[i]->name, name) == 0)
            return true;
    return false;
}

/* The pool gives only defaults for the partition, the account and the QOS. A partition with the
 * name of a pool may have been meant for Waferd, so Slurm gets it only if the cluster has it. */
static void request_as_script(struct slurm_batch *batch, const struct slurm_pool *pool,
                              const struct hosted_attempt *attempt)
{
    const Wafer__SlurmPool *config = pool->config->slurm;
    struct slurm_submission *submission = &batch->submission;
    char *partition =
        sbatch_native_options(attempt->spec, slurm_gres_gpus(config->gres), &submission->options);

    if (names_pool(pool->all->daemon->settings->site, partition))
        batch->wishes[WISH_PARTITION] = partition;
    else
        submission->partition = partition;
    submission->paths =
        script_paths_of(attempt->spec, pool->config->name,
                        (struct array_task){ attempt->array, attempt->array_index });
    submission->account = text_copy(attempt->account ?: slurm_pool_option(config, POOL_ACCOUNT));
    submission->qos = text_copy(attempt->qos ?: slurm_pool_option(config, POOL_QOS));
    batch->wanted_minutes = batch->asked.minutes;
    /* Slurm sends the signal of --signal before its limit, so Waferd need not stop the script. */
    batch->is_warned_by_slurm = batch_has_warning(attempt->spec);
}

/* A partition that has chosen the job's queue, as the workstation's `gpu` may, is not Slurm's. */
static bool has_chosen_queue(const Wafer__JobSpec *spec, const char *partitions)
{
    return spec && spec->queue && partitions &&
           slurm_uses_partition(partitions, spec->queue, false);
}

static void request_as_pool(struct slurm_batch *batch, const struct slurm_pool *pool,
                            const struct hosted_attempt *attempt)
{
    request_resources(&batch->submission, pool->config->slurm, attempt);
    for (size_t i = 0; attempt->program && i < WISHES; i++)
        batch->wishes[i] = text_copy(program_variable(attempt->program, wish_variables[i]));
    if (has_chosen_queue(attempt->spec, batch->wishes[WISH_PARTITION]))
        free(TAKE(batch->wishes[WISH_PARTITION]));
    batch->wanted_minutes =
        attempt->longest_us == INT64_MAX ? 0 : attempt->longest_us / MINUTE_US + 1;
    if (batch->agents.plan.is_native && !attempt->gpus && attempt->spec)
        batch->asked.gpus = job_native_gpus(attempt->spec, pool->config->name);
}

static void describe(struct allocation *allocation, const struct slurm_pool *pool,
                     const struct hosted_attempt *attempt)
{
    const Wafer__SlurmPool *config = pool->config->slurm;
    struct slurm_submission *submission = &allocation->batch.submission;
    char controller_key[TLS_KEY_SIZE], private_key[TLS_KEY_SIZE], strings[4096];
    struct passwd entry, *owner = NULL;

    getpwuid_r(attempt->uid, &entry, strings, sizeof(strings), &owner);
    tls_public_key(pool->all->seed, controller_key);
    owned(free) char *suffix = allocation->advance ? text_format("a%u", allocation->advance) : NULL;
    submission->name =
        text_format("wafer-%" PRIu64 "-%" PRIu64 ".%" PRIu64 "%s-%.8s", attempt->job, attempt->term,
                    attempt->first_epoch, suffix ?: "", controller_key);
    tls_derive_key(pool->all->seed, submission->name, private_key, allocation->key);
    submission->uid = attempt->uid;
    submission->user = owner ? text_copy(owner->pw_name) : NULL;
    submission->directory =
        text_copy(config->output_dir || pool->traits.has_one_account || !owner ? config->output_dir
                                                                               : owner->pw_dir);
    submission->nodes = attempt->systems;
    if (!attempt->is_served)
        allocation->batch.refusal = "the job's owner is not in the `users` of this Slurm pool";
    else if (!pool->traits.has_one_account && !owner)
        allocation->batch.refusal = "Slurm needs a user name, but the owner's uid has none";
    allocation->batch.may_be_dropped = attempt->advance && attempt->spec && attempt->spec->n_after;
    allocation->batch.asked = asked_by(attempt);
    allocation->orders.obstacle = orders_find_obstacle(pool, attempt);
    const struct job_plan plan = plan_job(&pool->traits, attempt, !allocation->orders.obstacle);
    allocation->batch.awaits_inbox = plan.has_inbox;
    /* With an outbox, an agent applies --linger only until its program has started. */
    int64_t lease_us = attempt->continues && !plan.has_outbox ? 365 * DAY_US : attempt->lease_us;
    /* Within this time after the lease, the controller has seen that an agent cannot connect. */
    int64_t notice_us = 3 * slurm_poll_us(config) + POLL_DELAY_US;
    allocation->batch.agents = (struct slurm_agents){
        .pool = pool->config->name,
        .platform = pool->config->platform,
        .controller_key = text_copy(controller_key),
        .private_key = text_copy(private_key),
        .hosts = attempt->advance && plan.has_one_agent
                     ? text_format("%s-slot0", pool->config->name)
                     : NULL,
        .job = attempt->job,
        .name = submission->name,
        .first_epoch = attempt->first_epoch,
        .plan = plan,
        .linger_s = (lease_us + pool->outage_us + max_i64(LINGER_US, notice_us)) / SECOND_US,
        .start_wait_s = (attempt->lease_us + notice_us) / SECOND_US,
    };
    if (plan.has_real_slurm)
        request_as_script(&allocation->batch, pool, attempt);
    else
        request_as_pool(&allocation->batch, pool, attempt);
}

struct allocation *allocation_find(const struct slurm_pools *pools, uint64_t job,
                                   uint64_t first_epoch, uint32_t advance)
{
    list_foreach (&pools->allocations, link) {
        struct allocation *allocation = CONTAINER_OF(link, struct allocation, link);
        if (allocation->job == job && allocation->batch.agents.first_epoch == first_epoch &&
            allocation->advance == advance)
            return allocation;
    }
    return NULL;
}

struct allocation *allocation_of(struct slurm_pool *pool, const struct hosted_attempt *attempt)
{
    uint32_t advance = attempt->advance ? attempt->advance->number : 0;
    struct allocation *allocation =
        allocation_find(pool->all, attempt->job, attempt->first_epoch, advance);

    if (allocation)
        return allocation;
    allocation = NEW(struct allocation);
    *allocation = (struct allocation){ .batch = { .transport = pool->transport },
                                       .orders.ordered_parents = advance ? SIZE_MAX : 0,
                                       .pool = pool,
                                       .job = attempt->job,
                                       .continues = attempt->continues,
                                       .advance = advance,
                                       .epoch = attempt->epoch };
    describe(allocation, pool, attempt);
    list_push_tail(&pool->all->allocations, &allocation->link);
    return allocation;
}

static void allocation_free(struct allocation *allocation)
{
    list_remove(&allocation->link);
    orders_done(&allocation->orders);
    slurm_batch_done(&allocation->batch);
    free(allocation->leader_address);
    free(allocation->needs_controller);
    free(allocation);
}

/* Slurm's submit limit now has room for another job. */
static void allocation_retire(struct allocation *allocation)
{
    list_foreach (&allocation->pool->all->allocations, link) {
        struct allocation *other = CONTAINER_OF(link, struct allocation, link);
        if (other->expects_room)
            other->batch.due_us = 0;
    }
    allocation->pool->has_old_outcomes = true;
    inbox_remove(&allocation->batch);
    outbox_remove(&allocation->batch);
    allocation_free(allocation);
}

void slurm_pools_wake(struct slurm_pools *pools)
{
    sd_event_source_set_time_relative(pools->timer, 0);
}

static void log_new_fault(struct slurm_pool *pool)
{
    const char *fault = pool->transport->fault.text;

    if (*fault && !pool->has_logged_fault)
        log_warning("pool %s: %s", pool->config->name, fault);
    pool->has_logged_fault = *fault != '\0';
}

static int on_round(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct slurm_pools *pools = userdata;
    int64_t now_us = daemon_mono_us();

    sd_event_source_set_time_relative(source, ROUND_US);
    sd_event_source_set_enabled(source, SD_EVENT_ONESHOT);
    if (pools->daemon->stopping)
        return 0;
    for (struct slurm_pool *pool = pools->pools; pool < pools->pools + pools->pool_count; pool++) {
        if (now_us >= pool->probe_us) {
            pool->probe_us = now_us + slurm_poll_us(pool->config->slurm);
            pool->transport->ops->probe(pool->transport);
        }
        log_new_fault(pool);
        job_ids_tick(pool, now_us); /* before a submission, whose script reads the claim */
        orders_remove_others(pool);
    }
    advances_note_cancellations(pools);
    for (size_t i = 0; i < pools->slot_count; i++)
        slot_advance(&pools->slots[i]);
    advances_collect(pools, false);
    list_foreach_safe (&pools->allocations, link) {
        struct allocation *allocation = CONTAINER_OF(link, struct allocation, link);
        if (allocation->is_in_advance)
            advance_tick(allocation);
        advances_give_way(allocation);
        orders_tick(allocation);
        if (allocation->slot_count == 0 && slurm_batch_is_over(&allocation->batch) &&
            !allocation->orders.is_withdrawing) {
            allocation_retire(allocation);
        } else {
            slurm_batch_advance(&allocation->batch, now_us);
            if (allocation->batch.is_busy && !allocation->batch.may_exist) /* a client may wait */
                sd_event_source_set_time_relative(source, SUBMITTING_ROUND_US);
        }
    }
    for (struct slurm_pool *pool = pools->pools; pool < pools->pools + pools->pool_count; pool++) {
        run_dirs_tick(pool, now_us);
        script_reviews_tick(pool, now_us);
        if (pool->transport->ops->flush)
            pool->transport->ops->flush(pool->transport, now_us);
    }
    return 0;
}

static int add_transport(struct slurm_pool *pool, struct diag *diag)
{
    const struct daemon *daemon = pool->all->daemon;
    Wafer__SlurmPool *slurm = pool->config->slurm;
    bool has_relay = pool->traits.has_relay;
    char key[TLS_KEY_SIZE];

    if (!slurm->controller)
        slurm->controller = text_copy(daemon->settings->site->remote->listen);
    if (!slurm->platforms_dir)
        slurm->platforms_dir = text_copy(daemon->settings->platforms_dir);
    if (slurm->url)
        return slurm_rest_new(daemon->event, slurm, &pool->transport, diag);
    if (has_relay)
        pool->outage_us = slurm->max_outage ? slurm->max_outage->us : 6 * HOUR_US;
    tls_public_key(pool->all->seed, key);
    owned(free) char *name = text_format("%.16s-%s", key, pool->config->name);
    pool->transport =
        slurm_commands_new(daemon->event, slurm, name, has_relay ? slurm->controller : NULL);
    return 0;
}

static int add_copier(struct slurm_pool *pool, struct diag *diag)
{
    const struct daemon *daemon = pool->all->daemon;
    const Wafer__SlurmPool *config = pool->config->slurm;
    const struct ssh_login login = SSH_LOGIN_OF(config);
    owned(buffer_done) struct buffer command = BUFFER_EMPTY;

    buffer_append_text(&command, config->ssh ? "exec" : "exec bash");
    if (config->ssh)
        login_append_shell(&command, &login, NULL);
    owned(free) char *text = buffer_text(&command);
    return inbox_copier_new(daemon->event, text, daemon->vault, &pool->copier, diag);
}

/* The last controller process may have ended between a withdrawal and its scancel. */
static void cancel_withdrawn(struct slurm_pool *pool)
{
    struct hosted_attempt attempt;
    size_t cursor = 0;

    while (core_next_withdrawn(pool->all->daemon->core, pool->config->name, &cursor, &attempt)) {
        struct slurm_batch *batch = &allocation_of(pool, &attempt)->batch;
        batch->may_exist = batch->is_unwanted = true;
    }
}

static int add_pool(struct slurm_pools *pools, const Wafer__Pool *config, struct diag *diag)
{
    struct slurm_pool *pool = &pools->pools[pools->pool_count++];

    *pool = (struct slurm_pool){ .all = pools, .config = MESSAGE_COPY(config) };
    pool->traits = pool_traits_of(pools->daemon->settings->site, config);
    int r = add_transport(pool, diag);
    if (r >= 0 && pool->traits.has_run_dirs)
        r = add_copier(pool, diag);
    for (uint32_t i = 1; r >= 0 && i <= config->slurm->nodes; i++) {
        struct slot *slot = &pools->slots[pools->slot_count++];
        *slot = (struct slot){ .pool = pool, .name = text_format("%s-slot%u", config->name, i) };
        slot_recover(slot);
    }
    if (r >= 0)
        cancel_withdrawn(pool);
    return r;
}

int slurm_pools_new(struct daemon *daemon, struct slurm_pools **ret, struct diag *diag)
{
    const Wafer__Site *site = daemon->settings->site;
    size_t slot_count = 0;

    for (size_t i = 0; site && i < site->n_pools; i++)
        slot_count += site->pools[i]->slurm ? site->pools[i]->slurm->nodes : 0;
    if (slot_count == 0)
        return 0;
    owned(free) char *path = controller_key_path(site);
    struct slurm_pools *pools = NEW(struct slurm_pools);
    pools->daemon = daemon;
    pools->pools = memory_new(site->n_pools * sizeof(*pools->pools));
    pools->slots = memory_new(slot_count * sizeof(*pools->slots));
    list_init(&pools->allocations);
    int r = tls_seed_read(path, true, pools->seed, diag);
    if (r >= 0 && (r = sd_event_add_time_relative(daemon->event, &pools->timer, CLOCK_MONOTONIC, 0,
                                                  1000, on_round, pools)) < 0)
        diag_fail(diag, r, "cannot set a timer: %s", strerror(-r));
    for (size_t i = 0; r >= 0 && i < site->n_pools; i++)
        if (site->pools[i]->slurm)
            r = add_pool(pools, site->pools[i], diag);
    if (r >= 0)
        advances_collect(pools, true);
    *ret = r < 0 ? slurm_pools_free(pools) : pools;
    return r;
}

bool slurm_pools_are_cancelling(const struct slurm_pools *pools)
{
    if (!pools)
        return false;
    list_foreach (&pools->allocations, link) {
        const struct allocation *allocation = CONTAINER_OF(link, struct allocation, link);
        const struct slurm_batch *batch = &allocation->batch;
        if (batch->transport->is_healthy &&
            (slurm_batch_needs_cancel(batch) || advance_is_leaving(allocation)))
            return true;
    }
    return false;
}

/* These jobs may start while no controller runs. `wafer down` prints the lines. */
static void log_uncancelled(const struct slurm_pools *pools)
{
    list_foreach (&pools->allocations, link) {
        const struct allocation *allocation = CONTAINER_OF(link, struct allocation, link);
        const struct slurm_batch *batch = &allocation->batch;
        if (slurm_batch_needs_cancel(batch) || allocation->orders.awaits_withdrawal)
            log_warning(SLURM_JOB_LEFT " of pool %s; on the cluster, run: scancel --name=%s",
                        batch->agents.pool, batch->submission.name);
    }
}

struct slurm_pools *slurm_pools_free(struct slurm_pools *pools)
{
    if (!pools)
        return NULL;
    log_uncancelled(pools);
    for (size_t i = 0; i < pools->slot_count; i++) {
        slot_clear(&pools->slots[i]);
        free(pools->slots[i].name);
    }
    list_foreach (&pools->allocations, link)
        orders_abandon_copy(&CONTAINER_OF(link, struct allocation, link)->orders);
    for (size_t i = 0; i < pools->pool_count; i++) {
        inbox_copier_free(pools->pools[i].copier);
        if (pools->pools[i].transport)
            pools->pools[i].transport->ops->free(pools->pools[i].transport);
        wafer__pool__free_unpacked(pools->pools[i].config, NULL);
        map_done(&pools->pools[i].run_dirs.jobs);
        map_done(&pools->pools[i].run_dirs.kept);
    }
    list_foreach_safe (&pools->allocations, link)
        allocation_free(CONTAINER_OF(link, struct allocation, link));
    sd_event_source_disable_unref(pools->timer);
    free(pools->slots);
    free(pools->pools);
    free(pools);
    return NULL;
}
