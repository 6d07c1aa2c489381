/* Which jobs that a script has submitted may continue its work.
 *
 * The script is named train. It runs as Slurm job 7 in session 50 from the time 100, and gets its
 * stop signal at 200. The jobs from 20 to 29 have its text, and Slurm does not show that of 30. */
#include <check.h>
#include <inttypes.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "batch/successors.h"
#include "model/files/path_series.h"
#include "model/message.h"
#include "tap.h"

enum place {
    AT_EXIT,
    AT_SUCCESS, /* the script has exited with 0 at its warning */
    IN_NEXT_RUN,
    ON_LOGIN,
    ON_LOGIN_UNLISTED,
};

static const struct {
    enum place place;
    const char *listing, *result;
    uint64_t earlier; /* an earlier review has counted this job */
} cases[] = {
    /* clang-format off */
    /* The same name or script makes a successor. */
    { AT_EXIT, "8|PD|50|110|afterany:7(unfulfilled)|train", "successor 8 jobs 8", 0 },
    { AT_EXIT, "20|R|50|110|(null)|next", "successor 20 jobs 20 awaited 20", 0 },
    { AT_EXIT, "20|CD|50|210|(null)|next", "successor 20 jobs 20", 0 },
    { AT_EXIT, "20|CD|50|110|(null)|next", "", 0 },
    /* It must be able to start. */
    { AT_EXIT, "8|PD|50|110|afterok:7(unfulfilled)|train", "jobs 8", 0 },
    { AT_SUCCESS, "8|PD|50|110|afterok:7(unfulfilled)|train", "successor 8 jobs 8", 0 },
    { AT_EXIT, "8|PD|50|110|afternotok:7(unfulfilled)|train", "successor 8 jobs 8", 0 },
    { AT_SUCCESS, "8|PD|50|110|afternotok:7(unfulfilled)|train", "jobs 8", 0 },
    { ON_LOGIN, "8|PD|50|110|afterok:7(unfulfilled)|train", "jobs 8 awaited 8", 8 },
    { ON_LOGIN, "8|PD|50|110|afterok:7(failed)|train", "", 8 },
    { ON_LOGIN, "8|PD|50|110|(null)|train", "successor 8 jobs 8 awaited 8", 8 },
    /* Only the jobs of this run count. */
    { AT_EXIT, "JOBID|ST|ALLOC_SID|SUBMIT_TIME|DEPENDENCY|NAME\n7|R|50|150|(null)|train", "", 0 },
    { AT_EXIT, "8|R|51|199|(null)|train\n9|R|50|99|(null)|train\n10|R|50|901|(null)|train", "", 0 },
    { AT_EXIT, "8|PD|49|90|afterany:7(unfulfilled)|train", "successor 8 jobs 8", 8 },
    /* A job of another session, as through ssh, counts if it repeats the script. */
    { AT_EXIT, "8|PD|51|110|afterany:7(unfulfilled)|train", "successor 8 jobs 8", 0 },
    { AT_EXIT, "20|PD|51|110|afterany:7(unfulfilled)|next", "successor 20 jobs 20", 0 },
    { AT_EXIT, "8|R|51|210|(null)|train", "jobs 8 awaited 8", 0 },
    { ON_LOGIN, "8|R|51|210|(null)|train", "jobs 8 awaited 8", 8 },
    { ON_LOGIN, "8|R|51|110|(null)|train", "successor 8 jobs 8 awaited 8", 8 },
    { AT_EXIT, "8|PD|51|210|afterany:7(unfulfilled)|eval\n30|R|51|210|(null)|eval", "", 0 },
    { AT_EXIT, "20|PD|51|110|afterany:7(unfulfilled)|wafer-2-1.1", "", 0 },
    /* Any other job is awaited, unless it could run beside the script or can never run. */
    { AT_EXIT, "8|PD|50|200|(null)|a|b c", "jobs 8 awaited 8", 0 },
    { AT_EXIT, "8|CD|50|200|(null)|eval", "jobs 8", 0 },
    { AT_EXIT, "8|R|50|199|(null)|eval", "", 0 },
    { AT_EXIT, "30|R|50|199|(null)|eval", "jobs 30 awaited 30", 0 },
    { AT_EXIT, "8|PD|50|110|afterok:3(unfulfilled)|eval", "jobs 8 awaited 8", 0 },
    { AT_EXIT, "8|PD|50|210|afterok:3(failed)|a\n9|PD|50|210|afterany:8(unfulfilled)|b", "", 0 },
    { AT_EXIT, "8|PD|50|210|afterok:3(failed)?afterok:4(unfulfilled)|a", "jobs 8 awaited 8", 0 },
    { AT_EXIT, "8|R|50|210|(null)|array\n8|PD|50|210|(null)|array", "jobs 8 awaited 8", 0 },
    /* A job behind the script runs after a retry in the same Slurm job, but before any other. */
    { AT_EXIT, "8|PD|50|110|afterany:7(unfulfilled)|tidy", "jobs 8", 0 },
    { AT_EXIT, "8|PD|50|110|afterany:7(unfulfilled)|a\n9|PD|50|110|afterok:8_*(unfulfilled)|b", "jobs 8 9", 0 },
    { AT_EXIT, "8|PD|50|110|afterany:7(unfulfilled)|a\n9|PD|50|110|singleton(unfulfilled)|a", "jobs 8 9", 0 },
    { AT_EXIT, "8|PD|50|110|afterany:77(unfulfilled)|a", "jobs 8 awaited 8", 0 },
    { ON_LOGIN, "8|PD|50|110|afterany:7(unfulfilled)|tidy", "jobs 8 awaited 8", 8 },
    /* Slurm forgets a dependency that is met. */
    { ON_LOGIN, "8|R|50|110|(null)|tidy", "jobs 8 awaited 8", 8 },
    { ON_LOGIN, "8|R|50|110|(null)|dashboard", "", 0 },
    { ON_LOGIN_UNLISTED, "8|R|50|110|(null)|tidy", "jobs 8 awaited 8", 0 },
    { ON_LOGIN, "8|CD|50|110|(null)|tidy", "", 8 },
    /* An awaited job may only have submitted the next link. */
    { IN_NEXT_RUN, "8|CD|50|210|(null)|launcher\n9|PD|60|220|(null)|train", "jobs 8 9 awaited 9", 8 },
    { IN_NEXT_RUN, "9|R|60|150|(null)|train", "", 0 },
    /* clang-format on */
};

static enum script_match compare_script(uint64_t slurm_job, const Wafer__SubmittedJobs *submitted)
{
    if (slurm_job == 30)
        return SCRIPT_IS_UNKNOWN;
    return slurm_job / 10 == 2 ? SCRIPT_IS_SAME : SCRIPT_DIFFERS;
}

static void append_list(struct buffer *text, const char *label, const uint64_t *ids, size_t count)
{
    if (count)
        buffer_format(text, "%s%s", text->length ? " " : "", label);
    for (size_t i = 0; i < count; i++)
        buffer_format(text, " %" PRIu64, ids[i]);
}

static char *review(enum place place, const char *listing, uint64_t earlier)
{
    const struct successors_review how = { .is_inside = place < ON_LOGIN,
                                           .will_succeed = place == AT_SUCCESS,
                                           .has_waited = place >= IN_NEXT_RUN,
                                           .compare_script = compare_script };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    Wafer__SubmittedJobs run = WAFER__SUBMITTED_JOBS__INIT;

    run.name = (char *)"train";
    SET(&run, slurm_job, 7);
    SET(&run, session, 50);
    SET(&run, start_s, 100);
    SET(&run, signal_s, 200);
    SET(&run, until_s, 900);
    SET(&run, is_listed, place == IN_NEXT_RUN || place == ON_LOGIN);
    run.jobs = &earlier;
    run.n_jobs = earlier != 0;
    Wafer__SubmittedJobs *submitted = MESSAGE_COPY(&run);
    successors_review(submitted, listing, &how);
    append_list(&text, "successor", &submitted->successor, submitted->has_successor ? 1 : 0);
    append_list(&text, "jobs", submitted->jobs, submitted->n_jobs);
    append_list(&text, "awaited", submitted->awaited, submitted->n_awaited);
    wafer__submitted_jobs__free_unpacked(submitted, NULL);
    return buffer_text(&text);
}

START_TEST(a_job_counts_if_it_may_continue_the_work)
{
    owned(free) char *result = review(cases[_i].place, cases[_i].listing, cases[_i].earlier);

    ck_assert_str_eq(result, cases[_i].result);
}
END_TEST

START_TEST(the_number_of_jobs_does_not_matter)
{
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;

    for (int id = 100; id < 1100; id++)
        buffer_format(&lines, "%d|PD|50|150|(null)|eval\n", id);
    owned(free) char *listing = buffer_text(&lines), *result = review(AT_EXIT, listing, 0);
    ck_assert_str_eq(result, "");
}
END_TEST

START_TEST(the_pattern_of_a_series_keeps_its_directory)
{
    const char *path = "/u/run[1]/out/step-30/model-2.pt";
    owned(free) char *pattern = path_series_pattern(path, strstr(path, "step"));

    ck_assert_str_eq(pattern, "/u/run\\[1]/out/step-[0-9]*/model-[0-9]*.pt");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("successors");
    TCase *tcase = tcase_create("successors");

    tcase_add_loop_test(tcase, a_job_counts_if_it_may_continue_the_work, 0, ELEMENTS(cases));
    tcase_add_test(tcase, the_number_of_jobs_does_not_matter);
    tcase_add_test(tcase, the_pattern_of_a_series_keeps_its_directory);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
