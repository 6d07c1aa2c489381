/* fields — what squeue, sacct and `scontrol show job` can print of a job. */
#ifndef WAFERD_CLI_SLURM_FORMAT_FIELDS_H
#define WAFERD_CLI_SLURM_FORMAT_FIELDS_H

#include <stdbool.h>

#include "api.pb-c.h"
#include "base/buffer.h"

/* The commands spell times, durations and missing values differently. */
enum spelling { AS_SQUEUE, AS_SACCT, AS_SCONTROL, AS_SORT };

#define MEMORY_UNITS "KMGTP"

struct job_line {
    Wafer__JobRow *const *rows; /* several: pending tasks of one array, which share a line */
    size_t count;
    enum spelling style;
    char unit;        /* of memory, one of MEMORY_UNITS; 0: the largest that is exact */
    const char *step; /* one of job_steps(); NULL: the line is the job's own */
};

enum {
    FIELD_DETAILS = 1 << 0,   /* it needs JobTableRequest.with_details */
    FIELD_JOB_ONLY = 1 << 1,  /* it is empty in the line of a step */
    FIELD_STEP_ONLY = 1 << 2, /* it is empty in the line of a job */
};

struct field {
    char letter;          /* of squeue -o, or 0 */
    const char *names;    /* of squeue -O, with spaces between them, or NULL */
    const char *heading;  /* of squeue */
    const char *accounts; /* the name and heading in sacct, or NULL */
    int width;            /* in sacct; negative: aligned left */
    unsigned flags;
    void (*print)(const struct job_line *line, struct buffer *out); /* NULL: `constant` */
    const char *constant;
};

/* Each table ends with a row of zeros. Together they have every field of Slurm 22.05. */
extern const struct field job_fields[], usage_fields[], constant_fields[];

/* NULL if there is none. Names ignore case, and may be abbreviated in sacct. */
const struct field *field_of_letter(char letter);
const struct field *field_of_squeue(const char *name);
const struct field *field_of_sacct(const char *name);
/* The fields of sacct in alphabetical order: the first if `previous` is NULL, and NULL at the end.
 */
const struct field *field_after(const struct field *previous);
void field_print(const struct field *field, const struct job_line *line, struct buffer *out);

const Wafer__JobRow__Details *job_details(const Wafer__JobRow *row); /* never NULL */
uint64_t job_cpu_count(const Wafer__JobRow *row);
bool job_has_started(const Wafer__JobRow *row);
/* Waferd measures a job as a whole. Slurm's users look for the totals in the step "batch", and in
 * step "0" if the job has called srun. Returns those that the job has, up to a NULL. */
const char *const *job_steps(const Wafer__JobRow *row);

/* How many of `rows`, from the first, are pending tasks of one array. At least 1. */
size_t job_line_count(Wafer__JobRow *const *rows, size_t count);

void slurm_format_duration(int64_t seconds, enum spelling style, struct buffer *out);
void slurm_format_time(int64_t us, struct buffer *out);
void slurm_format_memory(uint64_t bytes, char unit, struct buffer *out);

#endif
