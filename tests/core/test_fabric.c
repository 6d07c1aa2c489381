/* A seeded simulation of a fabric with batch scripts and other jobs of 1 to 16 GPUs.
 *
 * The test keeps its own list of what each job requested, and checks every placement against it.
 * The scenario checks the core's invariants and replays the journal. WAFERD_SWEEP=1 runs more
 * seeds. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/random.h"
#include "core/cluster/health.h"
#include "core/placement/reserved.h"
#include "core/placement/schedule.h"
#include "core/state/state.h"
#include "scenario_inside.h"
#include "tap.h"

enum { JOBS_MAX = 300, LIMIT_MAX_S = 40, STREAM_S = 400, HOSTS = 4, GPUS = 8, EIGHTHS = 8 };

static const unsigned host_gpus[HOSTS] = { 8, 8, 4, 8 };

struct simulated {
    unsigned gpus, node_gpus; /* the second is 0 unless it is a script */
    unsigned eighths;         /* of each GPU */
    int64_t run_s, end_s;
    uint64_t epoch, placed_epoch; /* the last that was started, and checked */
    bool had_claim;
};

struct world {
    struct scenario *scenario;
    struct random random;
    struct simulated jobs[JOBS_MAX + 1];
    uint64_t job_count, first;
    uint64_t replicas; /* the first jobs */
    size_t host_count;
    unsigned boot;
    int seed;
    int64_t now_s, first_since_s;
    bool is_rough;   /* with priorities, failures, reservations and quotas */
    bool has_limits; /* jobs have time limits */
    bool may_change; /* a GPU is drained or reserved, or may have been since a job was queued */
};

__attribute__((format(printf, 2, 3))) static const char *feed(struct world *world,
                                                              const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *words = text_vformat(format, arguments);
    va_end(arguments);
    owned(free) char *line = text_format("%" PRId64 "s %s", world->now_s, words);
    if (getenv("WAFERD_VERBOSE"))
        fprintf(stderr, "%s\n", line);
    const char *answer = scenario_run(world->scenario, line);
    if (getenv("WAFERD_VERBOSE"))
        fputs(answer, stderr);
    return answer;
}

static unsigned below(struct world *world, unsigned bound)
{
    return (unsigned)random_below(&world->random, bound);
}

static size_t host_of(const struct system *system)
{
    return (size_t)(system->state.host[0] - 'a');
}

/* ---- the invariants ---- */

/* The most GPUs of one host that are healthy, outside services, and open to the job. */
static unsigned widest_host(const struct world *world, const struct job *job)
{
    unsigned counts[HOSTS] = { 0 }, widest = 0;
    size_t cursor = 0;

    for (const struct system *system;
         (system = map_next(&world->scenario->core->systems, &cursor));) {
        bool is_serving = system->job && system->job->state.id <= world->replicas;
        if (system_is_healthy(system) && !is_serving && reserved_is_open(system, job) &&
            ++counts[host_of(system)] > widest)
            widest++;
    }
    return widest;
}

static void check_placement(struct world *world, const struct job *job)
{
    struct simulated *own = &world->jobs[job->state.id];
    unsigned counts[HOSTS] = { 0 }, hosts = 0;

    if (own->placed_epoch == job->state.epoch)
        return;
    own->placed_epoch = job->state.epoch;
    ck_assert_uint_eq(job->state.n_systems, own->gpus);
    for (size_t i = 0; i < job->state.n_systems; i++)
        hosts += !counts[host_of(core_system(world->scenario->core, job->state.systems[i]))]++;
    for (size_t i = 0; own->node_gpus && i < HOSTS; i++)
        ck_assert_msg(counts[i] % own->node_gpus == 0, "seed %d: job %" PRIu64 " has a split node",
                      world->seed, job->state.id);
    /* A claim keeps the systems that were chosen before a repair. */
    ck_assert_msg(own->node_gpus || hosts == 1 || own->gpus > widest_host(world, job) ||
                      (own->had_claim && world->may_change),
                  "seed %d: job %" PRIu64 " is split", world->seed, job->state.id);
}

static void check_jobs(struct world *world)
{
    unsigned eighths[HOSTS * GPUS + 1] = { 0 };

    for (uint64_t id = 1; id <= world->job_count; id++) {
        const struct job *job = core_job(world->scenario->core, id);
        if (job && job->has_claim)
            world->jobs[id].had_claim = true;
        if (!job || !job_has_systems(job))
            continue;
        check_placement(world, job);
        for (size_t i = 0; i < job->state.n_systems; i++)
            ck_assert_uint_le(eighths[job->state.systems[i]] += world->jobs[id].eighths, EIGHTHS);
    }
}

/* The first job waits for the jobs that ran when it became first, although small jobs keep coming.
 * Conservative backfill may have promised those behind it an earlier start. */
static void check_progress(struct world *world)
{
    struct pool *pool = &world->scenario->core->pools[0];
    const struct job *head = schedule_head(pool);
    bool is_conservative =
        scheduler_rules(pool->scheduler)->backfill == SCHEDULE_BACKFILL_CONSERVATIVE;

    if (!head || head->state.id != world->first)
        world->first_since_s = world->now_s;
    world->first = head ? head->state.id : 0;
    ck_assert_msg(world->is_rough ||
                      world->now_s - world->first_since_s <= LIMIT_MAX_S * (1L + is_conservative),
                  "seed %d: job %" PRIu64 " starves", world->seed, world->first);
}

/* ---- users and hosts ---- */

static void submit(struct world *world)
{
    static const unsigned sizes[] = { 1, 1, 1, 1, 2, 2, 3, 4, 4, 6, 8, 8, 11 };
    struct simulated *job = &world->jobs[++world->job_count];
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;
    unsigned limit_s = LIMIT_MAX_S / 4 * (1 + below(world, 4));

    *job = (struct simulated){ .gpus = sizes[below(world, ELEMENTS(sizes))],
                               .eighths = EIGHTHS,
                               .run_s = 1 + below(world, limit_s - 1) };
    if (job->gpus <= GPUS && below(world, 2)) {
        job->node_gpus = job->gpus;
        job->gpus *= 1 + (below(world, 3) == 0 && (job->gpus <= 4 || world->host_count == HOSTS));
        buffer_format(&words, " program.batch.systems_per_node=%u", job->node_gpus);
    } else if (job->gpus == 1 && below(world, 3) == 0) {
        job->eighths = 4;
        buffer_format(&words, " program.gpu_fraction=0.5");
    }
    if (below(world, 8) == 0) /* which means nothing in a fabric */
        buffer_format(&words, " systems.one_group=true");
    if (world->is_rough ? below(world, 3) : world->has_limits)
        buffer_format(&words, " limit=%us", limit_s);
    if (world->is_rough)
        buffer_format(&words, " priority=p%u", 1 + below(world, 3));
    owned(free) char *text = buffer_text(&words);
    feed(world, "submit uid=%u queue=gpu systems.count=%u%s retry.max=50 checkpoint.grace=5s",
         1 + below(world, 2), job->gpus, text);
    ck_assert_uint_eq(core_next_job(world->scenario->core), world->job_count + 1);
}

/* A new agent process, which has no attempts. */
static void register_host(struct world *world, size_t index)
{
    owned(buffer_done) struct buffer systems = BUFFER_EMPTY;
    char name = (char)('a' + index);

    for (unsigned i = 0; i < host_gpus[index]; i++)
        buffer_format(&systems, "gpu:%c%u,", name, i);
    owned(free) char *text = buffer_text(&systems);
    feed(world, "up host=%c link=%zu boot=b%u spool=s fabric=f systems=%s", name, index + 1,
         ++world->boot, text);
}

/* Each host of the job sends the message. */
static void report_all(struct world *world, const struct job *job, const char *verb,
                       const char *more)
{
    uint64_t id = job->state.id, epoch = job->state.epoch;
    bool is_member[HOSTS] = { false };

    for (size_t i = 0; i < job->state.n_systems; i++)
        is_member[host_of(core_system(world->scenario->core, job->state.systems[i]))] = true;
    for (size_t i = 0; i < HOSTS; i++)
        if (is_member[i])
            feed(world, "%s job=%" PRIu64 " epoch=%" PRIu64 " link=%zu%s", verb, id, epoch, i + 1,
                 more);
}

/* Report one start or end that is due. False if there is none. */
static bool report(struct world *world)
{
    for (uint64_t id = 1; id <= world->job_count; id++) {
        const struct job *job = core_job(world->scenario->core, id);
        struct simulated *own = &world->jobs[id];
        if (!job || !job_has_systems(job))
            continue;
        bool is_stopping = job->state.state == WAFER__JOB__STATE__STOPPING;
        if (own->epoch != job->state.epoch) {
            own->epoch = job->state.epoch;
            own->end_s = world->now_s + own->run_s;
            report_all(world, job, "started", "");
        } else if (world->now_s >= own->end_s || (is_stopping && below(world, 2))) {
            report_all(world, job, "ended", world->now_s >= own->end_s ? "" : " cause=CANCELLED");
        } else {
            continue;
        }
        return true;
    }
    return false;
}

static void settle(struct world *world)
{
    for (int round = 0;; round++) {
        int64_t due_us, mono_us;
        ck_assert_msg(round < 1000, "seed %d: the core does not come to rest", world->seed);
        check_jobs(world);
        core_next(world->scenario->core, &due_us, &mono_us);
        if (due_us <= world->now_s * SECOND_US)
            feed(world, "timer");
        else if (!report(world))
            break;
    }
    check_progress(world);
}

static void disturb(struct world *world)
{
    uint64_t id = world->job_count - below(world, world->job_count < 20 ? 1 : 20);
    unsigned host = below(world, (unsigned)world->host_count), kind = below(world, 60);

    world->may_change |= kind < 6;
    switch (kind) {
    case 0: register_host(world, host); break;
    case 1:
        feed(world, "restart lease=100000");
        for (size_t i = 0; i < world->host_count; i++) {
            register_host(world, i);
            check_jobs(world);
        }
        break;
    case 2: feed(world, "drain system=%c1 uid=0", 'a' + host); break;
    case 3:
    case 4: feed(world, "undrain system=%c1 uid=0", 'a' + host); break;
    case 5:
        feed(world, "reserve name=r%" PRId64 " in=20s for=30s systems=%c2 uid=0", world->now_s,
             'a' + host);
        break;
    case 6: scenario_check_snapshot(world->scenario); break;
    case 7: feed(world, "cancel job=%" PRIu64 " uid=0", id); break;
    case 8: feed(world, "requeue job=%" PRIu64 " uid=0", id); break;
    case 9:
    case 10:
        if (core_job(world->scenario->core, id))
            feed(world, "explain job=%" PRIu64 " uid=0", id);
    }
}

/* A replica that never ends takes the GPU. */
static void serve(struct world *world, const char *system)
{
    world->jobs[++world->job_count] =
        (struct simulated){ .gpus = 1, .eighths = EIGHTHS, .run_s = INT32_MAX };
    world->replicas++;
    core_set_gateway(world->scenario->core, "http://gateway");
    feed(world,
         "ask service_up uid=0 replicas=1 standby=0 slots=4 ready_timeout_us=36000000000 "
         "spec={apiVersion:+wafer/v1,+kind:+Job,+name:+%s,+queue:+gpu,+systems:+{count:+1,+names:+"
         "[%s]},+program:+{command:+[a],+launch:+plain,+workdir:+/}}",
         system, system);
    const struct job *job = core_job(world->scenario->core, world->job_count);
    ck_assert(job && job_has_systems(job));
}

static void world_start(struct world *world, int seed)
{
    static const char *const backfills[] = { "easy", "conservative", "easy-sjbf", "none" };

    random_init(&world->random, random_mix((uint64_t)seed));
    world->scenario = scenario_new();
    world->seed = seed;
    world->is_rough = seed % 2;
    world->has_limits = seed % 6 != 0;
    world->host_count = 2 + below(world, HOSTS - 1);
    feed(world, "restart real=1 lease=100000");
    feed(world, "rules backfill=%s%s", backfills[seed / 2 % 4],
         world->is_rough ? " by=p1 of=p3" : "");
    if (world->is_rough && below(world, 2))
        feed(world, "quotas user:every=s16");
    for (size_t i = 0; i < world->host_count; i++)
        register_host(world, i);
}

START_TEST(no_node_is_split_no_gpu_is_overcommitted_and_no_job_starves)
{
    owned(free) struct world *world = NEW(struct world);

    world_start(world, _i);
    if (!world->is_rough && world->host_count == HOSTS)
        serve(world, "a0");
    for (; world->now_s < STREAM_S || ids_count(&world->scenario->core->jobs) > world->replicas;
         world->now_s++) {
        ck_assert_msg(world->now_s < (int64_t)JOBS_MAX * LIMIT_MAX_S, "seed %d: jobs never end",
                      _i);
        while (world->now_s < STREAM_S && world->job_count < JOBS_MAX &&
               world->scenario->core->pools[0].queued < 12) {
            submit(world);
            settle(world);
        }
        if (world->is_rough && world->now_s < STREAM_S)
            disturb(world);
        for (unsigned i = 0; world->now_s == STREAM_S && i < world->host_count; i++) {
            feed(world, "undrain system=%c1 uid=0", 'a' + i);
            check_jobs(world);
        }
        settle(world);
    }
    ck_assert_uint_gt(world->job_count, 20);
    scenario_free(world->scenario);
}
END_TEST

START_TEST(a_job_is_split_once_services_are_on_all_hosts_that_could_hold_it)
{
    owned(free) struct world *world = NEW(struct world);

    world->scenario = scenario_new();
    feed(world, "restart real=1 lease=100000");
    feed(world, "rules backfill=easy");
    register_host(world, 0);
    register_host(world, 1);
    serve(world, "a0");
    feed(world, "submit queue=gpu systems.count=1 systems.names=[b0] limit=1h");
    ck_assert(
        strstr(feed(world, "submit queue=gpu systems.count=8 limit=2h priority=p3"), "PENDING"));
    ck_assert(!job_has_systems(core_job(world->scenario->core, 3)));
    world->job_count = 3;
    serve(world, "b1");
    feed(world, "timer");
    ck_assert(job_has_systems(core_job(world->scenario->core, 3)));
    scenario_check_snapshot(world->scenario);
    scenario_free(world->scenario);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fabric");
    TCase *tcase = tcase_create("simulation");

    tcase_set_timeout(tcase, 120);
    tcase_add_loop_test(tcase, no_node_is_split_no_gpu_is_overcommitted_and_no_job_starves, 0,
                        tap_rounds(getenv("WAFERD_SWEEP") ? 800 : 40));
    tcase_add_test(tcase, a_job_is_split_once_services_are_on_all_hosts_that_could_hold_it);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
