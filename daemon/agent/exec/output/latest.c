#include "exec/output/latest.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "model/job_name.h"

#define SEPARATORS " ,\t\r\n"

static bool is_loss(const char *name)
{
    return strcmp(name, "loss") == 0 || strcmp(name, "eval_loss") == 0;
}

static struct latest_metric *find(struct latest *latest, const char *name)
{
    for (size_t i = 0; i < latest->message.n_values; i++)
        if (strcmp(latest->items[i].name, name) == 0)
            return &latest->items[i];
    return NULL;
}

/* NULL if all places are taken by names that matter as much. */
static struct latest_metric *find_place(struct latest *latest, const char *name,
                                        enum latest_source source, bool is_dispensable)
{
    size_t count = latest->message.n_values, other_count = 0;
    struct latest_metric *victim = NULL;

    for (struct latest_metric *item = latest->items; item < latest->items + count; item++) {
        if (is_loss(item->name))
            continue;
        other_count++;
        bool gives_way = source == LATEST_STATUS && item->source == LATEST_PRINTED;
        if (item->is_dispensable ? !is_dispensable : gives_way && !victim)
            victim = item;
    }
    if (!is_loss(name) && other_count == LIMIT_METRICS - 2)
        return victim;
    latest->pointers[count] = &latest->items[count].pair;
    wafer__metrics__init(&latest->message);
    latest->message.values = latest->pointers;
    latest->message.n_values = count + 1;
    return &latest->items[count];
}

static struct latest_metric *add(struct latest *latest, const char *name, enum latest_source source,
                                 bool is_dispensable)
{
    struct latest_metric *metric = find_place(latest, name, source, is_dispensable);

    if (!metric)
        return NULL;
    *metric =
        (struct latest_metric){ .pair = WAFER__KEY_VALUE__INIT, .is_dispensable = is_dispensable };
    snprintf(metric->name, sizeof(metric->name), "%s", name);
    metric->pair.key = metric->name;
    metric->pair.value = metric->value;
    return metric;
}

static bool update(struct latest_metric *metric, double value, enum latest_source source)
{
    if (!metric || source < metric->source)
        return false;
    metric->source = source;
    metric->is_dispensable &= source == LATEST_PRINTED;
    metric->number = isnan(value) ? NAN : value;
    return true;
}

void latest_set(struct latest *latest, const char *name, double value, enum latest_source source)
{
    update(find(latest, name) ?: add(latest, name, source, false), value, source);
}

/* False if the result is too long. */
static bool qualify(const char *split, const char *name, char ret[static LIMIT_METRIC_BYTES + 1])
{
    int length = snprintf(ret, LIMIT_METRIC_BYTES + 1, "%s_%s", split, name);

    for (char *c = ret; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    return length <= LIMIT_METRIC_BYTES;
}

/* Whether the name has been printed under another split. That metric then gets its split's name. */
static bool separate_splits(struct latest *latest, const struct printed_metric *printed)
{
    bool is_shared = false;

    for (size_t i = 0; i < latest->message.n_values; i++) {
        struct latest_metric *item = &latest->items[i];
        char name[LIMIT_METRIC_BYTES + 1];
        if (item->source != LATEST_PRINTED ||
            strcasecmp(item->name + item->prefix_length, printed->name) != 0 ||
            (!item->prefix_length && strcmp(item->split, printed->split) == 0))
            continue;
        is_shared = true;
        if (item->prefix_length || !*item->split)
            continue;
        if (qualify(item->split, item->name, name) && !find(latest, name)) {
            item->prefix_length = strlen(item->split) + 1;
            memcpy(item->name, name, sizeof(name));
        } else {
            *item->split = '\0';
        }
    }
    return is_shared;
}

bool latest_take_printed(struct latest *latest, const struct printed_metric *printed)
{
    char qualified[LIMIT_METRIC_BYTES + 1];
    bool is_bare_loss = strcmp(printed->name, "loss") == 0; /* which is the training's */
    bool needs_split = is_bare_loss ? printed->is_evaluation
                                    : printed->may_be_new && separate_splits(latest, printed);

    needs_split &= *printed->split != '\0';
    if (needs_split && !qualify(printed->split, printed->name, qualified))
        return false;
    const char *name = needs_split ? qualified : printed->name;
    struct latest_metric *metric = find(latest, name);
    if (!metric && printed->may_be_new &&
        (metric = add(latest, name, LATEST_PRINTED, !printed->is_common))) {
        snprintf(metric->split, sizeof(metric->split), "%s", printed->split);
        metric->prefix_length = strlen(name) - strlen(printed->name);
    }
    return update(metric, printed->value, LATEST_PRINTED);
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
        if (is_number && strcmp(name, "step") != 0 && strcmp(name, "total") != 0)
            latest_set(latest, name, value, LATEST_STATUS);
    }
}

Wafer__Metrics *latest_message(const struct latest *latest)
{
    /* Formatting is slow, and a program prints far more often than Waferd reports. */
    for (size_t i = 0; i < latest->message.n_values; i++)
        snprintf(latest->items[i].pair.value, sizeof(latest->items[i].value), "%.15g",
                 latest->items[i].number);
    return latest->message.n_values ? (Wafer__Metrics *)&latest->message : NULL;
}
