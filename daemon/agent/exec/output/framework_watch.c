#include "exec/output/framework_watch.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/trainer/framework.h"

static void compile(regex_t *regex, const char *pattern)
{
    int r = pattern ? regcomp(regex, pattern, REG_EXTENDED) : 0;

    assert(r == 0);
}

static const Wafer__Framework__Error outage = {
    .cause = WAFER__CAUSE__NO_HEALTHY_SYSTEM,
    .text = (char *)"its framework reports that the systems may have failed",
};

int framework_watch_init(struct framework_watch *watch, const Wafer__Framework *rules,
                         struct diag *diag)
{
    int r = rules ? framework_check(rules, diag) : 0;

    if (!rules || r < 0)
        return r;
    watch->rules = rules;
    watch->errors = memory_new((rules->n_errors + rules->n_outages + 1) * sizeof(regex_t));
    compile(&watch->loaded, rules->loaded);
    compile(&watch->optimizer_step, rules->optimizer_step);
    for (size_t i = 0; i < rules->n_errors; i++)
        compile(&watch->errors[i], rules->errors[i]->pattern);
    for (size_t i = 0; i < rules->n_outages; i++)
        compile(&watch->errors[rules->n_errors + i], rules->outages[i]);
    return 0;
}

/* The text of the pattern's last group, or NULL if the line does not match. */
static char *last_group(const regex_t *regex, const char *line)
{
    regmatch_t groups[PATTERN_GROUPS_MAX + 1];
    const regmatch_t *last = &groups[regex->re_nsub];

    if (regexec(regex, line, ELEMENTS(groups), groups, 0) != 0 || last->rm_so < 0)
        return NULL;
    return text_copy_length(line + last->rm_so, (size_t)(last->rm_eo - last->rm_so));
}

/* Lightning's last.ckpt and last-v1.ckpt are copies of the newest numbered save. */
static bool is_alias(const struct resume_point *point, const char *path)
{
    return point->alias && strncmp(basename(path), point->alias, strcspn(point->alias, ".")) == 0;
}

static bool is_other_save(const struct resume_point *point, char *path)
{
    struct stat named, given;

    for (size_t end = strlen(path); end > 1 && strchr("/ \r", path[end - 1]);)
        path[--end] = '\0';
    if (is_alias(point, path) || is_alias(point, point->path))
        return false;
    /* A program in a container, or in another directory, has its own paths. */
    if (point->is_copy || stat(path, &named) < 0 || stat(point->path, &given) < 0)
        return strcmp(basename(path), basename(point->path)) != 0;
    return named.st_dev != given.st_dev || named.st_ino != given.st_ino;
}

/* The step of a save without a number is only approximate. */
static void judge_step(struct framework_watch *watch, uint64_t step)
{
    const struct resume_point *point = &watch->expected;
    uint64_t least_step =
        name_has_number(basename(point->path), point->step) ? point->step : point->step / 2;

    watch->has_stepped = true;
    if (step < least_step)
        watch->wrong_start = text_format("its optimizer is at step %" PRIu64, step);
}

static bool is_judge(const struct framework_watch *watch)
{
    return watch->rules && watch->expected.path && !watch->is_left_to_adapter &&
           !watch->wrong_start;
}

static bool is_checking(const struct framework_watch *watch)
{
    return is_judge(watch) && !watch->has_stepped;
}

static void check_start(struct framework_watch *watch, const struct progress *progress,
                        const char *line)
{
    const Wafer__Framework *rules = watch->rules;
    bool may_be_first_load = rules->loaded && !watch->has_loaded && !progress->loss_count;
    owned(free) char *path = may_be_first_load ? last_group(&watch->loaded, line) : NULL;
    owned(free) char *step =
        rules->optimizer_step ? last_group(&watch->optimizer_step, line) : NULL;

    watch->has_loaded |= path != NULL;
    if (path && is_other_save(&watch->expected, path))
        watch->wrong_start = text_copy("it loaded another save");
    else if (step)
        judge_step(watch, strtoull(step, NULL, 10));
}

/* Without the adapter, every phase would train from the resume point. */
static void check_later_phase(struct framework_watch *watch, const char *line)
{
    if (!watch->rules->loaded || !watch->rules->optimizer_step || !is_judge(watch))
        return;
    owned(free) char *path = last_group(&watch->loaded, line);
    if (path)
        watch->has_reloaded = !is_other_save(&watch->expected, path);
    else if (watch->has_reloaded && regexec(&watch->optimizer_step, line, 0, NULL, 0) == 0)
        watch->wrong_start =
            text_copy("a later phase or command loaded it again (see Phases in wafer-adapter(7))");
}

void framework_watch_line(struct framework_watch *watch, const struct progress *progress,
                          const char *printed)
{
    if (!watch->rules)
        return;
    owned(free) char *start = text_copy_length(printed, strnlen(printed, MATCHED_BYTES));
    owned(free) char *plain = progress_without_escapes(start);
    const char *line = plain ? plain : start;

    if (progress->own_step > watch->error_step) /* the program has handled the error */
        watch->error = NULL;
    for (size_t i = 0; i < watch->rules->n_errors + watch->rules->n_outages; i++) {
        if (regexec(&watch->errors[i], line, 0, NULL, 0) != 0)
            continue;
        watch->error = i < watch->rules->n_errors ? watch->rules->errors[i] : &outage;
        watch->error_step = progress->own_step;
    }
    if (is_checking(watch) && strlen(start) < MATCHED_BYTES)
        check_start(watch, progress, line);
    else if (watch->has_stepped && !progress->phase_began_us && framework_has_phases(watch->rules))
        check_later_phase(watch, line);
}

/* A program may add a file, such as an evaluation's result, to an old save. */
static bool is_written_since(const struct save *save, int64_t began_ns)
{
    for (size_t i = 0; i < save->count; i++)
        if (file_is_regular(save->files[i]) && save->files[i]->modified_ns < began_ns)
            return false;
    return save->bytes > 0;
}

void framework_watch_saves(struct framework_watch *watch, const struct listing *listing,
                           int64_t began_ns)
{
    for (size_t i = listing->count; is_checking(watch) && i-- > 0;) {
        const struct save *save = &listing->items[i];
        const char *name = basename(save->path), *given = basename(watch->expected.path);
        if (!is_written_since(save, began_ns) || !paths_are_of_one_series(name, given))
            continue;
        /* `epoch_1_step_10` follows `epoch_0_step_90`. */
        int order = paths_compare_numbers(name, given);
        if (order < 0 && save->number != UNNUMBERED)
            judge_step(watch, (uint64_t)save->number);
        watch->has_stepped |= order > 0;
    }
}
