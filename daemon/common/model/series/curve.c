#include "model/series/curve.h"

#include <math.h>
#include <stdbool.h>
#include <stdlib.h>

#include "base/memory.h"
#include "model/view.h"

#define RATE_WINDOW_US 250000 /* output arrives in bursts, so shorter intervals say nothing */

enum kind { KIND_EVALUATION, KIND_LOSS, KIND_STEP, KINDS };

static enum kind kind_of(const struct sample *sample)
{
    return sample->eval_micro != SAMPLE_NONE   ? KIND_EVALUATION
           : sample->loss_micro != SAMPLE_NONE ? KIND_LOSS
                                               : KIND_STEP;
}

/* Mark the first sample of this kind in each interval of 2^shift microseconds, and the last sample.
 * The intervals nest, so thinning again never leaves old parts sparser than new ones. */
static size_t choose(const struct curve *curve, enum kind kind, unsigned shift, bool *kept)
{
    size_t count = 0, last = 0;

    for (size_t i = 0; i < curve->count; i++) {
        if (kind_of(&curve->items[i]) != kind)
            continue;
        kept[i] = !count || curve->items[i].time_us >> shift != curve->items[last].time_us >> shift;
        count += kept[i];
        last = i;
    }
    if (count)
        kept[last] = true;
    return count + 1;
}

static void thin(struct curve *curve)
{
    static const size_t eighths[KINDS] = {
        [KIND_EVALUATION] = 2, [KIND_LOSS] = 4, [KIND_STEP] = 1
    };
    bool *kept = memory_new(curve->count);
    size_t count = 0;

    for (enum kind kind = 0; kind < KINDS; kind++)
        for (unsigned shift = 0;
             choose(curve, kind, shift, kept) > curve->count * eighths[kind] / 8;)
            shift++;
    for (size_t i = 0; i < curve->count; i++)
        if (kept[i])
            curve->items[count++] = curve->items[i];
    curve->count = count;
    free(kept);
}

/* Whether `last` accounts for the sample. A program that reports no steps stays at step 0. */
static bool absorbs(struct sample *last, const struct sample *sample)
{
    if (sample->attempt != last->attempt)
        return sample->attempt < last->attempt;
    if (sample->time_us < last->time_us)
        return true;
    if (sample->step < last->step) /* a later one corrects a step that was misread */
        return sample->time_us == last->time_us;
    if (sample->step > last->step || (!sample->step && sample->time_us > last->time_us))
        return false;
    if (sample->loss_micro != SAMPLE_NONE) {
        last->loss_micro = sample->loss_micro;
        last->exact_loss = sample->exact_loss;
    }
    if (sample->eval_micro != SAMPLE_NONE) {
        last->eval_micro = sample->eval_micro;
        last->exact_eval = sample->exact_eval;
    }
    return true;
}

void curve_add(struct curve *curve, struct sample sample)
{
    if (sample.time_us < 0 || (curve->count && absorbs(&curve->items[curve->count - 1], &sample)))
        return;
    if (curve->count >= (curve->limit ? curve->limit : CURVE_POINTS))
        thin(curve);
    ARRAY_RESERVE(curve->items, curve->count, curve->capacity);
    curve->items[curve->count++] = sample;
}

bool curve_add_load(struct curve *curve, const Wafer__Samples__Load *point)
{
    return loads_add(&curve->loads, point, curve->limit ? curve->limit / 16 : CURVE_POINTS);
}

bool curve_add_all(struct curve *curve, const Wafer__Samples *samples)
{
    bool has_new_load = false;

    for (size_t i = 0; i < samples->n_loads; i++)
        has_new_load |= curve_add_load(curve, samples->loads[i]);
    for (size_t i = 0; i < samples->n_items; i++) {
        const Wafer__Samples__Sample *item = samples->items[i];
        curve_add(curve, (struct sample){ item->time_us, item->attempt, item->step,
                                          item->has_loss_micro ? item->loss_micro : SAMPLE_NONE,
                                          item->has_eval_micro ? item->eval_micro : SAMPLE_NONE,
                                          isfinite(item->loss) ? item->loss : 0,
                                          isfinite(item->eval) ? item->eval : 0 });
    }
    return has_new_load;
}

void curve_add_curve(struct curve *curve, const struct curve *other)
{
    for (size_t i = 0; i < other->count; i++)
        curve_add(curve, other->items[i]);
    for (size_t i = 0; i < other->loads.count; i++)
        curve_add_load(curve, &other->loads.items[i]);
}

bool curve_is_empty(const struct curve *curve)
{
    return !curve->count && !curve->loads.count;
}

void curve_donep(struct curve *curve)
{
    free(curve->items);
    free(curve->loads.items);
    *curve = (struct curve){ .limit = curve->limit };
}

Wafer__Samples *curve_samples(const struct curve *curve, uint64_t job)
{
    Wafer__Samples *samples = memory_new(
        sizeof(*samples) + curve->count * (sizeof(Wafer__Samples__Sample) + sizeof(void *)) +
        curve->loads.count * (sizeof(Wafer__Samples__Load) + sizeof(void *)));
    Wafer__Samples__Sample *items = (void *)(samples + 1);

    wafer__samples__init(samples);
    samples->job = job;
    samples->items = (void *)(items + curve->count);
    samples->n_items = curve->count;
    for (size_t i = 0; i < curve->count; i++) {
        const struct sample *sample = &curve->items[i];
        Wafer__Samples__Sample *item = samples->items[i] = &items[i];
        wafer__samples__sample__init(item);
        item->time_us = sample->time_us;
        item->attempt = sample->attempt;
        item->step = sample->step;
        item->has_loss_micro = sample->loss_micro != SAMPLE_NONE;
        item->loss_micro = sample->loss_micro;
        item->has_loss = sample->exact_loss != 0;
        item->loss = sample->exact_loss;
        item->has_eval_micro = sample->eval_micro != SAMPLE_NONE;
        item->eval_micro = sample->eval_micro;
        item->has_eval = sample->exact_eval != 0;
        item->eval = sample->exact_eval;
    }
    Wafer__Samples__Load *loads = (void *)(samples->items + curve->count);
    samples->loads = (void *)(loads + curve->loads.count);
    samples->n_loads = curve->loads.count;
    for (size_t i = 0; i < curve->loads.count; i++) {
        loads[i] = curve->loads.items[i];
        samples->loads[i] = &loads[i];
    }
    return samples;
}

int64_t curve_rate_micro(const struct curve *curve, size_t index)
{
    const struct sample *end = &curve->items[index];

    while (end->step && index-- > 0 && curve->items[index].attempt == end->attempt) {
        const struct sample *begin = &curve->items[index];
        int64_t span_us = end->time_us - begin->time_us;
        if (begin->step > end->step)
            break;
        if (span_us < RATE_WINDOW_US)
            continue;
        double rate_micro = (double)(end->step - begin->step) * 1e12 / (double)span_us;
        return rate_micro < 9e18 ? (int64_t)rate_micro : SAMPLE_NONE;
    }
    return SAMPLE_NONE;
}

static Wafer__Decimal *value_view(int64_t micro, double exact)
{
    return micro == SAMPLE_NONE ? NULL : view_metric(micro, exact);
}

Wafer__Series *curve_view(const struct curve *curve, uint64_t job)
{
    Wafer__Series *series = NEW(Wafer__Series);

    wafer__series__init(series);
    series->schema = text_copy("wafer.series/v1");
    series->job = job;
    series->points = memory_resize(NULL, curve->count + 1, sizeof(void *));
    for (size_t i = 0; i < curve->count; i++) {
        Wafer__Series__Point *point = NEW(Wafer__Series__Point);
        wafer__series__point__init(point);
        point->time = view_time(curve->items[i].time_us);
        point->attempt = curve->items[i].attempt;
        point->step = curve->items[i].step;
        point->loss = value_view(curve->items[i].loss_micro, curve->items[i].exact_loss);
        point->eval_loss = value_view(curve->items[i].eval_micro, curve->items[i].exact_eval);
        point->steps_per_s = value_view(curve_rate_micro(curve, i), 0);
        series->points[series->n_points++] = point;
    }
    return series;
}

ProtobufCMessage *curve_answer(const struct curve *curve, uint64_t job,
                               const Wafer__SeriesRequest *asked, Wafer__Response *response)
{
    if (asked->load) {
        response->body_case = WAFER__RESPONSE__BODY_LOAD;
        response->load = loads_view(&curve->loads, job);
        return &response->load->base;
    }
    response->body_case = WAFER__RESPONSE__BODY_SERIES;
    response->series = curve_view(curve, job);
    return &response->series->base;
}
