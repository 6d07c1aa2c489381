/* survey — finds the saves in a directory of the user's, apart from the scans of a job's backups.
 */
#ifndef WAFERD_EXEC_FILES_SURVEY_H
#define WAFERD_EXEC_FILES_SURVEY_H

#include "exec/files/saves/resume_choose.h"
#include "exec/files/tree.h"

struct survey {
    struct tree tree; /* the caller sets its root and its limits */
    struct format *format;
    struct listing listing;
};

/* Scan the tree, and list the saves for which `is_wanted` is true. That may be NULL. */
void survey_take(struct survey *survey,
                 bool (*is_wanted)(const struct save *save, const void *userdata),
                 const void *userdata);
/* The save that a restart would choose, or NULL. No file changes. */
const struct save *survey_choose(const struct survey *survey, uint64_t *ret_step);
void survey_donep(struct survey *survey);

#endif
