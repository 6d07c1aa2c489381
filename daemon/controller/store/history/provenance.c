#include "store/history/provenance.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "model/data/data_label.h"
#include "model/data/provenance.h"
#include "model/message.h"
#include "model/view.h"
#include "store/files/database.h"
#include "store/inside.h"

static void add_datasets(const Wafer__Job *job, const Wafer__DataSpec *data, Wafer__Provenance *ret)
{
    size_t own_count = data ? data->n_inputs : 0;

    for (size_t i = 0; i < own_count; i++) {
        Wafer__Provenance__Dataset dataset = WAFER__PROVENANCE__DATASET__INIT;
        dataset.name = data->inputs[i]->id;
        dataset.version = data->inputs[i]->version;
        MESSAGE_APPEND(ret, datasets, MESSAGE_COPY(&dataset));
    }
    for (size_t i = 0; i < job->n_datasets; i++) {
        Wafer__Provenance__Dataset dataset = WAFER__PROVENANCE__DATASET__INIT;
        dataset.name = job->datasets[i]->name;
        dataset.inherited = true;
        for (size_t j = 0; j < own_count; j++)
            dataset.inherited &= strcmp(data->inputs[j]->id, dataset.name) != 0;
        if (dataset.inherited)
            MESSAGE_APPEND(ret, datasets, MESSAGE_COPY(&dataset));
    }
}

static void add_data_states(const Wafer__UsedState *used, Wafer__Provenance *ret)
{
    for (size_t i = 0; i < ret->n_datasets; i++) {
        Wafer__Provenance__Dataset *dataset = ret->datasets[i];
        for (size_t j = 0; j < used->n_data_states; j++)
            if (strcmp(used->data_states[j]->dataset, dataset->name) == 0)
                MESSAGE_APPEND(dataset, states, MESSAGE_COPY(used->data_states[j]));
        if (dataset->inherited && dataset->n_states)
            dataset->version = text_copy(dataset->states[dataset->n_states - 1]->version);
    }
    ret->has_omitted_states = (ret->omitted_states = used->omitted_states) > 0;
}

static int add_data(struct store *store, const struct core *core, uint64_t job,
                    Wafer__Provenance *ret, struct diag *diag)
{
    owned(store_job_done) struct store_job ended = { .view = NULL };
    bool is_active = core_object(core, job, &(struct object){ 0 });
    int r = is_active || !ret->n_datasets ? 0 : store_history_job(store, job, &ended, diag);
    const Wafer__JobState *state = is_active ? core_live_facts(core, job).state : ended.state;

    if (state && state->used)
        add_data_states(state->used, ret);
    return r == -ENOENT ? 0 : r;
}

static int add_spec(struct store *store, const Wafer__Job *job, Wafer__Provenance *ret,
                    Wafer__JobSpec **ret_spec, struct diag *diag)
{
    ProtobufCBinaryData packed = { 0 };
    int r = store_history_spec(store, job->id, &packed, diag);
    owned(free) uint8_t *bytes = packed.data;
    struct digest digest;

    if (r < 0)
        return r;
    const Wafer__JobSpec *spec = *ret_spec = wafer__job_spec__unpack(NULL, packed.len, bytes);
    if (!spec)
        return 0; /* lost with a damaged record; the other facts still hold */
    digest_of(bytes, packed.len, &digest);
    ret->spec_digest = memory_new(DIGEST_HEX_SIZE);
    digest_hex(&digest, ret->spec_digest);
    if (spec->code) {
        ret->code = MESSAGE_COPY(spec->code);
        repository_strip_credentials(ret->code->repo);
    }
    add_datasets(job, spec->data, ret);
    return 0;
}

/* An array, a pilot or a revision of a service is approved under the id of its first job. */
static uint64_t approved_job(struct store *store, const struct core *core, const Wafer__Job *job)
{
    owned(store_job_done) struct store_job ended = { .view = NULL };
    uint64_t first = job->has_array_id ? job->array_id : core_approval_subject(core, job->id, NULL);
    struct diag ignored;

    if (!first && store_history_job(store, job->id, &ended, &ignored) >= 0)
        first = core_approval_subject(core, job->id, ended.state);
    return first ?: job->id;
}

/* The core forgets closed approvals, so they are read from their events: "approval 7 is ...". */
static int add_approvals(struct store *store, uint64_t subject, Wafer__Provenance *ret,
                         struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *rows = NULL;
    int r = database_prepare(store->reader,
                             "SELECT uid, time_us, CAST(substr(text, 10) AS INTEGER) FROM event"
                             " WHERE job = ?1 AND kind = 'APPROVAL_GRANTED' ORDER BY sequence",
                             &rows, diag);

    if (r >= 0)
        database_bind(rows, 1, subject);
    while (r >= 0 && (r = database_next(store->reader, rows, diag)) > 0) {
        Wafer__Provenance__Grant grant = WAFER__PROVENANCE__GRANT__INIT;
        owned(free) Wafer__Time *at = view_time(sqlite3_column_int64(rows, 1));
        grant.uid = (uint32_t)sqlite3_column_int64(rows, 0);
        grant.at = at;
        grant.approval = (uint64_t)sqlite3_column_int64(rows, 2);
        MESSAGE_APPEND(ret, approvals, MESSAGE_COPY(&grant));
    }
    return r;
}

static void on_attempt(void *userdata, const Wafer__AttemptState *attempt)
{
    Wafer__Provenance *ret = userdata;
    Wafer__Provenance__Placement placement = WAFER__PROVENANCE__PLACEMENT__INIT;

    placement.attempt = attempt->attempt;
    placement.has_approval = attempt->has_approval;
    placement.approval = attempt->approval;
    placement.code = attempt->code;
    placement.pool = attempt->pool;
    placement.systems = attempt->systems;
    placement.n_systems = attempt->n_systems;
    if (attempt->attempt >
        (ret->n_placements ? ret->placements[ret->n_placements - 1]->attempt : 0))
        MESSAGE_APPEND(ret, placements, MESSAGE_COPY(&placement));
}

static void on_hold(void *userdata, int64_t time_us, bool held)
{
    /* not part of the provenance */
}

static int add_placements(struct store *store, const Wafer__Job *job, Wafer__Provenance *ret,
                          struct diag *diag)
{
    static const struct store_past_ops ops = { .attempt = on_attempt, .hold = on_hold };
    int r = store_history_past(store, job->id, &ops, ret, diag);

    if (job->systems && job->systems->n_allocated)
        on_attempt(ret, &(Wafer__AttemptState){ .attempt = job->attempt,
                                                .pool = job->pool,
                                                .systems = job->systems->allocated,
                                                .n_systems = job->systems->n_allocated });
    return r;
}

/* Keep the grants of the approvals that the attempts ran under. All stay if the job has not
 * started, or if an attempt has no such record. */
static void select_approvals(const struct core *core, const Wafer__Job *job, Wafer__Provenance *ret)
{
    Wafer__Provenance__Placement *last =
        ret->n_placements ? ret->placements[ret->n_placements - 1] : NULL;
    const Wafer__UsedState *live = core_object(core, job->id, &(struct object){ 0 })
                                       ? core_live_facts(core, job->id).state->used
                                       : NULL;
    size_t count = ret->n_approvals;

    if (last && !last->has_approval && live && live->has_approval && job->systems &&
        job->systems->n_allocated)
        SET(last, approval, live->approval); /* it is not in the history yet */
    ret->n_approvals = 0;
    for (size_t i = 0; i < count; i++) {
        Wafer__Provenance__Grant *grant = ret->approvals[i];
        bool is_kept = !last;
        for (size_t n = 0; n < ret->n_placements; n++)
            is_kept |= !ret->placements[n]->has_approval ||
                       ret->placements[n]->approval == grant->approval;
        if (is_kept)
            ret->approvals[ret->n_approvals++] = grant;
        else
            protobuf_c_message_free_unpacked(&grant->base, NULL);
    }
}

static int add_outputs(struct store *store, const Wafer__Job *job, Wafer__Provenance *ret,
                       struct diag *diag)
{
    Wafer__CheckpointState **states = NULL;
    size_t count = 0;
    int r = store_history_checkpoints(store, job->id, &states, &count, diag);

    for (size_t i = 0; i < count; i++) {
        Wafer__Provenance__Output output = WAFER__PROVENANCE__OUTPUT__INIT;
        owned(free) char *id = view_checkpoint_id(states[i]);
        char digest[DIGEST_HEX_SIZE];
        if (states[i]->manifest_digest.len != DIGEST_BYTES ||
            states[i]->state > WAFER__CHECKPOINT__STATE__VERIFIED)
            continue;
        digest_hex((const struct digest *)states[i]->manifest_digest.data, digest);
        output.checkpoint = id;
        output.digest = digest;
        output.bytes = view_checkpoint_bytes(states[i]);
        output.pinned = states[i]->pinned;
        MESSAGE_APPEND(ret, outputs, MESSAGE_COPY(&output));
    }
    store_checkpoints_free(states, count);
    return r;
}

static int add_run(struct store *store, const Wafer__Job *job, Wafer__Provenance *ret,
                   struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *row = NULL;
    int r = database_prepare(store->reader, "SELECT run FROM tracking WHERE job = ?1", &row, diag);

    if (r < 0)
        return r;
    database_bind(row, 1, job->id);
    r = database_next(store->reader, row, diag);
    if (r > 0)
        ret->mlflow_run = text_copy((const char *)sqlite3_column_text(row, 0));
    return r;
}

int store_provenance(struct store *store, const struct core *core, const Wafer__Job *job,
                     Wafer__Provenance **ret, Wafer__JobSpec **ret_spec, struct diag *diag)
{
    static typeof(add_run) *const parts[] = { add_placements, add_outputs, add_run };
    Wafer__Provenance *provenance = NEW(Wafer__Provenance);
    Wafer__JobSpec *spec = NULL;

    wafer__provenance__init(provenance);
    provenance->label = data_label_message((struct data_label){
        .level = job->class_, .categories = category_bits(job->categories, job->n_categories) });
    provenance->state_digest = job->result ? text_copy(job->result->state_digest) : NULL;
    for (size_t i = 0; i < job->n_images; i++)
        MESSAGE_APPEND(provenance, images, text_copy(job->images[i]));
    provenance->has_resumed_from = job->has_resumed_from;
    provenance->resumed_from = job->resumed_from;
    int r = add_spec(store, job, provenance, &spec, diag);
    if (r >= 0)
        r = add_data(store, core, job->id, provenance, diag);
    if (r >= 0)
        r = add_approvals(store, approved_job(store, core, job), provenance, diag);
    for (size_t i = 0; r >= 0 && i < ELEMENTS(parts); i++)
        r = parts[i](store, job, provenance, diag);
    select_approvals(core, job, provenance);
    if (r >= 0)
        *ret = TAKE(provenance);
    if (r >= 0 && ret_spec)
        *ret_spec = TAKE(spec);
    wafer__provenance__free_unpacked(provenance, NULL);
    wafer__job_spec__free_unpacked(spec, NULL);
    return r;
}

int store_tracking_open(struct store *store, void (*each)(void *userdata, uint64_t job),
                        void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *rows = NULL;
    int r = database_prepare(store->reader, "SELECT job FROM tracking WHERE open", &rows, diag);

    while (r >= 0 && (r = database_next(store->reader, rows, diag)) > 0)
        each(userdata, (uint64_t)sqlite3_column_int64(rows, 0));
    return r;
}
