#include "cli/view/jobs/list_order.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/view/jobs/sweep_text.h"
#include "model/limits.h"

const char *list_order_metric(const char *sort)
{
    sort += *sort == '-';
    if (strcmp(sort, "progress.loss") == 0)
        return "loss";
    return strncmp(sort, "metrics.", strlen("metrics.")) == 0 ? sort + strlen("metrics.") : sort;
}

/* "size" is the SIZE column, unless the job reports a metric of that name. */
static void sort_value(const Wafer__Job *job, const char *metric, double *ret)
{
    if (!job_metric(job, metric, ret) && strcmp(metric, "size") == 0)
        *ret = (double)job->stored_bytes;
}

static bool is_listed(const struct strings *names, const char *name)
{
    for (size_t i = 0; i < names->count; i++)
        if (strcmp(names->items[i], name) == 0)
            return true;
    return false;
}

/* "" if the jobs have no metric. */
static char *metric_names(const Wafer__JobList *jobs)
{
    owned(strings_done) struct strings names = { NULL, 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < jobs->n_items; i++)
        for (size_t j = 0; j < jobs->items[i]->n_metrics && names.count <= LIMIT_METRICS; j++)
            if (!is_listed(&names, jobs->items[i]->metrics[j]->key))
                strings_add_all(&names, jobs->items[i]->metrics[j]->key, NULL);
    for (size_t i = 0; i < names.count; i++)
        buffer_format(&text, "%s%s", i ? ", " : "", i < LIMIT_METRICS ? names.items[i] : "...");
    return buffer_text(&text);
}

static bool has_value(const struct list_order *order, const Wafer__Job *job)
{
    double value;
    int unset;

    if (order->metric)
        return job_metric(job, order->metric, &value) || strcmp(order->metric, "size") == 0;
    item_key_compare(&order->key, &job->base, &job->base, &unset);
    return !unset;
}

/* The key is valid. A default order, or a key such as ended_at, must not keep jobs from a list. */
static int report_unsorted(const struct command *command, const struct list_order *order,
                           const char *names)
{
    const struct setting *sort = command_setting(command, SETTING_SORT);
    const char *key = sort->value + order->descends;

    if (order->metric && command_has(command, FLAG_SORT))
        return message_fail(command, setting_exit(sort),
                            "%s: no job has a value for '%s'" HINT "use a metric of these jobs: %s",
                            sort->origin, key, names);
    message_note(command, "warning: %s: no job has a value for '%s', so the list is not sorted",
                 sort->origin, key);
    return 0;
}

int list_order_check(const struct command *command, const struct list_order *order,
                     const Wafer__JobList *jobs)
{
    const struct setting *sort = command_setting(command, SETTING_SORT);

    if (!order->is_given)
        return 0;
    for (size_t i = 0; i < jobs->n_items; i++)
        if (has_value(order, jobs->items[i]))
            return 0;
    owned(free) char *names = metric_names(jobs);
    if (order->metric != sort->value + order->descends || strcmp(order->metric, "loss") == 0 ||
        strcmp(order->metric, "size") == 0)
        return *names ? report_unsorted(command, order, names) : 0;
    owned(free) char *guess = order->nearest ? text_format("did you mean %s? Otherwise ", order->nearest) : text_copy("");
    return message_fail(command, setting_exit(sort),
                        "%s: unknown key '%s'" HINT "%suse a key from -o json%s%s", sort->origin,
                        order->metric, guess,
                        *names ? ", or a metric of these jobs: " : "; these jobs have no metrics",
                        names);
}

/* A dot is in the path of a key, or in a number, as in mAP@0.5. */
static bool may_name_metric(const char *name)
{
    const char *dot = strchr(name, '.');

    return *name && (!dot || isdigit((unsigned char)dot[1]) || metric_is_evaluation(name));
}

int list_order_read(const struct command *command, const ProtobufCMessageDescriptor *type,
                    struct list_order *ret)
{
    const struct setting *sort = command_setting(command, SETTING_SORT);
    const char *nearest;

    if (!sort->value || (type != &wafer__job__descriptor && !command_has(command, FLAG_SORT)))
        return 0;
    ret->descends = sort->value[0] == '-';
    const char *name = sort->value + ret->descends, *metric = list_order_metric(sort->value);
    int r = item_key_parse(type, name, &ret->key, &nearest);
    bool may_be_metric = r < 0 && may_name_metric(name);
    /* A short name is near many keys, so only a longer one may be a mistyped key. */
    ret->nearest = r < 0 && strlen(name) > strlen("loss") ? nearest : NULL;
    if (type == &wafer__job__descriptor && (metric != name || may_be_metric))
        ret->metric = metric;
    else if (r < 0)
        return message_fail(command, setting_exit(sort), "%s: unknown key '%s'" HINT "%s%s",
                            sort->origin, sort->value + ret->descends,
                            nearest ? "did you mean " : "use a key from -o json",
                            nearest ? nearest : "");
    ret->is_given = true;
    return 0;
}

void list_order_done(struct list_order *order)
{
    item_key_done(&order->key);
}

int list_order_compare(const struct list_order *order, const ProtobufCMessage *a,
                       const ProtobufCMessage *b)
{
    if (order->metric) {
        double one = NAN, other = NAN;
        sort_value((const Wafer__Job *)a, order->metric, &one);
        sort_value((const Wafer__Job *)b, order->metric, &other);
        if (isnan(one) || isnan(other))
            return !isnan(other) - !isnan(one);
        return order->descends ? (one < other) - (one > other) : (one > other) - (one < other);
    }
    int unset;
    int result = item_key_compare(&order->key, a, b, &unset);

    /* What has no value comes last either way. */
    return order->descends && !unset ? -result : result;
}

struct place {
    ProtobufCMessage *item;
    size_t number;
};

static int compare_places(const void *a, const void *b, void *userdata)
{
    const struct place *one = a, *other = b;
    int result = list_order_compare(userdata, one->item, other->item);

    return result ? result : one->number < other->number ? -1 : 1;
}

void list_order_sort(const struct list_order *order, ProtobufCMessage **items, size_t count)
{
    if (!order->is_given || count < 2)
        return;
    owned(free) struct place *places = memory_new(count * sizeof(*places));
    for (size_t i = 0; i < count; i++)
        places[i] = (struct place){ items[i], i };
    qsort_r(places, count, sizeof(*places), compare_places, (void *)order);
    for (size_t i = 0; i < count; i++)
        items[i] = places[i].item;
}
