#include "cli/spec/resources/node_features.h"

#include <ctype.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "cli/options/message.h"

/* Whether `text` starts with `word`, up to the end of one of its own words. Separators within
 * `text` are skipped, so that rtx4090 matches "RTX 4090". */
static bool starts_with_word(const char *text, const char *word)
{
    for (; *word; word++, text++) {
        text += strspn(text, " -");
        if (tolower((unsigned char)*text) != tolower((unsigned char)*word))
            return false;
    }
    return !isalnum((unsigned char)*text);
}

static bool has_word(const char *model, const char *word)
{
    for (const char *at = model; *at; at++)
        if ((at == model || !isalnum((unsigned char)at[-1])) && starts_with_word(at, word))
            return true;
    return false;
}

bool node_features_has_model(const Wafer__System *system, const char *feature)
{
    const char *model = system->n_gpus ? system->gpus[0]->model : NULL;
    owned(free) char *words = text_copy(feature);
    size_t count = 0;

    for (char *rest = words, *word; model && (word = strsep(&rest, "_- "));)
        if (*word && ++count && !has_word(model, word))
            return false;
    return count > 0;
}

static bool has_feature(const Wafer__System *system, const char *feature)
{
    return batch_system_has_name(system, feature) || node_features_has_model(system, feature) ||
           (system->pool && strcasecmp(system->pool, feature) == 0);
}

static bool is_same_node(const Wafer__System *a, const Wafer__System *b)
{
    return a->node && b->node && strcmp(a->node, b->node) == 0;
}

/* Narrow `*matches`, which is NULL for all systems, to those with the feature. Returns false and
 * changes nothing if no system has it. */
static bool require(const Wafer__SystemList *systems, const char *feature, bool **matches)
{
    owned(free) bool *has = memory_new((systems->n_items + 1) * sizeof(*has));
    Wafer__System *const *items = systems->items;
    bool is_known = false;

    for (size_t i = 0; i < systems->n_items; i++) {
        if (!has_feature(items[i], feature))
            continue;
        has[i] = is_known = true;
        for (size_t j = 0; items[i]->n_gpus && j < systems->n_items; j++)
            has[j] |= items[j]->is_cpu && is_same_node(items[i], items[j]);
    }
    if (!is_known)
        return false;
    for (size_t i = 0; *matches && i < systems->n_items; i++)
        has[i] &= (*matches)[i];
    free(*matches);
    *matches = TAKE(has);
    return true;
}

static void warn_of_unknown(const struct command *command, const char *what, const char *feature)
{
    if (!command)
        return;
    message_note(command,
                 "warning: the %s '%.100s' is ignored, because no GPU model, pool or node here has "
                 "that name%s",
                 what, feature,
                 strcmp(what, "constraint") == 0 ? "; only a Slurm pool with that feature uses it"
                                                 : "");
}

/* Features with & or commas between them. NULL if none of them is known. */
static bool *match_all(const struct command *command, const Wafer__SystemList *systems, char *list)
{
    bool *matches = NULL;

    for (char *feature; (feature = strsep(&list, "&,"));)
        if (*feature && !require(systems, feature, &matches))
            warn_of_unknown(command, "constraint", feature);
    return matches;
}

static bool *match_any(const struct command *command, const Wafer__SystemList *systems,
                       const char *constraint)
{
    owned(free) char *copy = text_copy(constraint);
    bool *matches = NULL;

    if (constraint && strpbrk(constraint, "[]()*")) {
        if (command)
            message_note(
                command,
                "warning: --constraint=%.100s is ignored, because brackets and counts are not "
                "supported",
                constraint);
        return NULL;
    }
    for (char *rest = copy, *list; (list = strsep(&rest, "|"));) {
        owned(free) bool *more = match_all(command, systems, list);
        for (size_t i = 0; matches && more && i < systems->n_items; i++)
            matches[i] |= more[i];
        if (!matches)
            matches = TAKE(more);
    }
    return matches;
}

bool *node_features_match(const struct command *command, const Wafer__SystemList *systems,
                          const char *constraint, const char *gpu_type)
{
    bool *matches = match_any(command, systems, constraint);

    if (gpu_type && !require(systems, gpu_type, &matches))
        warn_of_unknown(command, "GPU type", gpu_type);
    return matches;
}
