#include "model/job/capability.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "config.h"
#include "model/data/confinement.h"
#include "model/image/image.h"
#include "model/job/job.h"
#include "model/message.h"

/* Release 0.2.0 had these. Release 0.1.0 had none. */
#define CAPABILITIES_0_2_0                                                                         \
    (CAPABILITY_BIT(CAPABILITY_PROGRAMS) | CAPABILITY_BIT(CAPABILITY_ENCRYPTION) |                 \
     CAPABILITY_BIT(CAPABILITY_MODEL_SHAPES))

static bool is_program(const struct capability_job *job)
{
    return job->spec->program;
}

/* Even on a site without a master key: one may be created while the job runs. */
static bool is_confidential(const struct capability_job *job)
{
    return job->level >= WAFER__LABEL__LEVEL__confidential;
}

/* An agent that ignored these keys would simulate a different model. */
static bool has_model_shape(const struct capability_job *job)
{
    const Wafer__Workload *workload = job->spec->workload;

    if (!workload)
        return false;
    const Wafer__ModelSpec *model = workload->model;
    return workload->has_loss_scaling || workload->has_fused_attention || workload->parallel ||
           model->has_architecture || model->has_kv_heads || model->has_head_size ||
           model->has_window || model->latent || model->has_ffn || model->has_gated ||
           model->experts || model->has_tied || model->has_embedding_size || model->has_positions ||
           model->has_bias;
}

static bool has_training_method(const struct capability_job *job)
{
    const Wafer__Workload *workload = job->spec->workload;

    if (!workload)
        return false;
    const Wafer__ModelSpec *model = workload->model;
    return workload->lora || workload->precision == WAFER__WORKLOAD__PRECISION__fp8 ||
           (workload->parallel && (workload->parallel->context || workload->parallel->expert)) ||
           (job->spec->systems && workload->batch < job->spec->systems->count) ||
           model->has_window_layers || model->attention_gate || model->linear || model->sparse;
}

static bool has_named_metric(const struct capability_job *job)
{
    return job_named_metric(job->spec);
}

/* The hosts of one job must all use the same format. */
static bool uses_pieces(const struct capability_job *job)
{
    return (job->spec->checkpoint && job->spec->checkpoint->output_dir) ||
           (job->spec->program && job->spec->systems && job->spec->systems->count > 1) ||
           (job->resume && job->resume->pieces);
}

static bool has_plain_environment(const struct capability_job *job)
{
    const Wafer__Program *program = job->spec->program;

    return program && (program->env_file || program->launch == WAFER__PROGRAM__LAUNCH__plain);
}

static bool is_replica(const struct capability_job *job)
{
    return job->is_replica;
}

static bool has_tasks(const struct capability_job *job)
{
    const Wafer__Program *program = job->spec->program;

    return program &&
           (program->batch || program->n_args || program->interactive || program->snapshot);
}

static bool requests_resources(const struct capability_job *job)
{
    const Wafer__Program *program = job->spec->program;

    return program && (program->memory || program->cpus_per_task);
}

static bool has_gpu_fraction(const struct capability_job *job)
{
    return job->spec->program && job->spec->program->gpu_fraction;
}

static bool has_code_files(const struct capability_job *job)
{
    return job->spec->code && job->spec->code->n_files;
}

static bool is_confined(const struct capability_job *job)
{
    return job->confinement;
}

static bool needs_filter(const struct capability_job *job)
{
    return confinement_needs_filter(job->confinement, job->may_span_hosts);
}

/* For a capability whose absence is only reported. */
static bool never(const struct capability_job *job)
{
    return false;
}

static bool continues(const struct capability_job *job)
{
    return job->spec->program &&
           job->spec->program->on_lost_contact == WAFER__PROGRAM__LOST_CONTACT__continue;
}

static bool names_saves(const struct capability_job *job)
{
    return job->spec->checkpoint && job->spec->checkpoint->n_saves;
}

static bool has_max_interval(const struct capability_job *job)
{
    return job->spec->checkpoint && job->spec->checkpoint->max_interval;
}

/* The client's connection reaches such a script on the channel that also carries signals. */
static bool is_interactive_script(const struct capability_job *job)
{
    return job->spec->program && job->spec->program->batch && job->spec->program->interactive;
}

static bool needs_workdir(const struct capability_job *job)
{
    return job->spec->program && job->spec->program->workdir && !job->spec->program->snapshot;
}

/* An agent that ignored the key would give the script no input. */
static bool has_batch_input(const struct capability_job *job)
{
    return job->spec->program && job->spec->program->batch && job->spec->program->batch->input;
}

static bool needs_in_place(const struct capability_job *job)
{
    return job->needs_in_place;
}

static bool has_chosen_saves(const struct capability_job *job)
{
    return job->has_chosen_saves;
}

static bool has_framework(const struct capability_job *job)
{
    const Wafer__FallbackSpec *fallback = job->spec->fallback;
    const Wafer__FallbackProgram *other = fallback ? fallback->program : NULL;

    if (other && (other->framework_rules || other->has_launch))
        return true;
    return job->spec->program &&
           (job->spec->program->framework_rules || (fallback && fallback->carries));
}

static bool needs_initial(const struct capability_job *job)
{
    return job->needs_initial;
}

static bool has_snapshot_paths(const struct capability_job *job)
{
    const Wafer__CodeSnapshot *snapshot = job->spec->program ? job->spec->program->snapshot : NULL;

    return snapshot && (snapshot->n_links || snapshot->n_python_path || snapshot->n_modules);
}

/* An older agent would not check where these paths lead. */
static bool needs_path_checks(const struct capability_job *job)
{
    const Wafer__CodeSnapshot *snapshot = job->spec->program ? job->spec->program->snapshot : NULL;
    bool has_output_dir = job->spec->checkpoint && job->spec->checkpoint->output_dir;

    return snapshot && (snapshot->n_link_targets ||
                        (has_output_dir && (is_confidential(job) || is_confined(job))));
}

static bool serves_without_network(const struct capability_job *job)
{
    return job->is_replica && confinement_has_own_network(job->confinement, job->may_span_hosts);
}

/* An older srun refuses --container-image, but would ignore its variable and run on the host. */
static bool has_image(const struct capability_job *job)
{
    const Wafer__Program *program = job->spec->program;
    const char *script = program && program->batch && program->script ? program->script : "";

    return image_is_named(job->spec) || strstr(script, "--container-image") ||
           strstr(script, "PYXIS_CONTAINER_IMAGE");
}

/* No command, or one that begins with an option, can only be meant for the image's ENTRYPOINT. */
static bool needs_entrypoint(const struct capability_job *job)
{
    const Wafer__Program *program = job->spec->program;

    return image_of_job(job->spec, false) && !program->script &&
           (!program->n_command || *program->command[0] == '-');
}

/* An older agent cannot read a loop's save of format 2, so the loop would start from zero. */
static bool has_loop_saves_2(const struct capability_job *job)
{
    return job->resume && job->resume->loop_saves_2;
}

static bool waits_for_background(const struct capability_job *job)
{
    return job->spec->program && job->spec->program->has_wait_background;
}

static bool stops_for_idle_gpus(const struct capability_job *job)
{
    return job->spec->stop && job->spec->stop->idle_gpus;
}

static const struct {
    const char *name;
    bool (*is_needed)(const struct capability_job *job);
} capabilities[CAPABILITY_COUNT] = {
    [CAPABILITY_PROGRAMS] = { "programs", is_program },
    [CAPABILITY_ENCRYPTION] = { "encryption", is_confidential },
    [CAPABILITY_MODEL_SHAPES] = { "model-shapes", has_model_shape },
    [CAPABILITY_TRAINING_METHODS] = { "training-methods", has_training_method },
    [CAPABILITY_NAMED_METRIC] = { "named-metric", has_named_metric },
    [CAPABILITY_CHECKPOINT_PIECES] = { "checkpoint-pieces", uses_pieces },
    [CAPABILITY_PLAIN_ENVIRONMENT] = { "plain-environment", has_plain_environment },
    [CAPABILITY_TASKS] = { "tasks", has_tasks },
    [CAPABILITY_SERVING] = { "serving", is_replica },
    [CAPABILITY_CONTINUE] = { "continue", continues },
    [CAPABILITY_RESOURCE_REQUESTS] = { "resource-requests", requests_resources },
    [CAPABILITY_CODE_FILES] = { "code-files", has_code_files },
    [CAPABILITY_CONFINEMENT] = { "confinement", is_confined },
    [CAPABILITY_NETWORK_FILTER] = { "network-filter", needs_filter },
    [CAPABILITY_SAVES] = { "saves", names_saves },
    [CAPABILITY_SIGNALS] = { "signals", is_interactive_script },
    [CAPABILITY_GPU_FRACTIONS] = { "gpu-fractions", has_gpu_fraction },
    [CAPABILITY_SAME_PATHS] = { "same-paths", needs_workdir },
    [CAPABILITY_BATCH_INPUT] = { "batch-input", has_batch_input },
    [CAPABILITY_IN_PLACE] = { "in-place", needs_in_place },
    [CAPABILITY_FRAMEWORKS] = { "frameworks", has_framework },
    [CAPABILITY_BASE_MODEL] = { "base-model", needs_initial },
    [CAPABILITY_SNAPSHOT_PATHS] = { "snapshot-paths", has_snapshot_paths },
    [CAPABILITY_CONFINED_SERVING] = { "confined-serving", serves_without_network },
    [CAPABILITY_IMAGES] = { "images", has_image },
    [CAPABILITY_PATH_CHECKS] = { "path-checks", needs_path_checks },
    [CAPABILITY_ADAPTERS] = { "adapters", never },
    [CAPABILITY_LOOPS] = { "loops", has_max_interval },
    [CAPABILITY_ENTRYPOINTS] = { "entrypoints", needs_entrypoint },
    [CAPABILITY_LOOP_SAVES_2] = { "loop-saves-2", has_loop_saves_2 },
    [CAPABILITY_WAIT_BACKGROUND] = { "wait-background", waits_for_background },
    [CAPABILITY_IDLE_GPUS] = { "idle-gpus", stops_for_idle_gpus },
    [CAPABILITY_CHOSEN_SAVES] = { "chosen-saves", has_chosen_saves },
    [CAPABILITY_JOB_LIMITS] = { "job-limits", never },
    [CAPABILITY_OWNER_EXCLUSION] = { "owner-exclusion", never },
};

const char *capability_name(enum capability capability)
{
    return capabilities[capability].name;
}

uint64_t capabilities_needed(const struct capability_job *job, uint64_t among)
{
    uint64_t needed = 0;

    for (int i = 0; i < CAPABILITY_COUNT; i++)
        if (among & CAPABILITY_BIT(i) && capabilities[i].is_needed(job))
            needed |= CAPABILITY_BIT(i);
    return needed;
}

char *capabilities_text(uint64_t set)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (int i = 0; i < CAPABILITY_COUNT; i++)
        if (set & CAPABILITY_BIT(i))
            buffer_format(&text, "%s%s", text.length ? ", " : "", capabilities[i].name);
    return buffer_text(&text);
}

static Wafer__Capabilities *announcement(uint64_t set, const char *version)
{
    Wafer__Capabilities *announced = NEW(Wafer__Capabilities);

    wafer__capabilities__init(announced);
    announced->version = text_copy(version);
    for (int i = 0; i < CAPABILITY_COUNT; i++)
        if (set & CAPABILITY_BIT(i))
            MESSAGE_APPEND(announced, names, text_copy(capabilities[i].name));
    return announced;
}

Wafer__Capabilities *capabilities_announce(uint64_t unsupported)
{
    return announcement(~unsupported, PACKAGE_VERSION);
}

Wafer__Capabilities *capabilities_of_protocol(uint32_t minor)
{
    return minor >= 2 ? announcement(CAPABILITIES_0_2_0, "0.2.0") : announcement(0, "0.1.0");
}

uint64_t capabilities_missing(const Wafer__Capabilities *announced)
{
    uint64_t missing = announced ? CAPABILITIES_ALL & ~CAPABILITY_BIT(CAPABILITY_SAME_PATHS) : 0;

    for (size_t at = 0; announced && at < announced->n_names; at++)
        for (int i = 0; i < CAPABILITY_COUNT; i++)
            if (strcmp(announced->names[at], capabilities[i].name) == 0)
                missing &= ~CAPABILITY_BIT(i);
    for (size_t at = 0; announced && at < announced->n_names; at++)
        if (strcmp(announced->names[at], LACKS_SAME_PATHS) == 0)
            missing |= CAPABILITY_BIT(CAPABILITY_SAME_PATHS);
    return missing;
}
