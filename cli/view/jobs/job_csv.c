#include "cli/view/jobs/job_csv.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/strings.h"
#include "base/timestamp.h"
#include "cli/view/jobs/job_text.h"
#include "cli/view/output.h"
#include "model/job/job.h"

static bool is_number(const char *text)
{
    char *end;

    (void)strtod(text, &end);
    return end > text && !*end && !isspace((unsigned char)*text);
}

/* A negative number is no formula, so it stays a number. */
static void print_value(struct record *record, const char *value)
{
    if (!value || !is_number(value)) {
        output_csv(record, value ? value : "");
        return;
    }
    output_csv(record, "");
    fputs(value, stdout);
}

static void print_integer(struct record *record, bool is_known, int64_t number)
{
    output_csv(record, "");
    if (is_known)
        printf("%" PRId64, number);
}

static void print_time(struct record *record, const Wafer__Time *time)
{
    char text[TIMESTAMP_TEXT_SIZE] = "";

    if (time)
        timestamp_format(time->us, text);
    output_csv(record, text);
}

/* Append NAME and VALUE for each `--NAME VALUE`, `--NAME=VALUE` and `NAME=VALUE`. A flag without a
 * value is "true". */
static void read_arguments(const Wafer__Job *job, struct strings *ret)
{
    for (size_t i = 0; i < job->n_command; i++) {
        const char *word = job->command[i], *name = word + strspn(word, "-+");
        const char *next = i + 1 < job->n_command ? job->command[i + 1] : "--";
        size_t length = strcspn(name, "= \t\n");
        bool is_flag = strncmp(word, "--", 2) == 0 && !name[length];
        if (!length || !(is_flag || name[length] == '='))
            continue;
        bool takes_next = is_flag && (next[0] != '-' || is_number(next));
        const char *value = takes_next ? next : is_flag ? "true" : name + length + 1;
        i += takes_next;
        strings_add(ret, text_format("arg.%.*s", (int)length, name));
        strings_add(ret, job->has_array_index && strcmp(value, "${WAFER_ARRAY_INDEX}") == 0
                             ? text_format("%" PRIu32, job->array_index)
                             : text_copy(value));
    }
}

static void read_metrics(const Wafer__Job *job, struct strings *ret)
{
    for (size_t i = 0; i < job->n_metrics; i++) {
        strings_add(ret, text_format("metric.%s", job->metrics[i]->key));
        strings_add_all(ret, job->metrics[i]->value, NULL);
    }
}

static void add_titles(const Wafer__JobList *jobs,
                       void (*read_pairs)(const Wafer__Job *, struct strings *),
                       struct strings *titles)
{
    for (size_t i = 0; i < jobs->n_items; i++) {
        owned(strings_done) struct strings pairs = { NULL, 0 };
        read_pairs(jobs->items[i], &pairs);
        for (size_t at = 0; at < pairs.count; at += 2) {
            size_t known = 0;
            while (known < titles->count && strcmp(titles->items[known], pairs.items[at]) != 0)
                known++;
            if (known == titles->count)
                strings_add_all(titles, pairs.items[at], NULL);
        }
    }
}

#define FIXED_TITLES                                                                               \
    "id,name,user,queue,state,exit_code,array_index,submitted_at,ended_at,elapsed_s,step,command"

static void print_row(const Wafer__Job *job, const struct strings *titles)
{
    owned(strings_done) struct strings pairs = { NULL, 0 };
    owned(buffer_done) struct buffer words = BUFFER_EMPTY;
    struct record record = { .has_fields = false };

    output_csv(&record, job_id_text(job).text);
    print_value(&record, job->name);
    print_value(&record, job->user);
    print_value(&record, job->queue);
    output_csv(&record, job_state_name(job->state));
    print_integer(&record, job->exit && job->exit->has_code, job->exit ? job->exit->code : 0);
    print_integer(&record, job->has_array_index, job->array_index);
    print_time(&record, job->submitted_at);
    print_time(&record, job->ended_at);
    print_integer(&record, job->has_elapsed_s, job->elapsed_s);
    print_integer(&record, job->progress && job->progress->has_step,
                  job->progress ? (int64_t)job->progress->step : 0);
    for (size_t i = 0; i < job->n_command; i++)
        buffer_format(&words, "%s%s", i ? " " : "", job->command[i]);
    owned(free) char *line = buffer_text(&words);
    output_csv(&record, line);
    read_arguments(job, &pairs);
    read_metrics(job, &pairs);
    for (size_t i = 0; i < titles->count; i++) {
        const char *value = NULL; /* the last, as for a repeated flag */
        for (size_t at = 0; at < pairs.count; at += 2)
            if (strcmp(pairs.items[at], titles->items[i]) == 0)
                value = pairs.items[at + 1];
        print_value(&record, value);
    }
    putchar('\n');
}

void job_csv_print(const struct command *command, const Wafer__JobList *jobs)
{
    owned(strings_done) struct strings titles = { NULL, 0 };

    add_titles(jobs, read_arguments, &titles);
    add_titles(jobs, read_metrics, &titles);
    if (!command_has(command, FLAG_NO_HEADER)) {
        fputs(FIXED_TITLES, stdout);
        for (size_t i = 0; i < titles.count; i++)
            output_csv(&(struct record){ .has_fields = true }, titles.items[i]);
        putchar('\n');
    }
    for (size_t i = 0; i < jobs->n_items; i++)
        print_row(jobs->items[i], &titles);
}
