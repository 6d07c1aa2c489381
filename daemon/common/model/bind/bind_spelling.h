/* bind_spelling — other ways to write keys and sections, and the names that other tools use. */
#ifndef WAFERD_MODEL_BIND_SPELLING_H
#define WAFERD_MODEL_BIND_SPELLING_H

#include "base/buffer.h"
#include "model/bind/bind_tree.h"

/* Rewrite the tree to the form of the schema: the spelling of keys, empty sections, and single
 * values that stand for a list or section. */
void spelling_normalise(const ProtobufCMessageDescriptor *type, struct node *node,
                        struct bind_errors *errors);

/* Our name for a key of Slurm, Kubernetes or an ML framework, or NULL. */
const char *spelling_our_key(const ProtobufCMessageDescriptor *type, const char *key);

/* "24M" and "6m" are minutes, but in a retention period they probably mean months. Returns how to
 * write either, or NULL for any other text. The caller frees. */
char *spelling_months_advice(const char *text);

/* Append a line for each number, such as 10.000, whose dot may be meant as a thousands separator,
 * and for each period of a job's `retention` that may be meant as months. */
void spelling_warn(const struct node *node, const char *file, struct buffer *lines);

#endif
