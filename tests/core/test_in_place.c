/* A seeded simulation of one program on two hosts with separate disks. Its vault is full, or frees
 * a backup, at any moment. The core is the real one; this file plays the hosts and the reclaimer.
 *
 * Every attempt must start from the newest good save that the vault or a working host still has,
 * and the vault must never delete the only copy of that save. */
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "base/random.h"
#include "core/attempt/attempts.h"
#include "core/checkpoint/checkpoints.h"
#include "core/checkpoint/in_place.h"
#include "model/given_up.h"
#include "scenario_inside.h"
#include "tap.h"

#define PROGRAM "submit workload=null checkpoint=null program.command=[train] program.workdir=/"
enum { SEEDS = 500, ACTIONS = 25, HOSTS = 2, STEPS_MAX = ACTIONS + 2 };

struct world {
    struct scenario *scenario;
    struct random random;
    unsigned now_s;
    uint64_t job, step; /* of the last save of the running attempt */
    unsigned host;      /* of that attempt, from 1; also its link */
    bool has_file[HOSTS + 1][STEPS_MAX];
    bool is_drained[HOSTS + 1];
};

static const char *say(struct world *world, char *text)
{
    owned(free) char *words = text, *line = text_format("%us %s", world->now_s, words);
    const char *answer = scenario_run(world->scenario, line);

    ck_assert_msg(!strstr(answer, " E_"), "%s: %s", line, answer);
    return answer;
}
#define SAY(world, ...) say(world, text_format(__VA_ARGS__))

static bool chance(struct world *world, unsigned one_in)
{
    return random_below(&world->random, one_in) == 0;
}

static struct job *job_of(const struct world *world)
{
    return core_job(world->scenario->core, world->job);
}

static unsigned host_of(const Wafer__CheckpointState *state)
{
    return (unsigned)(state->originals->host[1] - '0');
}

static void finish_deletions(struct world *world)
{
    size_t cursor = 0;

    for (struct checkpoint *each; (each = map_next(&world->scenario->core->checkpoints, &cursor));)
        if (each->state.state == WAFER__CHECKPOINT__STATE__DELETING) {
            SAY(world, "deleted checkpoint=%" PRIu64, each->state.number);
            cursor = 0;
        }
}

/* The step of the newest checkpoint that can be used, by the journal alone. */
static uint64_t best_step(const struct world *world, bool with_drained)
{
    const struct records *journal = &world->scenario->journal;
    const Wafer__JobState *job = &job_of(world)->state;
    struct map seen = MAP_EMPTY;
    uint64_t best = 0;

    for (size_t i = journal->count; i-- > 0;) {
        Wafer__CheckpointState *state = journal->items[i]->checkpoint;
        if (!state || map_get(&seen, state->number))
            continue;
        map_put(&seen, state->number, state);
        bool is_in_place = state->in_place && world->has_file[host_of(state)][state->step] &&
                           (with_drained || !world->is_drained[host_of(state)]);
        bool is_offered = state->job == job->id
                              ? !given_up(job, state)
                              : job->origin && job->origin->number == state->number;
        if ((is_in_place || state->state == WAFER__CHECKPOINT__STATE__VERIFIED) && is_offered &&
            state->step > best)
            best = state->step;
    }
    map_done(&seen);
    return best;
}

static void start_attempt(struct world *world, uint64_t least_step)
{
    world->now_s++;
    SAY(world, "timer");
    const struct job *job = job_of(world);
    ck_assert_int_eq(job->state.state, WAFER__JOB__STATE__STARTING);
    world->host = job->state.systems[0];
    const Wafer__CheckpointState *stored = attempt_resumes_from(world->scenario->core, job);
    const Wafer__CheckpointState *later = in_place_to_resume(job);
    world->step = later && world->has_file[world->host][later->step] ? later->step
                  : stored                                           ? stored->step
                                                                     : 0;
    ck_assert_uint_ge(world->step, least_step);
    for (uint64_t step = world->step + 1; step < STEPS_MAX; step++)
        world->has_file[world->host][step] = false;
    SAY(world, "started job=%" PRIu64 " epoch=now link=%u", world->job, world->host);
}

static void report(struct world *world, Wafer__CheckpointReport__Kind kind, bool is_result)
{
    static uint8_t digest[DIGEST_BYTES];
    Wafer__ToController message = WAFER__TO_CONTROLLER__INIT;
    Wafer__CheckpointReport report = WAFER__CHECKPOINT_REPORT__INIT;
    Wafer__ShardState shard = WAFER__SHARD_STATE__INIT, *shards[] = { &shard };
    Wafer__ResumeState resume = WAFER__RESUME_STATE__INIT;
    Wafer__Originals originals = WAFER__ORIGINALS__INIT;
    Wafer__IndexedSave save = WAFER__INDEXED_SAVE__INIT;
    Wafer__Fence fence = WAFER__FENCE__INIT;

    fence.term = 1;
    fence.epoch = job_of(world)->state.epoch;
    shard.digest = (ProtobufCBinaryData){ sizeof(digest), digest };
    save.path = originals.directory = (char *)"";
    save.modified_ns = (int64_t)world->scenario->journal.count;
    originals.save = &save;
    SET(&originals, is_result, is_result);
    SET(&resume, pieces, true);
    SET(&resume, piece_bytes, 1);
    SET(&resume, new_bytes, 1);
    report.job = world->job;
    report.fence = &fence;
    report.step = world->step;
    report.kind = kind;
    report.shards = shards;
    report.n_shards = kind == WAFER__CHECKPOINT_REPORT__KIND__WRITTEN;
    report.resume = &resume;
    report.originals = &originals;
    SET(&report, may_skip, true);
    message.checkpoint = &report;
    world->scenario->input =
        (struct input){ .type = INPUT_AGENT,
                        .time_us = world->now_s * SECOND_US,
                        .mono_us = world->now_s * SECOND_US,
                        .agent = { .link = world->host, .message = &message } };
    step(world->scenario);
}

/* Returns whether its backup was skipped. */
static bool save(struct world *world, bool is_result)
{
    bool is_full = chance(world, 2);

    world->has_file[world->host][++world->step] = true;
    report(world, WAFER__CHECKPOINT_REPORT__KIND__BEGUN, is_result);
    uint64_t number = world->scenario->core->next_checkpoint - 1;
    report(world,
           is_full ? WAFER__CHECKPOINT_REPORT__KIND__FAILED
                   : WAFER__CHECKPOINT_REPORT__KIND__WRITTEN,
           is_result);
    is_full =
        core_checkpoint(world->scenario->core, number)->state.in_place; /* it may be refused */
    if (!is_full) {
        SAY(world, "manifest checkpoint=%" PRIu64, number);
        SAY(world, "verified checkpoint=%" PRIu64, number);
    }
    return is_full;
}

static void free_backup(struct world *world)
{
    static const struct map none = MAP_EMPTY;
    struct core *core = world->scenario->core;
    const struct reclaim_candidate candidate = core_largest_backup(core, 0, &none);
    const Wafer__CheckpointState *state = candidate.checkpoint, *later = candidate.later;

    if (!state)
        return;
    uint64_t before = best_step(world, true);
    const struct reclaim found = {
        .number = state->number,
        .originals = world->has_file[host_of(state)][state->step] ? state->originals : NULL,
        .has_every_path = true,
        .is_later_intact = later && world->has_file[host_of(later)][later->step],
    };
    world->scenario->input.type = INPUT_DISPOSAL;
    memset(&world->scenario->input.disposal, 0, sizeof(world->scenario->input.disposal));
    world->scenario->input.disposal.reclaim = &found;
    step(world->scenario);
    ck_assert_uint_eq(best_step(world, true), before);
}

static void end_attempt(struct world *world, const char *words)
{
    SAY(world, "ended job=%" PRIu64 " epoch=now link=%u step=%" PRIu64 " %s", world->job,
        world->host, world->step, words);
}

/* A host that is only busy is waited for. */
static void requeue_behind_another(struct world *world)
{
    uint64_t other = world->scenario->core->next_job;
    bool must_wait = in_place_to_resume(job_of(world)) != NULL;

    SAY(world, "submit systems.count=1 systems.names=[s%u]", world->host);
    SAY(world, "ask hold target.job=%" PRIu64 " requeue=true", world->job);
    end_attempt(world, "cause=REQUEUED");
    SAY(world, "release job=%" PRIu64, world->job);
    ck_assert(job_of(world)->state.state ==
              (must_wait ? WAFER__JOB__STATE__PENDING : WAFER__JOB__STATE__STARTING));
    SAY(world, "ended job=%" PRIu64 " epoch=now link=%u", other, world->host);
}

static void interrupt(struct world *world)
{
    unsigned kind = (unsigned)random_below(&world->random, 5), host = world->host;

    /* The last save is complete, but its upload may be cut short. */
    if (kind == 0) {
        world->has_file[host][++world->step] = true;
        report(world, WAFER__CHECKPOINT_REPORT__KIND__BEGUN, false);
    } else {
        save(world, false);
    }
    uint64_t least_step = world->step;
    if (kind == 0) {
        end_attempt(world, "cause=PROGRAM stepped=1");
    } else if (kind == 1) {
        requeue_behind_another(world);
    } else if (kind == 2) {
        SAY(world, "cancel job=%" PRIu64, world->job);
        end_attempt(world, "cause=CANCELLED");
        finish_deletions(world);
        SAY(world, "resume job=%" PRIu64, world->job);
        world->job = world->scenario->core->next_job - 1;
    } else if (kind == 3) {
        save(world, false);
        SAY(world, "resume job=%" PRIu64 " from=%" PRIu64, world->job, least_step);
        end_attempt(world, "cause=REQUEUED");
    } else {
        world->is_drained[host] = true;
        SAY(world, "drain system=s%u uid=10", host);
        SAY(world, "requeue job=%" PRIu64, world->job);
        const Wafer__CheckpointState *stored = checkpoint_to_resume(job_of(world));
        least_step = stored ? stored->step : 0;
        end_attempt(world, "cause=REQUEUED");
    }
    start_attempt(world, least_step);
    ck_assert(kind != 3 || world->step == least_step);
    if (world->is_drained[host])
        SAY(world, "undrain system=s%u uid=10", host);
    world->is_drained[host] = false;
}

START_TEST(a_job_continues_from_its_newest_save_and_hands_over_its_result)
{
    struct world world = { .scenario = scenario_new(), .job = 1 };

    random_init(&world.random, (uint64_t)_i);
    world.scenario->core->config.is_personal = true;
    SAY(&world, "up host=h1 systems=s1 link=1");
    SAY(&world, "up host=h2 systems=s2 link=2");
    SAY(&world, PROGRAM " checkpoint.output_dir=out retry.max=1 retry.backoff.first=1s");
    start_attempt(&world, 0);
    for (unsigned i = 0; i < ACTIONS && world.step + 3 < STEPS_MAX; i++) {
        if (chance(&world, 3))
            interrupt(&world);
        else if (chance(&world, 2))
            save(&world, false);
        if (chance(&world, 8)) /* the user, or a program that keeps one save */
            memset(world.has_file[world.host], 0, world.step + chance(&world, 2));
        finish_deletions(&world);
        if (chance(&world, 2))
            free_backup(&world);
    }
    scenario_check_snapshot(world.scenario);
    uint64_t tuning = world.scenario->core->next_job;
    SAY(&world, PROGRAM " resume.init_from=%" PRIu64, world.job);
    bool is_skipped = save(&world, true);
    end_attempt(&world, is_skipped ? "unstored=1" : "");
    const struct job *job = core_job(world.scenario->core, tuning);
    ck_assert_ptr_nonnull(job);
    ck_assert_uint_eq(job->state.origin->step, world.step);
    ck_assert(!is_skipped || (in_place_initial(job) && job->state.systems[0] == world.host));
    scenario_free(world.scenario);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("in place");
    TCase *tcase = tcase_create("simulation");

    tcase_add_loop_test(tcase, a_job_continues_from_its_newest_save_and_hands_over_its_result, 0,
                        tap_rounds(SEEDS));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
