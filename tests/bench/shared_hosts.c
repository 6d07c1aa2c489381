/* shared_hosts PENDING [fabric|plain|selective|limits] [conservative]: 256 hosts with 64 CPUs, 256
 * GiB and four GPUs each, and so many pending jobs that request CPUs and memory. How long is the
 * core's step when one job ends, with the pass and the starts that follow?
 *
 * It is measured with CPU jobs alone, and again with GPU jobs pending on the same hosts.
 *
 * With `fabric`, the hosts form one fabric and have only eight GPUs each. The jobs are the scripts
 * of gpu_cluster.sh.
 *
 * With `plain` or `selective`, there are 1,000 quota rules of that form. Both give the same
 * schedule.
 *
 * With `limits`, the jobs are of 500 users. Each may hold 64 CPUs and 256 GiB, and spend 1,000 EUR
 * in 30 days, so most jobs wait for a quota. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/random.h"
#include "core/core.h"
#include "measure.h"
#include "model/job/job.h"
#include "model/message.h"
#include "plan/cpu_platform.h"

enum { HOSTS = 256, CPUS = 64, GIB = 256, GPUS = 4, FABRIC_GPUS = 8, EVENTS = 1000 };
enum { CPU_PRICE_MICRO = 50000 };

struct attempt {
    uint64_t job, epoch, link;
};

struct site {
    struct core *core;
    struct random random;
    struct records records;
    struct effects effects;
    struct attempt *running;
    size_t running_count, running_capacity;
    int64_t now_us;
    unsigned users;
    bool is_fabric;
};

/* How long the step took, in ms. It includes the further passes that the core asks for. */
static double step(struct site *site, struct input input)
{
    double began = now_s();
    int64_t due_us, mono_us;

    input.time_us = site->now_us;
    for (;; input.type = INPUT_TIMER) {
        core_step(site->core, &input, &site->records, &site->effects);
        core_next(site->core, &due_us, &mono_us);
        if (due_us != INT64_MIN)
            break;
    }
    double spent_ms = (now_s() - began) * 1000;
    for (size_t i = 0; i < site->effects.count; i++) {
        const struct effect *effect = &site->effects.items[i];
        if (effect->type == EFFECT_REPLY && effect->response->error &&
            effect->response->body_case == WAFER__RESPONSE__BODY_ERROR)
            give_up("%s", effect->response->error->message);
        if (effect->type != EFFECT_AGENT || !effect->to_agent->start)
            continue;
        const Wafer__StartJob *start = effect->to_agent->start;
        ARRAY_RESERVE(site->running, site->running_count, site->running_capacity);
        site->running[site->running_count++] =
            (struct attempt){ start->job, start->fence->epoch, effect->link };
    }
    effects_clear(&site->effects);
    records_clear(&site->records);
    return spent_ms;
}

static void add_host(struct site *site, unsigned number)
{
    Wafer__ToController *message = message_create(&wafer__to_controller__descriptor);
    Wafer__Report *report = message->report = message_create(&wafer__report__descriptor);

    report->host = text_format("h%u", number);
    report->boot_id = text_copy("boot");
    report->registration = true;
    report->capacity = message_create(&wafer__host_capacity__descriptor);
    report->capacity->cpus = CPUS;
    report->capacity->memory_bytes = (uint64_t)GIB << 30;
    report->fabric = site->is_fabric ? text_copy("f") : NULL;
    for (unsigned i = 0; i < (site->is_fabric ? FABRIC_GPUS : GPUS + CPUS); i++) {
        Wafer__HostedSystem *system = message_create(&wafer__hosted_system__descriptor);
        system->name = text_format("h%u-%u", number, i);
        system->pool = text_copy(site->is_fabric || i < GPUS ? "gpu" : "cpu");
        system->platform = text_copy(system->pool);
        MESSAGE_APPEND(report, systems, system);
    }
    step(site, (struct input){ .type = INPUT_AGENT, .agent = { number, message } });
    wafer__to_controller__free_unpacked(message, NULL);
}

/* Jobs of 1, 2, 4, 8 and 16 GPUs are 45%, 20%, 15%, 15% and 5%. */
static char *script_keys(struct site *site)
{
    unsigned share = (unsigned)random_below(&site->random, 100);
    unsigned gpus = share < 45 ? 1 : share < 65 ? 2 : share < 80 ? 4 : FABRIC_GPUS;

    return text_format("systems: {count: %u}, program: {script: '#!/bin/sh', launch: plain, "
                       "batch: {systems_per_node: %u}}",
                       share < 95 ? gpus : 2 * gpus, gpus);
}

/* A script, or 1 to 16 CPUs and 1 to 64 GiB, for a quarter of an hour to a day. */
static void submit(struct site *site, const char *queue)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    struct bind_errors errors = { .count = 0 };
    unsigned cpus = 1 + (unsigned)random_below(&site->random, 16);
    unsigned gib = 1 + (unsigned)random_below(&site->random, 64);
    unsigned minutes = 15 * (1 + (unsigned)random_below(&site->random, 96));
    owned(free) char *keys =
        site->is_fabric
            ? script_keys(site)
            : text_format("program: {command: [p], cpus_per_task: %u, memory: %uG}", cpus, gib);
    owned(free) char *text =
        text_format("{apiVersion: wafer/v1, kind: Job, name: j, queue: %s, limit: %um, %s}", queue,
                    minutes, keys);

    if (job_spec_read(text, strlen(text), NULL, &body.spec, &errors) < 0)
        give_up("%s", errors.items[0].text);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    uid_t uid = 1000 + (uid_t)random_below(&site->random, site->users);
    step(site, (struct input){ .type = INPUT_REQUEST,
                               .request = { .subject = { .uid = uid }, .message = &request } });
    wafer__job_spec__free_unpacked(body.spec, NULL);
}

static double end_on_host(struct site *site, struct attempt attempt)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    Wafer__AttemptEnd end = WAFER__ATTEMPT_END__INIT;
    Wafer__Fence fence = WAFER__FENCE__INIT;

    fence.term = core_term(site->core);
    fence.epoch = attempt.epoch;
    end.job = attempt.job;
    end.fence = &fence;
    end.time_us = site->now_us += SECOND_US / 100;
    end.cause = WAFER__CAUSE__FINISHED;
    end.started = true;
    message.ended = &end;
    return step(site, (struct input){ .type = INPUT_AGENT, .agent = { attempt.link, &message } });
}

/* The time includes the reports of all the job's hosts. */
static double end_one(struct site *site)
{
    uint64_t job = site->running[random_below(&site->random, site->running_count)].job;
    double spent_ms = 0;

    for (size_t i = site->running_count; i-- > 0;) {
        const struct attempt attempt = site->running[i];
        if (attempt.job != job)
            continue;
        site->running[i] = site->running[--site->running_count];
        spent_ms += end_on_host(site, attempt);
    }
    return spent_ms;
}

static void time_ends(struct site *site, const char *name)
{
    owned(free) char *median = text_format("%s_median_ms", name);
    owned(free) char *worst = text_format("%s_worst_ms", name);
    double ends[EVENTS];

    for (size_t i = 0; i < EVENTS; i++)
        ends[i] = end_one(site);
    tell(median, percentile(ends, EVENTS, 50));
    tell(worst, percentile(ends, EVENTS, 100));
}

/* The 50 users with jobs are in the middle of the rules. Their quotas count and admit all jobs. */
static void set_quotas(struct site *site, bool is_selective)
{
    static char *pools[] = { (char *)"cpu", (char *)"gpu" };
    static struct quota_rule rules[1000];

    for (size_t i = 0; i < ELEMENTS(rules); i++) {
        rules[i] = (struct quota_rule){ .kind = QUOTA_USER, .uid = 525 + (uid_t)i };
        rule_limit_get(&rules[i], MEASURE_HELD, RESOURCE_SYSTEMS)->most = 100000;
        if (is_selective)
            rules[i].only = (struct quota_only){ .pools = { pools, ELEMENTS(pools) },
                                                 .levels = 1U << 1 | 1U << 2 };
    }
    core_set_quotas(site->core, &(struct quota_rules){ rules, ELEMENTS(rules), 1 });
}

static void set_limits(struct site *site)
{
    struct quota_rule rule = { .kind = QUOTA_USER, .every = true };

    rule_limit_get(&rule, MEASURE_HELD, RESOURCE_CPUS)->most = 64;
    rule_limit_get(&rule, MEASURE_HELD, RESOURCE_MEMORY)->most = 256 << 10;
    struct limit *cost = rule_limit_get(&rule, MEASURE_USED, RESOURCE_COST);
    cost->most = (int64_t)1000 * 1000000;
    cost->period.days = 30;
    core_set_quotas(site->core, &(struct quota_rules){ &rule, 1, 1 });
    site->users = 500;
}

int main(int argc, char **argv)
{
    size_t pending = argc > 1 ? strtoul(argv[1], NULL, 10) : 0;
    const char *mode = argc > 2 ? argv[2] : "";
    bool has_limits = strcmp(mode, "limits") == 0;
    Wafer__Platform *cpu = cpu_platform_new("EUR");
    const struct core_pool pools[] = { { "gpu", "gpu", 0, "EUR", .gpus = 1 },
                                       { "cpu", "cpu", has_limits ? CPU_PRICE_MICRO : 0, "EUR",
                                         .figures = cpu } };
    const struct core_config config = {
        .pools = pools,
        .pool_count = ELEMENTS(pools),
        .version = "bench",
        .lease_us = HOUR_US,
        .schedule = { strcmp(argv[argc - 1], "conservative") == 0 ? SCHEDULE_BACKFILL_CONSERVATIVE
                                                                  : SCHEDULE_BACKFILL_EASY,
                      SCHEDULE_ORDER_FCFS, 1000 },
    };
    struct site site = { .core = core_new(&config),
                         .users = 50,
                         .is_fabric = strcmp(mode, "fabric") == 0 };

    if (!pending)
        give_up("usage: shared_hosts PENDING [fabric|plain|selective|limits] [conservative]");
    random_init(&site.random, random_mix(1));
    if (strcmp(mode, "plain") == 0 || strcmp(mode, "selective") == 0)
        set_quotas(&site, strcmp(mode, "selective") == 0);
    if (has_limits)
        set_limits(&site);
    core_recover(site.core, 0, 0, &site.records, &site.effects);
    for (unsigned i = 1; i <= HOSTS; i++)
        add_host(&site, i);
    for (size_t count = 0; count < pending + site.running_count; count++)
        submit(&site, site.is_fabric ? "gpu" : "cpu");
    time_ends(&site, "end");
    for (size_t i = 0; !site.is_fabric && i < (size_t)HOSTS * GPUS; i++)
        submit(&site, "gpu");
    if (!site.is_fabric)
        time_ends(&site, "two_pools_end");
    core_free(site.core);
    wafer__platform__free_unpacked(cpu, NULL);
    free(site.running);
    return 0;
}
