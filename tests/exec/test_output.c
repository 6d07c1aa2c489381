#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/random.h"
#include "exec/output/alerts.h"
#include "exec/output/job_log.h"
#include "exec/output/progress.h"
#include "exec/process/usage.h"
#include "host/setup/platforms.h"
#include "model/message.h"
#include "model/trainer/restart_forecast.h"
#include "scratch.h"
#include "tap.h"

#define NONE INT64_MIN
enum { TIME_BYTES = 25 };

static struct progress progress;

static void on_line(void *userdata, uint32_t rank, const char *line)
{
    progress_read(&progress, rank, line, 1);
}

/* The log of `text`, which arrives in seeded pieces, without the times. */
static char *log_of(const char *text, uint64_t seed)
{
    char *values[] = { (char *)"abab1", (char *)"two\nlines" };
    const struct strings secrets = { values, ELEMENTS(values) };
    const Wafer__JobSpec spec = { .program = &(Wafer__Program)WAFER__PROGRAM__INIT };
    const Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    const struct attempt attempt = { .launch = &launch, .spec = &spec };
    struct job_log output = { .attempt = &attempt, .secrets = &secrets, .on_line = on_line };
    struct stream stream = { .fd = -1 };
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
    struct random random;

    random_init(&random, seed);
    for (size_t length; *text; text += length) {
        length = strnlen(text, 1 + random_below(&random, 7));
        job_log_feed(&output, &stream, text, length);
    }
    job_log_close(&output, &stream);
    owned(free) char *log = buffer_text(&output.unwritten);
    buffer_done(&output.unwritten);
    for (char *rest = log, *line; *(line = strsep(&rest, "\n"));)
        buffer_format(&lines, "%s;", line + TIME_BYTES + strlen("out [0] "));
    return buffer_text(&lines);
}

static const struct {
    const char *printed, *logged;
} lines[] = {
    /* a space is what remains of the marker "+ " */
    { "a\n\nb", "a;; b;" },
    { "a\r\nb\r\n", "a;b;" },
    { "\r1%\r2%\r3%\nend\n", "3%;end;" },
    { "ababab1 abab\n", "ab*** abab;" },
    { "<two\nlines> two\nline", "<***> two; line;" },
};

START_TEST(the_log_does_not_depend_on_how_output_is_split)
{
    progress_init(&progress, NULL);
    for (uint64_t seed = 1; seed <= 50; seed++) {
        owned(free) char *log = log_of(lines[_i].printed, seed);
        ck_assert_str_eq(log, lines[_i].logged);
    }
}
END_TEST

static const struct {
    const char *format, *printed;
    uint64_t step, total;
    int64_t loss_micro, eval_micro;
    bool is_nan;
} reports[] = {
    { "file", "INFO wafer: step=7 total=9 loss=1e-2 eval_loss=2\nstep 8\n", 7, 9, 10000, 2000000,
      false },
    { "file", "wafer: step=1 train_loss=1 val_loss=2\n", 1, 0, 1000000, 2000000, false },
    { "file", "wafer: step=1 train_loss=nan eval_loss=2 val/loss=3\n", 1, 0, NONE, 2000000, false },
    { "file", "wafer: step=-1 total=1e99 loss=x\n", 0, 0, NONE, NONE, false },
    { "file", "iter 20: loss 2.5000, time 3ms\n", 20, 0, 2500000, NONE, false },
    { "file", "step 250: train loss 1.5, val loss 2.0\n", 250, 0, 1500000, 2000000, false },
    { "file", "{\"step\": 3, \"loss\": 4.5e-1}\n", 3, 0, 450000, NONE, false },
    { "file", "max_step=900 save_steps: 5 eval_iter = 200\nloss info: none\n", 0, 0, NONE, NONE,
      false },
    { "dcp", "Step 5/10 | Loss: NaN\n", 5, 10, NONE, NONE, false },
    { "hf", "{'loss': nan, 'epoch': 1}\n", 0, 0, NONE, NONE, true },
    { "file", "wafer: step=1 loss=nan\n", 1, 0, NONE, NONE, true },
    { "file", "step: 5000\nwafer: step=2\n", 2, 0, NONE, NONE, false },
    { "file", "step 1, loss 2\n[eval] loss: 7\n[eval] loss: nan\n", 1, 0, 2000000, 7000000, false },
    { "file", "[GPU0] Epoch 39 | Batchsize: 32 | Steps: 64\n", 39, 0, NONE, NONE, false },
    { "file", "epoch 1 step 1/4\nepoch 1 step 4/4\nepoch 2 step 1/4\nepoch 2 step 2/4\n", 6, 0,
      NONE, NONE, false },
    { "file", "epoch 1 step 40/99\nepoch 2 step 80/99\n", 80, 99, NONE, NONE, false },
    { "file", "Epoch 1 | Iter 0\nEpoch 1 | Iter 200\nEpoch 2 | Iter 0\n", 201, 0, NONE, NONE,
      false },
    { "file", "Epoch [1/5], Step [100/600], Loss: 0.5\n", 100, 600, 500000, NONE, false },
    { "file",
      "| epoch   1 |  30/  36 batches | loss  5.00 |\n| end of epoch   1 | valid loss  4.5 |\n"
      "| epoch   2 |  30/  36 batches | loss  4.09 |\n",
      66, 0, 4090000, 4500000, false },
    { "file",
      "Map: 100%|#| 999/999 [00:01]\n100%|#| 500/500 [00:01]\n 10%|# | 10/100 [00:01]\n"
      "{'loss': '0.76', 'epoch': '1'}\n 50%|# | 30/60 [00:01]\n{'eval_loss': '3.5'}\n",
      10, 100, 760000, 3500000, false },
    { "file",
      "Epoch 0: 100%|#| 10/10 [00:01]\rValidation: 50%|#| 1/2 [00:01]\rEpoch 0:  0%| | 0/10 "
      "[00:00]\r"
      "Epoch 1:  0%| | 0/10 [00:00]\rEpoch 1: 50%|#| 5/10 [00:01, val_loss=0.5, train_loss=0.25]",
      15, 0, 250000, 500000, false },
    { "lightning",
      "Epoch 0: 100%|#| 10/10 [0]\rEpoch 1: 100%|#| 10/10 [0]\rEpoch 1: 20%|#| 2/10 [0]", 12, 0,
      NONE, NONE, false },
    { "hf",
      "\r  0%|  | 0/100 [00:00<?]\r 10%|# | 10/100 [00:01]\n{'loss': '3.913', 'epoch': '1'}\n"
      " 50%|# | 30/60 [00:01]\n{'eval_loss': 3.5}\nMap: 99%|##| 99/100 [00:01]\n",
      10, 100, 3913000, 3500000, false },
    { "lightning", "\rEpoch 2:  50%|# | 5/10 [00:01, v_num=0, val_loss=0.5, train_loss=0.25]", 25,
      0, 250000, 500000, false },
    { "file",
      "100%|#| 40/40 [0]\n{'loss': '1'}\n 0%| | 0/60 [0]\n100%|#| 60/60 [0]\n{'eval_loss': '2'}\n"
      "100%|#| 40/40 [0]\n100%|#| 60/60 [0]\n{'train_loss': '3'}\n",
      40, 40, 1000000, 2000000, false },
    { "file", "\033[31mstep: 3  \033[1;32mloss: \033(B1.5\033[0m\033\n", 3, 0, 1500000, NONE,
      false },
    { "file", "\033[32mwafer:\033[0m step=4 loss=2\033[K\n", 4, 0, 2000000, NONE, false },
    { "file",
      "Resuming from step 10\nstep 00010/00020 | loss: 1.5 | epoch: 1\n"
      "step 00010/00020 | loss: 1.4 | epoch: 1\nstep 00011/00020 | loss: 1.25 | epoch: 1\n",
      11, 20, 1250000, NONE, false },
    { "file", "step 3/4\nstep 4/4\nepoch 2 step 1/4\n", 5, 0, NONE, NONE, false },
    { "modelzoo", "INFO:   | Train Device=CSX, Step=40, Loss=6.5, Rate=9 samples/sec\n", 40, 0,
      6500000, NONE, false },
};

START_TEST(shipped_formats_read_step_and_loss)
{
    const char *top = getenv("top_srcdir");
    owned(free) char *platforms = text_format("%s/policies/platforms", top ? top : ".");
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    Wafer__Progress got = WAFER__PROGRESS__INIT;
    Wafer__CheckpointFormat *format;

    ck_assert_int_eq(checkpoint_format_read(platforms, reports[_i].format, &format, &errors), 0);
    progress_init(&progress, format);
    free(log_of(reports[_i].printed, 1));
    progress_report(&progress, &got);
    ck_assert_uint_eq(got.step, reports[_i].step);
    ck_assert_uint_eq(got.total_steps, reports[_i].total);
    ck_assert_int_eq(got.has_loss_micro ? got.loss_micro : NONE, reports[_i].loss_micro);
    ck_assert_int_eq(got.has_eval_micro ? got.eval_micro : NONE, reports[_i].eval_micro);
    ck_assert_int_eq(progress.saw_nan, reports[_i].is_nan);
    progress_done(&progress);
    wafer__checkpoint_format__free_unpacked(format, NULL);
}
END_TEST

/* The lines are printed at minutes 1, 2 and 20, and the program is judged at minute 21. */
static const struct {
    const char *lines[3];
    uint64_t previous_step;
    bool hangs;
    const char *warning;
} stories[] = {
    { { "wafer: step=1", "wafer: step=2" }, 0, true, NULL },
    { { "wafer: step=1", "wafer: step=2", "heartbeat failed" }, 0, false, "for 19 minutes" },
    { { "wafer: step=1", "wafer: step=2", "Scoring: 5%|#| 5/99 [01:00]" }, 0, false, NULL },
    { { "step 1", "step 2" }, 0, false, "may be hung" },
    { { "step 1 loss nan" }, 0, false, "not finite" },
    { { "step 10", "step 20", "step 30" }, 250, false, "--output-dir" },
    { { "step 10", "step 20", "step 30" }, 250, false, "add --framework transformers" },
    { { "step 110", "step 120", "step 130" }, 250, false, NULL },
};

START_TEST(only_certain_readings_stop_a_job)
{
    static const int minutes[] = { 1, 2, 20 };
    const char *top = getenv("top_srcdir");
    owned(free) char *platforms = text_format("%s/policies/platforms", top ? top : ".");
    const Wafer__JobSpec spec = { .program = &(Wafer__Program)WAFER__PROGRAM__INIT };
    Wafer__RunLaunch launch = { .start = &(Wafer__StartJob){ .previous_step =
                                                                 stories[_i].previous_step } };
    const struct attempt attempt = { .launch = &launch, .spec = &spec };
    struct job_log output = { .attempt = &attempt };

    owned(format_cache_done) struct format_cache cache = { .count = 0 };
    checkpoint_formats_read(platforms, &cache, &launch);
    progress_start(&progress, &launch);
    for (size_t i = 0; i < ELEMENTS(minutes) && stories[_i].lines[i]; i++) {
        output.printed_us = minutes[i] * MINUTE_US;
        progress_read(&progress, 0, stories[_i].lines[i], output.printed_us);
        alerts_on_progress(&progress, &output);
        Wafer__RestartForecast forecast =
            restart_forecast(spec.program, &(struct restart_facts){ .point = POINT_NONE });
        if (alerts_find_restart(&progress, &output))
            alerts_warn_of_restart(&progress, &forecast, &output);
    }
    ck_assert_int_eq(alerts_check_hang(&progress, &output, 0, 0, 21 * MINUTE_US) > 0,
                     stories[_i].hangs);
    ck_assert_uint_eq(output.warnings.count, stories[_i].warning != NULL);
    if (stories[_i].warning)
        ck_assert_ptr_nonnull(strstr(output.warnings.items[0], stories[_i].warning));
    progress_done(&progress);
    strings_done(&output.warnings);
    buffer_done(&output.unwritten);
    for (size_t i = 0; i < launch.n_formats; i++)
        wafer__checkpoint_format__free_unpacked(launch.formats[i], NULL);
    free(launch.formats);
}
END_TEST

/* A restart from step 20 prints these lines. */
static const struct {
    const char *lines[2];
    enum first_result first_result;
    bool has_adapter;
    Wafer__Progress__Restart restart; /* 0: none is reported */
    uint64_t own_step;
} restarts[] = {
    { { "wafer: step=1", "wafer: step=2" },
      RESULT_AWAITED,
      false,
      WAFER__PROGRESS__RESTART__FROM_BEGINNING,
      2 },
    { { "wafer: step=21", "wafer: step=22" }, RESULT_PROVES_NOTHING, false, 0, 22 },
    { { NULL }, RESULT_AWAITED, false, 0, 0 },
    { { NULL }, RESULT_CONTINUES, false, 0, 0 },
    { { NULL }, RESULT_PROVES_NOTHING, false, WAFER__PROGRESS__RESTART__UNPROVEN, 0 },
    { { NULL }, RESULT_PROVES_NOTHING, true, 0, 0 },
};

START_TEST(a_restart_is_reported_unless_it_has_continued)
{
    Wafer__ResumeState state = WAFER__RESUME_STATE__INIT;
    Wafer__Progress report = WAFER__PROGRESS__INIT;
    Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;

    progress_init(&progress, NULL);
    progress_resume(&progress, 20, &state);
    for (size_t i = 0; i < ELEMENTS(restarts[_i].lines) && restarts[_i].lines[i]; i++)
        progress_read(&progress, 0, restarts[_i].lines[i], 1);
    progress.first_result = restarts[_i].first_result;
    progress.has_adapter = restarts[_i].has_adapter;
    progress_report(&progress, &report);
    progress_report_exit(&progress, &exit);
    ck_assert_int_eq(report.has_restart ? report.restart : 0, restarts[_i].restart);
    ck_assert_int_eq(exit.has_setback,
                     restarts[_i].restart == WAFER__PROGRESS__RESTART__FROM_BEGINNING);
    ck_assert_uint_eq(exit.own_step, restarts[_i].own_step);
    progress_done(&progress);
}
END_TEST

START_TEST(silence_is_a_hang_only_within_a_training_call)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;
    const Wafer__JobSpec spec = { .program = &program };
    const struct attempt attempt = { .spec = &spec };
    struct job_log output = { .attempt = &attempt };

    progress_init(&progress, NULL);
    progress_begin_call(&progress, 0, 100, SECOND_US);
    progress_take_fact(&progress, 1, 0.5, 2 * SECOND_US);
    progress_take_fact(&progress, 2, 0.5, 3 * SECOND_US);
    ck_assert_int_gt(alerts_check_hang(&progress, &output, 0, 0, 11 * MINUTE_US), 0);
    progress.is_outside_training = true; /* it has stopped early */
    ck_assert_int_eq(alerts_check_hang(&progress, &output, 0, 0, 11 * MINUTE_US), 0);
    progress_done(&progress);
}
END_TEST

/* After its second step, the program prints nothing for 11 minutes. */
static const struct {
    uint64_t cpu_percent;
    uint32_t gpu_percent;
    bool hangs;
} silences[] = {
    { 2, 0, true },    /* a logger's threads in a deadlocked program */
    { 100, 0, false }, /* an evaluation */
    { 2, 90, false },
};

START_TEST(a_silent_program_hangs_only_if_it_is_idle)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;
    const Wafer__JobSpec spec = { .program = &program };
    Wafer__StartJob start = WAFER__START_JOB__INIT;
    Wafer__RunLaunch launch = { .start = &start };
    const struct attempt attempt = { .spec = &spec, .launch = &launch };
    struct job_log output = { .attempt = &attempt };
    struct usage usage = { .attempt = &attempt };
    Wafer__Gpu gpu = { .has_percent = true, .percent = silences[_i].gpu_percent };
    int64_t now_us = boottime_us(), began_us = now_us - 11 * MINUTE_US;

    progress_init(&progress, NULL);
    progress_begin_call(&progress, 0, 100, SECOND_US);
    progress_take_fact(&progress, 1, 0.5, 2 * SECOND_US);
    progress_take_fact(&progress, 2, 0.5, 3 * SECOND_US);
    for (uint64_t s = 10; s <= 660; s += 10) {
        usage.use.run_ms = s * 1000;
        usage_note_work(&usage, s * 10 * silences[_i].cpu_percent,
                        began_us + (int64_t)s * SECOND_US);
    }
    usage_add_gpus(&usage, (Wafer__Gpu *[]){ &gpu }, 1, &output);
    int64_t busy_us = usage.busy_us ? usage.busy_us - began_us : 0;
    ck_assert_int_eq(alerts_check_hang(&progress, &output, 0, busy_us, 11 * MINUTE_US) > 0,
                     silences[_i].hangs);
    ck_assert_uint_eq(output.warnings.count, !silences[_i].hangs);
    progress_done(&progress);
    strings_done(&output.warnings);
    buffer_done(&output.unwritten);
}
END_TEST

struct busy_rank {
    int output[2], errors[2];
    struct buffer order;
};

/* The rank prints on while the supervisor reads its first line. */
static void print_meanwhile(void *userdata, uint32_t rank, const char *line)
{
    struct busy_rank *self = userdata;

    if (!self->order.length) {
        dprintf(self->output[1], "second\n");
        dprintf(self->errors[1], "error\n");
    }
    buffer_format(&self->order, "%s ", line);
}

START_TEST(an_error_is_read_after_the_output_that_preceded_it)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;
    const Wafer__JobSpec spec = { .program = &program };
    Wafer__StartJob start = WAFER__START_JOB__INIT;
    Wafer__RunLaunch launch = WAFER__RUN_LAUNCH__INIT;
    const struct attempt attempt = { .spec = &spec, .launch = &launch };
    struct busy_rank rank = { .order = BUFFER_EMPTY };
    struct job_log log = { .attempt = &attempt,
                           .secrets = &(struct strings){ NULL, 0 },
                           .on_line = print_meanwhile,
                           .userdata = &rank };

    launch.start = &start;
    ck_assert(pipe2(rank.output, O_NONBLOCK) == 0 && pipe2(rank.errors, O_NONBLOCK) == 0);
    struct stream output = { .fd = rank.output[0] };
    struct stream errors = { .fd = rank.errors[0], .is_error = true };
    dprintf(rank.output[1], "first\n");
    job_log_read_both(&log, &output, &errors);
    job_log_read_both(&log, &output, &errors);
    owned(free) char *order = buffer_text(&rank.order);
    ck_assert_str_eq(order, "first second error ");
    close(rank.errors[1]);
    job_log_read_both(&log, &output, &errors);
    ck_assert_int_eq(errors.fd, -1);
    job_log_close(&log, &output);
    buffer_done(&log.unwritten);
    buffer_done(&rank.order);
}
END_TEST

START_TEST(an_edited_format_applies_to_the_next_job)
{
    static const char *const markers[] = { "one", "one", "two" };
    owned(format_cache_done) struct format_cache cache = { .count = 0 };

    scratch_make();
    owned(free) char *directory = text_format("%s/formats", scratch);
    owned(free) char *path = text_format("%s/own.yaml", directory);
    ck_assert_int_eq(mkdir(directory, 0700), 0);
    for (size_t i = 0; i < ELEMENTS(markers); i++) {
        Wafer__RunLaunch *launch = message_create(&wafer__run_launch__descriptor);
        FILE *file = fopen(path, "we");
        fprintf(file, "{apiVersion: wafer/v1, kind: CheckpointFormat, name: own, required: [%s]}",
                markers[i]);
        fclose(file);
        checkpoint_formats_read(directory, &cache, launch);
        ck_assert_uint_eq(launch->n_formats, 1);
        ck_assert_str_eq(launch->formats[0]->required[0], markers[i]);
        wafer__run_launch__free_unpacked(launch, NULL);
    }
    scratch_remove();
}
END_TEST

/* The program's CPU time after 1, 4, 8 and 16 seconds. */
static const struct {
    uint32_t reserved;
    uint64_t cpu_s[4];
    const char *warning;
} cpu_uses[] = {
    { 1, { 16, 64, 128, 256 }, "uses about 16 CPUs but has reserved 1" },
    { 4, { 1, 4, 8, 72 }, "uses about 8 CPUs but has reserved 4" },
    { 1, { 3, 6, 10, 18 }, NULL }, /* a burst at the start */
    { 4, { 6, 24, 48, 96 }, NULL },
    { 0, { 16, 64, 128, 256 }, NULL },
};

START_TEST(a_job_far_beyond_its_cpus_gets_one_warning)
{
    static const uint64_t run_s[] = { 1, 4, 8, 16 };
    Wafer__StartJob start = { .has_cpus = true, .cpus = cpu_uses[_i].reserved };
    Wafer__RunLaunch launch = { .start = &start };
    const struct attempt attempt = { .launch = &launch };
    struct usage usage = { .attempt = &attempt };
    unsigned count = 0;

    for (size_t i = 0; i < ELEMENTS(run_s); i++) {
        usage.use.run_ms = run_s[i] * 1000;
        owned(free) char *warning = usage_judge_cpus(&usage, cpu_uses[_i].cpu_s[i] * 1000);
        ck_assert(!warning || (cpu_uses[_i].warning && strstr(warning, cpu_uses[_i].warning)));
        count += warning != NULL;
    }
    ck_assert_uint_eq(count, cpu_uses[_i].warning != NULL);
}
END_TEST

START_TEST(a_desktop_does_not_hide_that_a_job_leaves_its_gpu_unused)
{
    Wafer__Gpu gpu = WAFER__GPU__INIT, *gpus[] = { &gpu };
    Wafer__RunLaunch__System system = { .gpu = &gpu }, *systems[] = { &system };
    const Wafer__RunLaunch launch = { .n_systems = 1, .systems = systems };
    const struct attempt attempt = { .launch = &launch };
    struct usage usage = { .attempt = &attempt };

    gpu.uuid = (char *)"GPU-a";
    SET(&gpu, memory_mib, 600);
    SET(&gpu, unowned_mib, 600);
    usage_add_gpus(&usage, gpus, 1, NULL);
    ck_assert_uint_eq(usage.idle_samples, 1);
    ck_assert_uint_eq(usage.use.peak_gpu_memory_bytes, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("output");
    TCase *tcase = tcase_create("output");

    tcase_add_loop_test(tcase, the_log_does_not_depend_on_how_output_is_split, 0, ELEMENTS(lines));
    tcase_add_loop_test(tcase, shipped_formats_read_step_and_loss, 0, ELEMENTS(reports));
    tcase_add_loop_test(tcase, only_certain_readings_stop_a_job, 0, ELEMENTS(stories));
    tcase_add_loop_test(tcase, a_restart_is_reported_unless_it_has_continued, 0,
                        ELEMENTS(restarts));
    tcase_add_loop_test(tcase, a_restart_is_reported_unless_it_has_continued, 0,
                        ELEMENTS(restarts));
    tcase_add_test(tcase, silence_is_a_hang_only_within_a_training_call);
    tcase_add_loop_test(tcase, a_silent_program_hangs_only_if_it_is_idle, 0, ELEMENTS(silences));
    tcase_add_test(tcase, an_error_is_read_after_the_output_that_preceded_it);
    tcase_add_test(tcase, an_edited_format_applies_to_the_next_job);
    tcase_add_loop_test(tcase, a_job_far_beyond_its_cpus_gets_one_warning, 0, ELEMENTS(cpu_uses));
    tcase_add_test(tcase, a_desktop_does_not_hide_that_a_job_leaves_its_gpu_unused);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
