/* The versions of code that attempts have left in their owners' stores; see code/code_store.h.
 *
 * A version belongs to the latest job that has used it, so a sweep costs as much as one job. It
 * goes when that job's data is deleted or becomes classified, after CODE_DAYS, or when its owner
 * has too many. The spool has the empty file code/UID.VERSION.JOB.BYTES for each. Only the
 * owner may remove a version, so wafer-run does that. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include "base/digest.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "host/programs/state.h"
#include "model/message.h"

#define ASK_US (5 * SECOND_US)
enum { ASKED_MAX = 64, DISCARDED_MAX = 1000, TOUCH_S = 60 * 60 };
enum { VERSIONS_MAX = 500, BYTES_MAX = 256 << 20 }; /* of one owner */

struct version {
    uid_t uid;
    uint64_t name, job;
    uint64_t bytes; /* that it has added to the store */
    time_t used_s, touched_s;
    bool is_due, is_going;
};

static uint64_t key_of(uid_t uid, uint64_t name)
{
    return hash64((uint64_t[]){ uid, name }, 2 * sizeof(uint64_t)) & INT64_MAX;
}

static char *file_name(const struct version *version)
{
    return text_format("%u.%" PRIu64 ".%" PRIu64 ".%" PRIu64, (unsigned)version->uid, version->name,
                       version->job, version->bytes);
}

void code_copies_load(struct code_copies *self)
{
    owned(free) struct dirent **names = NULL;
    struct stat status;

    for (int i = scandirat(self->directory, ".", &names, NULL, NULL); i-- > 0; free(names[i])) {
        uint64_t fields[4] = {};
        char *rest = names[i]->d_name;
        if (*rest == '.' || fstatat(self->directory, rest, &status, 0) < 0)
            continue;
        for (size_t j = 0; j < ELEMENTS(fields); j++)
            fields[j] = strtoull(rest + (*rest == '.'), &rest, 10);
        const struct version version = { .uid = (uid_t)fields[0],
                                         .name = fields[1],
                                         .job = fields[2],
                                         .bytes = fields[3],
                                         .used_s = status.st_mtime,
                                         .touched_s = status.st_mtime };
        free(map_remove(&self->versions, key_of(version.uid, version.name)));
        map_put(&self->versions, key_of(version.uid, version.name),
                memory_copy(&version, sizeof(version)));
    }
}

static int by_use(const void *a, const void *b)
{
    const struct version *one = *(struct version *const *)a, *other = *(struct version *const *)b;

    if (one->used_s != other->used_s)
        return one->used_s < other->used_s ? -1 : 1;
    return (one->job > other->job) - (one->job < other->job);
}

/* The version that must make room for `added`, or NULL. Of too many, it is the one that has
 * followed another most closely. A sweep with a file of settings for each job then replaces its own
 * versions, and not that of last week's run. */
static struct version *surplus(const struct code_copies *self, const struct version *added)
{
    owned(free) struct version **others = memory_new(map_count(&self->versions) * sizeof(*others));
    size_t cursor = 0, count = 0, closest = 1;
    uint64_t bytes = added->bytes;

    for (struct version *each; (each = map_next(&self->versions, &cursor));)
        if (each != added && each->uid == added->uid && !each->is_due) {
            others[count++] = each;
            bytes += each->bytes;
        }
    if (!count || (count < VERSIONS_MAX && bytes <= BYTES_MAX))
        return NULL;
    qsort(others, count, sizeof(*others), by_use);
    if (bytes > BYTES_MAX)
        return others[0];
    for (size_t i = 2; i < count; i++)
        if (others[i]->used_s - others[i - 1]->used_s <
            others[closest]->used_s - others[closest - 1]->used_s)
            closest = i;
    return others[closest];
}

void code_copies_on_status(const struct hosted *attempt, const Wafer__RunStatus *status)
{
    struct code_copies *self = &attempt->programs->code;
    const Wafer__StartJob *start = attempt->launch->start;
    uint64_t key = key_of(start->uid, status->code_version);
    struct version *version = map_get(&self->versions, key);

    if (!status->has_code_version || self->directory < 0)
        return;
    if (version && !status->end && (!version->is_due || version->job == start->job))
        return;
    owned(free) char *before = version ? file_name(version) : NULL;
    bool is_added = !version || version->is_due;
    if (!version)
        map_put(&self->versions, key, version = NEW(struct version));
    *version = (struct version){
        .uid = start->uid,
        .name = status->code_version,
        .job = start->job,
        .bytes = max_u64(version->bytes, min_u64(status->code_bytes, BYTES_MAX)),
        .used_s = max_i64(time(NULL), attempt->programs->cluster_us / SECOND_US),
        .touched_s = version->touched_s,
    };
    owned(free) char *name = file_name(version);
    if (!before || renameat(self->directory, before, self->directory, name) < 0)
        mknodat(self->directory, name, S_IFREG | 0600, 0);
    if (version->used_s - version->touched_s > TOUCH_S) {
        const struct timespec used = { version->touched_s = version->used_s, 0 };
        utimensat(self->directory, name, (struct timespec[]){ used, used }, 0);
    }
    for (struct version *each; is_added && (each = surplus(self, version));)
        each->is_due = true;
}

/* False while wafer-run is at work. A removal that has failed is tried again. */
static bool collect(struct code_copies *self)
{
    size_t cursor = 0;
    char byte;

    if (recv(self->channel, &byte, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN)
        return false;
    bool has_succeeded = lseek(self->result, 0, SEEK_END) > 0;
    fd_closep(&self->channel);
    fd_closep(&self->result);
    for (struct version *each; (each = map_next(&self->versions, &cursor));) {
        bool is_gone = has_succeeded && each->is_going;
        each->is_going = false;
        if (!is_gone)
            continue;
        owned(free) char *name = file_name(each);
        unlinkat(self->directory, name, 0);
        free(map_remove(&self->versions, key_of(each->uid, each->name)));
    }
    return true;
}

/* The owners take turns, so that a store that cannot be changed delays no other. */
static void discard_due(struct programs *programs)
{
    struct code_copies *self = &programs->code;
    const struct version *next = NULL;
    uint64_t names[DISCARDED_MAX];
    size_t cursor = 0, count = 0;

    for (const struct version *each; (each = map_next(&self->versions, &cursor));)
        if (each->is_due && (!next || each->uid - self->uid - 1 < next->uid - self->uid - 1))
            next = each;
    if (!next)
        return;
    self->uid = next->uid;
    cursor = 0;
    for (struct version *each; (each = map_next(&self->versions, &cursor));)
        if ((each->is_going = each->is_due && each->uid == self->uid && count < DISCARDED_MAX))
            names[count++] = each->name;
    self->channel = launch_code_discard(programs, self->uid, names, count, &self->result);
}

/* Asks about a few jobs at a time. For an erasure, the controller answers without a question. */
static void ask(struct programs *programs)
{
    struct code_copies *self = &programs->code;
    Wafer__KeptFiles question = WAFER__KEPT_FILES__INIT;
    /* This host's clock alone must not delete anything. */
    time_t now_s = min_i64(time(NULL), programs->cluster_us / SECOND_US);
    size_t cursor = 0, position = 0;
    uint64_t jobs[ASKED_MAX];

    question.jobs = jobs;
    SET(&question, of_code, true);
    for (struct version *each; (each = map_next(&self->versions, &cursor));) {
        each->is_due |= now_s - each->used_s > (time_t)CODE_DAYS * 24 * 60 * 60 &&
                        !map_get(&programs->newest, each->job);
        if (position++ >= self->asked_count && question.n_jobs < ASKED_MAX)
            jobs[question.n_jobs++] = each->job;
    }
    self->asked_count =
        self->asked_count + ASKED_MAX < position ? self->asked_count + ASKED_MAX : 0;
    if (question.n_jobs)
        programs->ops->on_kept(programs->userdata, &question);
}

void code_copies_review(struct programs *programs)
{
    struct code_copies *self = &programs->code;

    if (boottime_us() - self->asked_us >= ASK_US) {
        self->asked_us = boottime_us();
        ask(programs);
    }
    if (self->channel < 0 || collect(self))
        discard_due(programs);
}

static bool has_job(const uint64_t *jobs, size_t count, uint64_t job)
{
    for (size_t i = 0; i < count; i++)
        if (jobs[i] == job)
            return true;
    return false;
}

void code_copies_on_answer(struct programs *programs, const Wafer__KeptFiles *answer)
{
    size_t cursor = 0;

    if (!answer->n_deleted && !answer->n_classified)
        return;
    for (struct version *each; (each = map_next(&programs->code.versions, &cursor));)
        each->is_due |= has_job(answer->deleted, answer->n_deleted, each->job) ||
                        has_job(answer->classified, answer->n_classified, each->job);
}

void code_copies_list(const struct code_copies *self, Wafer__KeptFiles *list)
{
    size_t cursor = 0;

    list->jobs =
        memory_resize(list->jobs, list->n_jobs + map_count(&self->versions) + 1, sizeof(uint64_t));
    for (const struct version *each; (each = map_next(&self->versions, &cursor));)
        list->jobs[list->n_jobs++] = each->job;
}

void code_copies_done(struct code_copies *self)
{
    size_t cursor = 0;

    for (struct version *each; (each = map_next(&self->versions, &cursor));)
        free(each);
    map_done(&self->versions);
    fd_closep(&self->directory);
    fd_closep(&self->channel);
    fd_closep(&self->result);
}
