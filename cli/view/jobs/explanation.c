#include "cli/view/jobs/explanation.h"

#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "cli/text/units.h"
#include "cli/view/page.h"

static void page_text(const struct command *command, const char *name, struct buffer *value)
{
    owned(free) char *text = buffer_text(value);

    page_field(command, name, text);
}

static size_t count_use(const Wafer__Explanation *explanation,
                        Wafer__Explanation__SystemUse__Use use)
{
    size_t count = 0;

    for (size_t i = 0; i < explanation->n_systems; i++)
        count += explanation->systems[i]->use == use;
    return count;
}

static bool is_same_time(const Wafer__Time *a, const Wafer__Time *b)
{
    return a && b ? a->us == b->us : a == b;
}

/* But for the system: those of one job are told of together. */
static bool is_same_use(const Wafer__Explanation__SystemUse *a,
                        const Wafer__Explanation__SystemUse *b)
{
    return a->use == b->use && a->has_job == b->has_job && a->job == b->job &&
           strcmp(a->reason ? a->reason : "", b->reason ? b->reason : "") == 0 &&
           is_same_time(a->until, b->until) && is_same_time(a->since, b->since);
}

static bool is_told(const Wafer__Explanation *explanation, size_t which)
{
    for (size_t i = 0; i < which; i++)
        if (is_same_use(explanation->systems[i], explanation->systems[which]))
            return true;
    return false;
}

/* The systems from `first` on that are used like it. */
static void tell_use(const struct command *command, const Wafer__Explanation *explanation,
                     size_t first, struct buffer *value)
{
    const Wafer__Explanation__SystemUse *use = explanation->systems[first];
    bool is_kept = use->use == WAFER__EXPLANATION__SYSTEM_USE__USE__KEPT;
    size_t named = 0;

    for (size_t i = first; i < explanation->n_systems && named <= SYSTEMS_TOLD; i++) {
        if (!is_same_use(use, explanation->systems[i]))
            continue;
        buffer_format(value, "%s%s", named ? ", " : "",
                      named < SYSTEMS_TOLD ? explanation->systems[i]->system : "...");
        named++;
    }
    if (use->has_job)
        buffer_format(value, " %s job %" PRIu64, is_kept ? "for" : "by", use->job);
    if (use->until)
        buffer_format(value, " until %s at the latest",
                      units_time(use->until->us, command->utc).text);
    if (use->reason && *use->reason)
        buffer_format(value, ": %s", use->reason);
    if (use->since)
        buffer_format(value, ", since %s", units_time(use->since->us, command->utc).text);
}

static void print_use(const struct command *command, const Wafer__Explanation *explanation,
                      Wafer__Explanation__SystemUse__Use which, const char *name)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;
    size_t told = 0, count = count_use(explanation, which);

    if (count == 0)
        return;
    buffer_format(&value, "%zu %s (", count, name);
    for (size_t i = 0; i < explanation->n_systems && told <= SYSTEMS_TOLD; i++) {
        if (explanation->systems[i]->use != which || is_told(explanation, i))
            continue;
        buffer_append_text(&value, told ? "; " : "");
        if (told++ < SYSTEMS_TOLD)
            tell_use(command, explanation, i, &value);
        else
            buffer_append_text(&value, "...");
    }
    buffer_append_text(&value, ")");
    page_text(command, "", &value);
}

void explanation_print_systems(const struct command *command, const Wafer__Explanation *explanation)
{
    const Wafer__Job__Systems *systems = explanation->job->systems;

    if (!explanation->n_systems)
        return;
    page_format(command, "systems", "needs %" PRIu32 "; pool %s has %zu",
                systems ? systems->requested : 0,
                explanation->job->pool ? explanation->job->pool : "-", explanation->n_systems);
    print_use(command, explanation, WAFER__EXPLANATION__SYSTEM_USE__USE__FREE, "free");
    print_use(command, explanation, WAFER__EXPLANATION__SYSTEM_USE__USE__BUSY, "busy");
    print_use(command, explanation, WAFER__EXPLANATION__SYSTEM_USE__USE__KEPT, "kept");
    print_use(command, explanation, WAFER__EXPLANATION__SYSTEM_USE__USE__DRAINED, "drained");
    print_use(command, explanation, WAFER__EXPLANATION__SYSTEM_USE__USE__DOWN, "down");
}

void explanation_print_checks(const struct command *command, const Wafer__Explanation *explanation,
                              bool holds, const char *name)
{
    owned(buffer_done) struct buffer value = BUFFER_EMPTY;

    for (size_t i = 0; i < explanation->n_checks; i++)
        if (explanation->checks[i]->holds == holds)
            buffer_format(&value, "%s%s", value.length ? ", " : "", explanation->checks[i]->text);
    if (value.length)
        page_text(command, name, &value);
}

void explanation_print_advice(const struct command *command, const Wafer__Explanation *explanation,
                              const char *name)
{
    for (size_t i = 0; i < explanation->n_advice; i++)
        page_advice(command, i ? "" : name, explanation->advice[i]->text,
                    explanation->advice[i]->command);
}
