/* charlm — a character-level language model in plain C, and an example of a resumable program.
 *
 *     cc -O2 -o charlm charlm.c -lm
 *     wafer run --checkpoint-format file -- ./charlm TEXT [STEPS [SAVE_EVERY [PAUSE_MS]]]
 *
 * The model embeds the last CONTEXT bytes, passes them through one tanh layer and predicts the next
 * byte. It is trained with Adam. PAUSE_MS slows each step down, for demonstrations.
 *
 * Four things make it work well under Waferd, and all are optional:
 *   - it saves into WAFER_CKPT_DIR, and loads WAFER_RESUME_FROM if that is set;
 *   - it prints a status line with its step and loss;
 *   - it saves and exits on SIGTERM;
 *   - each batch depends only on the step, so a resumed run ends with the same weights.
 */
#include <errno.h>
#include <limits.h>
#include <math.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { SYMBOLS = 128, CONTEXT = 6, EMBEDDING = 8, INPUTS = CONTEXT * EMBEDDING, HIDDEN = 64 };
enum { BATCH = 16, REPORT_EVERY = 50, TEXT_BYTES = 16 << 20, SAMPLE_BYTES = 70 };

struct layers {
    float embedding[SYMBOLS][EMBEDDING];
    float hidden[HIDDEN][INPUTS + 1]; /* the last column is the bias */
    float output[SYMBOLS][HIDDEN + 1];
};

enum { PARAMETERS = sizeof(struct layers) / sizeof(float) };

union parameters {
    struct layers layers;
    float all[PARAMETERS];
};

/* A checkpoint is this struct, so it is portable only between machines of one byte order. */
struct state {
    uint64_t step;
    union parameters weights, mean, variance;
};

struct activations {
    float input[INPUTS + 1], hidden[HIDDEN + 1], probability[SYMBOLS];
};

static volatile sig_atomic_t stop_requested;

static _Noreturn void fail(const char *subject, const char *reason)
{
    fprintf(stderr, "charlm: %s: %s\n", subject, reason);
    exit(EXIT_FAILURE);
}

/* The n-th random number: the output function of SplitMix64. */
static uint64_t random_at(uint64_t n)
{
    n *= 0x9e3779b97f4a7c15;
    n = (n ^ n >> 30) * 0xbf58476d1ce4e5b9;
    n = (n ^ n >> 27) * 0x94d049bb133111eb;
    return n ^ n >> 31;
}

static float uniform_at(uint64_t n)
{
    return (float)(random_at(n) >> 40) / (1 << 24);
}

/* ---- the model ---- */

static float dot(const float *a, const float *b, int length)
{
    float sum = 0;

    for (int i = 0; i < length; i++)
        sum += a[i] * b[i];
    return sum;
}

static void add_scaled(float *to, float factor, const float *from, int length)
{
    for (int i = 0; i < length; i++)
        to[i] += factor * from[i];
}

static void forward(const struct layers *weights, const uint8_t *context, struct activations *out)
{
    float highest = -INFINITY, sum = 0;

    for (int i = 0; i < INPUTS; i++)
        out->input[i] = weights->embedding[context[i / EMBEDDING]][i % EMBEDDING];
    out->input[INPUTS] = out->hidden[HIDDEN] = 1;
    for (int i = 0; i < HIDDEN; i++)
        out->hidden[i] = tanhf(dot(weights->hidden[i], out->input, INPUTS + 1));
    for (int i = 0; i < SYMBOLS; i++) {
        out->probability[i] = dot(weights->output[i], out->hidden, HIDDEN + 1);
        highest = fmaxf(highest, out->probability[i]);
    }
    for (int i = 0; i < SYMBOLS; i++)
        sum += out->probability[i] = expf(out->probability[i] - highest);
    for (int i = 0; i < SYMBOLS; i++)
        out->probability[i] /= sum;
}

/* Add the gradient of the cross-entropy for the byte after `context`. */
static void backward(const struct layers *weights, const uint8_t *context,
                     const struct activations *seen, struct layers *gradient)
{
    float hidden[HIDDEN] = { 0 }, input[INPUTS] = { 0 };

    for (int i = 0; i < SYMBOLS; i++) {
        float error = (seen->probability[i] - (float)(i == context[CONTEXT])) / BATCH;
        add_scaled(gradient->output[i], error, seen->hidden, HIDDEN + 1);
        add_scaled(hidden, error, weights->output[i], HIDDEN);
    }
    for (int i = 0; i < HIDDEN; i++) {
        float error = hidden[i] * (1 - seen->hidden[i] * seen->hidden[i]);
        add_scaled(gradient->hidden[i], error, seen->input, INPUTS + 1);
        add_scaled(input, error, weights->hidden[i], INPUTS);
    }
    for (int i = 0; i < INPUTS; i++)
        gradient->embedding[context[i / EMBEDDING]][i % EMBEDDING] += input[i];
}

static void adam(struct state *state, const union parameters *gradient)
{
    const float beta1 = 0.9F, beta2 = 0.999F, step = (float)state->step;
    const float rate = 0.005F * sqrtf(1 - powf(beta2, step)) / (1 - powf(beta1, step));

    for (int i = 0; i < PARAMETERS; i++) {
        float g = gradient->all[i], *mean = &state->mean.all[i],
              *variance = &state->variance.all[i];
        *mean = beta1 * *mean + (1 - beta1) * g;
        *variance = beta2 * *variance + (1 - beta2) * g * g;
        state->weights.all[i] -= rate * *mean / (sqrtf(*variance) + 1e-8F);
    }
}

/* Returns the batch's mean loss. */
static float train_step(struct state *state, const uint8_t *text, size_t length)
{
    union parameters gradient = { .all = { 0 } };
    struct activations seen;
    float loss = 0;

    state->step++;
    for (uint64_t i = 0; i < BATCH; i++) {
        const uint8_t *context = text + random_at(state->step * BATCH + i) % (length - CONTEXT);
        forward(&state->weights.layers, context, &seen);
        backward(&state->weights.layers, context, &seen, &gradient.layers);
        loss -= logf(seen.probability[context[CONTEXT]]) / BATCH;
    }
    adam(state, &gradient);
    return loss;
}

static void print_sample(const struct layers *weights, const uint8_t *prompt)
{
    uint8_t sample[SAMPLE_BYTES + 1] = { 0 };
    struct activations seen;

    memcpy(sample, prompt, CONTEXT);
    for (size_t i = CONTEXT; i < SAMPLE_BYTES; i++) {
        float left = uniform_at(i);
        forward(weights, sample + i - CONTEXT, &seen);
        for (sample[i] = ' '; sample[i] < '~' && left > seen.probability[sample[i]]; sample[i]++)
            left -= seen.probability[sample[i]];
    }
    printf("sample: %s\n", (char *)sample);
}

/* ---- files ---- */

/* Keeps printable ASCII. Any run of other bytes becomes one space. */
static size_t read_text(const char *path, uint8_t *text)
{
    FILE *file = fopen(path, "rb");
    size_t length = 0;

    if (!file)
        fail(path, strerror(errno));
    for (int byte; length < TEXT_BYTES && (byte = getc(file)) != EOF;) {
        if (byte > ' ' && byte <= '~')
            text[length++] = (uint8_t)byte;
        else if (length > 0 && text[length - 1] != ' ')
            text[length++] = ' ';
    }
    fclose(file);
    if (length <= CONTEXT)
        fail(path, "too little text");
    return length;
}

/* The file gets its name only when it is complete. */
static void write_file(const char *name, const void *bytes, size_t length)
{
    const char *directory = getenv("WAFER_CKPT_DIR");
    char path[PATH_MAX], temporary[PATH_MAX];

    snprintf(path, sizeof(path), "%s/%s", directory ? directory : ".", name);
    snprintf(temporary, sizeof(temporary), "%s/%s.tmp", directory ? directory : ".", name);
    FILE *file = fopen(temporary, "wb");
    if (!file || fwrite(bytes, length, 1, file) != 1 || fclose(file) != 0 ||
        rename(temporary, path) != 0)
        fail(path, strerror(errno));
}

static void save(const struct state *state)
{
    char name[64];

    snprintf(name, sizeof(name), "step-%llu.ckpt", (unsigned long long)state->step);
    write_file(name, state, sizeof(*state));
}

static void load_or_initialise(struct state *state)
{
    const char *path = getenv("WAFER_RESUME_FROM");

    if (!path) {
        for (uint64_t i = 0; i < PARAMETERS; i++)
            state->weights.all[i] = 0.2F * uniform_at(~i) - 0.1F;
        return;
    }
    FILE *file = fopen(path, "rb");
    if (!file || fread(state, sizeof(*state), 1, file) != 1)
        fail(path, file ? "not a checkpoint of this model" : strerror(errno));
    fclose(file);
    printf("resumed at step %llu\n", (unsigned long long)state->step);
}

/* ---- the training loop ---- */

static unsigned long argument(int argc, char **argv, int index, unsigned long otherwise)
{
    if (index >= argc)
        return otherwise;
    if (!*argv[index] || argv[index][strspn(argv[index], "0123456789")])
        fail(argv[index], "not a number");
    return strtoul(argv[index], NULL, 10);
}

static void on_sigterm(int number)
{
    stop_requested = number;
}

int main(int argc, char **argv)
{
    static uint8_t text[TEXT_BYTES];
    static struct state state;
    unsigned long steps = argument(argc, argv, 2, 3000), save_every = argument(argc, argv, 3, 250);
    long pause_ms = (long)argument(argc, argv, 4, 0);
    float loss_sum = 0, loss_count = 0;

    if (argc < 2 || argc > 5)
        fail("usage", "charlm TEXT [STEPS [SAVE_EVERY [PAUSE_MS]]]");
    size_t length = read_text(argv[1], text);
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGTERM, on_sigterm);
    load_or_initialise(&state);

    while (state.step < steps) {
        loss_sum += train_step(&state, text, length);
        loss_count++;
        if (state.step % REPORT_EVERY == 0 || state.step == steps) {
            printf("wafer: step=%llu total=%lu loss=%.4f\n", (unsigned long long)state.step, steps,
                   loss_sum / loss_count);
            loss_sum = loss_count = 0;
        }
        int stops = stop_requested;
        if (stops || (save_every && state.step % save_every == 0))
            save(&state);
        if (stops)
            return EXIT_SUCCESS;
        if (pause_ms)
            nanosleep(&(struct timespec){ pause_ms / 1000, pause_ms % 1000 * 1000000 }, NULL);
    }
    write_file("model.weights", &state.weights, sizeof(state.weights));
    print_sample(&state.weights.layers, text);
    return EXIT_SUCCESS;
}
