#include "replay/ignored_keys.h"

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"

struct key {
    const char *name;
    bool is_ignored;
};

/* Append "KEY, KEY (remedy)" if one of the keys is ignored. */
static void add_keys(struct buffer *text, const struct key *keys, size_t count, const char *remedy)
{
    size_t before = text->length;

    for (size_t i = 0; i < count; i++) {
        const char *separator = text->length > before ? ", " : before ? "; " : "";
        if (keys[i].is_ignored)
            buffer_format(text, "%s%s", separator, keys[i].name);
    }
    if (text->length > before)
        buffer_format(text, " (%s)", remedy);
}

/* Whether the file's own order is by policy, or --order replaces it with one that is. */
static bool uses_scores(const Wafer__Scheduling *file, const struct options *options)
{
    for (size_t i = 0; i < options->order_count; i++)
        if (options->order[i] == SCHEDULE_ORDER_POLICY)
            return true;
    return !options->order_count && file->order == WAFER__SCHEDULING__ORDER__policy;
}

char *ignored_keys_text(const Wafer__Scheduling *file, const struct options *options)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    bool storage = false, array = false, grace = false;
    bool default_limit = false, project_shares = false, has_scores = uses_scores(file, options);

    for (size_t i = 0; i < file->n_quotas; i++) {
        const Wafer__QuotaRule *rule = file->quotas[i];
        default_limit |= rule->default_limit || (rule->default_ && rule->default_->time);
        grace |= rule->max_grace || (rule->each && rule->each->grace);
        storage |= rule->storage != NULL;
        array |= rule->has_array || (rule->each && rule->each->tasks);
    }
    for (size_t i = 0; i < file->n_shares; i++)
        project_shares |= file->shares[i]->project != NULL;
    const struct key quotas = { "quotas", file->n_quotas && !options->quotas };
    const struct key qos = { "qos", file->n_qos > 0 };
    const struct key of_order[] = {
        { "weights", file->weights && !has_scores },
        { "half_life", file->half_life && !has_scores },
        { "age_full", file->age_full && !has_scores },
        { "recompute", file->recompute && !has_scores },
        { "shares", file->n_shares && !has_scores },
    };
    const struct key of_simulation[] = {
        { "preempt", file->preempt != NULL },
        { "shares that name a project", project_shares },
        { "default_limit", default_limit },
        { "max_grace", grace },
    };
    const struct key without_facts[] = {
        { "storage", storage },
        { "array", array },
        { "deadline_within", file->deadline_within != NULL },
    };

    add_keys(&text, &quotas, 1, "add --quotas POOL");
    add_keys(&text, &qos, 1, "use --priorities");
    add_keys(&text, of_order, ELEMENTS(of_order), "add --order policy");
    add_keys(&text, of_simulation, ELEMENTS(of_simulation), "only in a simulation");
    bool has_remedy = text.length > 0;
    add_keys(&text, without_facts, ELEMENTS(without_facts), "a trace lacks the data");
    if (!text.length)
        return NULL;
    return text_format("this replay ignores these keys of scheduling.yaml: %.*s%s",
                       (int)text.length, (const char *)buffer_data(&text),
                       has_remedy ? "; to run the controller's own rules, use "
                                    "'wafer simulate --trace FILE'"
                                  : "");
}
