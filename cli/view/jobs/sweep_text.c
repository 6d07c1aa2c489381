#include "cli/view/jobs/sweep_text.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "model/loss_names.h"

struct command_row {
    uint64_t name_hash;
    struct strings arguments; /* an option and its value are one */
};

static bool is_same_spelling(const char *typed, const char *key)
{
    for (; *typed && *key; typed++, key++)
        if ((*typed == ' ' ? '_' : tolower((unsigned char)*typed)) != tolower((unsigned char)*key))
            return false;
    return *typed == *key;
}

static const Wafer__KeyValue *find_metric(const Wafer__Job *job, const char *name)
{
    const Wafer__KeyValue *similar = NULL;

    for (size_t i = 0; i < job->n_metrics; i++) {
        if (strcmp(job->metrics[i]->key, name) == 0)
            return job->metrics[i];
        if (is_same_spelling(name, job->metrics[i]->key))
            similar = job->metrics[i];
    }
    return similar;
}

/* The metric that stands for a `loss` or `eval_loss` which no progress pattern has read, or NULL.
 */
static const Wafer__KeyValue *find_synonym(const Wafer__Job *job, const char *name)
{
    bool is_training = is_same_spelling(name, "loss");
    bool is_read = find_metric(job, name) || (is_training && job->progress && job->progress->loss);

    if (is_read || !(is_training || is_same_spelling(name, "eval_loss")))
        return NULL;
    for (size_t i = 0; i < job->n_metrics; i++)
        if (fnmatch(is_training ? LOSS_NAMES : EVAL_LOSS_NAMES, job->metrics[i]->key,
                    FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return job->metrics[i];
    return NULL;
}

bool job_metric(const Wafer__Job *job, const char *name, double *ret)
{
    const Wafer__Decimal *loss = job->progress ? job->progress->loss : NULL;
    const Wafer__KeyValue *metric = find_metric(job, name) ?: find_synonym(job, name);

    if (metric) {
        *ret = strtod(metric->value, NULL);
        return true;
    }
    if (!loss || strcmp(name, "loss") != 0)
        return false;
    *ret = loss->has_exact ? loss->exact : (double)loss->micro / 1e6;
    return true;
}

struct unit_text job_metric_text(const Wafer__Job *job, const char *name)
{
    struct unit_text ret = { "" };
    double value;

    if (job_metric(job, name, &value))
        snprintf(ret.text, sizeof(ret.text), "%.5g", value);
    return ret;
}

bool metric_is_evaluation(const char *name)
{
    return fnmatch("?(*[_/.-])@(?(e)val|valid|validation|evaluation|dev|test)?([_/.-]*|loss|acc)",
                   name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* The program's own name for Waferd's `loss` or `eval_loss`, or NULL. */
static const Wafer__KeyValue *find_original(const Wafer__Job *job, const Wafer__KeyValue *alias)
{
    bool is_training = strcmp(alias->key, "loss") == 0;

    for (size_t i = 0; i < job->n_metrics; i++) {
        const char *key = job->metrics[i]->key;
        if (strcmp(job->metrics[i]->value, alias->value) == 0 && strcasestr(key, "loss") &&
            strcmp(key, "loss") != 0 && strcmp(key, "eval_loss") != 0 &&
            !(is_training ? metric_is_evaluation(key) : strcasestr(key, "train") != NULL))
            return job->metrics[i];
    }
    return NULL;
}

static const Wafer__KeyValue *find_printed(const Wafer__Job *job, const char *name)
{
    const Wafer__KeyValue *alias = find_metric(job, name);

    return alias ? find_original(job, alias) : find_synonym(job, name);
}

bool job_metric_is_repeated(const Wafer__Job *job, const char *name, const char *preferred)
{
    static const char *const aliases[] = { "loss", "eval_loss" };

    for (size_t i = 0; strcasestr(name, "loss") && i < ELEMENTS(aliases); i++) {
        const Wafer__KeyValue *original = find_printed(job, aliases[i]);
        bool is_alias = is_same_spelling(name, aliases[i]);
        if (!original || (!is_alias && find_metric(job, name) != original))
            continue;
        bool shows_alias = i == 0 ? !preferred || find_metric(job, preferred) != original
                                  : preferred && is_same_spelling(preferred, aliases[i]);
        return is_alias != shows_alias;
    }
    return false;
}

const char *job_metric_printed_name(const Wafer__Job *job, const char *name)
{
    const Wafer__KeyValue *original =
        strcmp(name, "eval_loss") == 0 ? find_printed(job, name) : NULL;

    return original ? original->key : name;
}

bool metric_names_agree(const char *one, const char *other)
{
    return is_same_spelling(one, other) || is_same_spelling(other, one);
}

static bool is_option(const char *word)
{
    return word[0] == '-' && !isdigit((unsigned char)word[1]) && word[1] != '.';
}

static uint64_t key_of(const struct command_row *row, const char *argument)
{
    return (row->name_hash * 31 + (argument ? hash64(argument, strlen(argument)) : 0)) >> 1;
}

static size_t count_of(const struct commands *commands, uint64_t key)
{
    return (size_t)(uintptr_t)map_get(&commands->counts, key);
}

static void count(struct commands *commands, uint64_t key)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the map holds counts */
    map_put(&commands->counts, key, (void *)(uintptr_t)(count_of(commands, key) + 1));
}

void commands_add(struct commands *commands, const Wafer__Job *job)
{
    ARRAY_RESERVE(commands->rows, commands->count, commands->capacity);
    struct command_row *row = &commands->rows[commands->count++];

    *row =
        (struct command_row){ .name_hash = job->name ? hash64(job->name, strlen(job->name)) : 0 };
    if (job->n_command)
        count(commands, key_of(row, NULL));
    for (size_t i = 0; i < job->n_command; i++) {
        const char *word = job->command[i];
        bool has_value = is_option(word) && !strchr(word, '=') && i + 1 < job->n_command &&
                         !is_option(job->command[i + 1]);
        char *argument =
            has_value ? text_format("%s %s", word, job->command[++i]) : text_copy(word);
        bool is_repeated = false;
        for (size_t j = 0; j < row->arguments.count; j++)
            is_repeated |= strcmp(row->arguments.items[j], argument) == 0;
        if (!is_repeated)
            count(commands, key_of(row, argument));
        strings_add(&row->arguments, argument);
    }
}

char *commands_difference(const struct commands *commands, size_t index)
{
    const struct command_row *row = &commands->rows[index];
    size_t jobs = count_of(commands, key_of(row, NULL));
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < row->arguments.count; i++)
        if (jobs == 1 || count_of(commands, key_of(row, row->arguments.items[i])) < jobs)
            buffer_format(&text, "%s%s", text.length ? " " : "", row->arguments.items[i]);
    return buffer_text(&text);
}

void commands_done(struct commands *commands)
{
    for (size_t i = 0; i < commands->count; i++)
        strings_done(&commands->rows[i].arguments);
    free(commands->rows);
    map_done(&commands->counts);
}
