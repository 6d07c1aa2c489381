#include "engine/modelled/training.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/random.h"
#include "model/job/job.h"

#define GOLDEN 0x9e3779b97f4a7c15u

/* ---- settings ---- */

static void add_number(struct buffer *buffer, uint64_t value)
{
    value = htole64(value);
    buffer_append(buffer, &value, sizeof(value));
}

static void add_text(struct buffer *buffer, const char *text, const char *otherwise)
{
    const char *value = text ? text : otherwise;

    add_number(buffer, strlen(value)); /* so that no two lists of texts look alike */
    buffer_append_text(buffer, value);
}

static void add_model(struct buffer *buffer, const Wafer__ModelSpec *model)
{
    add_text(buffer, model->family, "");
    add_number(buffer, model->has_layers ? model->layers : 0);
    add_number(buffer, model->has_hidden ? model->hidden : 0);
    add_number(buffer, model->has_heads ? model->heads : 0);
    add_number(buffer, model->has_vocab ? model->vocab : 50257);
    add_number(buffer, model->has_seq ? model->seq : 2048);
    add_number(buffer, model->params ? model->params->value : 0);
    /* Only with these keys, so that a job file without them keeps its digest. */
    if (model->has_ffn || model->has_kv_heads || model->has_head_size || model->has_gated ||
        model->has_tied || model->has_architecture || model->experts)
        add_number(buffer, job_parameters(model));
}

/* What changes the result of a run. Not: steps (a longer run begins like a shorter one), number
 * format, recompute, systems, platform, workers. */
static uint64_t settings_of(const Wafer__JobSpec *spec, uint32_t array_index)
{
    const Wafer__Workload *workload = spec->workload;
    owned(buffer_done) struct buffer buffer = BUFFER_EMPTY;

    add_number(&buffer, array_index);
    if (workload) {
        add_model(&buffer, workload->model);
        add_text(&buffer, workload->optimizer, "adamw");
        add_number(&buffer, workload->batch);
        add_number(&buffer, workload->has_seed ? workload->seed : 1);
    }
    if (spec->data)
        for (size_t i = 0; i < spec->data->n_inputs; i++) {
            add_text(&buffer, spec->data->inputs[i]->id, "");
            add_text(&buffer, spec->data->inputs[i]->version, "");
            if (spec->data->inputs[i]->has_shards)
                add_number(&buffer, spec->data->inputs[i]->shards);
        }
    return hash64(buffer_data(&buffer), buffer.length);
}

static uint32_t workers_of(const Wafer__JobSpec *spec)
{
    const Wafer__InputSpec *input = spec->workload ? spec->workload->input : NULL;

    if (!input || !input->has_workers || input->workers == 0)
        return 1;
    return input->workers < TRAINING_WORKERS_MAX ? input->workers : TRAINING_WORKERS_MAX;
}

void training_init(struct training *training, const Wafer__JobSpec *spec, uint32_t array_index)
{
    *training = (struct training){ .settings = settings_of(spec, array_index),
                                   .workers = workers_of(spec) };
    training->cursors = memory_new(training->workers * sizeof(*training->cursors));
    training->rng = random_mix(training->settings + GOLDEN);
    for (unsigned i = 0; i < TRAINING_LANES; i++)
        training->lanes[i] = random_mix(training->settings ^ (i + 1) * GOLDEN);
}

void training_done(struct training *training)
{
    free(TAKE(training->cursors));
    free(TAKE(training->windows));
    free(TAKE(training->gone));
}

/* ---- steps ---- */

static inline uint64_t rotate(uint64_t value, int bits)
{
    return value << bits | value >> (64 - bits);
}

/* For one input each lane's new value is a bijection of its old one, and the sum of its neighbour
 * that follows can be undone too: two states that differ stay different for ever. */
static inline void mix_lanes(uint64_t lanes[static TRAINING_LANES], uint64_t input)
{
    static const uint64_t factors[TRAINING_LANES] = { 0xd6e8feb86659fd93u, 0xff51afd7ed558ccdu,
                                                      0xc4ceb9fe1a85ec53u, 0x94d049bb133111ebu };

    for (unsigned i = 0; i < TRAINING_LANES; i++) {
        lanes[i] = (lanes[i] ^ input) * factors[i];
        lanes[i] ^= lanes[i] >> 32;
    }
    for (unsigned i = 0; i < TRAINING_LANES; i++)
        lanes[i] += rotate(lanes[(i + 1) % TRAINING_LANES], 23);
}

static void run_steps(struct training *training, uint64_t count)
{
    struct training t = *training; /* in registers, not behind a pointer that may alias */
    uint32_t worker = (uint32_t)((t.step + t.skipped) % t.workers);

    if (t.only_counts) {
        training->cursors[0] += count;
        training->step += count;
        return;
    }
    for (; count > 0; count--) {
        uint64_t batch = t.cursors[worker]++ * t.workers + worker;
        t.rng += GOLDEN;
        mix_lanes(t.lanes, random_mix(batch ^ t.settings) + t.step * GOLDEN + rotate(t.rng, 31));
        t.step++;
        worker = worker + 1 == t.workers ? 0 : worker + 1;
    }
    *training = t;
}

/* Of so many batches that were handed out. */
static uint64_t batches_of(const struct training *training, uint64_t consumed, uint32_t worker)
{
    return consumed / training->workers + (worker < consumed % training->workers);
}

void training_slip(struct training *training, int64_t batches)
{
    uint64_t *cursor = &training->cursors[(training->step + training->skipped) % training->workers];

    if (batches < 0 && *cursor < (uint64_t)-batches)
        *cursor = 0;
    else
        *cursor += (uint64_t)batches;
}

bool training_slipped(const struct training *training, uint32_t *ret_worker, int64_t *ret_batches)
{
    for (uint32_t worker = 0; worker < training->workers; worker++) {
        uint64_t leased = batches_of(training, training->step + training->skipped, worker);
        if (training->cursors[worker] == leased)
            continue;
        *ret_worker = worker;
        *ret_batches = (int64_t)(training->cursors[worker] - leased);
        return true;
    }
    return false;
}

uint64_t training_next_batch(const struct training *training)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < training->workers; i++)
        sum += training->cursors[i];
    return sum;
}

/* ---- windows that are left out ---- */

/* So many batches of the data set are consumed, in order: worker w had each `workers`th. */
static void deal_cursors(struct training *training, uint64_t consumed)
{
    for (uint32_t i = 0; i < training->workers; i++)
        training->cursors[i] = batches_of(training, consumed, i);
}

static int by_first(const void *a, const void *b)
{
    const struct training_window *one = a, *other = b;

    return one->first < other->first ? -1 : one->first > other->first;
}

void training_skip(struct training *training, Wafer__BatchWindow *const *windows, size_t count)
{
    size_t all = training->window_count + count, kept = 0;

    if (count == 0)
        return;
    training->windows = memory_resize(training->windows, all, sizeof(*training->windows));
    for (size_t i = 0; i < count; i++) {
        uint64_t first = windows[i]->first, length = windows[i]->count;
        uint64_t end = length < UINT64_MAX - first ? first + length : UINT64_MAX;
        training->windows[training->window_count++] = (struct training_window){ first, end };
    }
    qsort(training->windows, all, sizeof(*training->windows), by_first);
    for (size_t i = 1; i < all; i++) {
        struct training_window *last = &training->windows[kept], next = training->windows[i];
        if (next.first > last->end)
            training->windows[++kept] = next;
        else if (next.end > last->end)
            last->end = next.end;
    }
    training->window_count = kept + 1;
}

/* The first that is not behind us; NULL: none is left. */
static const struct training_window *window_at(const struct training *training, uint64_t batch)
{
    for (size_t i = 0; i < training->window_count; i++)
        if (training->windows[i].end > batch)
            return &training->windows[i];
    return NULL;
}

uint64_t training_step_of(const struct training *training, uint64_t batch)
{
    uint64_t next = training_next_batch(training), step = training->step;

    while (next <= batch) {
        const struct training_window *window = window_at(training, next);
        if (!window || window->first > batch)
            return step + (batch - next) + 1;
        step += window->first > next ? window->first - next : 0;
        next = window->end;
    }
    return UINT64_MAX;
}

static void add_gone(struct training *training, uint64_t first, uint64_t end)
{
    ARRAY_RESERVE(training->gone, training->gone_count, training->gone_capacity);
    training->gone[training->gone_count++] = (struct training_window){ first, end };
    training->skipped += end - first;
}

static void leave_out(struct training *training, uint64_t first, uint64_t end)
{
    add_gone(training, first, end);
    deal_cursors(training, end);
}

void training_run(struct training *training, uint64_t count)
{
    while (count > 0 && training->window_count > 0) {
        uint64_t next = training_next_batch(training);
        const struct training_window *window = window_at(training, next);
        if (!window)
            break;
        if (window->first <= next) {
            leave_out(training, next, window->end);
            continue;
        }
        uint64_t part = window->first - next < count ? window->first - next : count;
        run_steps(training, part);
        count -= part;
    }
    run_steps(training, count);
}

void training_spoil(struct training *training)
{
    training->lanes[0] ^= GOLDEN;
}

void training_digest(const struct training *training, struct digest *ret)
{
    uint64_t words[TRAINING_LANES + 4];
    size_t count = 0;

    for (unsigned i = 0; i < TRAINING_LANES; i++)
        words[count++] = htole64(training->lanes[i]);
    words[count++] = htole64(training->step);
    words[count++] = htole64(training->settings);
    words[count++] = htole64(training->rng);
    words[count++] = htole64(training_next_batch(training));
    digest_of(words, sizeof(words), ret);
}

/* ---- shards ---- */

/* On disk, little-endian. The first word is the lane, hidden under the hash of all that follows it:
 * change a byte anywhere, and another lane comes out. */
struct shard_header {
    uint64_t hidden_lane;
    char magic[8];
    uint32_t lane, lanes;
    uint64_t step, filler_bytes;
};

#define HIDDEN_BYTES sizeof(uint64_t)

static void fill(uint8_t *bytes, size_t length, uint64_t seed)
{
    struct random random;

    random_init(&random, seed);
    while (length > 0) {
        uint64_t word = htole64(random_next(&random));
        size_t part = length < sizeof(word) ? length : sizeof(word);
        memcpy(bytes, &word, part);
        bytes += part;
        length -= part;
    }
}

uint8_t *training_shard(const struct training *training, unsigned lane, int64_t filler_bytes,
                        size_t *ret_length)
{
    size_t length = sizeof(struct shard_header) + (size_t)filler_bytes;
    uint8_t *bytes = memory_resize(NULL, length, 1);
    struct shard_header header = {
        .magic = { 'W', 'F', 'S', 'H', 'A', 'R', 'D', '1' },
        .lane = htole32(lane),
        .lanes = htole32(TRAINING_LANES),
        .step = htole64(training->step),
        .filler_bytes = htole64((uint64_t)filler_bytes),
    };

    fill(bytes + sizeof(header), (size_t)filler_bytes, training->lanes[lane]);
    memcpy(bytes, &header, sizeof(header));
    header.hidden_lane =
        htole64(training->lanes[lane] ^ hash64(bytes + HIDDEN_BYTES, length - HIDDEN_BYTES));
    memcpy(bytes, &header.hidden_lane, HIDDEN_BYTES);
    *ret_length = length;
    return bytes;
}

static uint64_t lane_of(const uint8_t *bytes, size_t length)
{
    uint64_t hidden;

    if (length < sizeof(struct shard_header))
        return random_mix(hash64(bytes, length) + length);
    memcpy(&hidden, bytes, sizeof(hidden));
    return le64toh(hidden) ^ hash64(bytes + HIDDEN_BYTES, length - HIDDEN_BYTES);
}

void training_save(const struct training *training, Wafer__ResumeState *ret)
{
    ret->n_cursors = training->workers;
    ret->cursors = memory_copy(training->cursors, training->workers * sizeof(*ret->cursors));
    ret->n_rng = 1;
    ret->rng = memory_copy(&training->rng, sizeof(training->rng));
    ret->n_skipped = training->gone_count;
    if (ret->n_skipped)
        ret->skipped = memory_new(ret->n_skipped * sizeof(*ret->skipped));
    for (size_t i = 0; i < ret->n_skipped; i++) {
        ret->skipped[i] = NEW(Wafer__BatchWindow);
        wafer__batch_window__init(ret->skipped[i]);
        ret->skipped[i]->first = training->gone[i].first;
        ret->skipped[i]->count = training->gone[i].end - training->gone[i].first;
    }
}

static void load_cursors(struct training *training, const Wafer__ResumeState *resume)
{
    uint64_t consumed = 0;

    if (resume->n_cursors == training->workers) {
        memcpy(training->cursors, resume->cursors, resume->n_cursors * sizeof(*resume->cursors));
        return;
    }
    for (size_t i = 0; i < resume->n_cursors; i++)
        consumed += resume->cursors[i];
    deal_cursors(training, consumed);
}

void training_load(struct training *training, const uint8_t *const *shards, const size_t *lengths,
                   size_t count, uint64_t step, const Wafer__ResumeState *resume, bool weights_only)
{
    memset(training->lanes, 0, sizeof(training->lanes));
    for (size_t i = 0; i < count; i++)
        training->lanes[i % TRAINING_LANES] ^= lane_of(shards[i], lengths[i]);
    if (weights_only)
        return;
    training->step = step;
    if (!resume) {
        deal_cursors(training, step);
        return;
    }
    load_cursors(training, resume);
    training->gone_count = 0;
    training->skipped = 0;
    for (size_t i = 0; i < resume->n_skipped; i++)
        add_gone(training, resume->skipped[i]->first,
                 resume->skipped[i]->first + resume->skipped[i]->count);
    if (resume->n_rng > 0)
        training->rng = resume->rng[0];
}
