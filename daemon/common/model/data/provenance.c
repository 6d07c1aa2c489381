#include "model/data/provenance.h"

#include <inttypes.h>
#include <stdbool.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "model/data/data_label.h"
#include "model/files/data_state.h"

static bool is_same(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static void describe_code(const Wafer__Provenance *provenance, struct buffer *text)
{
    const Wafer__CodeSpec *code = provenance->code;

    if (code)
        buffer_format(text, "\n%s%s%s%s", code->commit ? code->commit : "unknown commit",
                      code->repo ? " of " : "", code->repo ? code->repo : "",
                      !code->has_dirty ? ""
                      : code->dirty    ? " (dirty)"
                                       : " (clean)");
    const Wafer__AttemptCode *before = NULL;
    for (size_t i = 0; i < provenance->n_placements; i++) {
        const Wafer__AttemptCode *ran = provenance->placements[i]->code;
        if (!ran)
            continue;
        if (before ? !is_same(ran->commit, before->commit) || !is_same(ran->digest, before->digest)
                   : !code || ran->dirty || !is_same(ran->commit, code->commit))
            buffer_format(text, "\nfrom attempt %" PRIu32 ": %s%s, fingerprint %s",
                          provenance->placements[i]->attempt,
                          ran->commit ? ran->commit : "no commit", ran->dirty ? " (dirty)" : "",
                          ran->digest ? ran->digest : "n/a");
        before = ran;
    }
}

static void describe_images(const Wafer__Provenance *provenance, struct buffer *text)
{
    for (size_t i = 0; i < provenance->n_images; i++)
        buffer_format(text, "\n%s", provenance->images[i]);
}

static void describe_state(const Wafer__Provenance__Dataset *dataset, size_t n, struct buffer *text)
{
    const Wafer__DataState *state = dataset->states[n], *before = n ? dataset->states[n - 1] : NULL;

    buffer_format(text, "\n%s in job %" PRIu64 ", attempt", dataset->name, state->job);
    if (state->last_attempt != state->first_attempt)
        buffer_format(text, "s %" PRIu32 " to", state->first_attempt);
    buffer_format(text, " %" PRIu32 ": ", state->last_attempt);
    data_state_describe(state, text);
    if (data_state_changed_from(state, dataset->states, n))
        buffer_append_text(text, " (changed)");
    else if (before && data_states_compare(before, state) == DATA_SAME_SIZE)
        buffer_format(text,
                      " (as many files and bytes as in pool %s; names and times are not compared "
                      "between pools)",
                      before->pool ?: "n/a");
}

static void describe_datasets(const Wafer__Provenance *provenance, struct buffer *text)
{
    for (size_t i = 0; i < provenance->n_datasets; i++) {
        const Wafer__Provenance__Dataset *dataset = provenance->datasets[i];
        buffer_format(text, "\n%s version %s%s", dataset->name,
                      dataset->version ? dataset->version : "n/a",
                      dataset->inherited ? " (inherited)" : "");
    }
}

static void describe_states(const Wafer__Provenance *provenance, struct buffer *text)
{
    for (size_t i = 0; i < provenance->n_datasets; i++)
        for (size_t n = 0; n < provenance->datasets[i]->n_states; n++)
            describe_state(provenance->datasets[i], n, text);
    if (provenance->omitted_states)
        buffer_format(text, "\nearlier states, which only the audit log has: %" PRIu32,
                      provenance->omitted_states);
}

static void describe_label(const Wafer__Provenance *provenance, struct buffer *text)
{
    owned(free) char *label = data_label_text(data_label_of(provenance->label));

    buffer_format(text, "\n%s", label);
}

static void describe_approvals(const Wafer__Provenance *provenance, struct buffer *text)
{
    char time[TIMESTAMP_TEXT_SIZE];

    for (size_t i = 0; i < provenance->n_approvals; i++) {
        const Wafer__Provenance__Grant *grant = provenance->approvals[i];
        timestamp_format(grant->at->us, time);
        buffer_format(text, "\napproval %" PRIu64 " granted by uid %" PRIu32 " at %s",
                      grant->approval, grant->uid, time);
    }
}

static void describe_placements(const Wafer__Provenance *provenance, struct buffer *text)
{
    for (size_t i = 0; i < provenance->n_placements; i++) {
        const Wafer__Provenance__Placement *placement = provenance->placements[i];
        buffer_format(text, "\nattempt %" PRIu32 " in pool %s on", placement->attempt,
                      placement->pool ? placement->pool : "n/a");
        for (size_t j = 0; j < placement->n_systems; j++)
            buffer_format(text, " %s", placement->systems[j]);
    }
}

static void describe_outputs(const Wafer__Provenance *provenance, struct buffer *text)
{
    for (size_t i = 0; i < provenance->n_outputs; i++)
        buffer_format(text, "\n%s manifest %s", provenance->outputs[i]->checkpoint,
                      provenance->outputs[i]->digest);
}

static void describe_origin(const Wafer__Provenance *provenance, struct buffer *text)
{
    if (provenance->has_resumed_from)
        buffer_format(text, "\njob %" PRIu64, provenance->resumed_from);
}

void provenance_describe(const Wafer__Provenance *provenance,
                         void (*each)(void *userdata, const char *name, const char *text),
                         void *userdata)
{
    static const struct {
        const char *name;
        void (*describe)(const Wafer__Provenance *, struct buffer *); /* "\n" before each item */
        bool is_optional; /* it is left out if it has no item */
    } facts[] = {
        { "code", describe_code, false },
        { "datasets", describe_datasets, false },
        { "dataset_states", describe_states, true },
        { "resumed_from", describe_origin, false },
        { "label", describe_label, false },
        { "approvals", describe_approvals, false },
        { "placements", describe_placements, false },
        { "outputs", describe_outputs, false },
        { "images", describe_images, true },
    };

    for (size_t i = 0; i < ELEMENTS(facts); i++) {
        owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
        facts[i].describe(provenance, &lines);
        owned(free) char *text = buffer_text(&lines);
        if (*text || !facts[i].is_optional)
            each(userdata, facts[i].name, *text ? text + 1 : NULL);
    }
    each(userdata, "spec_digest", provenance->spec_digest);
    each(userdata, "state_digest", provenance->state_digest);
}

void repository_strip_credentials(char *url)
{
    char *scheme = url ? strstr(url, "://") : NULL;
    const char *at = scheme ? memrchr(scheme + 3, '@', strcspn(scheme + 3, "/")) : NULL;

    if (at)
        memmove(scheme + 3, at + 1, strlen(at + 1) + 1);
}
