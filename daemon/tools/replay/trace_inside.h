/* trace_inside — what the readers of the formats share. Private to daemon/tools/replay. */
#ifndef WAFERD_REPLAY_TRACE_INSIDE_H
#define WAFERD_REPLAY_TRACE_INSIDE_H

#include "base/map.h"
#include "replay/lines.h"
#include "replay/trace.h"

/* 31 years: of a single job, and of what it asks for. */
#define TRACE_SPAN_MAX_S 1000000000

/* A job as the log has it; -1 is "not said". */
struct trace_entry {
    int64_t id, submit_s, run_s, request_s, systems, width, user, queue, memory_kib, project, qos;
    int64_t delay_s;
    int64_t wait_s, cpus, host_memory_bytes;
    uint64_t id_hash;
    bool lacks_limit, is_running;
};

/* Whether the trace has more jobs than its options allow, so that reading can stop. */
bool trace_is_too_long(const struct trace *trace);

void trace_add(struct trace *trace, const struct line *line, const struct trace_entry *entry);
void omission_add(struct trace_omission *omission, const struct line *line);
void trace_omit(struct trace *trace, const struct line *line, enum trace_cause cause);
uint32_t trace_queue(struct trace *trace, const char *name); /* its number */

void trace_changes_add(struct trace *trace, struct trace_change change);
/* The jobs must be in the order of submission. */
void trace_changes_merge_repeats(struct trace *trace);
/* End each job at its time limit. */
void trace_changes_shorten(struct trace *trace);

/* The jobs of an SWF trace that have a line for each partial execution. */
struct trace_splits {
    struct trace_split **items;
    size_t count, capacity;
    struct map unfinished; /* job number -> the split job whose last part is still to come */
};

void trace_read_swf(struct trace *trace, struct trace_splits *splits, const struct line *line);
/* After the last line: add the split jobs that have no summary line, and free `splits`. */
void trace_finish_swf(struct trace *trace, struct trace_splits *splits);

/* Skip an invalid line, and record the reason if it is the first. */
void trace_malformed(struct trace *trace, const struct line *line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* NULL unless the line is a complete header. For an incomplete one, `ret_missing` is set. */
struct trace_table *trace_table_new(const struct line *line, const struct trace_options *options,
                                    const char **ret_missing);
/* Read all rows after the header. */
int trace_table_read(struct trace_table *table, struct trace *trace, struct lines *lines,
                     const char *name, struct diag *diag);
void trace_table_free(struct trace_table *table);

#endif
