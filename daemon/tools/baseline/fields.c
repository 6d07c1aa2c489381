#include "baseline/fields.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "base/utf8.h"
#include "import/cell.h"
#include "import/csv_table.h"
#include "model/message.h"
#include "model/pilot/pilot.h"

enum { BEST_RANK = 100 };

#define NUMBER(field)                                                                              \
#field, offsetof(Wafer__BaselineRun, has_##field), offsetof(Wafer__BaselineRun, field)

static const struct {
    const char *name;
    size_t has_offset, offset;
    const char *aliases; /* best first, in lower case and without punctuation */
} fields[FIELDS] = {
    [FIELD_RUN] = { "run", 0, 0, "runname name runid id seed" },
    [FIELD_STATUS] = { "status", 0, 0, "state" },
    [FIELD_STEP] = { "global_step", 0, 0,
                     "trainerglobalstep trainglobalstep step iteration iter epoch" },
    [FIELD_START] = { "start_time", 0, 0, "" },
    [FIELD_END] = { "end_time", 0, 0, "" },
    [FIELD_CLOCK] = { "wall_time", 0, 0, "timestamp" },
    [FIELD_DATASET] = { "dataset", 0, 0, "" },
    [FIELD_DRILL] = { "drill", 0, 0, "" },
    [FIELD_CURRENCY] = { "currency", 0, 0, "" },
    [FIELD_QUALITY] = { NUMBER(quality), "" },
    [FIELD_DURATION] = { NUMBER(duration_s), "duration runtimes runtime elapsed" },
    [FIELD_TIME_TO_TARGET] = { NUMBER(time_to_target_s), "timetotarget" },
    [FIELD_THROUGHPUT] = { NUMBER(tokens_per_s), "tokenspersecond tokenss traintokenspersecond "
                                                 "throughputtokenss throughput" },
    [FIELD_LATENCY] = { NUMBER(step_latency_ms), "steptimems steplatency" },
    [FIELD_MEMORY] = { NUMBER(peak_memory_gb), "peakmemory" },
    [FIELD_ERROR_RATE] = { NUMBER(error_rate), "" },
    [FIELD_COST] = { NUMBER(cost), "" },
    [FIELD_SYSTEMS] = { NUMBER(systems), "nodes" },
    [FIELD_STEPS] = { NUMBER(steps), "maxsteps" },
    [FIELD_BATCH] = { NUMBER(batch), "globalbatchsize batchsize" },
    [FIELD_STEPS_TO_TARGET] = { NUMBER(steps_to_target), "" },
    [FIELD_RESTARTS] = { NUMBER(restarts), "" },
    [FIELD_RECOVERY] = { NUMBER(recovery_s), "" },
};

/* ---- names ---- */

static bool is_same_name(const char *a, const char *b)
{
    owned(free) char *left = csv_simple_name(a);
    owned(free) char *right = csv_simple_name(b);

    return *left && strcmp(left, right) == 0;
}

/* The position from 1 of `word` among space-separated words, in any case; or 0. */
static unsigned position_in(const char *words, const char *word)
{
    for (unsigned position = 1; *words; position++) {
        size_t length = strcspn(words, " ");
        if (length == strlen(word) && strncasecmp(words, word, length) == 0)
            return position;
        words += length + (words[length] == ' ');
    }
    return 0;
}

/* Skip spaces and the code or symbol of `currency`. */
static const char *skip_currency(const char *text, const char *currency)
{
    static const char *const symbols[][2] = { { "EUR", "\u20ac" },
                                              { "USD", "$" },
                                              { "GBP", "\u00a3" } };

    text += cell_space(text);
    if (strncasecmp(text, currency, strlen(currency)) == 0)
        text += strlen(currency);
    for (size_t i = 0; i < ELEMENTS(symbols); i++)
        if (strcmp(currency, symbols[i][0]) == 0 &&
            strncmp(text, symbols[i][1], strlen(symbols[i][1])) == 0)
            text += strlen(symbols[i][1]);
    return text + cell_space(text);
}

int fields_map(struct import *import, const char *assignment, struct diag *diag)
{
    static const struct import plain = { .currency = "", .metric = "" };
    size_t length = strcspn(assignment, "=");
    owned(free) char *name = text_copy_length(assignment, length);

    for (enum baseline_field field = 0; field < FIELDS && assignment[length]; field++)
        if (fields_rank(&plain, field, name)) {
            import->mapped[field] = assignment + length + 1;
            return 0;
        }
    return diag_fail(diag, -EINVAL,
                     "--map %s: use FIELD=NAME, such as quality=val_loss; "
                     "wafer-pilot(1) lists the fields",
                     assignment);
}

static unsigned rank_of(const struct import *import, enum baseline_field field, const char *name)
{
    if (import->mapped[field])
        return is_same_name(import->mapped[field], name);
    if (is_same_name(fields[field].name, name))
        return BEST_RANK;
    if (field == FIELD_QUALITY)
        return is_same_name(import->metric, name);
    owned(free) char *simple = csv_simple_name(name);
    if (field == FIELD_COST)
        return strncmp(simple, "cost", 4) == 0 && !*skip_currency(simple + 4, import->currency);
    unsigned position = position_in(fields[field].aliases, simple);
    return position ? BEST_RANK - position : 0;
}

/* W&B begins its own columns with "_", and mlflow.search_runs() adds the other prefixes. A name
 * without a prefix is the better one. */
unsigned fields_rank(const struct import *import, enum baseline_field field, const char *name)
{
    static const char *const prefixes[] = { "metrics.", "params.", "tags.mlflow.", "tags." };
    unsigned rank = rank_of(import, field, name);

    if (rank)
        return 2 * rank - (*name == '_');
    for (size_t i = 0; i < ELEMENTS(prefixes) && !rank; i++)
        if (strncasecmp(name, prefixes[i], strlen(prefixes[i])) == 0)
            rank = rank_of(import, field, name + strlen(prefixes[i]));
    return rank ? 2 * rank - 1 : 0;
}

/* ---- values ---- */

static bool is_duration(enum baseline_field field)
{
    return field == FIELD_DURATION || field == FIELD_TIME_TO_TARGET || field == FIELD_RECOVERY;
}

/* Convert `value` from the unit that `text` names. False: the field has no such unit. */
static bool apply_unit(enum baseline_field field, const char *text, double *value)
{
    static const struct {
        enum baseline_field field;
        const char *names;
        double times, per;
    } units[] = {
        { FIELD_DURATION, "ms", 1, 1000 },      { FIELD_DURATION, "s sec", 1, 1 },
        { FIELD_DURATION, "min m", 60, 1 },     { FIELD_DURATION, "h", 3600, 1 },
        { FIELD_DURATION, "d", 86400, 1 },      { FIELD_LATENCY, "ms", 1, 1 },
        { FIELD_LATENCY, "s", 1000, 1 },        { FIELD_MEMORY, "GB", 1, 1 },
        { FIELD_MEMORY, "GiB", 1 << 30, 1e9 },  { FIELD_MEMORY, "MiB", 1 << 20, 1e9 },
        { FIELD_THROUGHPUT, "tokens/s", 1, 1 }, { FIELD_ERROR_RATE, "%", 1, 100 },
    };

    for (size_t i = 0; i < ELEMENTS(units); i++)
        if (units[i].field == (is_duration(field) ? FIELD_DURATION : field) &&
            position_in(units[i].names, text)) {
            *value = *value * units[i].times / units[i].per;
            return true;
        }
    return false;
}

/* `rest` follows the hours of H:MM:SS, which are in `value`. */
static const char *read_clock(const char *rest, char mark, double *value)
{
    for (int i = 0; i < 2; i++) {
        double part;
        rest = *rest == ':' ? cell_number(rest + 1, mark, &part) : NULL;
        if (!rest || part < 0 || part >= 60)
            return NULL;
        *value = *value * 60 + part;
    }
    return rest;
}

static int set_number(const struct import *import, enum baseline_field field, const char *text,
                      char mark, Wafer__BaselineRun *run, struct diag *diag)
{
    const protobuf_c_boolean is_set = true;
    bool is_cost = field == FIELD_COST;
    double value;
    const char *rest =
        cell_number(is_cost ? skip_currency(text, import->currency) : text, mark, &value);

    if (rest && is_cost) {
        rest = skip_currency(rest, import->currency);
    } else if (rest && apply_unit(field, rest + cell_space(rest), &value)) {
        rest = "";
    } else if (rest && *rest == ':' && is_duration(field)) {
        rest = read_clock(rest, mark, &value);
    }
    if (!rest || *rest)
        return diag_fail(diag, -EINVAL, "%s: '%.60s' is not a number such as 1234%c5%s%s",
                         fields[field].name, text, mark, is_cost ? " in " : "",
                         is_cost ? import->currency : "");
    if (is_duration(field) && value >= UNIX_TIME_MIN_S)
        return diag_fail(diag, -EINVAL,
                         "%s: '%.60s' is a Unix time, not a duration; map its column to wall_time",
                         fields[field].name, text);
    memcpy((char *)run + fields[field].has_offset, &is_set, sizeof(is_set));
    memcpy((char *)run + fields[field].offset, &value, sizeof(value));
    return 0;
}

static int set_status(const char *text, Wafer__BaselineRun *run, struct diag *diag)
{
    if (position_in(
            "failed error crashed killed cancelled canceled timeout node_fail out_of_memory", text))
        run->failed = true;
    else if (!position_in("finished succeeded success completed ok done", text))
        return diag_fail(diag, -EINVAL, "status: '%.60s' is neither finished nor failed", text);
    return 0;
}

static int set_drill(const char *text, Wafer__BaselineRun *run, struct diag *diag)
{
    if (position_in("crash", text))
        SET(run, drill, RUN_KIND(crash_drill));
    else if (position_in("fallback", text))
        SET(run, drill, RUN_KIND(fallback_drill));
    else
        return diag_fail(diag, -EINVAL, "drill: '%.60s' must be crash, fallback or empty", text);
    return 0;
}

bool fields_is_unfinished(const char *status)
{
    return position_in("running scheduled pending", status);
}

bool fields_meets_target(const struct import *import, double quality)
{
    return import->sign * (quality - import->target) <= 0;
}

int fields_set(const struct import *import, enum baseline_field field, const char *text, char mark,
               Wafer__BaselineRun *run, struct diag *diag)
{
    if (field == FIELD_QUALITY && position_in("nan inf infinity", text)) {
        run->failed = true; /* it diverged */
        return 0;
    }
    if (!*text || position_in("n/a na #n/a nan null none -", text))
        return 0;
    /* Hugging Face and DeepSpeed log these for a setting that they derive. */
    if ((field == FIELD_STEPS || field == FIELD_BATCH) && position_in("-1 auto", text))
        return 0;
    switch (field) {
    case FIELD_STEP:
    case FIELD_START:
    case FIELD_END:
    case FIELD_CLOCK: return 0;
    case FIELD_DRILL: return set_drill(text, run, diag);
    case FIELD_RUN:
        free(run->run);
        run->run = text_copy_length(text, utf8_cut(text, LIMIT_BASELINE_TEXT));
        return 0;
    case FIELD_DATASET:
        free(run->dataset);
        run->dataset = text_copy_length(text, utf8_cut(text, LIMIT_BASELINE_TEXT));
        return 0;
    case FIELD_STATUS: return set_status(text, run, diag);
    case FIELD_CURRENCY:
        if (*skip_currency(text, import->currency))
            return diag_fail(diag, -EINVAL,
                             "the cost is in %.20s, but the pilot's budget is in %s; convert the "
                             "costs, or register a pilot with a budget in their currency",
                             text, import->currency);
        return 0;
    default: return set_number(import, field, text, mark, run, diag);
    }
}

/* ---- the result ---- */

Wafer__Baseline *baseline_new(const char *source)
{
    Wafer__Baseline *baseline = NEW(Wafer__Baseline);

    wafer__baseline__init(baseline);
    baseline->source = utf8_repair(source, strlen(source));
    return baseline;
}

void baseline_free(Wafer__Baseline *baseline)
{
    wafer__baseline__free_unpacked(baseline, NULL);
}

Wafer__BaselineRun *baseline_add_run(Wafer__Baseline *baseline, struct diag *diag)
{
    if (baseline->n_runs == LIMIT_BASELINE_RUNS) {
        diag_fail(diag, -EINVAL, "a baseline can have at most %d runs", LIMIT_BASELINE_RUNS);
        return NULL;
    }
    Wafer__BaselineRun *run = NEW(Wafer__BaselineRun);
    wafer__baseline_run__init(run);
    run->has_failed = true;
    baseline->runs =
        memory_resize(baseline->runs, baseline->n_runs + 1, sizeof(Wafer__BaselineRun *));
    baseline->runs[baseline->n_runs++] = run;
    return run;
}

void baseline_add_ignored(Wafer__Baseline *baseline, const char *what, const char *name)
{
    baseline->ignored = memory_resize(baseline->ignored, baseline->n_ignored + 1, sizeof(char *));
    baseline->ignored[baseline->n_ignored++] =
        text_format("%s '%.*s'", what, (int)utf8_cut(name, LIMIT_BASELINE_TEXT), name);
}
