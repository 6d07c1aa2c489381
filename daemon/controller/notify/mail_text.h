/* mail_text — the message of a notification that goes by mail. Pure.
 *
 * Mail leaves the site, so a message has no log, argument or error text, and no name of a
 * classified job. No text of a user can become a header. */
#ifndef WAFERD_NOTIFY_MAIL_TEXT_H
#define WAFERD_NOTIFY_MAIL_TEXT_H

#include "model/job/job.h"
#include "record.pb-c.h"

/* The ended tasks of an array. */
struct task_counts {
    uint64_t of_state[JOB_STATES];
    uint64_t warnings;
    int64_t first_start_us; /* 0: no task has started */
};

struct mail_facts {
    const Wafer__DeliveryState *delivery;
    const Wafer__Job *job;           /* NULL for a system, or an approval request without a job */
    const struct task_counts *tasks; /* at the end of an array; else NULL */
    const char *id;                  /* the same for each try */
    const char *from, *to;           /* valid addresses */
    int64_t now_s;
};

/* The headers and the body, with CRLF after each line. The caller frees the result. */
char *mail_text(const struct mail_facts *facts);

#endif
