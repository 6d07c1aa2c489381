#include "exec/output/progress.h"

#include <assert.h>
#include <ctype.h>
#include <fnmatch.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "model/loss_names.h"

#define VALUE(name)    WAFER__PROGRESS_PATTERN__VALUE__##name
#define VALUES         (VALUE(earlier_steps) + 1)
#define NUMBER_MAX     1e12 /* of a step or an epoch */
#define STATUS_PREFIX  "wafer: "
#define DEFAULT_FORMAT "file"
#define ESCAPE         '\033'
enum { GROUPS_MAX = 10 };

struct reading {
    bool has[VALUES];
    double values[VALUES];
    const char *places[VALUES]; /* in the line */
    bool any;
};

void progress_init(struct progress *progress, const Wafer__CheckpointFormat *format)
{
    *progress =
        (struct progress){ .format = format, .rank = UINT32_MAX, .printing_rank = UINT32_MAX };
}

static const Wafer__CheckpointFormat *default_format(const Wafer__RunLaunch *launch)
{
    for (size_t i = 0; i < launch->n_formats; i++)
        if (strcmp(launch->formats[i]->name, DEFAULT_FORMAT) == 0)
            return launch->formats[i];
    return NULL;
}

void progress_borrow_default(struct progress *progress, const Wafer__RunLaunch *launch)
{
    if (progress_is_certain(progress))
        progress->borrowed.format = default_format(launch);
}

void progress_start(struct progress *progress, const Wafer__RunLaunch *launch)
{
    progress_init(progress, launch->format ?: default_format(launch));
    progress->is_default_format = !launch->format;
    progress->previous_step = progress->steps.expected = launch->start->previous_step;
}

bool progress_is_certain(const struct progress *progress)
{
    bool is_exact =
        progress->format && progress->format->exact_progress && !progress->is_default_format;

    return progress->has_status_lines || progress->has_facts ||
           (is_exact && !progress->borrowed.is_used);
}

static void free_patterns(const Wafer__CheckpointFormat *format, regex_t *patterns)
{
    for (size_t i = 0; patterns && i < format->n_progress; i++)
        regfree(&patterns[i]);
    free(patterns);
}

void progress_done(struct progress *progress)
{
    free(progress->recent);
    free_patterns(progress->format, progress->patterns);
    free_patterns(progress->borrowed.format, progress->borrowed.patterns);
}

void progress_resume(struct progress *progress, uint64_t step, const Wafer__ResumeState *state)
{
    if (step > 0)
        progress->steps.expected = progress->may_count_again ? 0 : step;
    progress->steps.planned = step > 0 ? state->planned_steps : 0;
    progress->step_offset = state->step_offset;
    if (progress->is_resume_step_exact) /* a name has the program's own count */
        step += state->step_offset;
    progress->resume_step = progress->step = progress->finite_step = step;
    progress->earlier_plan = state->planned_steps;
    progress->counts_in_epochs = state->counts_in_epochs;
    metrics_load(&progress->metrics, state);
}

static void read_value(struct reading *reading, unsigned kind, const char *text)
{
    bool is_loss = kind == VALUE(loss) || kind == VALUE(eval_loss);
    char *end;
    double value = strtod(text, &end);

    if (kind == VALUE(skip) || kind >= VALUES || end == text ||
        !(is_loss || (value >= 0 && value < NUMBER_MAX)))
        return;
    reading->any = reading->has[kind] = true;
    reading->values[kind] = value;
    reading->places[kind] = text;
}

static void read_status(const char *words, struct reading *reading)
{
    static const char *const keys[] = {
        [VALUE(step)] = "step",
        [VALUE(total)] = "total",
        [VALUE(loss)] = LOSS_NAMES,
        [VALUE(eval_loss)] = EVAL_LOSS_NAMES,
    };
    bool has_main_name[ELEMENTS(keys)] = { false }; /* loss and eval_loss win over their synonyms */

    for (; *(words += strspn(words, " ,\t")); words += strcspn(words, " ,\t")) {
        size_t length = strcspn(words, "= ,\t");
        owned(free) char *name = text_copy_length(words, length);
        bool is_main = strcmp(name, "loss") == 0 || strcmp(name, "eval_loss") == 0;
        for (unsigned kind = VALUE(step); words[length] == '=' && kind < ELEMENTS(keys); kind++) {
            if (fnmatch(keys[kind], name, FNM_EXTMATCH) != 0)
                continue;
            /* A NaN stops the job, and many programs print val_loss=nan until they validate. */
            bool is_usable = !has_main_name[kind] && isfinite(strtod(words + length + 1, NULL));
            if (is_main || is_usable)
                read_value(reading, kind, words + length + 1);
            has_main_name[kind] |= is_main;
        }
    }
}

/* "accuracy=0.9", "accuracy: 0.9" or "'accuracy': '0.9'". */
static void read_named(const char *name, const char *line, struct reading *reading)
{
    reading->has[VALUE(eval_loss)] = false;
    for (const char *at = line; (at = strstr(at, name)); at++) {
        const char *rest = at + strlen(name);
        rest += strspn(rest, "'\" ");
        if ((*rest == '=' || *rest == ':') &&
            (at == line || !(isalnum((unsigned char)at[-1]) || strchr("_/.-", at[-1]))))
            read_value(reading, VALUE(eval_loss), rest + 1 + strspn(rest + 1, "'\" "));
    }
}

/* Spares most lines of a job that does not train the cost of matching. */
static bool has_keyword(const char *line)
{
    static const char *const words[] = { "step", "iter", "loss", "epoch", "batch", "%|" };
    char lower[MATCHED_BYTES + 1]; /* strstr() is many times as fast as strcasestr() */
    size_t length = strnlen(line, MATCHED_BYTES);

    for (size_t i = 0; i < length; i++)
        lower[i] = (char)(line[i] >= 'A' && line[i] <= 'Z' ? line[i] | 0x20 : line[i]);
    lower[length] = '\0';
    for (size_t i = 0; i < ELEMENTS(words); i++)
        if (strstr(lower, words[i]))
            return true;
    return false;
}

/* Compiling takes longer than a short job, so it waits for the first line that needs it. */
static void match(const Wafer__CheckpointFormat *format, regex_t **patterns, const char *line,
                  struct reading *reading)
{
    regmatch_t groups[GROUPS_MAX];

    if (!*patterns) {
        *patterns = memory_new((format->n_progress + 1) * sizeof(regex_t));
        for (size_t i = 0; i < format->n_progress; i++) {
            int r = regcomp(&(*patterns)[i], format->progress[i]->pattern, REG_EXTENDED);
            assert(r == 0);
        }
    }
    for (size_t i = 0; i < format->n_progress; i++) {
        const Wafer__ProgressPattern *pattern = format->progress[i];
        if (regexec(&(*patterns)[i], line, GROUPS_MAX, groups, 0) != 0)
            continue;
        for (size_t j = 1; j <= pattern->n_groups && j < GROUPS_MAX; j++)
            if (groups[j].rm_so >= 0)
                read_value(reading, pattern->groups[j - 1], line + groups[j].rm_so);
    }
}

/* Complete the reading of the job's own format. Whatever that gives replaces earlier guesses. */
static void borrow(struct progress *progress, const char *line, struct reading *reading)
{
    struct reading guessed = { .any = false };

    if (reading->has[VALUE(step)] && !progress->borrowed.only_loss) {
        progress->borrowed.only_loss = true;
        progress->steps = (struct step_counter){ .expected = progress->steps.expected };
    }
    if (reading->has[VALUE(loss)]) {
        free_patterns(progress->borrowed.format, progress->borrowed.patterns);
        memset(&progress->borrowed, 0, sizeof(progress->borrowed));
        progress->loss_count = 0;
        return;
    }
    if (has_keyword(line))
        match(progress->borrowed.format, &progress->borrowed.patterns, line, &guessed);
    for (unsigned kind = 0; kind < VALUES; kind++) {
        bool is_loss = kind == VALUE(loss) || kind == VALUE(eval_loss);
        if (!guessed.has[kind] || reading->has[kind] || (progress->borrowed.only_loss && !is_loss))
            continue;
        read_value(reading, kind, guessed.places[kind]);
        progress->borrowed.is_used = true;
    }
}

/* Whether a guessed loss, whose value is at `place`, continues the same curve. A program may also
 * print means under other names. */
static bool is_same_loss(struct progress *progress, const char *line, const char *place)
{
    uint64_t name = 1;

    /* The Trainer's summary divides the losses of this attempt by the steps of all attempts. */
    if (progress->previous_step + progress->resume_step > 0 && strstr(line, "'train_runtime'"))
        return false;
    while (place > line && strchr(" =:'\"", place[-1]))
        place--;
    for (; place > line && (isalpha((unsigned char)place[-1]) || place[-1] == '_'); place--)
        name = name * 131 + (unsigned char)tolower((unsigned char)place[-1]);
    if (!progress->loss_name)
        progress->loss_name = name;
    return name == progress->loss_name;
}

static void read_patterns(struct progress *progress, const char *line, struct reading *reading)
{
    if (!progress->format || strlen(line) > MATCHED_BYTES)
        return;
    if (progress->is_default_format && !has_keyword(line))
        return;
    match(progress->format, &progress->patterns, line, reading);
    if (progress->borrowed.format)
        borrow(progress, line, reading);
    if (reading->places[VALUE(loss)] == reading->places[VALUE(eval_loss)])
        reading->has[VALUE(loss)] = false;
    if (reading->has[VALUE(loss)] && !progress_is_certain(progress))
        reading->has[VALUE(loss)] = is_same_loss(progress, line, reading->places[VALUE(loss)]);
}

/* Any tqdm bar whose count moves is a sign of progress, whatever it counts. */
static void watch_bar(struct progress *progress, const char *line, int64_t now_us)
{
    const char *bar = strstr(line, "%|");
    const char *times = bar ? strstr(bar, " [") : strstr(line, "it [");
    uint64_t hash = 0;

    if (!times)
        return;
    for (; line < times; line++)
        hash = hash * 131 + (unsigned char)*line;
    if (hash != progress->bar_hash)
        progress->reported_us = now_us;
    progress->bar_hash = hash;
}

/* Replace the counters of a matched line by the global step and total. */
static void interpret(struct progress *progress, const char *line, struct reading *reading)
{
    struct step_counter *steps = &progress->steps;
    const struct counters counters = {
        .has_count = reading->has[VALUE(step)],
        .has_epoch = reading->has[VALUE(epoch)],
        .has_loss = reading->has[VALUE(loss)],
        .is_bar = reading->has[VALUE(total)] && strstr(line, "%|"),
        .count = (uint64_t)reading->values[VALUE(step)],
        .total = (uint64_t)reading->values[VALUE(total)],
        .epoch = (uint64_t)reading->values[VALUE(epoch)],
    };

    reading->has[VALUE(step)] = step_counter_read(steps, counters);
    reading->values[VALUE(step)] = (double)steps->step;
    if (!counters.has_count && counters.total)
        steps->total = steps->last.total = counters.total;
    reading->has[VALUE(total)] = true;
    if (reading->has[VALUE(steps_left)])
        progress->planned_steps = progress->step + (uint64_t)reading->values[VALUE(steps_left)];
    reading->values[VALUE(total)] = (double)steps->total;
}

/* An evaluation's bar has a rate too, but gives no step. */
static void take_rates(struct progress *progress, const struct reading *reading)
{
    if (reading->has[VALUE(samples_per_s)]) {
        progress->samples_per_s = reading->values[VALUE(samples_per_s)];
        latest_set(&progress->latest, "samples_per_s", progress->samples_per_s, LATEST_PATTERN);
    }
    if (reading->has[VALUE(steps_per_s)] && reading->has[VALUE(step)])
        latest_set(&progress->latest, "steps_per_s", reading->values[VALUE(steps_per_s)],
                   LATEST_PATTERN);
}

/* A more reliable source of steps replaces what was read so far. */
static void forget_steps(struct progress *progress)
{
    progress->has_step = false;
    progress->own_step = progress->second_step = progress->total = 0;
    progress->step = progress->resume_step;
    if (progress->finite_step > progress->step)
        progress->finite_step = progress->step;
    progress->first_us = progress->advanced_us = progress->longest_gap_us = 0;
}

/* A phase may count from zero again, and has its own plan. */
static void take_phase(struct progress *progress, uint64_t earlier_steps, int64_t now_us)
{
    bool is_first = !progress->phase_began_us;

    /* The offset came from the last backup, which may be of an earlier phase than the save. */
    if (is_first && progress->is_resume_step_exact && !progress->has_step) {
        progress->resume_step += earlier_steps - progress->step_offset;
        progress->step = progress->finite_step = progress->resume_step;
    }
    progress->previous_offset = is_first ? earlier_steps : progress->step_offset;
    progress->step_offset = earlier_steps;
    progress->phase_began_us = now_us;
    progress->earlier_plan = 0;
}

static void take_step(struct progress *progress, uint64_t step, int64_t now_us)
{
    if (!progress->has_step && progress->may_count_again)
        progress->step_offset = step < progress->resume_step ? progress->resume_step : 0;
    step += progress->step_offset;
    if (!progress->has_step) {
        progress->has_step = true;
        progress->first_step = progress->own_step = step;
        progress->first_offset = progress->step_offset;
        progress->first_us = progress->advanced_us = now_us;
    }
    if (step > progress->step)
        progress->step = step;
    if (step <= progress->own_step)
        return;
    if (!progress->second_step)
        progress->second_step = step;
    if (now_us - progress->advanced_us > progress->longest_gap_us)
        progress->longest_gap_us = now_us - progress->advanced_us;
    progress->advanced_us = now_us;
    progress->own_step = step;
}

static void set_latest(struct progress *progress, const char *name, double value)
{
    latest_set(&progress->latest, name, value,
               progress->has_status_lines ? LATEST_STATUS_ALIAS : LATEST_PATTERN);
}

static void take_loss(struct progress *progress, enum metric metric, double value)
{
    set_latest(progress, metric == METRIC_LOSS ? "loss" : progress->metric ?: "eval_loss", value);
    if (!isfinite(value)) {
        *(progress_is_certain(progress) ? &progress->saw_nan : &progress->guessed_nan) |=
            metric == METRIC_LOSS;
        return;
    }
    if (metric == METRIC_LOSS && !progress->saw_nan)
        progress->finite_step = progress->step;
    if (metric == METRIC_LOSS) {
        if (progress->loss_count < LOSSES_COMPARED)
            progress->first_losses[progress->loss_count] = value;
        if (!progress->recent)
            progress->recent = memory_new(LOSSES_KEPT * sizeof(*progress->recent));
        progress->recent[progress->loss_count++ % LOSSES_KEPT] =
            (struct recent_loss){ progress->step, progress->reported_us, value };
    }
    metrics_see_value(&progress->metrics, metric, progress->step, value);
    int64_t micro = progress->metrics.seen[metric].micro;
    double exact = value == (double)micro / 1e6 ? 0 : value;
    if (metric == METRIC_LOSS) {
        progress->reported.loss_micro = micro;
        progress->reported.exact_loss = exact;
    } else {
        progress->reported.eval_micro = micro;
        progress->reported.exact_eval = exact;
    }
}

bool progress_first_loss(const struct progress *progress, double *ret)
{
    uint64_t count =
        progress->loss_count < LOSSES_COMPARED ? progress->loss_count : LOSSES_COMPARED;

    *ret = 0;
    for (uint64_t i = 0; i < count; i++)
        *ret += progress->first_losses[i] / (double)count;
    return count > 0;
}

/* The newest first. Returns their number. */
static size_t list_losses_before(const struct progress *progress, uint64_t step, int64_t saved_us,
                                 double *ret, size_t limit)
{
    uint64_t oldest = progress->loss_count > LOSSES_KEPT ? progress->loss_count - LOSSES_KEPT : 0;
    size_t count = 0;

    for (uint64_t i = progress->loss_count; i-- > oldest && count < limit;) {
        const struct recent_loss *loss = &progress->recent[i % LOSSES_KEPT];
        bool is_nearest = i == oldest; /* if all are later */
        if (loss->step <= step || loss->read_us <= saved_us || is_nearest)
            ret[count++] = loss->value;
    }
    return count;
}

bool progress_loss_before(const struct progress *progress, uint64_t step, int64_t saved_us,
                          double *ret)
{
    double losses[LOSSES_COMPARED], sum = 0;
    size_t count = list_losses_before(progress, step, saved_us, losses, ELEMENTS(losses));

    for (size_t i = 0; i < count; i++)
        sum += losses[i];
    *ret = count ? sum / (double)count : 0;
    return count > 0;
}

double progress_highest_loss(const struct progress *progress, uint64_t step, int64_t saved_us)
{
    double losses[RISE_LOSSES_BEFORE];
    size_t count = list_losses_before(progress, step, saved_us, losses, ELEMENTS(losses));

    return progress_is_certain(progress) ? loss_rise_highest(losses, count) : NAN;
}

char *progress_without_escapes(const char *line)
{
    char *plain = strchr(line, ESCAPE) ? text_copy(line) : NULL, *to = plain;

    while (plain && *line) {
        if (*line != ESCAPE) {
            *to++ = *line++;
            continue;
        }
        char first_final = *++line == '[' ? '@' : '0';
        for (line += *line == '['; *line >= ' ' && *line < first_final;)
            line++;
        line += *line >= first_final && *line <= '~';
    }
    if (plain)
        *to = '\0';
    return plain;
}

static void watch_count(struct progress *progress, uint32_t rank, uint64_t step)
{
    progress->counts_in_epochs |= rank == progress->rank && step < progress->line_step;
    progress->line_step = step;
}

bool progress_read(struct progress *progress, uint32_t rank, const char *printed, int64_t now_us)
{
    owned(free) char *plain = progress_without_escapes(printed);
    const char *line = plain ? plain : printed;
    const char *status = strstr(line, STATUS_PREFIX); /* a logger may put its own prefix first */
    struct reading reading = { .any = false };

    watch_bar(progress, line, now_us);
    if (status)
        read_status(status + strlen(STATUS_PREFIX), &reading);
    if (reading.any && !progress->has_status_lines) {
        if (!progress_is_certain(progress))
            forget_steps(progress);
        progress->has_status_lines = true;
        progress->rank = rank;
    }
    if (!status && rank <= progress->printing_rank &&
        printed_metrics_read(&progress->printed, &progress->latest, line))
        progress->printing_rank = rank;
    if (rank > progress->rank)
        return false;
    if (status)
        latest_read(&progress->latest, status + strlen(STATUS_PREFIX));
    if (!progress->has_status_lines)
        read_patterns(progress, line, &reading);
    if (progress->metric && reading.has[VALUE(eval_loss)])
        set_latest(progress, "eval_loss", reading.values[VALUE(eval_loss)]);
    if (progress->metric && (status || !progress->has_status_lines))
        read_named(progress->metric, line, &reading);
    if (!reading.any)
        return false;
    if (progress->has_facts && !progress->has_status_lines) {
        take_rates(progress, &reading);
        reading.has[VALUE(step)] = reading.has[VALUE(total)] = reading.has[VALUE(loss)] = false;
    } else if (!progress->has_status_lines) {
        interpret(progress, line, &reading);
        if (progress->steps.is_new_source)
            forget_steps(progress);
    }
    if (progress->has_status_lines && reading.has[VALUE(step)])
        watch_count(progress, rank, (uint64_t)reading.values[VALUE(step)]);
    progress->rank = rank;
    progress->reported_us = now_us;
    if (reading.has[VALUE(earlier_steps)])
        take_phase(progress, (uint64_t)reading.values[VALUE(earlier_steps)], now_us);
    if (reading.has[VALUE(step)])
        take_step(progress, (uint64_t)reading.values[VALUE(step)], now_us);
    uint64_t total = (uint64_t)reading.values[VALUE(total)];
    if (reading.has[VALUE(total)])
        progress->total = total ? total + progress->step_offset : progress->planned_steps;
    take_rates(progress, &reading);
    progress->reported = (struct sample){ .step = progress->step,
                                          .loss_micro = SAMPLE_NONE,
                                          .eval_micro = SAMPLE_NONE };
    if (reading.has[VALUE(loss)])
        take_loss(progress, METRIC_LOSS, reading.values[VALUE(loss)]);
    if (reading.has[VALUE(eval_loss)])
        take_loss(progress, METRIC_EVAL_LOSS, reading.values[VALUE(eval_loss)]);
    return true;
}

void progress_start_over(struct progress *progress)
{
    bool counts_on = progress->may_count_again || progress->step_offset || progress->phase_began_us;

    if (!progress->has_step && !counts_on)
        progress->resume_step = progress->step = progress->finite_step = 0;
}

void progress_begin_call(struct progress *progress, uint64_t step, uint64_t total, int64_t now_us)
{
    bool is_first = !progress->has_facts;

    progress->has_facts = true;
    progress->reported_us = now_us;
    if (progress->has_status_lines)
        return;
    if (is_first) {
        forget_steps(progress);
        progress->loss_count = 0;
    }
    /* A second trainer counts on from the step at which it took over. */
    if (is_first && progress->may_count_again)
        progress->step_offset = step < progress->resume_step ? progress->resume_step : 0;
    else if (!is_first || !progress->has_takeover)
        take_phase(progress, is_first ? 0 : progress->step, now_us);
    progress->may_count_again = false;
    if (!progress->has_step) /* the adapter may have chosen another save, or none */
        progress->resume_step = progress->step = progress->finite_step =
            progress->step_offset + step;
    progress->total = total ? total + progress->step_offset : 0;
}

bool progress_take_fact(struct progress *progress, uint64_t step, double loss, int64_t now_us)
{
    progress->reported_us = now_us;
    if (progress->has_status_lines || !progress->has_facts)
        return false;
    take_step(progress, step, now_us);
    progress->reported = (struct sample){ .step = progress->step,
                                          .loss_micro = SAMPLE_NONE,
                                          .eval_micro = SAMPLE_NONE };
    if (!isnan(loss))
        take_loss(progress, METRIC_LOSS, loss);
    return true;
}

/* The step before the first reported one, assuming that reports are evenly spaced. */
static bool estimate_start(const struct progress *progress, uint64_t *ret)
{
    uint64_t first = progress->first_step;
    uint64_t gap = progress->second_step ? progress->second_step - first : 1;

    *ret = first > gap ? first - gap : 0;
    return progress->has_step && progress->second_step;
}

/* Whether the steps are guesses from before the adapter's training, such as a data set's bar. */
static bool is_in_setup(const struct progress *progress)
{
    return progress->awaits_adapter && !progress->has_status_lines;
}

/* Half, because the step of a checkpoint without a number in its name is only approximate. */
bool progress_has_restarted(const struct progress *progress)
{
    uint64_t start;

    if (progress->has_facts && !progress->has_status_lines)
        return progress->has_step && !progress->resume_step && progress->previous_step > 0;
    if (is_in_setup(progress))
        return false;
    /* An epoch cannot be compared with a step, and a finer counter may still follow. */
    if (!progress->has_step || (!progress->has_status_lines &&
                                progress->steps.source == SOURCE_EPOCH && !progress->second_step))
        return false;
    if (!progress->has_status_lines && progress->steps.first_epoch > 1)
        return false;
    if (progress->resume_step)
        return progress->first_step * 2 < progress->resume_step + progress->first_offset;
    return estimate_start(progress, &start) && start * 10 < progress->previous_step &&
           progress->first_step < progress->previous_step;
}

/* Whether the program continued from an older save than the one that it was given. A bar, or a
 * counter within an epoch, cannot show that. */
static bool is_behind(const struct progress *progress)
{
    const struct step_counter *steps = &progress->steps;
    bool has_global_step =
        progress->has_status_lines || (steps->source == SOURCE_TEXT_WITH_LOSS && !steps->has_epoch);

    if (!progress->has_step || !has_global_step || !progress->is_resume_step_exact)
        return false;
    /* It may count from 0. */
    return !is_in_setup(progress) && progress->first_step + 1 < progress->resume_step;
}

bool progress_has_stepped(const struct progress *progress)
{
    return progress->second_step || progress->loss_count ||
           progress->own_step > progress->resume_step;
}

void progress_report_exit(const struct progress *progress, Wafer__ProgramExit *ret)
{
    const struct metric_seen *seen = progress->metrics.seen;

    ret->metrics = latest_message(&progress->latest);
    ret->has_evaluated = ret->evaluated = seen[METRIC_EVAL_LOSS].known;
    seen += ret->evaluated ? METRIC_EVAL_LOSS : METRIC_LOSS;
    ret->has_metric = seen->known;
    ret->metric = seen->value;
    ret->has_guessed = ret->guessed = progress->is_default_format && !progress->has_status_lines;
    ret->has_stepped = true;
    ret->stepped = progress_has_stepped(progress);
    ret->has_own_step = progress->has_step;
    ret->own_step = progress->own_step;
    if (progress_has_restarted(progress) && !ret->has_setback) {
        ret->has_setback = true;
        ret->setback = WAFER__PROGRAM_EXIT__SETBACK__COUNTED_AGAIN;
    }
}

static void report_restart(const struct progress *progress, Wafer__Progress *ret)
{
    bool is_unproven = progress->first_result == RESULT_PROVES_NOTHING && !progress->has_step &&
                       !progress->has_adapter;

    ret->has_restart = is_unproven || progress_has_restarted(progress);
    ret->restart =
        is_unproven ? WAFER__PROGRESS__RESTART__UNPROVEN : WAFER__PROGRESS__RESTART__FROM_BEGINNING;
}

void progress_report(const struct progress *progress, Wafer__Progress *ret)
{
    const struct metric_seen *seen = progress->metrics.seen;

    ret->step = progress->step;
    ret->has_guesses_steps = ret->guesses_steps =
        progress->has_step && !progress_is_certain(progress);
    ret->metrics = latest_message(&progress->latest);
    ret->has_total_steps = progress->total > 0;
    ret->total_steps = progress->total;
    ret->has_loss_micro = seen[METRIC_LOSS].known;
    ret->loss_micro = seen[METRIC_LOSS].micro;
    ret->has_eval_micro = seen[METRIC_EVAL_LOSS].known;
    ret->eval_micro = seen[METRIC_EVAL_LOSS].micro;
    ret->has_samples_per_s_micro = progress->samples_per_s > 0;
    ret->samples_per_s_micro = (int64_t)(progress->samples_per_s * 1e6);
    ret->has_loss = seen[METRIC_LOSS].known;
    ret->loss = seen[METRIC_LOSS].value;
    ret->has_start_step = estimate_start(progress, &ret->start_step);
    /* With a start far above the resume step, the save is named by epoch. */
    bool is_near = !is_behind(progress) && ret->start_step <= 2 * progress->resume_step;
    if (progress_has_restarted(progress))
        ret->start_step = 0;
    else if (is_near || (progress->has_facts && !progress->has_status_lines))
        ret->start_step = progress->resume_step;
    ret->has_restarted_step =
        progress->resume_step && (progress_has_restarted(progress) || is_behind(progress));
    ret->restarted_step = progress->first_step;
    report_restart(progress, ret);
    if (progress->advanced_us == progress->first_us || progress->total < progress->step)
        return;
    double eta_us = (double)(progress->advanced_us - progress->first_us) /
                    (double)(progress->own_step - progress->first_step) *
                    (double)(progress->total - progress->own_step);
    ret->has_eta_us = eta_us < (double)DURATION_MAX_US;
    ret->eta_us = ret->has_eta_us ? (int64_t)eta_us : 0;
}
