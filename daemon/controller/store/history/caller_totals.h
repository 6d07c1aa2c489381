/* caller_totals — a service's request totals per access token and day, in metrics.db.
 *
 * The totals stay out of the journal, so that they can be deleted with their service. A day is the
 * number of whole days since 1970, in UTC. */
#ifndef WAFERD_STORE_HISTORY_CALLER_TOTALS_H
#define WAFERD_STORE_HISTORY_CALLER_TOTALS_H

#include "service.pb-c.h"
#include "store/history/series_file.h"

enum { CALLER_DAYS = 400 };

struct caller_total {
    uint64_t token; /* 0: the user's temporary access tokens, and any beyond TOKENS_PER_DAY */
    uint32_t uid;
    char *token_name; /* may be NULL */
    uint64_t requests, errors, rejected, busy_ms;
};

/* How far the log of a service has been read. It is stored with the totals, so the requests that a
 * crash of the controller loses are found missing afterwards. */
struct log_position {
    long worker; /* HAProxy's process; 0: none has run, or it was stopped with the controller */
    uint64_t accounted; /* that process's requests that were logged, or are known to be missing */
    int64_t day;
};

struct caller_update {
    uint64_t service; /* the service's number */
    struct log_position position;
    struct caller_total *totals; /* to add to those of `position.day` */
    size_t count, capacity;
    /* Requests from `gap_day` to `position.day` are missing. `missing` may be 0 if their number is
     * unknown. */
    bool has_gap;
    int64_t gap_day;
    uint64_t missing;
};

/* Leaves `ret` as it is for a new service. */
int caller_totals_position(struct series_file *file, uint64_t service, struct log_position *ret,
                           struct diag *diag);
int caller_totals_add(struct series_file *file, const struct caller_update *update, int64_t now_us,
                      struct diag *diag);
/* Delete the old days, and each service whose number is not in `kept`, a list such as "1,4". */
int caller_totals_prune(struct series_file *file, const char *kept, int64_t today,
                        struct diag *diag);
/* Fill in the totals per access token for the period that is already set in `ret`. Without
 * `ret->all_users`, only the tokens of `uid` are listed. */
int caller_totals_read(struct series_file *file, uint64_t service, uint32_t uid,
                       Wafer__ServiceCallers *ret, struct diag *diag);

#endif
