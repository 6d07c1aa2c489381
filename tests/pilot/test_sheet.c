#include "baseline/sheet.h"

#include <string.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "tap.h"

static const struct import import = {
    .currency = "EUR", .metric = "eval_loss", .target = 6.5, .sign = 1
};

#define LINE(time, text) "2026-01-05 " time ":00,000 INFO:   " text "\n"
#define STEP(time, step) LINE(time, "| Train Device=CSX, Step=" #step ", Loss=7.0, Rate=1")
#define START(time)      LINE(time, "Current Working Directory: /work")
#define LOAD(time, step) LINE(time, "Loading weights from checkpoint m/checkpoint_" #step ".mdl")
#define LOOP(time, step) LINE(time, "Starting train loop 1 of 1, from global step " #step " to 400")
#define DONE(time)       LINE(time, "Training completed successfully!") LINE(time, "Avg Eval Loss: 6.4")

static const char *const spellings[] = {
    "run,quality,duration_s,cost,error_rate\n\u00e4,2.566,3723,1200,0.25\n",
    "\ufeffrun,quality,duration_s,cost,error_rate\r\n\u00e4,2.566,3723,1200,0.25\r\n,,,,\r\n",
    "run;quality;duration_s;cost;error_rate\r\xe4;2,566;3.723;1.200,00 \x80;25 %",
    "run;quality;duration_s;cost;error_rate\n\u00e4;2.566;3,723;1'200;25%\n",
    ("GPU runs, May\nmetric;eval_loss\n\nrun;quality;duration;Cost (\u20ac);Error rate (%)\n"
     "\u00e4;2,566;3723 s;1200;25\nAverage;2,566;3723;1200;25\n"),
    "sep=;\nrun;quality;duration_s;cost;error_rate\n\u00e4;2,566;3\u202f723;1 200 EUR;0,25\n",
    "\n Name , Eval Loss ,Duration (s),Cost (EUR),Error rate,\n\u00e4 "
    ",2.566,1:02:03,1.2E+03,.25,\n",
    "\"a;b;c\",run,quality,duration,cost,error_rate\n\"x\ny\",\u00e4,\"2,566\",3723,\u20ac1200,25%"
    "\n",
    "steps\trun\teval/loss\truntime\tcost\terror_rate\tbatch\n\t\u00e4\t2.566\t3723\t1200\t0.25\tN/"
    "A\n",
};

START_TEST(spellings_give_the_same_run)
{
    owned(baseline_free) Wafer__Baseline *baseline = baseline_new("test");
    struct diag diag = { "" };

    ck_assert_msg(sheet_read(&import, spellings[_i], strlen(spellings[_i]), baseline, &diag) == 0,
                  "%s", diag.text);
    ck_assert_uint_eq(baseline->n_runs, 1);
    const Wafer__BaselineRun *run = baseline->runs[0];
    ck_assert_str_eq(run->run, "\u00e4");
    ck_assert(run->quality == 2.566 && run->duration_s == 3723 && run->cost == 1200 &&
              run->error_rate == 0.25);
    ck_assert(!run->has_steps && !run->has_batch && !run->failed);
}
END_TEST

static const char *const mistakes[][2] = {
    { "", "header" },
    { "run,loss\na,1\n", "--map quality" },
    { "quality,Quality\n1,2\n", "twice" },
    { "quality,cost\n2,5,10\n", "row 2: 3 cells" },
    { "quality;cost\n2.5;1\n2,5;1\n", "row 3: quality" },
    { "quality,cost\n2.5,$10\n", "EUR" },
    { "quality,currency\n2.5,USD\n", "USD" },
    { "quality,duration\n2.5,12:30\n", "duration_s" },
    { "quality,status\n2.5,paused\n", "status" },
    { "quality,drill\n2.5,fire\n", "crash, fallback" },
    { "_step,quality\n0,9\n1,8\n2,7\n0,9\n1,8\n2,7\n", "row 5: the step goes back" },
    { "step,_runtime,quality\n1,9,9\n2,19,8\n3,5,7\n", "row 4: the time goes back" },
    { "step,_runtime,quality\n9100,400,6\n9200,800,6\n", "begins at step 9100" },
    { START("10:00") LOAD("10:01", 9000) LOOP("10:02", 9001) STEP("10:10", 9100) DONE("10:11"),
      "middle of a run" },
    { START("10:00") LOAD("10:01", 9000) STEP("10:10", 9100) DONE("10:11"), "middle of a run" },
    { STEP("10:10", 300) STEP("10:20", 400) STEP("10:30", 500) DONE("10:31"), "middle of a run" },
    { "step,runtime,quality\n1,1759900000.5,7\n2,1759900010.5,6\n", "Unix time" },
    { "{\n  \"log_history\": []\n}\n", "JSON" },
    { "[\n  {\"quality\": 2.5}\n]\n", "JSON" },
    { "quality\n1e999\n", "not a number" },
    { "quality,run\n2.5,\"a\n2.6,b\n", "quote" },
};

START_TEST(mistakes_are_named)
{
    owned(baseline_free) Wafer__Baseline *baseline = baseline_new("test");
    struct diag diag = { "" };

    ck_assert_int_lt(sheet_read(&import, mistakes[_i][0], strlen(mistakes[_i][0]), baseline, &diag),
                     0);
    ck_assert_msg(strstr(diag.text, mistakes[_i][1]), "%s", diag.text);
}
END_TEST

/* Each run as: name quality duration time_to_target steps step_ms restarts resumed recovery. */
static const char *const exports[][2] = {
    /* W&B's run.history(), also with sparse columns and in descending order */
    { ",_step,_runtime,eval/loss\n0,0,400,7.9\n1,1,800,6.9\n2,2,1200,6.48\n3,3,1600,6.41\n",
      "test 6.41 1600 1200 0 0 0 0 0;" },
    { "_step,trainer/global_step,_runtime,eval/loss\n3,200,860,6.4\n2,150,660,\n1,100,460,6.5\n"
      "0,50,260,NaN\n",
      "test 6.4 860 460 200 4000 0 0 0;" },
    { "seed,step,runtime,quality\n1,1,10,7\n2,1,20,6\n1,2,20,6.3\n2,2,40,5\n",
      "1 6.3 20 20 2 10000 0 0 0;2 5 40 20 2 20000 0 0 0;" },
    /* TensorBoard's download, MLflow's metric history, and a clock beside a run time */
    { "Wall time,Step,quality\n1759900000.5,100,7\n1759900200.5,200,6.4\n",
      "test 6.4 0 0 200 2000 0 0 0;" },
    { "step,timestamp,quality\n200,1759900200500,6.4\n100,1759900000500,7\n",
      "test 6.4 0 0 200 2000 0 0 0;" },
    { "step,_runtime,_timestamp,quality\n1,10,1759900000,7\n2,20,1759909000,6\n",
      "test 6 20 20 2 10000 0 0 0;" },
    /* tables of whole runs */
    { "_step,_runtime,quality\n9,10,6\n9,12,5\n", "- 6 10 0 0 0 0 0 0;- 5 12 0 0 0 0 0 0;" },
    { "Name,State,_step,Runtime,_runtime,eval/loss,max_steps\na,finished,5,10,9,6,200\n"
      "b,running,7,3,3,9,200\nc,finished,9,12,9,5,-1\n",
      "a 6 10 0 200 0 0 0 0;c 5 12 0 0 0 0 0 0;" },
    /* mlflow.search_runs() */
    { "run_id,status,start_time,end_time,metrics.eval_loss,params.max_steps,tags.mlflow.runName\n"
      "7f,FINISHED,2026-01-05 10:00:00.250000+00:00,2026-01-05 11:00:00.250000+00:00,6,200,a\n",
      "a 6 3600 0 200 0 0 0 0;" },
    /* a fine-tuning run, and a run that was killed and resumed */
    { START("10:00") LOAD("10:01", 9000) STEP("10:10", 100) STEP("10:20", 200) DONE("10:21"),
      "test 6.4 1260 1260 200 6000 0 0 0;" },
    { START("10:00") STEP("10:10", 100) STEP("10:20", 200) START("15:00") LOAD("15:01", 100)
          LOOP("15:02", 101) STEP("15:15", 200) STEP("15:25", 300) DONE("15:26"),
      "test 6.4 2760 2760 300 6000 1 100 1500;" },
};

START_TEST(exports_give_their_runs)
{
    owned(baseline_free) Wafer__Baseline *baseline = baseline_new("test");
    owned(buffer_done) struct buffer runs = BUFFER_EMPTY;
    struct diag diag = { "" };

    ck_assert_msg(sheet_read(&import, exports[_i][0], strlen(exports[_i][0]), baseline, &diag) == 0,
                  "%s", diag.text);
    for (size_t i = 0; i < baseline->n_runs; i++) {
        const Wafer__BaselineRun *run = baseline->runs[i];
        ck_assert(!run->failed);
        buffer_format(&runs, "%s %g %g %g %g %g %g %g %g;", run->run ? run->run : "-", run->quality,
                      run->duration_s, run->time_to_target_s, run->steps, run->step_latency_ms,
                      run->restarts, run->resumed_step, run->recovery_s);
    }
    owned(free) char *text = buffer_text(&runs);
    ck_assert_str_eq(text, exports[_i][1]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sheet");
    TCase *tcase = tcase_create("sheet");

    tcase_add_loop_test(tcase, spellings_give_the_same_run, 0, ELEMENTS(spellings));
    tcase_add_loop_test(tcase, mistakes_are_named, 0, ELEMENTS(mistakes));
    tcase_add_loop_test(tcase, exports_give_their_runs, 0, ELEMENTS(exports));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
