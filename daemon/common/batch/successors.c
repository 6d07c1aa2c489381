#include "batch/successors.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/strings.h"
#include "model/message.h"

#define OWN_PREFIX "wafer-" /* of the Slurm jobs that a controller submits */

struct listed_job {
    uint64_t id; /* of its array, if it is a task */
    int64_t session, submitted_s;
    const char *dependency, *name;
    bool has_ended, has_completed;
};

/* What a job's dependencies say about its start. */
struct precondition {
    bool exists;
    bool is_impossible;
    bool is_behind;
    bool needs_success, needs_failure; /* of the script's Slurm job */
};

/* What the review has found so far. The maps have the IDs as keys. */
struct findings {
    struct map earlier, seen, behind, impossible;
    struct strings names_behind; /* for singleton */
};

static void findings_donep(struct findings *findings)
{
    map_done(&findings->earlier);
    map_done(&findings->seen);
    map_done(&findings->behind);
    map_done(&findings->impossible);
    strings_done(&findings->names_behind);
}

/* `ret` borrows from `line`. Returns false for a header. */
static bool parse_job(char *line, struct listed_job *ret)
{
    enum { ID, STATE, SESSION, SUBMITTED, DEPENDENCY, FIELDS };
    char *fields[FIELDS];

    for (size_t i = 0; i < FIELDS; i++)
        fields[i] = strsep(&line, "|");
    uint64_t id = strtoull(fields[ID], NULL, 10);
    if (!line || id == 0 || id > INT64_MAX)
        return false;
    bool has_completed = strcmp(fields[STATE], "CD") == 0;
    *ret = (struct listed_job){ .id = id,
                                .session = strtoll(fields[SESSION], NULL, 10),
                                .submitted_s = strtoll(fields[SUBMITTED], NULL, 10),
                                .dependency = fields[DEPENDENCY],
                                .name = line,
                                .has_ended = has_completed || strcmp(fields[STATE], "CG") == 0,
                                .has_completed = has_completed };
    return true;
}

static bool begins_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool has_name_behind(const struct findings *findings, const char *name)
{
    for (size_t i = 0; i < findings->names_behind.count; i++)
        if (strcmp(findings->names_behind.items[i], name) == 0)
            return true;
    return false;
}

/* squeue prints entries such as afterok:7(unfulfilled), afterany:8_*(failed) and
 * singleton(unfulfilled). With question marks between them, one is enough. */
static struct precondition precondition_of(const struct listed_job *job, uint64_t slurm_job,
                                           const struct findings *findings)
{
    owned(free) char *copy = text_copy(job->dependency);
    bool needs_all = !strchr(copy, '?');
    struct precondition result = { .exists = false };
    size_t count = 0, impossible_count = 0;

    for (char *rest = copy, *entry; (entry = strsep(&rest, ",?"));) {
        bool is_singleton = begins_with(entry, "singleton");
        if (!is_singleton && !(begins_with(entry, "after") && strchr(entry, ':')))
            continue;
        uint64_t parent = is_singleton ? 0 : strtoull(strchr(entry, ':') + 1, NULL, 10) & INT64_MAX;
        bool is_direct = parent == slurm_job;
        count++;
        impossible_count += strstr(entry, "(failed)") || map_get(&findings->impossible, parent);
        result.is_behind |= is_singleton ? has_name_behind(findings, job->name)
                                         : is_direct || map_get(&findings->behind, parent);
        result.needs_success |= needs_all && is_direct && begins_with(entry, "afterok:");
        result.needs_failure |= needs_all && is_direct && begins_with(entry, "afternotok:");
    }
    result.exists = count > 0;
    result.is_impossible = impossible_count > 0 && (needs_all || impossible_count == count);
    return result;
}

static void note_precondition(struct findings *findings, const struct listed_job *job,
                              struct precondition precondition)
{
    if (precondition.is_impossible)
        map_put(&findings->impossible, job->id, findings);
    if (precondition.is_behind)
        map_put(&findings->behind, job->id, findings);
    bool must_note_name = precondition.is_behind || precondition.is_impossible;
    if (must_note_name && !has_name_behind(findings, job->name))
        strings_add(&findings->names_behind, text_copy(job->name));
}

/* A successor that would never start must not end the job. On the login node, Slurm soon shows
 * whether it starts. */
static bool will_start(struct precondition precondition, const struct successors_review *review)
{
    if (!review->is_inside)
        return !precondition.needs_success && !precondition.needs_failure;
    return review->will_succeed ? !precondition.needs_failure : !precondition.needs_success;
}

static void append_id(uint64_t **ids, size_t *count, uint64_t id)
{
    *ids = memory_resize(*ids, *count + 1, sizeof(**ids));
    (*ids)[(*count)++] = id;
}

/* Such a job may come from `ssh login sbatch` or `srun sbatch`, but also from the user. It counts
 * only if it repeats the script, and follows either its Slurm job or its stop signal. */
static bool may_be_remote_link(const Wafer__SubmittedJobs *submitted, const struct listed_job *job,
                               bool is_behind, const struct successors_review *review)
{
    bool follows_signal =
        submitted->signal_s > submitted->start_s && job->submitted_s >= submitted->signal_s;

    if (begins_with(job->name, OWN_PREFIX) || !(is_behind || follows_signal))
        return false;
    return strcmp(job->name, submitted->name) == 0 ||
           review->compare_script(job->id, submitted) == SCRIPT_IS_SAME;
}

static void review_job(Wafer__SubmittedJobs *submitted, const struct listed_job *job,
                       const struct successors_review *review, struct findings *findings)
{
    struct precondition precondition = precondition_of(job, submitted->slurm_job, findings);
    /* Without a listing from inside, a job may have had a dependency that is now met. */
    bool knows_dependencies = review->is_inside || submitted->is_listed;
    bool is_after_signal =
        job->submitted_s >= (knows_dependencies ? submitted->signal_s : submitted->start_s);
    bool is_during_run =
        job->submitted_s >= submitted->start_s && job->submitted_s <= submitted->until_s;
    bool is_of_session = job->session == submitted->session;
    bool is_of_run =
        is_during_run &&
        (is_of_session || may_be_remote_link(submitted, job, precondition.is_behind, review));
    bool was_counted = map_get(&findings->earlier, job->id) != NULL;
    bool has_same_name = strcmp(job->name, submitted->name) == 0;
    bool may_run_first = !job->has_completed && !(review->is_inside && precondition.is_behind);

    note_precondition(findings, job, precondition);
    /* A successor with little left to do may have ended before the script. */
    if (precondition.is_impossible || (job->has_ended && !(is_of_run && is_after_signal)))
        return;
    if (!is_of_run && !was_counted) {
        if (review->has_waited && has_same_name && is_after_signal && may_run_first)
            append_id(&submitted->awaited, &submitted->n_awaited, job->id);
        return;
    }
    enum script_match match = has_same_name ? SCRIPT_IS_SAME : SCRIPT_IS_UNKNOWN;
    if (!has_same_name && !submitted->successor && !map_get(&findings->seen, job->id))
        match = review->compare_script(job->id, submitted);
    else if (!has_same_name && map_get(&findings->seen, job->id))
        match = SCRIPT_DIFFERS; /* the first task of its array has decided */
    map_put(&findings->seen, job->id, findings);
    if (match == SCRIPT_DIFFERS && !precondition.exists && !is_after_signal && !was_counted)
        return;
    /* The saves decide whether a job of another session continues this work, or has its own. */
    bool is_linked = is_of_session || !is_of_run || precondition.is_behind;
    if (match == SCRIPT_IS_SAME && is_linked && !submitted->successor &&
        will_start(precondition, review))
        SET(submitted, successor, job->id);
    if (!submitted->n_jobs || submitted->jobs[submitted->n_jobs - 1] != job->id)
        append_id(&submitted->jobs, &submitted->n_jobs, job->id);
    if (may_run_first &&
        (!submitted->n_awaited || submitted->awaited[submitted->n_awaited - 1] != job->id))
        append_id(&submitted->awaited, &submitted->n_awaited, job->id);
}

/* The listing is sorted by ID, so a job follows those that it depends on. */
void successors_review(Wafer__SubmittedJobs *submitted, const char *listing,
                       const struct successors_review *review)
{
    owned(findings_done) struct findings findings = { .earlier = MAP_EMPTY };
    owned(free) char *copy = text_copy(listing);
    struct listed_job job;

    for (size_t i = 0; i < submitted->n_jobs; i++)
        map_put(&findings.earlier, submitted->jobs[i] & INT64_MAX, &findings);
    submitted->n_jobs = submitted->n_awaited = 0;
    UNSET(submitted, successor);
    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));)
        if (parse_job(line, &job) && job.id != submitted->slurm_job)
            review_job(submitted, &job, review, &findings);
}

bool successors_may_exist(const Wafer__SubmittedJobs *submitted)
{
    return submitted && (submitted->n_jobs || !submitted->is_listed);
}

uint64_t successors_named_job(const Wafer__SubmittedJobs *submitted)
{
    if (submitted->successor)
        return submitted->successor;
    if (submitted->n_awaited)
        return submitted->awaited[0];
    return submitted->n_jobs ? submitted->jobs[0] : 0;
}

char *successors_describe(enum successors_verdict verdict, uint64_t slurm_job)
{
    owned(free) char *job =
        slurm_job ? text_format("Slurm job %" PRIu64, slurm_job) : text_copy("a Slurm job");

    switch (verdict) {
    case SUCCESSORS_UNLISTED:
        return text_copy("waiting for squeue to list the jobs that the script has submitted");
    case SUCCESSORS_AWAITED:
        return text_format("waiting for %s, which may continue the script's work", job);
    case SUCCESSORS_FOUND:
        return text_format("the script does not run again, because %s is its successor", job);
    case SUCCESSORS_CONTINUED:
        return text_format("the script does not run again, because %s has continued its training",
                           job);
    case SUCCESSORS_NONE: break;
    }
    return text_copy("no job that the script has submitted continues its work");
}
