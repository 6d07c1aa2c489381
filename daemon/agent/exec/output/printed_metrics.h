/* printed_metrics — the metrics in a line of an unedited program, under their printed names.
 *
 * A *pair* is a name and a number: "val_acc: 0.9", "val/acc=0.9", "'eval_f1': '0.9'" or
 * "Val Acc 93.1%". A name of several words becomes "val_acc", and a percentage keeps its number.
 * A *report* is a line with a known metric, and also a counter, a bar or a split such as "val".
 *
 * Metrics reach the journal and other users' lists, which a log does not. So a pair is a metric
 * only if its name is a known one, or if it is a fraction in a report. */
#ifndef WAFERD_EXEC_OUTPUT_PRINTED_METRICS_H
#define WAFERD_EXEC_OUTPUT_PRINTED_METRICS_H

#include "exec/output/latest.h"

/* Starts zeroed. */
struct printed_metrics {
    bool is_in_bar;                    /* the last line was a part of a Rich bar, which wraps */
    char name[LIMIT_METRIC_BYTES + 2]; /* its last word, if that is a name and a colon */
};

/* `line` has no control sequences. Returns true if `latest` took a value. */
bool printed_metrics_read(struct printed_metrics *self, struct latest *latest, const char *line);

#endif
