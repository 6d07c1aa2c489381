#include "mlflow/tags.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "model/bind/bind.h"
#include "model/data/provenance.h"
#include "model/job/job.h"

/* What every MLflow back end accepts, by its REST API reference. */
enum { KEY_BYTES = 250, VALUE_BYTES = 5000 };

void tags_add(json_t *tags, const char *key, const char *value)
{
    if (!value)
        return;
    owned(free) char *name = text_format("%.*s", KEY_BYTES, key);
    owned(free) char *text = utf8_repair(value, strlen(value));
    for (char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && !strchr(".- ", *c))
            *c = '_';
    if (strlen(text) > VALUE_BYTES)
        memcpy(text + utf8_cut(text, VALUE_BYTES - 3), "...", sizeof("..."));
    if (!tags_get(tags, name))
        json_array_append_new(tags, json_pack("{ssss}", "key", name, "value", text));
}

const char *tags_get(const json_t *tags, const char *key)
{
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const json_t *tag = json_array_get(tags, i);
        const char *name = json_string_value(json_object_get(tag, "key"));
        if (name && strcmp(name, key) == 0)
            return json_string_value(json_object_get(tag, "value"));
    }
    return NULL;
}

static void add_number(json_t *tags, const char *key, uint64_t number)
{
    owned(free) char *text = text_format("%" PRIu64, number);

    tags_add(tags, key, text);
}

static void add_fact(void *tags, const char *name, const char *text)
{
    owned(free) char *key = text_format("waferd.%s", name);

    tags_add(tags, key, text);
}

json_t *tags_of_job(const Wafer__Job *job, const Wafer__Provenance *provenance)
{
    const Wafer__CodeSpec *code = provenance->code;
    json_t *tags = json_array();

    add_number(tags, "waferd.job", job->id);
    add_number(tags, "waferd.attempts", job->attempt);
    if (job->attempt && job->started_at) /* the run may be older, and its start cannot be changed */
        add_number(tags, "waferd.started_ms", (uint64_t)job->started_at->us / 1000);
    tags_add(tags, "waferd.state", job_state_name(job->state));
    tags_add(tags, "waferd.cause", job->has_cause ? cause_name(job->cause) : NULL);
    tags_add(tags, "waferd.project", job->project);
    tags_add(tags, "waferd.pool", job->pool);
    if (job->cost && job->cost->amount && job->cost->currency) {
        owned(free) char *cost = text_format("%s %s", job->cost->amount, job->cost->currency);
        tags_add(tags, "waferd.cost", cost);
    }
    if (job->result && job->result->has_target_met)
        tags_add(tags, "waferd.target_met", job->result->target_met ? "true" : "false");
    if (job_state_is_terminal(job->state) && !(job->result && job->result->target))
        tags_add(tags, "waferd.quality_target", "none");
    for (size_t i = 0; i < job->n_labels; i++) {
        owned(free) char *key = text_format("waferd.labels.%s", job->labels[i]->key);
        tags_add(tags, key, job->labels[i]->value);
    }
    if (code)
        tags_add(tags, "mlflow.source.git.commit", code->commit);
    if (code && code->has_dirty)
        tags_add(tags, "mlflow.source.git.dirty", code->dirty ? "true" : "false");
    provenance_describe(provenance, add_fact, tags);
    return tags;
}

static void add_param(void *params, const char *path, const char *text)
{
    if (!strchr(path, '['))
        tags_add(params, path, text);
}

/* A program gets none: parameters are immutable, so one of ours could make its own logging fail. */
json_t *params_of_job(const Wafer__JobSpec *spec)
{
    json_t *params = json_array();

    if (spec->workload && !spec->program)
        bind_leaves(&spec->workload->base, add_param, params);
    return params;
}
