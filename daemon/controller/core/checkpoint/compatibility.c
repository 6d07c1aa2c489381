#include "core/checkpoint/compatibility.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"

enum { VOCAB_DEFAULT = 50257, SEQ_DEFAULT = 2048 }; /* of ModelSpec */

/* Append the difference, if there is one. A NULL value is unknown and matches any other. */
static void compare_text(struct buffer *found, const char *field, const char *saved,
                         const char *wanted)
{
    if (saved && wanted && strcmp(saved, wanted) != 0)
        buffer_format(found, "%s%s is %s (checkpoint: %s)", found->length ? ", " : "", field,
                      wanted, saved);
}

/* The same, with 0 for an unknown value. */
static void compare_number(struct buffer *found, const char *field, uint64_t saved, uint64_t wanted)
{
    if (saved && wanted && saved != wanted)
        buffer_format(found, "%s%s is %" PRIu64 " (checkpoint: %" PRIu64 ")",
                      found->length ? ", " : "", field, wanted, saved);
}

static uint32_t vocab_of(const Wafer__ModelSpec *model)
{
    return model->has_vocab ? model->vocab : VOCAB_DEFAULT;
}

static uint32_t seq_of(const Wafer__ModelSpec *model)
{
    return model->has_seq ? model->seq : SEQ_DEFAULT;
}

static const char *kind_of(const Wafer__JobSpec *spec)
{
    return spec->program ? "a program" : "a modelled workload";
}

char *compatibility_error(const Wafer__JobSpec *origin, const Wafer__JobSpec *spec)
{
    owned(buffer_done) struct buffer found = BUFFER_EMPTY;

    compare_text(&found, "the job", kind_of(origin), kind_of(spec));
    if (origin->workload && spec->workload) {
        const Wafer__ModelSpec *saved = origin->workload->model, *model = spec->workload->model;
        compare_text(&found, "workload.model.family", saved->family, model->family);
        compare_number(&found, "workload.model.layers", saved->layers, model->layers);
        compare_number(&found, "workload.model.hidden", saved->hidden, model->hidden);
        compare_number(&found, "workload.model.heads", saved->heads, model->heads);
        compare_number(&found, "workload.model.vocab", vocab_of(saved), vocab_of(model));
        compare_number(&found, "workload.model.seq", seq_of(saved), seq_of(model));
        if (!found.length)
            compare_number(&found, "workload.model.params", job_parameters(saved),
                           job_parameters(model));
    }
    return found.length ? buffer_text(&found) : NULL;
}

static const char *optimizer_of(const Wafer__Workload *workload)
{
    return workload->optimizer ? workload->optimizer : "adamw";
}

/* "pile@v2 + books" */
static char *inputs_text(const Wafer__DataSpec *data)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; data && i < data->n_inputs; i++) {
        const Wafer__DataInput *input = data->inputs[i];
        buffer_format(&text, "%s%s", i ? " + " : "", input->id);
        if (input->version)
            buffer_format(&text, "@%s", input->version);
    }
    return text.length ? buffer_text(&text) : text_copy("not set");
}

char *compatibility_warning(const Wafer__JobSpec *origin, const Wafer__JobSpec *spec)
{
    owned(buffer_done) struct buffer found = BUFFER_EMPTY;
    owned(free) char *saved_inputs = inputs_text(origin->data);
    owned(free) char *inputs = inputs_text(spec->data);

    if (origin->workload && spec->workload) {
        compare_text(&found, "workload.optimizer", optimizer_of(origin->workload),
                     optimizer_of(spec->workload));
        compare_number(&found, "workload.batch", origin->workload->batch, spec->workload->batch);
    }
    compare_text(&found, "data.inputs", saved_inputs, inputs);
    return found.length ? buffer_text(&found) : NULL;
}
