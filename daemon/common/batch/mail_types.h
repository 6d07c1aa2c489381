/* mail_types — the values of Slurm's --mail-type.
 *
 * A job has --mail-type and --mail-user as variables of its program. */
#ifndef WAFERD_BATCH_MAIL_TYPES_H
#define WAFERD_BATCH_MAIL_TYPES_H

#include "base/strings.h"

#define MAIL_TYPE_VARIABLE "WAFER_MAIL_TYPE"
#define MAIL_USER_VARIABLE "WAFER_MAIL_USER"

enum mail_type {
    MAIL_BEGIN = 1,
    MAIL_END = 2,
    MAIL_FAIL = 4,
    MAIL_REQUEUE = 8,
    MAIL_TIME_LIMIT = 16,
    MAIL_INVALID_DEPEND = 32,
    MAIL_ARRAY_TASKS = 64,
};

/* The set for a list such as "END,FAIL", in either case. `list` may be NULL. Each other word is
 * appended to `ret_unsupported`, unless that is NULL. As in Slurm, a list with NONE is empty. */
unsigned mail_types_parse(const char *list, struct strings *ret_unsupported);
/* The list after a further --mail-type. As in Slurm, NONE empties only the list that it is in.
 * `earlier` may be NULL. The caller frees the result. */
char *mail_types_join(const char *earlier, const char *list);

#endif
