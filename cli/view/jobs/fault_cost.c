#include "cli/view/jobs/fault_cost.h"

#include "base/buffer.h"
#include "base/cleanup.h"
#include "cli/text/units.h"
#include "cli/view/output.h"
#include "cli/view/page.h"

struct part {
    const char *title;
    int64_t seconds;
};
#define PARTS 7

static void parts_of(const Wafer__FaultCost *faults, struct part ret[static PARTS])
{
    const struct part parts[PARTS] = {
        { "productive", faults->useful_s },
        { "detect", faults->detect_s },
        { "restart", faults->restart_s },
        { "replay", faults->replay_s },
        { "save stall", faults->save_s },
        { "waiting for systems", faults->spares_s },
        { "other", faults->other_s },
    };

    for (int i = 0; i < PARTS; i++)
        ret[i] = parts[i];
}

void fault_cost_page(const struct command *command, const Wafer__FaultCost *faults)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    struct part parts[PARTS];

    if (!faults)
        return;
    if (faults->ettr && faults->ettr->micro) /* 0 for a program that reports no steps */
        page_format(command, "ettr", "%s of %s", units_decimal(faults->ettr->micro, 3).text,
                    units_seconds(faults->allocated_s).text);
    parts_of(faults, parts);
    for (int i = 1; i < PARTS - 1; i++)
        if (parts[i].seconds)
            buffer_format(&text, "%s%s %s", text.length ? ", " : "", parts[i].title,
                          units_seconds(parts[i].seconds).text);
    owned(free) char *costs = buffer_text(&text);
    if (*costs)
        page_field(command, "fault cost", costs);
}

void fault_cost_markdown(const struct command *command, const Wafer__FaultCost *faults)
{
    struct part parts[PARTS];

    /* A job that has neither saved steps nor had a fault would get a misleading ratio of 0. */
    if (!faults || !faults->ettr || faults->other_s == faults->allocated_s)
        return;
    output_line(command, "%s", "");
    output_line(command, "| total (allocated, or waiting for systems after a failure) | %s |",
                units_seconds(faults->allocated_s).text);
    output_line(command, "%s", "|:-----|--:|");
    parts_of(faults, parts);
    for (int i = 0; i < PARTS; i++)
        if (parts[i].seconds)
            output_line(command, "| %s | %s |", parts[i].title, units_seconds(parts[i].seconds).text);
    output_line(command, "| effective training time ratio (ETTR: productive / total) | %s |",
                units_decimal(faults->ettr->micro, 3).text);
}
