/* transformer — the shape of a model with its defaults filled in, and the sizes that follow.
 *
 * Sizes are doubles, so that no product overflows. They are exact below 2^53. */
#ifndef WAFERD_MODEL_JOB_TRANSFORMER_H
#define WAFERD_MODEL_JOB_TRANSFORMER_H

#include "job.pb-c.h"
#include "model/bind/bind.h"

enum { LORA_TARGETS = WAFER__LORA_SPEC__TARGET__linear_attention + 1 };

struct transformer {
    double layers;        /* of encoder and decoder together */
    double cached_layers; /* layers that keep keys and values: all but linear attention */
    double window_layers; /* cached layers that keep only a sliding window */
    double hidden, vocab, seq;
    uint32_t heads;           /* 0: not given */
    double parameters;        /* `params` if given, else `counted` */
    double counted;           /* from the shape */
    double active_parameters; /* used for each token */
    double layer_parameters;  /* of the largest layer */
    double expert_parameters, embedding_parameters;
    double adapter_widths[LORA_TARGETS]; /* inputs plus outputs of all matrices of each kind */

    /* For one sequence, over all layers. FLOPs are those of the forward pass. */
    double weight_flops, attention_flops;
    double layer_inputs; /* values that enter the layers */
    double activations;  /* values kept for the backward pass, without the next two */
    double scores, logits;
    double transient;       /* activations that one elementwise operation restores */
    double routed;          /* values sent to experts */
    double keys;            /* keys and values of attention */
    double largest_product; /* values that enter and leave one feed-forward expansion */
};

/* Without `layers` and `hidden`, a shape is derived from `params`. */
void transformer_read(const Wafer__ModelSpec *model, struct transformer *ret);

/* The parameters that training changes. `lora` may be NULL. */
double transformer_trainable(const struct transformer *model, const Wafer__LoraSpec *lora);

/* Whether the adapters are on matrices whose arrangement differs between implementations. */
bool transformer_adapters_are_approximate(const Wafer__ModelSpec *model,
                                          const Wafer__LoraSpec *lora);

/* Report the keys of `workload.model` and `workload.parallel` that cannot describe a model. */
void transformer_check(const struct bind_report *report, const Wafer__Workload *workload);

#endif
