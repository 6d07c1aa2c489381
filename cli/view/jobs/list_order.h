/* list_order — in which order a list is shown: --sort. */
#ifndef WAFERD_CLI_LIST_ORDER_H
#define WAFERD_CLI_LIST_ORDER_H

#include "cli/options/command.h"
#include "cli/view/item_key.h"
#include "view.pb-c.h"

struct list_order {
    bool is_given, descends;
    struct item_key key;
    const char *metric; /* of jobs, in place of `key`; or NULL */
    const char *nearest; /* the key that `metric` may be a misspelling of, or NULL */
};

/* Of items of this type. A setting means jobs; other lists go by the flag alone. */
int list_order_read(const struct command *command, const ProtobufCMessageDescriptor *type,
                    struct list_order *ret);
/* The metric that a value of --sort would name. */
const char *list_order_metric(const char *sort);
/* Fail if the order is by a metric that none of the jobs has: it may be a mistyped key. A known
 * key without a value is reported only if the jobs have metrics. */
int list_order_check(const struct command *command, const struct list_order *order,
                     const Wafer__JobList *jobs);
void list_order_done(struct list_order *order);
static inline void list_order_donep(struct list_order *order)
{
    list_order_done(order);
}

/* Below 0, 0 or above 0 as `a` is shown before `b`. */
int list_order_compare(const struct list_order *order, const ProtobufCMessage *a,
                       const ProtobufCMessage *b);

/* Equals stay as they are. */
void list_order_sort(const struct list_order *order, ProtobufCMessage **items, size_t count);

#endif
