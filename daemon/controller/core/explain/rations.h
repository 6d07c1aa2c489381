/* rations — what arrays and quotas let their jobs have over the time to come, while forecast.h
 * works out who starts when.
 *
 * Everybody takes his part as soon as he waits with the scheduler, and keeps it until he has ended;
 * so what is left only grows with the time that is looked at. Who finds too little waits in a line,
 * and only the first of it has a turn. */
#ifndef WAFERD_CORE_RATIONS_H
#define WAFERD_CORE_RATIONS_H

#include "core/state/state.h"
#include "core/usage/meters.h"
#include "scheduler/profile.h"

struct ration {
    struct profile free;          /* tasks, or amounts of a limit */
    struct meter_opening opening; /* of the window of a quota */
    struct start *first;          /* whose turn it is once there is enough; or NULL */
    struct list line;             /* start->link, of those behind him */
    struct list *joined;          /* of these, who came last; or the list itself */
    struct ration **home;         /* of whom it is */
    struct ration *next;
};

/* Those that hold for one job. */
struct rations {
    const struct job *job;
    struct ration *of_array; /* or NULL; its quotas have the others */
};

/* New ones are added to `all`, and are the caller's. */
void rations_of(const struct core *core, const struct job *job, struct ration **all,
                struct rations *ret);
void rations_free(struct ration *all);

/* The first that has too little at that time, and when it has enough (INT64_MAX: nobody can say);
 * NULL: none has. */
struct ration *rations_short(const struct rations *rations, int64_t us, int64_t *ret_enough_us);
/* The same for a job that joins a shared GPU, and so needs no further system of its quotas. */
struct ration *rations_short_to_share(const struct rations *rations, int64_t us);
/* The job waits with the scheduler from `from_us` on, and is over at `over_us`. It takes systems of
 * its quotas from `systems_from_us`, which is later if other jobs hold its GPU. */
void rations_take(const struct core *core, const struct rations *rations, const struct job *job,
                  int64_t from_us, int64_t systems_from_us, int64_t over_us);

#endif
