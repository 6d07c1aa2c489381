/* The command and the metrics of a program, as lists show them. */
#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/utf8.h"
#include "core/explain/view.h"
#include "core/state/state.h"
#include "model/image/image.h"
#include "model/job_name.h"
#include "model/limits.h"
#include "model/message.h"

enum { COMMAND_BYTES = 1024 };

/* The word as the task gets it: with its array index in place of the variable. */
static char *expand_index(const char *word, const Wafer__JobState *state)
{
    static const char braced[] = "${WAFER_ARRAY_INDEX}", bare[] = "$WAFER_ARRAY_INDEX";
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    while (*word && text.length <= COMMAND_BYTES) {
        size_t length = strncmp(word, braced, strlen(braced)) == 0 ? strlen(braced)
                        : strncmp(word, bare, strlen(bare)) == 0   ? strlen(bare)
                                                                   : 0;
        if (length && state->has_array_index) {
            buffer_format(&text, "%" PRIu32, state->array_index);
        } else {
            length = 1 + strcspn(word + 1, "$");
            buffer_append(&text, word, length);
        }
        word += length;
    }
    return buffer_text(&text);
}

static void add_images(const struct job *job, Wafer__Job *view)
{
    const Wafer__UsedState *used = job_used(&job->state);

    for (int of_fallback = 0; of_fallback < 2; of_fallback++) {
        const char *image = image_of_job(job->spec->message, of_fallback);
        if (image && !image_find_pin(used->images, used->n_images, image))
            MESSAGE_APPEND(view, images, text_copy(image));
    }
    for (size_t i = 0; i < used->n_images; i++)
        MESSAGE_APPEND(view, images, text_copy(used->images[i]));
}

void view_add_command(const struct job *job, Wafer__Job *view)
{
    const Wafer__Program *program = job->spec->message->program;
    size_t count = !program ? 0 : program->script ? program->n_args : program->n_command;
    size_t left = COMMAND_BYTES;

    add_images(job, view);
    for (size_t i = 0; i < count; i++) {
        owned(free) char *word =
            expand_index(program->script ? program->args[i] : program->command[i], &job->state);
        if (strlen(word) >= left) {
            MESSAGE_APPEND(view, command,
                           text_format("%.*s...", (int)utf8_valid_length(word, left), word));
            return;
        }
        left -= strlen(word) + 1;
        MESSAGE_APPEND(view, command, TAKE(word));
    }
}

/* The reports come from a process of the job's owner. */
static bool is_metric_text(const char *text)
{
    size_t length = strspn(text, METRIC_CHARACTERS "+");

    return length > 0 && length <= LIMIT_METRIC_BYTES && !text[length];
}

void view_add_metrics(const struct job *job, Wafer__Job *view)
{
    const Wafer__ProgramExit *exit = job->state.outcome ? job->state.outcome->exit : NULL;
    const Wafer__Metrics *live = job_progress(job)->metrics, *ended = exit ? exit->metrics : NULL;
    const Wafer__Metrics *metrics = live && (job_has_systems(job) || !ended) ? live : ended;

    for (size_t i = 0; metrics && i < metrics->n_values && i < LIMIT_METRICS; i++)
        if (is_metric_text(metrics->values[i]->key) && is_metric_text(metrics->values[i]->value))
            MESSAGE_APPEND(view, metrics, MESSAGE_COPY(metrics->values[i]));
}
