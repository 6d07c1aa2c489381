/* The lines come from trainer/loggers/progress.py and trainer/callbacks/ of ModelZoo 2.10:
 *
 *     2026-01-05 10:00:00,250 INFO:   | Train Device=CSX, Step=100, Loss=9.39062, Rate=...
 *     2026-01-05 10:05:00,000 INFO:   Avg Eval Loss: 5.928
 *     2026-01-05 10:05:00,010 INFO:     - eval/accuracy = 0.169 */
#include "baseline/training_log.h"

#include <errno.h>
#include <math.h>
#include <string.h>

#include "base/keyword.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "base/utf8.h"
#include "model/message.h"

#define TRAIN_LINE "| Train Device="
#define START_LINE "Current Working Directory:" /* each start of the trainer logs this first */

/* One start of the trainer, up to its first step. */
struct start {
    bool is_pending;    /* it has not logged a step yet */
    bool loads_weights; /* also when it fine-tunes from step 0 */
    double step;        /* the step that it continues from; NAN: the log does not say */
    double file_step;   /* in the name of the checkpoint that it loads, or NAN */
};

struct reader {
    const struct import *import;
    const char *metric;
    char *metric_label; /* the text before a value of the metric */
    Wafer__BaselineRun *run;
    double clock_s; /* of the last line that had a time */
    double step_s;  /* run time at the last step of the current training loop, or NAN */
    double timed_s, timed_steps;
    double loop_gaps_s, loop_gap_steps; /* from the last step of a loop to the first of the next */
    double planned_steps, logged_every; /* 0: unknown */
    bool is_waiting;                    /* the time until the next line is not run time */
    bool is_complete;
    struct start start, first_start;
    double first_step, highest_step;
    double stride; /* the most steps between two lines */
    size_t step_lines;
    double last_step_s;   /* run time at the last step */
    double interrupted_s; /* run time at a restart that has not reached a new step yet, or NAN */
};

static const struct start new_start = { .is_pending = true, .step = NAN, .file_step = NAN };

bool training_log_detect(const char *bytes, size_t length)
{
    static const char *const marks[] = { TRAIN_LINE, " INFO:   " };

    for (size_t i = 0; length && i < ELEMENTS(marks); i++)
        if (memmem(bytes, length, marks[i], strlen(marks[i])))
            return true;
    return false;
}

/* A progress bar may precede the time. NAN if the line has none. */
static double time_of(const char *line)
{
    static const char shape[] = "0000-00-00 00:00:00,000";
    int64_t local_s;

    for (const char *at = line; *at; at++) {
        size_t i = 0;
        while (shape[i] && (shape[i] == '0' ? at[i] >= '0' && at[i] <= '9' : at[i] == shape[i]))
            i++;
        if (shape[i])
            continue;
        owned(free) char *seconds = text_copy_length(at, strcspn(shape, ","));
        owned(free) char *ms = text_copy_length(at + strcspn(shape, ",") + 1, 3);
        if (timestamp_parse_local(seconds, &local_s, NULL) == 0)
            return (double)local_s + strtod(ms, NULL) / 1000;
    }
    return NAN;
}

static bool number_after(const char *line, const char *label, double *ret)
{
    const char *at = strstr(line, label);
    char *end;

    if (!at)
        return false;
    *ret = strtod(at + strlen(label), &end);
    return end > at + strlen(label);
}

static int advance_clock(struct reader *reader, const char *line, struct diag *diag)
{
    double clock_s = time_of(line), passed_s = clock_s - reader->clock_s;

    if (isnan(clock_s))
        return 0;
    if (passed_s < -60)
        return diag_fail(diag, -EINVAL, "the time goes back; give one file for each run");
    if (passed_s > 0 && !reader->is_waiting && !strstr(line, START_LINE))
        SET(reader->run, duration_s, reader->run->duration_s + passed_s);
    reader->clock_s = fmax(clock_s, reader->clock_s);
    reader->is_waiting = strstr(line, "current job status: Queueing");
    return 0;
}

static void read_start(struct reader *reader, const char *line)
{
    const char *path = strstr(line, "Loading weights from checkpoint ");
    struct start *start = &reader->start;
    double value;

    if (strstr(line, START_LINE) || (path && !start->is_pending)) {
        *start = new_start;
        reader->step_s = NAN;
        if (reader->run->has_steps && isnan(reader->interrupted_s))
            reader->interrupted_s = reader->run->duration_s;
    }
    start->loads_weights |= path != NULL;
    if (path && number_after(basename(path), "checkpoint_", &value))
        start->file_step = value;
    if (start->is_pending && isnan(start->step) && number_after(line, "from global step ", &value))
        start->step = value - 1;
}

/* The step that a start has resumed from, given its first logged step. 0: from step 0. */
static double resumed_step(const struct start *start, double step)
{
    if (!isnan(start->step))
        return start->step;
    return start->file_step < step ? start->file_step : 0;
}

static int read_step(struct reader *reader, double step, struct diag *diag)
{
    Wafer__BaselineRun *run = reader->run;
    bool restarts = run->has_steps && (reader->start.is_pending || step <= run->steps);
    double resumed = reader->start.is_pending ? resumed_step(&reader->start, step) : 0;

    if (reader->is_complete && step <= run->steps && !(resumed > 0))
        return diag_fail(diag, -EINVAL, "a second run begins; give one file for each run");
    if (!run->has_steps) {
        reader->first_start = reader->start;
        reader->first_step = step;
    } else if (restarts) {
        SET(run, restarts, run->restarts + 1);
        SET(run, resumed_step, resumed);
    } else if (isnan(reader->step_s)) {
        reader->loop_gaps_s += run->duration_s - reader->last_step_s;
        reader->loop_gap_steps += step - run->steps;
    } else {
        reader->timed_s += run->duration_s - reader->step_s;
        reader->timed_steps += step - run->steps;
    }
    if (step > reader->highest_step && !isnan(reader->interrupted_s)) {
        SET(run, recovery_s, fmax(run->recovery_s, run->duration_s - reader->interrupted_s));
        reader->interrupted_s = NAN;
    }
    if (reader->step_lines++ && !restarts)
        reader->stride = fmax(reader->stride, step - run->steps);
    reader->logged_every = fmax(reader->logged_every, step - run->steps);
    reader->highest_step = fmax(reader->highest_step, step);
    SET(run, steps, step);
    reader->step_s = reader->last_step_s = run->duration_s;
    reader->is_complete = reader->start.is_pending = false;
    return 0;
}

static void read_quality(struct reader *reader, double value)
{
    Wafer__BaselineRun *run = reader->run;

    run->failed = !isfinite(value); /* it diverged */
    run->has_quality = !run->failed;
    run->quality = run->failed ? 0 : value;
    if (fields_meets_target(reader->import, value) && run->has_steps &&
        !run->has_time_to_target_s) {
        SET(run, time_to_target_s, run->duration_s);
        SET(run, steps_to_target, run->steps);
    }
}

static int read_line(struct reader *reader, const char *line, struct diag *diag)
{
    Wafer__BaselineRun *run = reader->run;
    bool is_step = strstr(line, TRAIN_LINE);
    double value;
    int r = advance_clock(reader, line, diag);

    read_start(reader, line);
    if (r == 0 && is_step && number_after(line, ", Step=", &value))
        r = read_step(reader, value, diag);
    if (is_step == keyword_equal(reader->metric, "loss") &&
        number_after(line, reader->metric_label, &value))
        read_quality(reader, value);
    if (!run->has_batch && number_after(line, "Effective batch size is ", &value))
        SET(run, batch, value);
    if (!run->has_systems && number_after(line, "Preparing to execute using ", &value))
        SET(run, systems, value);
    if (number_after(line, "for a total of ", &value) && strstr(line, " train steps"))
        reader->planned_steps = value;
    bool completes = strcasestr(line, "Training completed successfully");
    if (completes || strstr(line, "Traceback (most recent call last)")) {
        reader->is_complete = completes;
        reader->step_s = NAN;
    }
    return r;
}

/* Without a line that names the step, a whole log has its first step within one interval. */
static bool begins_midway(const struct reader *reader)
{
    const struct start *start = &reader->first_start;

    if (!reader->run->has_steps || !isnan(start->step))
        return start->step > 0;
    if (reader->stride > 0 && (start->loads_weights || reader->step_lines > 2))
        return reader->first_step > reader->stride;
    return start->file_step > 0 && reader->first_step > start->file_step;
}

static char *label_of(const char *metric)
{
    if (keyword_equal(metric, "loss"))
        return text_copy(", Loss=");
    if (keyword_in(metric, "eval_loss val_loss"))
        return text_copy("Avg Eval Loss: ");
    return text_format("- %s%s = ", strchr(metric, '/') ? "" : "eval/", metric);
}

int training_log_read(const struct import *import, const char *bytes, size_t length,
                      Wafer__Baseline *baseline, struct diag *diag)
{
    const char *mapped = import->mapped[FIELD_QUALITY], *metric = mapped ? mapped : import->metric;
    owned(free) char *text = utf8_repair(bytes, length), *label = label_of(metric);
    Wafer__BaselineRun *run = baseline_add_run(baseline, diag);
    struct reader reader = { .import = import,
                             .metric = metric,
                             .metric_label = label,
                             .run = run,
                             .clock_s = NAN,
                             .step_s = NAN,
                             .interrupted_s = NAN,
                             .start = new_start };
    size_t number = 0;

    if (!run)
        return -EINVAL;
    if (memchr(bytes, 0, length))
        return diag_fail(diag, -EINVAL, "not a text file");
    fields_set(import, FIELD_RUN, baseline->source, '.', run, NULL);
    for (char *rest = text, *line; number++, (line = strsep(&rest, "\n"));)
        if (read_line(&reader, line, diag) < 0)
            return diag_prefix(diag, -EINVAL, "line %zu", number);
    if (!run->has_duration_s)
        return diag_fail(diag, -EINVAL, "the lines have no times; use the run.log of ModelZoo");
    if (begins_midway(&reader))
        return diag_fail(diag, -EINVAL,
                         "the log begins in the middle of a run, with step %.0f; join the logs of "
                         "all its starts, as in: cat MODEL_DIR/cerebras_logs/2*/run.log >whole.log",
                         reader.first_step);
    if (!run->has_restarts)
        SET(run, restarts, 0);
    if (reader.timed_s > 0)
        SET(run, step_latency_ms, 1000 * reader.timed_s / reader.timed_steps);
    double between_s = reader.loop_gaps_s - reader.loop_gap_steps * run->step_latency_ms / 1000;
    if (run->has_step_latency_ms && between_s > 0)
        SET(run, between_loops_s, between_s);
    /* ModelZoo reports success after each training loop, not only after the last. */
    bool ends_early = run->has_steps && run->steps + reader.logged_every <= reader.planned_steps;
    run->failed |= !reader.is_complete || ends_early;
    if (!run->failed && !run->has_quality)
        return diag_fail(diag, -EINVAL,
                         "the log has no %s; name another metric, as in --map quality=loss",
                         metric);
    return 0;
}
