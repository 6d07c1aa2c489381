/* progress — step and loss, read from a program's output.
 *
 * A status line is "wafer: step=120 total=1000 loss=2.31 eval_loss=2.4", with any of these keys.
 * Of any other NAME=NUMBER in it, only the latest value is kept. So it is for the metrics of
 * other lines, which decide nothing; see printed_metrics.h.
 * Until a program prints one, the patterns of its checkpoint format apply, by default those of
 * `file`. A trainer's adapter replaces their step, total and loss. Only the lowest rank that
 * reports anything is followed.
 *
 * A reading is certain if it comes from a status line, or from the format of a framework that the
 * job names. Any other reading is a guess, which may cause a warning but must not stop the job.
 *
 * Units  `_us` are microseconds of any one clock */
#ifndef WAFERD_EXEC_OUTPUT_PROGRESS_H
#define WAFERD_EXEC_OUTPUT_PROGRESS_H

#include <regex.h>
#include <stdbool.h>

#include "engine/report/metrics.h"
#include "exec/output/latest.h"
#include "exec/output/printed_metrics.h"
#include "exec/output/step_counter.h"
#include "model/series/curve.h"
#include "model/series/loss_rise.h"
#include "run.pb-c.h"

enum {
    LOSSES_COMPARED = RISE_LOSSES_AFTER,
    LOSSES_KEPT = 1024,
    MATCHED_BYTES = 1024, /* of a line; matching takes quadratic time at worst */
};

enum first_result { /* of a restart: its first save, or else its end */
                    RESULT_AWAITED,
                    RESULT_CONTINUES, /* the save's name is later than that of the resume point */
                    RESULT_PROVES_NOTHING,
                    RESULT_IS_NONE, /* it has exited without a step or a changed file */
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): there is one, grouped by topic */
struct progress {
    const Wafer__CheckpointFormat *format; /* NULL: status lines only */
    regex_t *patterns;
    struct { /* the default format, until `format` has given a loss */
        const Wafer__CheckpointFormat *format;
        regex_t *patterns;
        bool is_used;   /* it has given a reading */
        bool only_loss; /* `format` gives the steps */
    } borrowed;
    bool is_default_format; /* the job names none */
    const char *metric;     /* read in place of eval_loss, or NULL; the caller may set it */
    bool has_status_lines;
    bool has_adapter;         /* one has chosen the save; the caller sets this */
    bool awaits_adapter;      /* one has run before, and should load the save; likewise */
    bool has_facts;           /* the trainer's adapter has begun a call */
    bool is_outside_training; /* that call has ended; the caller sets this */
    struct step_counter steps;
    uint64_t bar_hash; /* of the last progress bar, without its times */
    uint32_t rank;
    uint32_t printing_rank; /* the lowest that has printed a metric outside a status line */

    uint64_t resume_step, previous_step;        /* restored; reached by the previous attempt */
    bool has_step;                              /* the program has reported one */
    uint64_t first_step, second_step, own_step; /* the first two and the highest it reported */
    uint64_t step, total;      /* own_step, but at least resume_step; total 0: unknown */
    bool is_resume_step_exact; /* the name of the save has it; the caller may set this */
    bool counts_in_epochs; /* status lines have counted backwards, in this or an earlier attempt */
    uint64_t line_step;    /* as the last status line with a step had it */
    uint64_t planned_steps,
        earlier_plan;         /* the last step, as this and an earlier attempt announced */
    double samples_per_s;     /* 0: unknown */
    uint64_t loss_name;       /* a hash of the first name that a guessed loss had; 0: none yet */
    bool may_count_again;     /* the program starts from weights alone; the caller may set this */
    bool has_takeover;        /* step_offset may be where it did so earlier; likewise */
    uint64_t step_offset;     /* added to the steps of a program that counts from zero again */
    uint64_t first_offset;    /* step_offset at first_step */
    int64_t phase_began_us;   /* 0: the program has announced no phase */
    uint64_t previous_offset; /* step_offset before that */
    enum first_result first_result; /* the caller sets this */
    struct metrics metrics;
    struct latest latest;
    struct printed_metrics printed;
    struct sample reported; /* the step and losses of the last line that matched */
    uint64_t finite_step;   /* the last with a finite loss */
    double first_losses[LOSSES_COMPARED];
    struct recent_loss {
        uint64_t step;
        int64_t read_us;
        double value;
    } * recent; /* a ring of LOSSES_KEPT; NULL until the first loss */
    uint64_t loss_count;
    bool saw_nan, guessed_nan;                     /* in a certain reading; in a guess */
    int64_t first_us, advanced_us, longest_gap_us; /* of steps */
    int64_t reported_us;                           /* the last line that matched, or a bar moved */
};

/* The format's patterns must be valid; the agent checks them. */
void progress_init(struct progress *progress, const Wafer__CheckpointFormat *format);
/* Initialize for an attempt, with the format that its job names or the default. */
void progress_start(struct progress *progress, const Wafer__RunLaunch *launch);
/* The format was chosen for another trainer, so the default patterns supply what it misses. */
void progress_borrow_default(struct progress *progress, const Wafer__RunLaunch *launch);
void progress_done(struct progress *progress);
void progress_resume(struct progress *progress, uint64_t step, const Wafer__ResumeState *state);

/* A copy without the control sequences of ECMA-48, such as colours. NULL: the line has none. */
char *progress_without_escapes(const char *line);
/* Returns true if the line reported anything. */
bool progress_read(struct progress *progress, uint32_t rank, const char *printed, int64_t now_us);

/* The adapter has found no usable save, although the supervisor may have. */
void progress_start_over(struct progress *progress);
/* The adapter reports that a call trains from `step`. Its steps follow those of earlier calls. */
void progress_begin_call(struct progress *progress, uint64_t step, uint64_t total, int64_t now_us);
/* It reports a step. `loss` may be NaN, for none. Returns false if status lines count instead. */
bool progress_take_fact(struct progress *progress, uint64_t step, double loss, int64_t now_us);

/* The mean of this attempt's first LOSSES_COMPARED losses. False: it has reported none. */
bool progress_first_loss(const struct progress *progress, double *ret);
/* The same for the last losses before a save, which a fast program has long passed when the save is
 * found. A loss is before the save if its step or the time of its line says so. */
bool progress_loss_before(const struct progress *progress, uint64_t step, int64_t saved_us,
                          double *ret);
/* loss_rise_highest() of the losses before that save. NaN also if they are only guessed. */
double progress_highest_loss(const struct progress *progress, uint64_t step, int64_t saved_us);

/* Whether this attempt has trained. A line such as "Resuming from step 20" does not show that. */
bool progress_has_stepped(const struct progress *progress);
bool progress_is_certain(const struct progress *progress);
/* Whether the program began far below its restored step or, without one, began from zero again. */
bool progress_has_restarted(const struct progress *progress);
void progress_report(const struct progress *progress, Wafer__Progress *ret);
/* Fill in what the output says about the result of the attempt. */
void progress_report_exit(const struct progress *progress, Wafer__ProgramExit *ret);

#endif
