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

struct command_row {
    uint64_t name_hash;
    struct strings arguments; /* an option and its value are one */
};

bool job_metric(const Wafer__Job *job, const char *name, double *ret)
{
    const Wafer__Decimal *loss = job->progress ? job->progress->loss : NULL;

    for (size_t i = 0; i < job->n_metrics; i++)
        if (strcmp(job->metrics[i]->key, name) == 0) {
            *ret = strtod(job->metrics[i]->value, NULL);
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

bool job_metric_is_repeated(const Wafer__Job *job, size_t index)
{
    const Wafer__KeyValue *metric = job->metrics[index];

    for (size_t i = 0; i < job->n_metrics && strcmp(metric->key, "eval_loss") == 0; i++)
        if (i != index && strcmp(job->metrics[i]->value, metric->value) == 0 &&
            fnmatch("@(eval|val|valid|validation)[_/]loss", job->metrics[i]->key, FNM_EXTMATCH) ==
                0)
            return true;
    return strcmp(metric->key, "loss") == 0;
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
