/* framework_watch — reads a framework's own lines: where the program continued, and why it failed.
 *
 * A *wrong start* is proof that a restarted program did not continue from its resume point. Only
 * the first load and the first optimizer step count, because a trainer may later load its best save
 * for an evaluation. A progress bar proves nothing: it may count only the remaining steps. */
#ifndef WAFERD_EXEC_OUTPUT_FRAMEWORK_WATCH_H
#define WAFERD_EXEC_OUTPUT_FRAMEWORK_WATCH_H

#include <regex.h>

#include "exec/files/saves/format.h"
#include "exec/output/progress.h"

struct resume_point {
    const char *path; /* absolute; NULL: the start is not checked */
    uint64_t step;
    bool is_copy;      /* the program may load the original instead */
    const char *alias; /* the format's second name for the newest save, or NULL */
};

struct framework_watch { /* zeroed: the job has no framework */
    const Wafer__Framework *rules;
    regex_t loaded, optimizer_step, *errors; /* those of `outages` follow */
    struct resume_point expected;            /* the caller sets it */
    bool is_left_to_adapter;                 /* likewise; the start is not checked meanwhile */
    bool has_loaded, has_stepped, has_reloaded;

    const Wafer__Framework__Error *error; /* the last one printed, unless training went on */
    uint64_t error_step;
    char *wrong_start; /* the proof, without file names; or NULL */
};

/* `rules` may be NULL. -EINVAL: they are invalid */
int framework_watch_init(struct framework_watch *watch, const Wafer__Framework *rules,
                         struct diag *diag);

/* `progress` has read the line already. */
void framework_watch_line(struct framework_watch *watch, const struct progress *progress,
                          const char *printed);
/* Judge the first save that the attempt has written since `began_ns`. The name of a save gives the
 * optimizer's step even if the framework prints only a progress bar. */
void framework_watch_saves(struct framework_watch *watch, const struct listing *listing,
                           int64_t began_ns);

#endif
