#include "cli/view/jobs/job_filter.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "cli/options/message.h"

#define LOOK_AT    10000 /* jobs at most: what the controller gives at once */
#define LIMIT_ELSE 1000  /* where there is no --limit, as the controller has it */

static int read_labels(const struct command *command, struct job_filter *ret)
{
    struct flag_values labels = command_values(command, FLAG_LABEL);

    ret->labels = (const char *const *)labels.items;
    ret->label_count = labels.count;
    for (size_t i = 0; i < ret->label_count; i++)
        if (!strchr(ret->labels[i], '=') || ret->labels[i][0] == '=')
            return message_fail(command, EXIT_USAGE, "--label: invalid label '%s'; use KEY=VALUE",
                                ret->labels[i]);
    return 0;
}

bool job_filter_lists_newest(const struct job_filter *filter)
{
    return filter->name || filter->ended_before.is_given;
}

bool job_filter_is_given(const struct job_filter *filter)
{
    return job_filter_lists_newest(filter) || filter->label_count || filter->since.is_given ||
           filter->order.is_given;
}

int job_filter_read(const struct command *command, struct job_filter *ret,
                    Wafer__ListRequest *request)
{
    uint64_t limit = LIMIT_ELSE;
    int exit = read_labels(command, ret);

    ret->name = command->values[FLAG_NAMED];
    if (!exit)
        exit = moment_read(command, &ret->since);
    if (!exit)
        exit = moment_read_flag(command, FLAG_OLDER_THAN, command->utc, &ret->ended_before);
    if (!exit)
        exit = list_order_read(command, &wafer__job__descriptor, &ret->order);
    if (!exit)
        exit = command_number(command, FLAG_COUNT, UINT32_MAX, &limit);
    /* Names are those of all: see list_once(). */
    bool is_all = command->format == FORMAT_NAME && !command_has(command, FLAG_COUNT);
    ret->limit = is_all ? UINT64_MAX : limit;
    request->has_limit = command_has(command, FLAG_COUNT);
    request->limit = (uint32_t)limit;
    if (job_filter_is_given(ret)) {
        request->has_limit = true;
        request->limit = LOOK_AT;
    }
    return exit;
}

static void delegate_moment(const struct moment *moment, struct moment_fields *fields,
                            Wafer__Time **ret_time, Wafer__Duration **ret_duration)
{
    wafer__time__init(&fields->time);
    wafer__duration__init(&fields->duration);
    fields->time.us = fields->duration.us = moment->us;
    if (moment->is_given && moment->is_ago)
        *ret_duration = &fields->duration;
    else if (moment->is_given)
        *ret_time = &fields->time;
}

void job_filter_delegate(struct job_filter *filter, Wafer__ListRequest *request)
{
    request->labels = filter->pairs = memory_new(filter->label_count * sizeof(*filter->pairs));
    request->n_labels = filter->label_count;
    for (size_t i = 0; i < filter->label_count; i++) {
        Wafer__KeyValue *pair = filter->pairs[i] = NEW(Wafer__KeyValue);
        size_t length = strcspn(filter->labels[i], "=");
        wafer__key_value__init(pair);
        pair->key = text_copy_length(filter->labels[i], length);
        pair->value = text_copy(filter->labels[i] + length + 1);
    }
    request->name = (char *)filter->name;
    delegate_moment(&filter->since, &filter->since_fields, &request->submitted_since,
                    &request->submitted_within);
    delegate_moment(&filter->ended_before, &filter->end_fields, &request->ended_before,
                    &request->ended_ago);
}

void job_filter_done(struct job_filter *filter)
{
    for (size_t i = 0; filter->pairs && i < filter->label_count; i++)
        wafer__key_value__free_unpacked(filter->pairs[i], NULL);
    free(filter->pairs);
    list_order_done(&filter->order);
}

static int compare(const void *a, const void *b, void *userdata)
{
    const struct job_filter *filter = userdata;
    const Wafer__Job *one = *(Wafer__Job *const *)a, *other = *(Wafer__Job *const *)b;

    if (!filter->order.is_given)
        return (one->id < other->id) - (one->id > other->id);
    int order = list_order_compare(&filter->order, &one->base, &other->base);
    return order ? order : one->id < other->id ? -1 : one->id > other->id;
}

void job_filter_sort(const struct job_filter *filter, Wafer__Job **jobs, size_t count)
{
    if ((filter->order.is_given || job_filter_lists_newest(filter)) && count > 1)
        qsort_r(jobs, count, sizeof(*jobs), compare, (void *)filter);
}
