/* two_pools PENDING: two pools of 16 systems, and so many jobs of 50 users that need four. Each job
 * has its own job file. All have left their own pool for an outage, and the other pool is full.
 *
 * How long is the core's step when a system fails or is repaired and no job moves? That is measured
 * for each pool, during the outage and after it. How long is the repair that returns all jobs?
 *
 * two_pools RUNNING returning: so many jobs run in the fallback pool, and have a second place in
 * their own pool, which is full. How long is a step with a pass, and the review of each minute? */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "core/core.h"
#include "measure.h"
#include "model/job/job.h"
#include "model/message.h"

enum { SYSTEMS = 16, WIDTH = 4, USERS = 50, CHANGES = 10 };
#define FALLBACK_WITH(keys) ", fallback: {pool: gpu, when: [NO_HEALTHY_SYSTEM]" keys "}"
enum pool_index { HOME, FALLBACK };

static const struct core_pool pools[] = { { "wafer", "cs3", .currency = "EUR" },
                                          { "gpu", "gpu", .currency = "EUR" } };

struct site {
    struct core *core;
    int64_t now_us;
    unsigned systems[2]; /* of each pool */
    size_t moves;        /* in the last step */
    struct records records;
    struct effects effects;
};

/* How long the step took, in ms. It includes the further passes that the core asks for. */
static double step(struct site *site, struct input input)
{
    double began = now_s();
    int64_t due_us = INT64_MIN, mono_us;

    for (input.time_us = site->now_us; due_us <= site->now_us; input.type = INPUT_TIMER) {
        core_step(site->core, &input, &site->records, &site->effects);
        core_next(site->core, &due_us, &mono_us);
    }
    double spent_ms = (now_s() - began) * 1000;
    site->moves = 0;
    for (size_t i = 0; i < site->records.count; i++)
        site->moves += site->records.items[i]->kind == WAFER__RECORD_KIND__JOB_MOVED;
    effects_clear(&site->effects);
    records_clear(&site->records);
    return spent_ms;
}

static void pass_time(struct site *site, int64_t us)
{
    site->now_us += us;
    step(site, (struct input){ .type = INPUT_TIMER });
}

/* The pool's host reports that its first `healthy` systems work. */
static double report_health(struct site *site, enum pool_index pool, unsigned healthy)
{
    Wafer__ToController *message = message_create(&wafer__to_controller__descriptor);
    Wafer__Report *report = message->report = message_create(&wafer__report__descriptor);

    report->host = text_copy(pools[pool].name);
    report->boot_id = text_copy("boot");
    report->registration = site->now_us == 0;
    for (unsigned i = 0; i < site->systems[pool]; i++) {
        Wafer__HostedSystem *system = message_create(&wafer__hosted_system__descriptor);
        system->name = text_format("%s%u", pools[pool].name, i);
        system->pool = text_copy(pools[pool].name);
        system->platform = text_copy(pools[pool].platform);
        system->state = i < healthy ? WAFER__SYSTEM__STATE__UP : WAFER__SYSTEM__STATE__DOWN;
        MESSAGE_APPEND(report, systems, system);
    }
    double spent_ms =
        step(site, (struct input){ .type = INPUT_AGENT, .agent = { pool + 1, message } });
    wafer__to_controller__free_unpacked(message, NULL);
    return spent_ms;
}

static double submit(struct site *site, size_t number, unsigned width, const char *fallback)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest body = WAFER__SUBMIT_REQUEST__INIT;
    struct bind_errors errors = { .count = 0 };
    owned(free) char *text = text_format("{apiVersion: wafer/v1, kind: Job, name: j%zu, systems: "
                                         "{count: %u}, program: {command: [p]}%s}",
                                         number, width, fallback);

    if (job_spec_read(text, strlen(text), NULL, &body.spec, &errors) < 0)
        give_up("%s", errors.items[0].text);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &body;
    uid_t uid = 1000 + (uid_t)(number % USERS);
    double spent_ms =
        step(site, (struct input){ .type = INPUT_REQUEST,
                                   .request = { .subject = { .uid = uid }, .message = &request } });
    wafer__job_spec__free_unpacked(body.spec, NULL);
    return spent_ms;
}

/* One system beyond the `healthy` ones comes and goes, a day apart. Returns the median. */
static double time_changes(struct site *site, const char *name, enum pool_index pool,
                           unsigned healthy)
{
    double spent_ms[CHANGES];

    for (unsigned i = 0; i < CHANGES; i++) {
        pass_time(site, DAY_US);
        spent_ms[i] = report_health(site, pool, healthy + (i % 2 == 0));
        if (site->moves)
            give_up("%s: %zu jobs have moved", name, site->moves);
    }
    double median_ms = percentile(spent_ms, CHANGES, 50);
    tell(name, median_ms);
    return median_ms;
}

static void report_start(struct site *site, uint64_t job)
{
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    Wafer__Progress progress = WAFER__PROGRESS__INIT;
    Wafer__Fence fence = WAFER__FENCE__INIT;

    fence.term = core_term(site->core);
    fence.epoch = 1;
    progress.job = job;
    progress.fence = &fence;
    SET(&progress, basis, WAFER__PROGRAM_EXIT__BASIS__SAVE); /* it can resume, so it may return */
    message.progress = &progress;
    step(site, (struct input){ .type = INPUT_AGENT, .agent = { FALLBACK + 1, &message } });
}

/* The last change frees one system at home, which shows that the jobs were waiting for it. */
static void time_returns(struct site *site, unsigned running)
{
    double passes_ms[CHANGES], reviews_ms[CHANGES];

    site->systems[FALLBACK] = running;
    report_health(site, HOME, 0);
    report_health(site, FALLBACK, running);
    for (size_t i = 0; i < running; i++)
        submit(site, i, 1, FALLBACK_WITH(", return_after: 1m"));
    pass_time(site, 10 * MINUTE_US);
    pass_time(site, 10 * MINUTE_US);
    for (uint64_t job = 1; job <= running; job++)
        report_start(site, job);
    submit(site, running, SYSTEMS - 1, "");
    report_health(site, HOME, SYSTEMS - 1);
    pass_time(site, MINUTE_US);
    pass_time(site, MINUTE_US);
    for (unsigned i = 0; i < CHANGES; i++) {
        passes_ms[i] = submit(site, running + 1 + i, 1, "");
        site->now_us += MINUTE_US;
        reviews_ms[i] = step(site, (struct input){ .type = INPUT_TIMER });
    }
    tell("pass_ms", percentile(passes_ms, CHANGES, 50));
    tell("review_ms", percentile(reviews_ms, CHANGES, 50));
    report_health(site, HOME, SYSTEMS);
    if (site->moves != 1)
        give_up("%zu jobs have returned to one free system", site->moves);
}

static void time_repair(struct site *site, size_t pending)
{
    double medians_ms[4];

    report_health(site, HOME, 1);
    report_health(site, FALLBACK, WIDTH);
    for (size_t i = 0; i <= pending; i++) /* one of them fills the fallback pool */
        submit(site, i, WIDTH, FALLBACK_WITH(""));
    pass_time(site, HOUR_US);
    pass_time(site, HOUR_US);
    medians_ms[0] = time_changes(site, "outage_home_ms", HOME, 1);
    medians_ms[1] = time_changes(site, "outage_fallback_ms", FALLBACK, WIDTH);
    tell("repair_ms", report_health(site, HOME, WIDTH));
    if (site->moves != pending)
        give_up("%zu of %zu jobs have returned", site->moves, pending);
    medians_ms[2] = time_changes(site, "repaired_home_ms", HOME, WIDTH);
    medians_ms[3] = time_changes(site, "repaired_fallback_ms", FALLBACK, WIDTH);
    tell("change_ms", percentile(medians_ms, ELEMENTS(medians_ms), 100));
}

int main(int argc, char **argv)
{
    bool is_returning = argc == 3 && strcmp(argv[2], "returning") == 0;
    size_t count = argc == 2 + is_returning ? strtoul(argv[1], NULL, 10) : 0;
    const struct core_config config = {
        .pools = pools,
        .pool_count = ELEMENTS(pools),
        .version = "bench",
        .lease_us = HOUR_US,
        .schedule = { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_FCFS, 0 },
    };
    struct site site = { .core = core_new(&config), .systems = { SYSTEMS, SYSTEMS } };

    if (!count)
        give_up("usage: two_pools PENDING | two_pools RUNNING returning");
    core_recover(site.core, 0, 0, &site.records, &site.effects);
    if (is_returning)
        time_returns(&site, (unsigned)count);
    else
        time_repair(&site, count);
    core_free(site.core);
    return 0;
}
