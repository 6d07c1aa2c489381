#include "base/cleanup.h"
#include "base/memory.h"
#include "synthetic.h"
#include "tap.h"

enum { JOBS = 40 };

/* The times are out of order, as after a step of the clock. User 1 has few jobs, and user 0 most.
 */
static int64_t submitted_us(uint64_t job)
{
    return (int64_t)(job < 30 ? job : job - 20);
}

static uint32_t owner_of(uint64_t job)
{
    return job % 8 == 0;
}

static bool is_of_user(void *userdata, const Wafer__Job *view)
{
    return view->uid == *(uint32_t *)userdata;
}

static void ignore_job(void *userdata, const Wafer__Job *view)
{
}

START_TEST(the_total_counts_the_jobs_submitted_since_any_time)
{
    owned(shadow_done) struct shadow shadow = { .count = 0 };
    char *dir = directory_new();
    struct store *store = open_loaded(dir, &shadow);
    uint32_t uid = (uint32_t)_i;

    for (uint64_t job = 1; job <= JOBS; job++) {
        Wafer__Record *record = record_ended(job, job, owner_of(job), "gpt");
        record->view->submitted_at = NEW(Wafer__Time);
        wafer__time__init(record->view->submitted_at);
        record->view->submitted_at->us = submitted_us(job);
        store_queue(store, batch_of(record));
    }
    take_until(store, JOBS);
    for (int64_t since_us = 0; since_us <= JOBS; since_us++) {
        const struct store_job_query query = { .selects = is_of_user,
                                               .since_us = since_us,
                                               .before = INT64_MAX,
                                               .limit = 2,
                                               .each = ignore_job,
                                               .userdata = &uid };
        uint64_t wanted = 0, total = 0;
        struct diag diag = { "" };
        for (uint64_t job = 1; job <= JOBS; job++)
            wanted += owner_of(job) == uid && submitted_us(job) >= since_us;
        ck_assert_msg(store_history_jobs(store, &query, &total, &diag) == 0, "%s", diag.text);
        ck_assert_uint_eq(total, wanted);
    }
    store_close(store);
    directory_remove(dir);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("job_index");
    TCase *tcase = tcase_create("job_index");

    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, the_total_counts_the_jobs_submitted_since_any_time, 0, 2);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
