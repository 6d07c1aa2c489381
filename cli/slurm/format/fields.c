#include "cli/slurm/format/fields.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "cli/slurm/format/states.h"

/* ---- finding a field ---- */

/* The first field if `field` is NULL, and NULL after the last. */
static const struct field *next_field(const struct field *field)
{
    static const struct field *const tables[] = { job_fields, usage_fields, constant_fields };

    if (!field)
        return tables[0];
    if (field[1].print || field[1].constant)
        return field + 1;
    for (size_t i = 0; i + 1 < ELEMENTS(tables); i++)
        for (const struct field *each = tables[i]; each->print || each->constant; each++)
            if (each == field)
                return tables[i + 1];
    return NULL;
}

const struct field *field_of_letter(char letter)
{
    const struct field *field = NULL;

    while (letter && (field = next_field(field)) && field->letter != letter)
        continue;
    return field;
}

const struct field *field_of_squeue(const char *name)
{
    const struct field *field = NULL;

    while ((field = next_field(field)) && !(field->names && keyword_in(name, field->names)))
        continue;
    return field;
}

/* The alphabetically first field of sacct that starts with `prefix` and comes after `previous`. */
static const struct field *first_in_sacct(const char *prefix, const char *previous)
{
    const struct field *first = NULL;

    for (const struct field *each = NULL; (each = next_field(each));)
        if (each->accounts && strncasecmp(each->accounts, prefix, strlen(prefix)) == 0 &&
            strcasecmp(each->accounts, previous) > 0 &&
            (!first || strcasecmp(each->accounts, first->accounts) < 0))
            first = each;
    return first;
}

const struct field *field_of_sacct(const char *name)
{
    return *name ? first_in_sacct(name, "") : NULL;
}

const struct field *field_after(const struct field *previous)
{
    return first_in_sacct("", previous ? previous->accounts : "");
}

void field_print(const struct field *field, const struct job_line *line, struct buffer *out)
{
    bool is_sacct_step = line->step && line->style == AS_SACCT;

    if (field->flags & (is_sacct_step ? FIELD_JOB_ONLY : line->step ? 0 : FIELD_STEP_ONLY))
        return;
    if (field->print)
        field->print(line, out);
    else if (line->style != AS_SACCT || strcmp(field->constant, "(null)") != 0)
        buffer_append_text(out, field->constant);
}

/* ---- rows ---- */

const Wafer__JobRow__Details *job_details(const Wafer__JobRow *row)
{
    static const Wafer__JobRow__Details none = WAFER__JOB_ROW__DETAILS__INIT;

    return row->details ? row->details : &none;
}

uint64_t job_cpu_count(const Wafer__JobRow *row)
{
    return (uint64_t)row->nodes * (job_details(row)->node_cpus ? job_details(row)->node_cpus : 1);
}

/* A pending job's started_us is an estimate. */
bool job_has_started(const Wafer__JobRow *row)
{
    return row->has_started_us && slurm_state_of(row) != SLURM_PENDING;
}

const char *const *job_steps(const Wafer__JobRow *row)
{
    static const char *const both[] = { "batch", "0", NULL }, *const batch[] = { "batch", NULL };
    const Wafer__JobRow__Details *details = job_details(row);

    if (!job_has_started(row))
        return both + 2;
    return details->is_allocation                     ? both + 1
           : details->use && details->use->srun_steps ? both
                                                      : batch;
}

size_t job_line_count(Wafer__JobRow *const *rows, size_t count)
{
    size_t run = 1;

    while (run < count && rows[0]->has_array_id && slurm_state_of(rows[0]) == SLURM_PENDING &&
           rows[run]->array_id == rows[0]->array_id && rows[run]->state == rows[0]->state &&
           rows[run]->array_index > rows[run - 1]->array_index)
        run++;
    return run;
}

/* ---- values ---- */

void slurm_format_duration(int64_t seconds, enum spelling style, struct buffer *out)
{
    int days = (int)(seconds / 86400), hours = (int)(seconds / 3600 % 24);
    int minutes = (int)(seconds / 60 % 60), rest = (int)(seconds % 60);

    if (style == AS_SORT)
        buffer_format(out, "%" PRId64, seconds);
    else if (days)
        buffer_format(out, "%d-%02d:%02d:%02d", days, hours, minutes, rest);
    else if (style != AS_SQUEUE || hours)
        buffer_format(out, "%0*d:%02d:%02d", style == AS_SQUEUE ? 1 : 2, hours, minutes, rest);
    else
        buffer_format(out, "%d:%02d", minutes, rest);
}

void slurm_format_time(int64_t us, struct buffer *out)
{
    const char *format = getenv("SLURM_TIME_FORMAT");
    time_t seconds = us / SECOND_US;
    struct tm local;
    char text[256];

    if (!format || !strchr(format, '%') || !localtime_r(&seconds, &local))
        format = "%FT%T";
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    if (localtime_r(&seconds, &local))
        buffer_append(out, text, strftime(text, sizeof(text), format, &local));
#pragma GCC diagnostic pop
}

void slurm_format_memory(uint64_t bytes, char unit, struct buffer *out)
{
    uint64_t size = UINT64_C(1024) << 10 * (strchr(MEMORY_UNITS, unit) - MEMORY_UNITS);

    if (!bytes)
        buffer_append_text(out, "0");
    else if (bytes % size == 0)
        buffer_format(out, "%" PRIu64 "%c", bytes / size, unit);
    else
        buffer_format(out, "%.2f%c", (double)bytes / (double)size, unit);
}
