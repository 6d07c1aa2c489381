/* Borrowing of quota at sites that are too large for a scenario file. */
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "scenario.h"
#include "tap.h"

enum { HOST_SYSTEMS = 25 };

/* Job 2 waits for job 1 until 10 h, and keeps all of its user's quota from then on. The pool `gpu`
 * is idle. Another user has dormant jobs in `queue`. */
static struct scenario *site_new(unsigned gpu_systems, unsigned dormant_jobs, const char *queue)
{
    struct scenario *scenario = scenario_new();

    scenario_run(scenario, "0s up systems=s1,s2,s3,s4,s5,s6");
    for (unsigned first = 0; first < gpu_systems; first += HOST_SYSTEMS) {
        owned(buffer_done) struct buffer line = BUFFER_EMPTY;
        buffer_format(&line, "0s up link=%u host=h%u pool=gpu systems=", first + 2, first);
        for (unsigned i = first; i < first + HOST_SYSTEMS; i++)
            buffer_format(&line, "g%u,", i);
        owned(free) char *text = buffer_text(&line);
        scenario_run(scenario, text);
    }
    scenario_run(scenario, "0s quotas user:every=s6");
    scenario_run(scenario, "0s submit systems.count=3 limit=10h uid=1001");
    scenario_run(scenario, "0s submit systems.count=6 limit=10h");
    owned(free) char *line = text_format(
        "0s submit queue=%s data.class=public uid=1002 begin=2100-01-01T00:00:00Z array=1-%u",
        queue, dormant_jobs);
    scenario_run(scenario, line);
    return scenario;
}

static unsigned grants(struct scenario *scenario, const char *line)
{
    unsigned count = 0;

    for (const char *at = scenario_run(scenario, line); (at = strstr(at, "JOB_GRANTED")); at++)
        count++;
    return count;
}

static const struct {
    unsigned systems, jobs;
    const char *queue;
    bool pauses;
} sites[] = {
    { 975, 1000, "gpu", false },
    { 1025, 900, "gpu", false },
    { 1025, 1000, "gpu", true },
    { 1000, 1000, "wafer", true },
};

START_TEST(only_a_large_site_pauses_for_a_second_after_a_try)
{
    struct scenario *scenario = site_new(sites[_i].systems, sites[_i].jobs, sites[_i].queue);

    ck_assert_uint_eq(grants(scenario, "0s submit queue=gpu data.class=public limit=11h"), 0);
    ck_assert_uint_eq(grants(scenario, "0s submit queue=gpu data.class=public limit=9h"),
                      !sites[_i].pauses);
    ck_assert_uint_eq(grants(scenario, "1s timer"), sites[_i].pauses);
    scenario_free(scenario);
}
END_TEST

START_TEST(a_large_site_lets_four_jobs_borrow_in_a_second)
{
    struct scenario *scenario = site_new(1025, 1000, "gpu");

    ck_assert_uint_eq(grants(scenario, "0s submit queue=gpu data.class=public limit=9h array=1-6"),
                      4);
    ck_assert_uint_eq(grants(scenario, "1s timer"), 2);
    scenario_free(scenario);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("borrowing");
    TCase *tcase = tcase_create("borrowing");

    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, only_a_large_site_pauses_for_a_second_after_a_try, 0,
                        ELEMENTS(sites));
    tcase_add_test(tcase, a_large_site_lets_four_jobs_borrow_in_a_second);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
