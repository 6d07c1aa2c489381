#include "exec/output/latest.h"

#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "model/job_name.h"

#define SEPARATORS " ,\t\r\n"

static bool is_loss(const char *name)
{
    return strcmp(name, "loss") == 0 || strcmp(name, "eval_loss") == 0;
}

void latest_set(struct latest *latest, const char *name, double value)
{
    size_t count = latest->message.n_values, i = 0, other_count = 0;

    for (; i < count && strcmp(latest->items[i].name, name) != 0; i++)
        other_count += !is_loss(latest->items[i].name);
    if (i == count && !is_loss(name) && other_count == LIMIT_METRICS - 2)
        return;
    struct latest_metric *metric = &latest->items[i];
    if (i == count) {
        snprintf(metric->name, sizeof(metric->name), "%s", name);
        wafer__key_value__init(&metric->pair);
        metric->pair.key = metric->name;
        metric->pair.value = metric->value;
        latest->pointers[i] = &metric->pair;
        wafer__metrics__init(&latest->message);
        latest->message.values = latest->pointers;
        latest->message.n_values = count + 1;
    }
    snprintf(metric->value, sizeof(metric->value), "%.15g", isnan(value) ? NAN : value);
}

void latest_read(struct latest *latest, const char *words)
{
    for (; *(words += strspn(words, SEPARATORS)); words += strcspn(words, SEPARATORS)) {
        size_t length = strspn(words, METRIC_CHARACTERS);
        char name[LIMIT_METRIC_BYTES + 1], *end;
        if (length == 0 || length > LIMIT_METRIC_BYTES || words[length] != '=')
            continue;
        snprintf(name, sizeof(name), "%.*s", (int)length, words);
        const char *number = words + length + 1;
        double value = strtod(number, &end);
        bool is_number =
            end > number && !strchr(SEPARATORS, *number) && strchr(SEPARATORS, end[*end == '%']);
        if (is_number && !is_loss(name) && strcmp(name, "step") != 0 && strcmp(name, "total") != 0)
            latest_set(latest, name, value);
    }
}

Wafer__Metrics *latest_message(const struct latest *latest)
{
    return latest->message.n_values ? (Wafer__Metrics *)&latest->message : NULL;
}
