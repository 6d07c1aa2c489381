/* latest — the latest value of each metric that a program has reported.
 *
 * Beside the program's own names, `loss` and `eval_loss` repeat the values of Waferd's two curves,
 * unless the program prints those names itself. */
#ifndef WAFERD_EXEC_OUTPUT_LATEST_H
#define WAFERD_EXEC_OUTPUT_LATEST_H

#include "model/limits.h"
#include "value.pb-c.h"

/* A value never replaces that of a later source in this list. */
enum latest_source {
    LATEST_PATTERN,      /* Waferd's name for a value from a pattern or an adapter */
    LATEST_PRINTED,      /* the program's own name */
    LATEST_STATUS_ALIAS, /* Waferd's name for a value of a status line */
    LATEST_STATUS,
};

/* Starts zeroed. It points into itself, so it must not be copied. */
struct latest {
    Wafer__Metrics message;
    Wafer__KeyValue *pointers[LIMIT_METRICS];
    struct latest_metric {
        Wafer__KeyValue pair;
        double number;
        char name[LIMIT_METRIC_BYTES + 1], value[LIMIT_METRIC_BYTES + 1];
        char split[LIMIT_METRIC_BYTES + 1]; /* under which it was first printed, or "" */
        size_t prefix_length;               /* of `name`, once the split has become a part of it */
        enum latest_source source;
        bool is_dispensable;
    } items[LIMIT_METRICS];
};

struct printed_metric {
    const char *name;
    const char *split; /* such as "val" for the Acc of "val Loss: 0.2 Acc: 0.9", or "" */
    double value;
    bool is_evaluation; /* the split is one */
    bool is_common;     /* all words of the name are known */
    bool may_be_new;    /* false: it only updates a name */
};

/* Two of the LIMIT_METRICS places are kept for the losses. If the others are taken, a new name
 * replaces an uncommon printed one, and a status line's name any printed one. */
void latest_set(struct latest *latest, const char *name, double value, enum latest_source source);
/* A name that is printed under two splits becomes two, such as train_acc and val_acc. Returns true
 * if the value is kept. */
bool latest_take_printed(struct latest *latest, const struct printed_metric *printed);
/* Read the NAME=NUMBER words of a status line, except step and total. */
void latest_read(struct latest *latest, const char *words);
/* NULL if there is no metric. The result is borrowed, and valid until the next value is set. */
Wafer__Metrics *latest_message(const struct latest *latest);

#endif
