/* submission — a new job, as it is made of a request: handed in, or resumed from one that has
 * ended.
 *
 * What answers says so: then the request is over, and the caller only returns.
 *
 * Ownership  a submission borrows all that it points to, from the request for the most part */
#ifndef WAFERD_CORE_SUBMISSION_H
#define WAFERD_CORE_SUBMISSION_H

#include "core/governance/lineage.h"
#include "core/request/request.h"

struct submission {
    struct spec *known; /* as in struct admission */
    const struct job_terms *terms;
    ProtobufCBinaryData packed;
    bool checked; /* the spec, by the rules of the schema */
    bool held;
    uint64_t lineage, resumed_from; /* 0: its own; none */
    const Wafer__CheckpointState *origin;
    Wafer__CheckpointState **older_origins; /* to fall back on */
    size_t older_origin_count;
    const Wafer__CheckpointState *initial; /* as in UsedState */
    const Wafer__UsedState *earlier;       /* of the job that it resumes, for its images */
    const Wafer__JobState *parent;         /* whose results it starts from, or NULL */
    Wafer__NeededPaths *paths;             /* as in UsedState; may be NULL */
    bool weights_only, resumes_newest; /* the second as in UsedState */
    uint64_t awaited_job; /* whose final checkpoint will be the origin; 0: none */
    const Wafer__Pilot *pilot; /* whose next run it is, or NULL */
    Wafer__JobData *data;
    Wafer__DivergenceState *divergence; /* of the run that goes on */
    uint32_t snapshot_bytes;            /* that it is about to store */
    uint32_t systems_count;             /* 0: as in the spec */
    uint32_t fallback_systems;          /* as in UsedState */
    bool changes_schedule;              /* its owner gives the job another size or other arguments */
    const char *queue;                  /* NULL: as in the spec */
    Wafer__DependencyState **after;
    size_t after_count;
    const uint32_t *array_index; /* of the one element that goes on; NULL: all that the spec has */
};

static inline bool request_makes_replica(const struct request *request)
{
    return request->message->body_case == WAFER__REQUEST__BODY_SERVICE_UP;
}

static inline void spec_freep(Wafer__JobSpec **spec)
{
    if (*spec)
        wafer__job_spec__free_unpacked(*spec, NULL);
}

/* A copy of a job that wants so many, whatever its least was. */
Wafer__JobSpec *spec_of_systems(const Wafer__JobSpec *spec, uint32_t count);
/* *ret_bytes are the caller's. */
ProtobufCBinaryData submission_pack(const Wafer__JobSpec *spec, uint8_t **ret_bytes);
/* A repeated request gets the job that it made or changed the first time. True: it was answered.
 * `body_hash`: of all that is asked for. `ret` is what the request is known by from now on. */
bool request_is_known(struct request *request, const char *key, uint64_t body_hash,
                      Wafer__KeyState *ret);
/* The time limit that the quotas give a job of `uid` in `queue` that names none; 0: none. */
int64_t submission_default_limit_us(const struct core *core, const struct job *previous, uid_t uid,
                                    const Wafer__JobSpec *spec, const char *queue);
void spec_set_limit(Wafer__JobSpec *spec, int64_t limit_us); /* which has none */

/* By the rules of the schema; `job` 0: a new one. False: answered. */
bool spec_is_valid(struct request *request, uint64_t job, const Wafer__JobSpec *spec);
/* Whether the rules let the caller make this job. False: answered. */
bool submission_is_permitted(struct request *request, const Wafer__JobSpec *spec,
                             const struct job_terms *terms);
/* The caller's only project, unless it could refuse a job that is accepted without one; or NULL. */
const char *submission_default_project(const struct request *request, const Wafer__JobSpec *spec);
/* The priority that the job's QOS chooses, or 0. */
uint32_t submission_qos_priority(const struct core *core, const Wafer__JobSpec *spec);
/* The checkpoint is where the job ends. True: answered. */
bool nothing_to_do(struct request *request, const struct job_terms *terms,
                   const Wafer__CheckpointState *from);

/* What a new job waits for, by its spec: states that are the caller's, with dependencies_free(). A
 * refusal was answered where it returns false. */
bool dependencies_read(struct request *request, const Wafer__JobSpec *spec, uint64_t own_id /* 0: a new job */,
                       Wafer__DependencyState ***ret, size_t *ret_count);
/* Give `spec` a copy of these dependencies in place of its own. */
void dependencies_replace(Wafer__JobSpec *spec, Wafer__Dependency *const *after, size_t count);
/* aftercorr: make an array's task wait only for the task with its index. As in Slurm, it waits for
 * the whole other array if that has no such task. */
void dependencies_pair(struct request *request, struct job *job, bool with_whole_array);
/* Whether a job with these dependencies would wait for `job`, directly or through others. */
bool dependencies_lead_to(const struct core *core, Wafer__DependencyState *const *states,
                          size_t count, const struct job *job, bool with_whole_array);

/* The approval that still covers the job once an update gives it `spec`, or NULL. It does if another
 * person than the owner changes only the limit or the priority. */
const Wafer__Approval *carried_approval(const struct request *request, const struct job *job, const Wafer__JobSpec *spec);

/* job_data_new(), with the clearance of the caller. The caller frees. */
Wafer__JobData *submission_data(const struct request *request, const Wafer__JobSpec *spec,
                                const struct lineage *parent);

/* Find the checkpoint of resume.from or resume.init_from, or the job to await for it. The caller
 * frees submission->data. False: answered. */
bool submission_find_origin(struct request *request, const Wafer__JobSpec *spec,
                            struct submission *submission);
/* Set submission->after from the spec and the awaited job. The caller frees it with
 * dependencies_free(). False: answered. */
bool submission_read_after(struct request *request, const Wafer__JobSpec *spec,
                           struct submission *submission);

/* The state that the job begins with; borrows of the submission. */
Wafer__JobState submission_state(const struct request *request,
                                 const struct submission *submission);
/* Makes the job, or the elements of its array, and answers. */
void submission_make(struct request *request, const struct submission *submission,
                     const char *project);
/* Check and make the job as `wafer submit` does, and answer. `pilot` is as in `submission`. */
void submission_handle(struct request *request, const Wafer__SubmitRequest *asked,
                       const Wafer__Pilot *pilot);

/* The verified one at `step`, of that epoch (0: the newest), of `count` by rising steps. */
const Wafer__CheckpointState *checkpoint_choose(Wafer__CheckpointState *const *checkpoints,
                                                size_t count, uint64_t step, uint64_t epoch);
/* Likewise, of a live job. */
const Wafer__CheckpointState *checkpoint_verified(const struct job *job, uint64_t step,
                                                  uint64_t epoch);

#endif
