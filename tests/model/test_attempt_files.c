#include "model/attempt_files.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/message.h"
#include "tap.h"

#define SAVED(name) WAFER__PROGRAM_EXIT__SAVED__##name

/* The texts of release 0.7.0. */
static const struct {
    const char *text;
    bool only_in_place, behind_link;
    const char *scratch;
} places[] = {
    { NULL, false, false, NULL },
    { "the job's output directory", true, false, NULL },
    { "a directory behind a link in the job's output directory", false, true, NULL },
    { "/s on h", false, false, "/s on h" },
    { "the job's output directory, and in /s on h", true, false, "/s on h" },
    { "a directory behind a link in the job's output directory, and in /s", false, true, "/s" },
    { "the job's output directory, and in a directory behind a link in the job's output directory",
      true, true, NULL },
    { "the job's output directory, and in a directory behind a link in the job's output directory, "
      "and in /s",
      true, true, "/s" },
};

START_TEST(a_released_text_is_read_and_written_unchanged)
{
    Wafer__Job view = WAFER__JOB__INIT;
    Wafer__JobState job = WAFER__JOB_STATE__INIT;
    Wafer__UsedState used = WAFER__USED_STATE__INIT;

    view.unstored_files = used.unstored = (char *)places[_i].text;
    job.used = &used;
    const Wafer__ResultState results[] = { result_of_view(&view), result_of_job(&job) };
    for (size_t i = 0; i < ELEMENTS(results); i++) {
        owned(free) char *text = result_unstored_text(&results[i]);
        ck_assert_int_eq(results[i].only_in_place, places[_i].only_in_place);
        ck_assert_int_eq(results[i].behind_link, places[_i].behind_link);
        ck_assert_pstr_eq(results[i].scratch, places[_i].scratch);
        ck_assert_pstr_eq(text, places[_i].text);
    }
}
END_TEST

START_TEST(the_field_decides_whatever_the_texts_say)
{
    Wafer__Job view = WAFER__JOB__INIT;
    Wafer__ResultState field = WAFER__RESULT_STATE__INIT;

    SET(&view, state, WAFER__JOB__STATE__SUCCEEDED);
    view.unstored_files = (char *)"the job's output directory";
    view.detail = (char *)"the job's files may be incomplete, because the disk is full";
    ck_assert_pstr_eq(result_of_view(&view).doubt, view.detail);
    view.result_state = &field;
    ck_assert(!result_of_view(&view).only_in_place);
    ck_assert_ptr_null(result_of_view(&view).doubt);
}
END_TEST

START_TEST(the_reason_of_a_cancellation_is_no_doubt)
{
    Wafer__Job view = WAFER__JOB__INIT;

    SET(&view, state, WAFER__JOB__STATE__CANCELLED);
    view.detail = (char *)"the job's files may be incomplete";
    ck_assert_ptr_null(result_of_view(&view).doubt);
}
END_TEST

START_TEST(the_released_flags_carry_each_kind_of_save)
{
    Wafer__AttemptEnd end = WAFER__ATTEMPT_END__INIT;
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;
    struct translated_end storage;

    end.exit = &exit;
    exit.saved_guess = _i > SAVED(NOTHING);
    end.saved_in_directory = _i >= SAVED(IN_DIRECTORY);
    exit.saved_behind_link = _i == SAVED(BEHIND_LINK);
    ck_assert_int_eq(attempt_end_translate(&end, &storage)->exit->saved, _i);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("attempt_files");
    TCase *tcase = tcase_create("attempt_files");

    tcase_add_loop_test(tcase, a_released_text_is_read_and_written_unchanged, 0, ELEMENTS(places));
    tcase_add_test(tcase, the_field_decides_whatever_the_texts_say);
    tcase_add_test(tcase, the_reason_of_a_cancellation_is_no_doubt);
    tcase_add_loop_test(tcase, the_released_flags_carry_each_kind_of_save, SAVED(NOTHING),
                        SAVED(BEHIND_LINK) + 1);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
