#include "exec/output/step_counter.h"

static void follow(struct step_counter *steps, enum step_source source)
{
    steps->is_new_source = true;
    steps->source = source;
    steps->last = (struct counters){ .has_count = false };
    steps->offset = 0;
}

/* A bar that completed before any loss may have shown preprocessing. */
static bool may_leave_bar(const struct step_counter *steps)
{
    return steps->source == SOURCE_BAR && !steps->has_loss && !steps->last.has_epoch &&
           steps->last.count >= steps->last.total;
}

static bool choose_source(struct step_counter *steps, const struct counters *line)
{
    enum step_source source = !line->has_count ? SOURCE_EPOCH
                              : line->is_bar   ? SOURCE_BAR
                              : line->has_loss || steps->source == SOURCE_TEXT_WITH_LOSS
                                  ? SOURCE_TEXT_WITH_LOSS
                                  : SOURCE_TEXT;
    const struct counters *last = &steps->last;

    if (source == SOURCE_TEXT_WITH_LOSS && steps->source == SOURCE_TEXT &&
        line->count >= last->count)
        steps->source = source; /* the same counter */
    if (source > steps->source || (source == SOURCE_TEXT && may_leave_bar(steps)))
        follow(steps, source);
    if (source != steps->source)
        return false;
    if (!line->total || !last->total || line->total == last->total)
        return true;
    if (may_leave_bar(steps) && (line->has_loss || line->has_epoch || line->total > last->total)) {
        follow(steps, source);
        return true;
    }
    /* Another total is an evaluation's, unless a longer training follows the end of the last. */
    return (last->count >= last->total && line->total > last->total &&
            (line->has_loss || !line->is_bar)) ||
           (line->has_epoch && line->epoch > last->epoch);
}

static bool begins_again(const struct step_counter *steps, const struct counters *line)
{
    const struct counters *last = &steps->last;

    if (steps->epoch <= last->epoch) /* a full bar may be reset before its label changes */
        return line->is_bar && !line->count && last->count == last->total;
    return line->count < last->count ||
           (line->count == last->count && line->has_epoch && line->total && !line->is_bar);
}

/* Whether it is a bar over the steps that were left at the save, as `tqdm(range(20, 40))` is. */
static bool counts_remaining(const struct step_counter *steps, const struct counters *line)
{
    return line->is_bar && !line->has_epoch && line->total &&
           steps->expected + line->total == steps->planned;
}

static void count_epochs(struct step_counter *steps, const struct counters *line)
{
    const struct counters *last = &steps->last;

    if (line->is_bar && line->has_epoch && !last->has_count) {
        /* Epochs count from 0, unless a new run begins with epoch 1. */
        uint64_t done = line->epoch == 1 && !steps->expected ? 0 : line->epoch;
        steps->offset = line->total && done < STEP_MAX / line->total ? done * line->total : 0;
    } else if (!last->has_count) {
        bool counts_within_epoch = steps->first_epoch > 1 && line->count * 2 < steps->expected;
        if (counts_within_epoch || counts_remaining(steps, line))
            steps->offset = steps->expected;
    } else if (begins_again(steps, line)) {
        steps->offset += last->total ? last->total : last->count + !line->count;
    }
}

static bool take(struct step_counter *steps, struct counters line)
{
    if (!choose_source(steps, &line)) {
        if (line.is_bar)
            steps->other_bar = line;
        steps->other_bar.has_count &= steps->other_bar.count < steps->other_bar.total;
        return false;
    }
    steps->other_bar.has_count = false;
    if (!line.has_count) {
        steps->step = line.epoch;
        return true;
    }
    /* The first counter with an epoch begins none, as after "Resuming from step 10". */
    if (line.has_epoch && !steps->last.has_epoch && line.count >= steps->last.count)
        steps->last.epoch = line.epoch;
    uint64_t offset = steps->offset;
    count_epochs(steps, &line);
    /* A bar may get the label of the next epoch before its count is reset. */
    bool is_unmoved =
        steps->last.has_count && line.count == steps->last.count && offset == steps->offset;
    line.epoch = is_unmoved ? steps->last.epoch : steps->epoch;
    line.total = line.total ? line.total : steps->last.total;
    steps->last = line;
    steps->step = steps->offset + line.count;
    steps->total = steps->offset || (line.is_bar && line.has_epoch) ? 0 : line.total;
    if (steps->offset == steps->expected && counts_remaining(steps, &line))
        steps->total = steps->planned;
    /* A bar is drawn at 0 before it jumps to the resumed step. */
    return steps->step < STEP_MAX && (line.count > 0 || !line.total);
}

bool step_counter_read(struct step_counter *steps, struct counters line)
{
    steps->is_new_source = false;
    if (line.has_epoch) {
        steps->first_epoch = steps->has_epoch ? steps->first_epoch : line.epoch;
        steps->has_epoch = true;
        steps->epoch = line.epoch;
    }
    if (line.has_loss && !line.has_count && steps->other_bar.has_count &&
        steps->last.count >= steps->last.total) {
        line = steps->other_bar; /* a loss shows which bar is the training's */
        line.has_loss = true;
    }
    bool has_step = (line.has_count || line.has_epoch) && take(steps, line);
    steps->has_loss |= line.has_loss;
    return has_step;
}
