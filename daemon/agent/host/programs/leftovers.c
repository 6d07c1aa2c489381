/* Scratch directories that outlast their attempts.
 *
 * A cache is removed when its job has ended, and after a day at the latest. Files that the vault
 * lacks stay for UNSTORED_DAYS, unless the job's data is deleted. The spool has one file for each,
 * kept/JOB.UID.KIND. Only the owner may remove a job's files, so wafer-run does that.
 *
 * An orphan is a directory that the spool does not know. It may be the only copy of a result, or
 * belong to another agent on this host, so it stays until the job's data is deleted. So does one
 * that has the link to a rescued save; see exec/prepare/rescue.c.
 *
 * While a job is held for an edit of its code, wafer-run also checks whether that has been undone.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>

#include "base/duration.h"
#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "host/programs/state.h"
#include "model/message.h"
#include "spool/spool.h"

#define REVIEW_US        SECOND_US
#define LONGEST_CHECK_US (30 * SECOND_US)
enum { DAY_S = 24 * 60 * 60, ASKED_MAX = 256, ERRANDS_MAX = 8 };

struct leftover {
    uint64_t job;
    uid_t uid;
    bool is_stored, is_orphan, is_due;
    time_t since_s;
    int channel, result; /* of wafer-run, while it is at work; else -1 */
    bool is_held_for_code, is_checking;
    int64_t check_us;
};

static char *file_name(const struct leftover *each)
{
    return text_format("%" PRIu64 ".%u.%s", each->job, (unsigned)each->uid,
                       each->is_stored   ? "cached"
                       : each->is_orphan ? "linked"
                                         : "unstored");
}

static void leftover_free(struct leftover *each)
{
    fd_closep(&each->channel);
    fd_closep(&each->result);
    free(each);
}

static void forget(struct programs *programs, uint64_t job)
{
    struct leftover *each = map_remove(&programs->leftovers, job);

    if (!each)
        return;
    owned(free) char *name = file_name(each);
    unlinkat(programs->kept, name, 0);
    leftover_free(each);
}

static void add(struct programs *programs, struct leftover each)
{
    each.channel = each.result = -1;
    forget(programs, each.job);
    map_put(&programs->leftovers, each.job, memory_copy(&each, sizeof(each)));
}

void leftovers_load(struct programs *programs)
{
    owned(free) struct dirent **names = NULL;
    struct stat status;

    for (int i = scandirat(programs->kept, ".", &names, NULL, NULL); i-- > 0; free(names[i])) {
        char *rest;
        uint64_t job = strtoull(names[i]->d_name, &rest, 10) & INT64_MAX;
        if (job && *rest == '.' && fstatat(programs->kept, names[i]->d_name, &status, 0) == 0)
            add(programs, (struct leftover){ .job = job,
                                             .uid = (uid_t)strtoul(rest + 1, NULL, 10),
                                             .is_stored = strstr(rest, "cached"),
                                             .is_orphan = strstr(rest, "linked"),
                                             .since_s = status.st_mtime });
    }
    const Wafer__HostFacts *facts = programs->config->facts;
    for (size_t i = 0; i < facts->n_jobs && i < facts->n_uids; i++)
        if (!map_get(&programs->leftovers, facts->jobs[i]))
            add(programs, (struct leftover){
                              .job = facts->jobs[i], .uid = facts->uids[i], .is_orphan = true });
}

/* An end that does not say what it left, as after a power cut, may have left anything. */
void leftovers_on_end(const struct hosted *attempt)
{
    struct programs *programs = attempt->programs;
    time_t now_s = time(NULL), cluster_s = attempt->last->end->time_us / SECOND_US;
    const struct leftover each = { .job = attempt->launch->start->job,
                                   .uid = attempt->launch->start->uid,
                                   .is_stored =
                                       attempt->last->kept == WAFER__RUN_STATUS__KEPT__CACHED,
                                   .is_orphan =
                                       attempt->last->kept == WAFER__RUN_STATUS__KEPT__LINKED,
                                   .since_s = now_s > cluster_s ? now_s : cluster_s };

    if (attempt->directory < 0 || map_get(&programs->newest, each.job) != attempt)
        return;
    if (attempt->last->kept == WAFER__RUN_STATUS__KEPT__NOTHING) {
        forget(programs, each.job);
        return;
    }
    add(programs, each);
    owned(free) char *name = file_name(&each);
    mknodat(programs->kept, name, S_IFREG | 0600, 0);
    utimensat(programs->kept, name, (struct timespec[]){ { each.since_s, 0 }, { each.since_s, 0 } },
              0);
}

static bool is_in_use(const struct programs *programs, uint64_t job)
{
    const struct hosted *attempt = map_get(&programs->newest, job);

    return attempt && !attempt->last;
}

/* False while wafer-run is at work. A removal that has failed is tried again. */
static bool collect(struct programs *programs, struct leftover *each)
{
    char byte;

    if (recv(each->channel, &byte, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN)
        return false;
    bool has_succeeded = lseek(each->result, 0, SEEK_END) > 0;
    close(fd_take(&each->channel));
    close(fd_take(&each->result));
    if (has_succeeded && each->is_checking)
        programs->ops->on_code_restored(programs->userdata, each->job);
    else if (has_succeeded)
        forget(programs, each->job);
    return true;
}

static void start_errand(struct programs *programs, struct leftover *each, bool is_check,
                         time_t now_s)
{
    int64_t age_us = (now_s - each->since_s) * SECOND_US;

    each->is_checking = is_check;
    each->is_held_for_code = false; /* until the controller's next answer */
    each->check_us = boottime_us() + min_i64(age_us / 8, LONGEST_CHECK_US);
    each->channel = (is_check ? launch_code_check : launch_discard)(programs, each->job, each->uid,
                                                                    &each->result);
}

void leftovers_review(struct programs *programs)
{
    Wafer__KeptFiles question = WAFER__KEPT_FILES__INIT;
    size_t cursor = 0, position = 0, errands = 0;
    uint64_t jobs[ASKED_MAX];

    if (boottime_us() - programs->reviewed_us < REVIEW_US)
        return;
    programs->reviewed_us = boottime_us();
    time_t now_s = time(NULL); /* this host's clock alone must not delete anything */
    if (now_s > programs->cluster_us / SECOND_US)
        now_s = programs->cluster_us / SECOND_US;
    question.jobs = jobs;
    for (struct leftover *each; (each = map_next(&programs->leftovers, &cursor));) {
        bool has_expired =
            !each->is_orphan &&
            now_s - each->since_s > (each->is_stored ? DAY_S : (UNSTORED_DAYS + 1) * DAY_S);
        if (position++ >= programs->asked_count && question.n_jobs < ASKED_MAX)
            jobs[question.n_jobs++] = each->job;
        bool must_go = each->is_due || has_expired;
        bool must_check = each->is_held_for_code && boottime_us() >= each->check_us;
        if (each->channel >= 0)
            errands += !collect(programs, each);
        else if ((must_go || must_check) && !is_in_use(programs, each->job) &&
                 errands++ < ERRANDS_MAX)
            start_errand(programs, each, !must_go, now_s);
    }
    programs->asked_count = question.n_jobs < ASKED_MAX ? 0 : programs->asked_count + ASKED_MAX;
    if (question.n_jobs)
        programs->ops->on_kept(programs->userdata, &question);
}

void leftovers_on_answer(struct programs *programs, const Wafer__KeptFiles *answer)
{
    for (size_t i = 0; i < answer->n_ended + answer->n_deleted; i++) {
        bool is_deleted = i >= answer->n_ended;
        uint64_t job = is_deleted ? answer->deleted[i - answer->n_ended] : answer->ended[i];
        struct leftover *each = map_get(&programs->leftovers, job & INT64_MAX);
        if (each && (is_deleted || each->is_stored))
            each->is_due = true;
    }
    for (size_t i = 0; i < answer->n_held_for_code; i++) {
        struct leftover *each = map_get(&programs->leftovers, answer->held_for_code[i] & INT64_MAX);
        if (each)
            each->is_held_for_code = true;
    }
}

Wafer__KeptFiles *leftovers_list(const struct programs *programs)
{
    Wafer__KeptFiles *list = message_create(&wafer__kept_files__descriptor);
    size_t cursor = 0, capacity = 0;

    for (const struct leftover *each; (each = map_next(&programs->leftovers, &cursor));) {
        ARRAY_RESERVE(list->jobs, list->n_jobs, capacity);
        list->jobs[list->n_jobs++] = each->job;
    }
    list_foreach (&programs->attempts, link) { /* the spool has their logs */
        ARRAY_RESERVE(list->jobs, list->n_jobs, capacity);
        list->jobs[list->n_jobs++] = CONTAINER_OF(link, struct hosted, link)->launch->start->job;
    }
    code_copies_list(&programs->code, list);
    return list;
}

void leftovers_done(struct programs *programs)
{
    size_t cursor = 0;

    for (struct leftover *each; (each = map_next(&programs->leftovers, &cursor));)
        leftover_free(each);
    map_done(&programs->leftovers);
    fd_closep(&programs->kept);
}
