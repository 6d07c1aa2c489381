#include "plan/alternatives.h"

#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/message.h"
#include "plan/estimate.h"
#include "plan/figure.h"
#include "plan/price.h"

enum { SMALL_JOB_S = 86400 };

void alternatives_try_one_gpu(const struct setup *setup, Wafer__Estimate__PriceBasis basis,
                              Wafer__PlatformComparison *comparison)
{
    const Wafer__Platform *platform = setup->machine.platform;
    struct job_terms terms;
    struct setup one;

    if (platform->target != WAFER__PLATFORM__TARGET__gpu || !platform->hardware ||
        basis == PRICE_BASIS(unknown))
        return;
    Wafer__Platform *device = MESSAGE_COPY(platform);
    machine_keep_one_device(device);
    setup_read(setup->spec, device, 1, &one);
    setup_adapt_precision(&one);
    one.time_scale = setup->time_scale;
    job_terms(setup->spec, &terms);
    Wafer__Estimate *row = estimate_new(&one, false);
    bool is_enough = row->fits && row->time_s <= SMALL_JOB_S &&
                     (!comparison->has_target_s || row->time_s <= comparison->target_s) &&
                     (!terms.max_cost_micro || row->cost->micro <= terms.max_cost_micro);
    row->price_basis = basis;
    if (is_enough &&
        (!comparison->one_gpu || estimate_cost_max(row) < estimate_cost_max(comparison->one_gpu))) {
        wafer__estimate__free_unpacked(comparison->one_gpu, NULL);
        comparison->one_gpu = TAKE(row);
    }
    wafer__estimate__free_unpacked(row, NULL);
    wafer__platform__free_unpacked(device, NULL);
}

/* A wafer row that meets the time limit comes first, then one with a price, then the cheapest. */
static const Wafer__Estimate *closest_wafer(const struct comparison_request *request,
                                            const Wafer__PlatformComparison *comparison)
{
    const Wafer__Estimate *best = NULL;
    int best_rank = -1;

    for (size_t i = 0, p = 0; i < comparison->n_rows; i++) {
        const Wafer__Estimate *row = comparison->rows[i];
        while (strcmp(request->platforms[p]->name, row->platform) != 0)
            p++;
        if (!row->fits || request->platforms[p]->target != WAFER__PLATFORM__TARGET__wafer)
            continue;
        int rank = 2 * (!comparison->has_target_s || row->time_s <= comparison->target_s) +
                   (row->price_basis != PRICE_BASIS(unknown));
        if (!best || rank > best_rank ||
            (rank == best_rank && row->cost->micro < best->cost->micro)) {
            best = row;
            best_rank = rank;
        }
    }
    return best;
}

void alternatives_add_wafer_condition(const struct comparison_request *request,
                                      Wafer__PlatformComparison *comparison,
                                      const Wafer__Estimate *rival)
{
    const Wafer__Estimate *wafer = closest_wafer(request, comparison);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!wafer)
        return;
    double time_s = fmax((double)wafer->time_s, 1), startup_s = (double)wafer->run->startup_s;
    double price = decimal_or(wafer->price_per_hour, 0);
    double even_price = decimal_or(rival->cost, 0) * 3600 / time_s / wafer->systems;
    double limit_s = comparison->has_target_s ? (double)comparison->target_s : HUGE_VAL;
    double allowed_s = fmin(time_s * even_price / price, limit_s);
    bool has_price = wafer->price_basis != PRICE_BASIS(unknown);

    buffer_format(&text, "For a wafer to win, %u x %s would have to ", wafer->systems,
                  wafer->platform);
    if (time_s > limit_s)
        buffer_format(&text, "finish within %s instead of %s, and cost at most %s %s",
                      figure_seconds(limit_s).text, figure_seconds(time_s).text,
                      figure_number(even_price * time_s / limit_s).text, wafer->currency);
    else if (has_price && even_price >= price)
        buffer_append_text(&text, "show the estimated speed in a trial, and cost at most ");
    else
        buffer_append_text(&text, "cost at most ");
    if (time_s <= limit_s)
        buffer_format(&text, "%s %s", figure_number(even_price).text, wafer->currency);
    buffer_append_text(&text, " per system-hour");
    if (has_price)
        buffer_format(&text, " (now %.2f)", price);
    if (has_price && time_s <= limit_s && even_price < price && allowed_s > startup_s)
        buffer_format(&text, ", or train %.1f times as fast as estimated",
                      (time_s - startup_s) / (allowed_s - startup_s));
    else if (has_price && time_s <= limit_s && even_price < price)
        buffer_append_text(&text,
                           ". No speed is enough, because compiling and loading alone cost more");
    buffer_append_text(&text, ".");
    comparison->wafer_condition = buffer_text(&text);
}
