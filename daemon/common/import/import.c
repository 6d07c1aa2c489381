#include "import/import.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "base/utf8.h"
#include "import/draft.h"
#include "model/job/job.h"
#include "model/job/transformer.h"
#include "model/limits.h"
#include "model/message.h"

enum { TOKENS_PER_PARAMETER = 20 }; /* compute-optimal, arXiv 2203.15556 */

const char *import_format_name(enum import_format format)
{
    static const char *const names[] = { [IMPORT_JOB_FILE] = "job file",
                                         [IMPORT_HUGGING_FACE] = "Hugging Face config",
                                         [IMPORT_MODELZOO] = "ModelZoo file",
                                         [IMPORT_SBATCH] = "sbatch script" };

    return names[format];
}

void import_notes_done(struct import_notes *notes)
{
    while (notes->n_assumed)
        free(notes->assumed[--notes->n_assumed]);
    while (notes->n_skipped)
        free(notes->skipped[--notes->n_skipped]);
    while (notes->n_ignored)
        free(notes->ignored[--notes->n_ignored]);
    free(TAKE(notes->ignored));
    free(TAKE(notes->assumed));
    free(TAKE(notes->skipped));
    strings_done(&notes->sbatch.options);
    strings_done(&notes->sbatch.passed);
    strings_done(&notes->sbatch.own_notes);
    free(notes->sbatch.refusal);
    free(notes->sbatch.nodelist);
    free(notes->sbatch.exclude);
    free(notes->sbatch.constraint);
    free(notes->sbatch.gpu_type);
    free(notes->sbatch.partitions);
}

/* `root` is NULL if the text is not YAML. */
static enum import_format detect(struct draft *draft, const struct node *root, const char *text)
{
    if (draft->notes->sbatch.is_command)
        return IMPORT_SBATCH;
    if (draft_find(draft, root, "apiVersion kind workload program"))
        return IMPORT_JOB_FILE;
    if (pattern_in(text, "#!* #SBATCH*") || strstr(text, "\n#SBATCH"))
        return IMPORT_SBATCH;
    if (draft_find(draft, root, "trainer runconfig train_input model.filter_size"))
        return IMPORT_MODELZOO;
    if (draft_find(draft, root,
                   "model_type architectures transformers_version hidden_size n_embd d_model"))
        return IMPORT_HUGGING_FACE;
    return IMPORT_JOB_FILE;
}

/* "llama/config.json" is named after its directory. */
static void name_after(struct draft *draft, const char *path)
{
    owned(free) char *copy = text_copy(path);
    char *slash = strrchr(copy, '/'), *name = slash ? slash + 1 : copy, *dot = strrchr(name, '.');

    if (dot)
        *dot = '\0';
    if (pattern_in(name, "config adapter_config")) {
        if (!slash)
            return;
        *slash = '\0';
        slash = strrchr(copy, '/');
        name = slash ? slash + 1 : copy;
    }
    draft_set_name(draft, "name", name);
}

static bool is_set(const struct draft *draft, const char *key)
{
    for (size_t i = 0; i < draft->n_sets; i++)
        if (strncmp(draft->sets[i], key, strlen(key)) == 0)
            return true;
    return draft_is_overridden(draft, key);
}

/* `more` has further keys for the job, in YAML. */
static int build(const struct draft *draft, const char *more, Wafer__JobSpec **ret)
{
    owned(free) char *base = text_format("{apiVersion: wafer/v1, kind: Job, name: job, %s}", more);
    size_t count = 0;

    while (draft->overrides && draft->overrides[count])
        count++;
    owned(free) const char **sets = memory_new((draft->n_sets + count + 1) * sizeof(*sets));
    for (size_t i = 0; i < draft->n_sets + count; i++)
        sets[i] = i < draft->n_sets ? draft->sets[i] : draft->overrides[i - draft->n_sets];
    int r = job_spec_read(base, strlen(base), sets, ret, draft->errors);
    for (size_t i = 0; i < draft->errors->count; i++) /* places in `base` would mislead */
        draft->errors->items[i].line = draft->errors->items[i].column = 0;
    return r;
}

/* These defaults depend on the model's size, so the job is first built with placeholders. */
static void assume_training(struct draft *draft)
{
    bool has_length = is_set(draft, "workload.steps") || is_set(draft, "workload.tokens");
    owned(free) char *placeholders =
        text_format("workload: {batch: %d, %s}", LIMIT_SYSTEMS, has_length ? "" : "steps: 1");
    Wafer__JobSpec *spec = NULL;
    struct transformer model;

    if (build(draft, placeholders, &spec) < 0)
        return;
    transformer_read(spec->workload->model, &model);
    bool is_tuning = spec->workload->lora;
    bool is_quantized = is_tuning && spec->workload->lora->has_base_bits;
    bool is_large = !is_tuning && model.active_parameters >= 3e9;
    double batch = fmax(ceil((is_large ? 1 << 22 : 1 << 19) / model.seq),
                        spec->systems ? spec->systems->count : 1);
    wafer__job_spec__free_unpacked(spec, NULL);
    if (!is_set(draft, "workload.batch"))
        draft_assume(draft, "workload.batch",
                     is_large ? "about 4M tokens per step" : "about 0.5M tokens per step", "%.0f",
                     batch);
    if (is_tuning && !is_quantized)
        MESSAGE_APPEND(draft->notes, assumed,
                       text_copy("workload.lora.base_bits=16 (4 for QLoRA)"));
    if (!has_length && is_tuning)
        draft_assume(draft, "workload.tokens", "fine-tuning", "100M");
    else if (!has_length)
        draft_assume(draft, "workload.tokens", "pre-training, 20 per active parameter", "%.0fM",
                     ceil(TOKENS_PER_PARAMETER * model.active_parameters / 1e6));
    if (!is_set(draft, "workload.precision"))
        draft_assume(draft, "workload.precision", "each platform's own 16-bit format", "cb16");
    if (!is_set(draft, "workload.optimizer"))
        draft_assume(draft, "workload.optimizer", "16 bytes of state per parameter", "adamw");
}

static void read_script(struct draft *draft, const char *text, size_t length, const char *path)
{
    size_t valid = utf8_valid_length(text, strlen(text)), line = 1;

    for (size_t i = 0; i < valid; i++)
        line += text[i] == '\n';
    if (valid != length)
        draft_refuse(draft, NULL,
                     "line %zu: the sbatch script is not UTF-8 text; convert it, as with "
                     "'iconv -f latin1 -t utf8'",
                     line);
    else
        sbatch_read(draft, text, path);
}

int import_read(const char *text, size_t length, const char *path, const char *const *sets,
                Wafer__JobSpec **ret, struct import_notes *notes, struct bind_errors *errors)
{
    struct draft draft = { .overrides = sets, .notes = notes, .errors = errors };
    size_t bom = length >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    owned(free) char *terminated = text_copy_length(text + bom, length - bom);
    owned(node_free) struct node *root = NULL;

    tree_parse(text, length, LIMIT_JOB_FILE_BYTES, &root, errors);
    notes->format = detect(&draft, root, terminated);
    if (notes->format == IMPORT_JOB_FILE || notes->format == IMPORT_SBATCH) {
        bind_errors_done(errors);
        *errors = (struct bind_errors){ .count = 0 };
    }
    draft_set_name(&draft, "name", draft_text(&draft, root, "model_type"));
    name_after(&draft, path);
    switch (notes->format) {
    case IMPORT_JOB_FILE: draft_done(&draft); return job_spec_read(text, length, sets, ret, errors);
    case IMPORT_HUGGING_FACE: hugging_face_read(&draft, root); break;
    case IMPORT_MODELZOO: modelzoo_read(&draft, root); break;
    case IMPORT_SBATCH: read_script(&draft, terminated, length - bom, path); break;
    }
    if (!errors->count && notes->format != IMPORT_SBATCH)
        assume_training(&draft);
    int r = errors->count ? -EINVAL : build(&draft, "", ret);
    draft_done(&draft);
    return r;
}
