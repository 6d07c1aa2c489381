/* One line of a Standard Workload Format file:
 * https://www.cs.huji.ac.il/labs/parallel/workload/swf.html */
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "replay/trace_inside.h"

enum { COLUMNS = 18, USED = 15 };

/* Columns that count, from 0. */
enum {
    ID,
    SUBMIT,
    WAIT,
    RUN,
    ALLOCATED = 4,
    REQUESTED = 7,
    TIME = 8,
    MEMORY = 9,
    STATUS = 10,
    USER = 11,
    GROUP = 12,
    QUEUE = 14
};

/* The status of a partial execution: it is continued, or it is the last and completed or failed. */
enum { PART_CONTINUED = 2, PART_FAILED = 4 };

/* A job in parts. With "Preemption: Double" it also has a summary line, and with "Yes" it has none. */
struct trace_split {
    struct trace_entry entry;    /* of the first part, with the run time of all */
    struct trace_omission first; /* counts the parts */
    uint64_t second_line;
    int64_t first_run_s;
};

static const char *skip_blanks(const char *text)
{
    while (*text == ' ' || *text == '\t')
        text++;
    return text;
}

/* A number; a fraction is cut off. NULL: it is none, or has more than 15 digits. */
static const char *number(const char *text, int64_t *ret)
{
    bool is_negative = *text == '-';
    const char *first = text += is_negative;
    int64_t value = 0;

    while (*text >= '0' && *text <= '9' && text - first < 16)
        value = value * 10 + (*text++ - '0');
    if (text == first || text - first == 16)
        return NULL;
    if (*text == '.')
        for (text++; *text >= '0' && *text <= '9';)
            text++;
    *ret = is_negative ? -value : value;
    return text;
}

/* "; MaxProcs: 100", "; UnixStartTime: 843480031" or "; TimeZoneString: Europe/Stockholm". MaxNodes
 * applies only if MaxProcs is absent. The format has replaced TimeZone, which ignores summer time. */
static void comment(struct trace *trace, const char *text)
{
    static const char start[] = "UnixStartTime:", zone[] = "TimeZoneString:";
    const size_t length = strlen("MaxProcs:");
    int64_t value;

    text = skip_blanks(text + 1);
    bool applies = strncasecmp(text, "MaxProcs:", length) == 0 ||
                   (!trace->machine && strncasecmp(text, "MaxNodes:", length) == 0);
    if (applies && number(skip_blanks(text + length), &value) && value > 0 && value <= UINT32_MAX)
        trace->machine = (uint32_t)value;
    if (strncasecmp(text, start, strlen(start)) == 0 &&
        number(skip_blanks(text + strlen(start)), &value) && value > 0 && value <= UINT32_MAX)
        trace->origin_s = value;
    if (!trace->zone && strncasecmp(text, zone, strlen(zone)) == 0) {
        const char *name = skip_blanks(text + strlen(zone));
        trace->zone = *name ? text_copy_length(name, strcspn(name, " \t")) : NULL;
    }
}

/* ---- jobs in parts ---- */

static void add_part(struct trace_splits *splits, const struct line *line,
                     const struct trace_entry *entry, bool is_last)
{
    struct trace_split *split = map_get(&splits->unfinished, (uint64_t)entry->id);

    if (!split) {
        split = NEW(struct trace_split);
        split->entry = *entry;
        split->entry.run_s = split->first_run_s = max_i64(entry->run_s, 0);
        ARRAY_RESERVE(splits->items, splits->count, splits->capacity);
        splits->items[splits->count++] = split;
        map_put(&splits->unfinished, (uint64_t)entry->id, split);
    } else {
        int64_t run_s = split->entry.run_s + max_i64(entry->run_s, 0);
        split->entry.run_s = min_i64(run_s, TRACE_SPAN_MAX_S + 1); /* trace_add() rejects that */
        split->second_line = split->second_line ?: line->number;
    }
    omission_add(&split->first, line);
    if (is_last)
        map_remove(&splits->unfinished, (uint64_t)entry->id);
}

static void add_split(struct trace *trace, struct trace_split *split, bool has_summary)
{
    const struct trace_entry *entry = &split->entry;
    const struct line line = { .text = split->first.text, .number = split->first.line };
    size_t job_count = trace->count;

    if (has_summary) {
        trace_omit(trace, &line, TRACE_PARTIAL);
        trace->omissions[TRACE_PARTIAL].count += split->first.count - 1;
        return;
    }
    trace_add(trace, &line, entry);
    if (trace->count == job_count || split->first.count == 1)
        return;
    double system_s = (double)(entry->run_s - split->first_run_s) * (double)entry->systems;
    trace_changes_add(trace, (struct trace_change){ TRACE_CONTINUED, split->first.count - 1,
                                                    split->second_line, entry->submit_s, system_s });
}

void trace_finish_swf(struct trace *trace, struct trace_splits *splits)
{
    struct map summaries = MAP_EMPTY; /* a set of job numbers */

    for (size_t i = 0; splits->count && i < trace->count; i++)
        map_put(&summaries, trace->jobs[i].id, trace);
    for (size_t i = 0; i < splits->count; i++) {
        struct trace_split *split = splits->items[i];
        add_split(trace, split, map_get(&summaries, (uint64_t)split->entry.id) != NULL);
        free(split);
    }
    map_done(&summaries);
    map_done(&splits->unfinished);
    free((void *)splits->items);
}

/* ---- lines ---- */

static int64_t total_bytes(int64_t each_kib, int64_t processors)
{
    int64_t bytes;

    return each_kib <= 0 || ckd_mul(&bytes, each_kib * 1024, processors) ? -1 : bytes;
}

void trace_read_swf(struct trace *trace, struct trace_splits *splits, const struct line *line)
{
    const char *text = skip_blanks(line->text);
    int64_t columns[COLUMNS];
    int count = 0;

    if (*text == ';') {
        comment(trace, text);
        return;
    }
    if (text == line->text + line->length && !line->is_cut)
        return;
    for (; count < COLUMNS && *text; count++) {
        text = number(text, &columns[count]);
        if (!text || (*text && *text != ' ' && *text != '\t'))
            break;
        text = skip_blanks(text);
    }
    if (line->is_cut) {
        trace_malformed(trace, line, "more than %d bytes", LINE_MAX_BYTES);
        return;
    }
    if (count < USED || (count < COLUMNS && text != line->text + line->length)) {
        trace_malformed(trace, line, "field %d is missing or not a number", count + 1);
        return;
    }
    int64_t allocated = columns[ALLOCATED], requested = columns[REQUESTED];
    int64_t processors = requested > 0 ? requested : allocated;
    struct trace_entry entry = {
        .id = columns[ID],
        .id_hash = (uint64_t)columns[ID] + 1,
        .wait_s = columns[WAIT],
        .submit_s = columns[SUBMIT],
        .run_s = columns[RUN],
        .request_s = columns[TIME],
        .systems = processors,
        .width = requested > allocated ? requested : allocated,
        .user = columns[USER],
        .project = columns[GROUP],
        .queue = columns[QUEUE],
        .memory_kib = columns[MEMORY], /* of each system */
        .cpus = processors,
        .host_memory_bytes = total_bytes(columns[MEMORY], processors),
    };
    trace->has_cpus = true;
    trace->has_memory |= entry.host_memory_bytes > 0;
    if (entry.id >= 0 && columns[STATUS] >= PART_CONTINUED && columns[STATUS] <= PART_FAILED)
        add_part(splits, line, &entry, columns[STATUS] != PART_CONTINUED);
    else
        trace_add(trace, line, &entry);
}
