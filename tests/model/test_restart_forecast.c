#include "model/trainer/restart_forecast.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "tap.h"

#define SAVED .has_directory = true, .step = 20

static const Wafer__RetryTerms no_retry = { .has_max = true, .has_system_max = true };

static const struct {
    const char *resume_args;
    struct restart_facts facts;
    const char *text;
} rows[] = {
    { NULL,
      { .has_directory = true },
      "starts from the beginning, unless the program finds a save by itself (no save in out yet)" },
    { "${WAFER_RESUME_FROM}",
      { SAVED, .point = POINT_KNOWN },
      "the program is given the save of step 20" },
    { "${WAFER_RESUME_FROM}", { .point = POINT_KNOWN }, "the program is given its newest save" },
    { "--continue",
      { SAVED, .point = POINT_KNOWN },
      "the program must find the save of step 20 (the command gets its --resume-args, but no "
      "path)" },
    { NULL, { SAVED, .point = POINT_OF_LOOP }, "resumes from step 20" },
    /* The adapter knows better than the steps. */
    { NULL,
      { SAVED, .point = POINT_KNOWN, .adapter = ADAPTER_ACTIVE, .adapter_has_save = true,
        .has_ignored_save = true },
      "resumes from step 20" },
    { NULL,
      { .point = POINT_OF_LOOP, .terms = &no_retry },
      "does not start again automatically (no retry is left)" },
};

START_TEST(the_facts_give_one_sentence)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;

    program.resume_args = (char **)&rows[_i].resume_args;
    program.n_resume_args = rows[_i].resume_args != NULL;
    Wafer__RestartForecast forecast = restart_forecast(&program, &rows[_i].facts);
    owned(free) char *text = restart_forecast_text(&forecast, "out");
    ck_assert_str_eq(text, rows[_i].text);
}
END_TEST

#define BASIS(name) WAFER__PROGRAM_EXIT__BASIS__##name

static const struct {
    struct restart_facts facts;
    Wafer__ProgramExit__Basis alone, with_arguments;
} bases[] = {
    { { .point = POINT_NONE }, BASIS(NO_SAVE), BASIS(NO_SAVE) },
    { { .point = POINT_KNOWN }, BASIS(SAVE), BASIS(SAVE) },
    { { .point = POINT_GUESSED }, BASIS(GUESSED_SAVE), BASIS(SAVE) },
    /* makemore loads its model, and counts from 0. */
    { { .point = POINT_KNOWN, .has_ignored_save = true }, BASIS(IGNORED_SAVE), BASIS(SAVE) },
    { { .point = POINT_KNOWN, .has_several_trainings = true },
      BASIS(SEVERAL_TRAININGS),
      BASIS(SAVE) },
    { { .adapter = ADAPTER_ACTIVE }, BASIS(ADAPTER), BASIS(ADAPTER) },
    { { .adapter = ADAPTER_WAITING }, BASIS(NO_SAVE), BASIS(NO_SAVE) },
    { { .adapter = ADAPTER_WAITING, .adapter_has_run = true }, BASIS(ADAPTER), BASIS(ADAPTER) },
};

START_TEST(resume_arguments_make_a_doubtful_save_count)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;

    ck_assert_int_eq(restart_basis(&program, &bases[_i].facts), bases[_i].alone);
    program.resume_args = (char *[]){ (char *)"--resume" };
    program.n_resume_args = 1;
    ck_assert_int_eq(restart_basis(&program, &bases[_i].facts), bases[_i].with_arguments);
}
END_TEST

/* A supervisor runs as the job's owner, and may be of a later release. */
START_TEST(only_the_values_of_this_release_are_known)
{
    const ProtobufCEnumDescriptor *outcomes = &wafer__restart_forecast__outcome__descriptor;
    const ProtobufCEnumDescriptor *reasons = &wafer__restart_forecast__reason__descriptor;
    Wafer__RestartForecast forecast = WAFER__RESTART_FORECAST__INIT;

    forecast.has_outcome = forecast.has_reason = true;
    for (int outcome = -1; outcome < 300; outcome++) {
        for (int reason = -1; reason < 300; reason++) {
            bool is_known = protobuf_c_enum_descriptor_get_value(outcomes, outcome) &&
                            protobuf_c_enum_descriptor_get_value(reasons, reason);
            forecast.outcome = outcome;
            forecast.reason = reason;
            if (restart_forecast_is_known(&forecast) != is_known)
                ck_abort_msg("outcome %d, reason %d", outcome, reason);
        }
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("restart_forecast");
    TCase *tcase = tcase_create("restart_forecast");

    tcase_add_loop_test(tcase, the_facts_give_one_sentence, 0, ELEMENTS(rows));
    tcase_add_loop_test(tcase, resume_arguments_make_a_doubtful_save_count, 0, ELEMENTS(bases));
    tcase_add_test(tcase, only_the_values_of_this_release_are_known);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
