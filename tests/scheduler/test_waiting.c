/* The queue under the order by policy, against a plain sort of all jobs. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/random.h"
#include "scheduler/inside.h"
#include "tap.h"

enum { JOBS = 600, ACCOUNTS_MAX = 100, STEPS = 1000, SEEDS = 2, WIDEST = 16 };

struct pending {
    struct schedule_entry entry; /* first, so that an entry finds it */
    struct score_job job;
    int64_t score; /* the expected one */
};

static const struct mix {
    uint32_t weights[SCORE_TERMS];
    unsigned accounts, buckets;
} mixes[] = {
    { { 1000, 100, 0, 100 }, 4, 1 },   { { 1000, 100, 0, 100 }, ACCOUNTS_MAX, 3 },
    { { 10, 100, 1000, 0 }, 3, 1 },    { { 1, 1, 1, 1000 }, 2, 2 },
    { { 1000, 0, 0, 0 }, 3, 1 },       { { 0, 0, 0, 0 }, 1, 2 },
    { { 100, 100, 100, 100 }, 10, 1 },
};

struct queue {
    const struct mix *mix;
    struct scheduler *scheduler;
    struct score_basis basis;
    struct random random;
    int64_t shares[ACCOUNTS_MAX];
    struct pending jobs[JOBS];
    struct pending *sorted[JOBS]; /* by sort_all() */
    size_t count, described;
};

static int64_t below(struct queue *queue, int64_t bound)
{
    return (int64_t)random_below(&queue->random, (uint64_t)bound);
}

static struct score_job describe(void *userdata, const struct schedule_entry *entry)
{
    struct queue *queue = userdata;
    struct score_job job = ((const struct pending *)entry)->job;

    queue->described++;
    job.share = queue->shares[job.account];
    return job;
}

static void expect_score(struct queue *queue, struct pending *pending)
{
    struct score_job job = pending->job;
    int64_t factors[SCORE_TERMS];

    job.share = queue->shares[job.account];
    pending->score = score_of(&queue->basis, &job, factors);
}

static int by_rank(const void *a, const void *b)
{
    const struct pending *one = *(struct pending *const *)a, *other = *(struct pending *const *)b;

    if (one->entry.bucket != other->entry.bucket)
        return one->entry.bucket - other->entry.bucket;
    if (one->score != other->score)
        return one->score > other->score ? -1 : 1;
    return one->entry.number < other->entry.number ? -1 : 1;
}

static void sort_all(struct queue *queue)
{
    queue->count = 0;
    for (size_t i = 0; i < JOBS; i++)
        if (queue->jobs[i].entry.chunk)
            queue->sorted[queue->count++] = &queue->jobs[i];
    qsort(queue->sorted, queue->count, sizeof(*queue->sorted), by_rank);
}

/* Some jobs have been eligible for long, as after a requeue, so age and number disagree. */
static void invent(struct queue *queue, struct pending *pending)
{
    int64_t now_us = queue->basis.now_us;
    uint32_t systems = 1 + (uint32_t)below(queue, WIDEST);

    pending->job = (struct score_job){
        .account = (uint64_t)below(queue, queue->mix->accounts),
        .eligible_us = below(queue, 8) ? now_us : now_us - below(queue, 2 * HOUR_US),
        .latest_us = below(queue, 8) ? INT64_MAX : now_us + below(queue, 3 * HOUR_US),
        .systems = systems,
    };
    expect_score(queue, pending);
    pending->entry = (struct schedule_entry){
        .number = (uint64_t)(pending - queue->jobs) + 1,
        .limit_us = 1 + below(queue, 100),
        .systems = systems,
        .bucket = (uint16_t)below(queue, queue->mix->buckets),
        .score = pending->score,
    };
}

/* The job leaves if it waits, and otherwise comes. */
static void toggle(struct queue *queue, struct pending *pending)
{
    if (pending->entry.chunk) {
        scheduler_withdraw(queue->scheduler, &pending->entry);
        return;
    }
    invent(queue, pending);
    scheduler_wait(queue->scheduler, &pending->entry);
}

/* The shares are close enough for the accounts to interleave, and are often equal. */
static void rescore(struct queue *queue)
{
    for (size_t i = 0; i < queue->mix->accounts; i++)
        queue->shares[i] = SCORE_ONE / 2 + below(queue, 4) * SCORE_ONE / 50;
    queue->basis.pool_systems = WIDEST / 2 + (uint32_t)below(queue, WIDEST);
    scheduler_score(queue->scheduler, &(struct scheduler_scoring){ queue->basis, describe, queue });
    for (size_t i = 0; i < JOBS; i++)
        expect_score(queue, &queue->jobs[i]);
}

static struct queue *queue_new(const struct mix *mix, uint64_t seed)
{
    const struct schedule_rules rules = { SCHEDULE_BACKFILL_EASY, SCHEDULE_ORDER_POLICY, 0 };
    struct queue *queue = NEW(struct queue);

    queue->mix = mix;
    queue->scheduler = scheduler_new(&rules);
    queue->basis.rules =
        (struct score_rules){ .age_full_us = HOUR_US, .deadline_within_us = HOUR_US };
    for (size_t i = 0; i < SCORE_TERMS; i++)
        queue->basis.rules.weights[i] = mix->weights[i];
    random_init(&queue->random, random_mix(seed));
    for (size_t i = 0; i < JOBS / 2; i++, queue->basis.now_us += 5 * SECOND_US)
        toggle(queue, &queue->jobs[i]);
    return queue;
}

static void queue_free(struct queue *queue)
{
    scheduler_free(queue->scheduler);
    free(queue);
}

static void check_front(struct queue *queue, size_t count)
{
    const struct schedule_entry *entry = scheduler_first(queue->scheduler);

    for (size_t i = 0; i < count && i < queue->count; i++) {
        ck_assert_ptr_eq(entry, &queue->sorted[i]->entry);
        entry = scheduler_after(queue->scheduler, entry);
    }
    ck_assert(count < queue->count || !entry);
}

/* Of a job that waits, or of where it would be. */
static void check_place(struct queue *queue, struct pending *pending)
{
    size_t most = below(queue, 4) ? (size_t)below(queue, 40) : SIZE_MAX, ahead = 0;

    if (!pending->entry.chunk)
        invent(queue, pending);
    while (ahead < queue->count && queue->sorted[ahead] != pending &&
           by_rank(&queue->sorted[ahead], &pending) < 0)
        ahead++;
    ck_assert_uint_eq(scheduler_ahead(queue->scheduler, &pending->entry, most),
                      ahead < most ? ahead : most);
}

static void check_successor(struct queue *queue, size_t at)
{
    ck_assert_ptr_eq(scheduler_after(queue->scheduler, &queue->sorted[at]->entry),
                     at + 1 < queue->count ? &queue->sorted[at + 1]->entry : NULL);
}

static struct waiting_filter invent_filter(struct queue *queue)
{
    return (struct waiting_filter){ (uint32_t)below(queue, WIDEST), (uint32_t)below(queue, 3),
                                    below(queue, 30) };
}

/* The index of the first job from `at` on that fits, or the count. */
static size_t next_fit(const struct queue *queue, size_t at, const struct waiting_filter *filter)
{
    for (; at < queue->count; at++) {
        const struct schedule_entry *entry = &queue->sorted[at]->entry;
        if (entry->chunk && waiting_fits(filter, entry->systems, entry->limit_us))
            break;
    }
    return at;
}

static void check_find(struct queue *queue)
{
    const struct waiting_filter filter = invent_filter(queue);
    struct waiting_place place = { 0, 0 };
    size_t at = next_fit(queue, 0, &filter);

    ck_assert_ptr_eq(waiting_find(&queue->scheduler->waiting, &place, &filter),
                     at < queue->count ? &queue->sorted[at]->entry : NULL);
}

/* As backfill does it: some of the jobs start, less room is left, and a start may ask questions
 * or remove other jobs. */
static void check_search(struct queue *queue, size_t at)
{
    const struct waiting *waiting = &queue->scheduler->waiting;
    struct waiting_filter filter = invent_filter(queue);
    owned(waiting_search_done) struct waiting_search search =
        waiting_search_from(waiting, waiting_at(waiting, at));

    for (; (at = next_fit(queue, at, &filter)) < queue->count; at++) {
        ck_assert_ptr_eq(waiting_search_next(&search, &filter), &queue->sorted[at]->entry);
        if (!below(queue, 8))
            toggle(queue, queue->sorted[at]);
        struct pending *other = queue->sorted[below(queue, (int64_t)queue->count)];
        if (!below(queue, 8) && other->entry.chunk && &other->entry != search.next)
            toggle(queue, other);
        if (!below(queue, 8))
            filter.systems--;
        if (!below(queue, 8))
            waiting_at(waiting, (size_t)below(queue, 100));
    }
    ck_assert_ptr_null(waiting_search_next(&search, &filter));
}

static void change_rules(struct queue *queue)
{
    struct schedule_rules rules = *scheduler_rules(queue->scheduler);

    rules.depth++;
    scheduler_set_rules(queue->scheduler, &rules);
}

static void step(struct queue *queue)
{
    queue->basis.now_us += below(queue, 10 * SECOND_US);
    for (int64_t left = below(queue, 6); left > 0; left--)
        toggle(queue, &queue->jobs[below(queue, JOBS)]);
    if (!below(queue, 3))
        rescore(queue);
    if (!below(queue, 100))
        change_rules(queue);
    sort_all(queue);
    ck_assert_uint_eq(scheduler_count(queue->scheduler), queue->count);
    switch (below(queue, 16)) {
    case 0: check_front(queue, JOBS); break;
    case 1: check_successor(queue, (size_t)below(queue, (int64_t)queue->count)); break;
    case 2: check_find(queue); break;
    case 3 ... 5: check_place(queue, &queue->jobs[below(queue, JOBS)]); break;
    case 6 ... 10: check_search(queue, (size_t)below(queue, 20)); break;
    default: check_front(queue, (size_t)below(queue, 20));
    }
}

START_TEST(every_answer_is_that_of_a_sort_of_all_jobs)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct queue *queue = queue_new(&mixes[_i], seed);
        for (int i = 0; i < STEPS; i++)
            step(queue);
        queue_free(queue);
    }
}
END_TEST

START_TEST(new_scores_leave_the_back_of_the_queue_untouched)
{
    struct queue *queue = queue_new(&mixes[0], 1);
    const struct waiting *waiting = &queue->scheduler->waiting;
    const struct waiting_filter narrow = { 1, 1, 0 };

    rescore(queue);
    queue->described = 0;
    rescore(queue);
    owned(waiting_search_done) struct waiting_search search =
        waiting_search_from(waiting, waiting_first(waiting));
    while (waiting_search_next(&search, &narrow))
        ;
    ck_assert_uint_eq(queue->described, mixes[0].accounts);
    ck_assert_uint_ge(waiting->unsorted_count, waiting->count - WAITING_CHUNK);
    queue_free(queue);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("waiting");
    TCase *tcase = tcase_create("waiting");

    tcase_add_loop_test(tcase, every_answer_is_that_of_a_sort_of_all_jobs, 0, ELEMENTS(mixes));
    tcase_add_test(tcase, new_scores_leave_the_back_of_the_queue_untouched);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
