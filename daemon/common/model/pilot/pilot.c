#include "model/pilot/pilot.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/message.h"
#include "model/trainer/adapt.h"

const char *pilot_kind_name(Wafer__PilotRun__Kind kind)
{
    static const char *const names[] = { "candidate", "baseline", "crash-drill", "fallback-drill" };

    return (size_t)kind < ELEMENTS(names) ? names[kind] : "unknown";
}

const char *pilot_state_name(Wafer__Pilot__State state)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value(&wafer__pilot__state__descriptor, (int)state);

    return value ? value->name : "UNKNOWN";
}

const char *pilot_metric_name(const Wafer__PilotQuality *quality)
{
    if (quality->name)
        return quality->name;
    return quality->metric == WAFER__PILOT_QUALITY__METRIC__loss ? "loss" : "eval_loss";
}

int pilot_quality_sign(const Wafer__PilotQuality *quality)
{
    return quality->direction == WAFER__QUALITY_SPEC__DIRECTION__above ? -1 : 1;
}

bool pilot_target_is_met(const Wafer__PilotQuality *quality, double value)
{
    return pilot_quality_sign(quality) * (value - (double)quality->target->micro / 1e6) <= 0;
}

const Wafer__PilotArm *pilot_arm(const Wafer__PilotSpec *spec, Wafer__PilotRun__Kind arm)
{
    return arm == RUN_KIND(candidate) ? spec->candidate : spec->baseline;
}

const Wafer__Baseline *pilot_imported(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    return arm == RUN_KIND(candidate) ? pilot->imported_candidate : pilot->imported;
}

const Wafer__ServeBench__Round *pilot_benchmark(const Wafer__Pilot *pilot,
                                                Wafer__PilotRun__Kind arm)
{
    return arm == RUN_KIND(candidate) ? pilot->candidate_serving : pilot->baseline_serving;
}

/* An older benchmark has no length, but its throughput gives an estimate. A benchmark that
 * missed its limits even so keeps that result. */
bool pilot_benchmark_is_short(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    const Wafer__ServeBench__Round *round = pilot_benchmark(pilot, arm);
    const Wafer__PilotServing *serving = pilot->spec->serving;

    if (!round || round->has_short_answers || !round->latency_ms || !serving)
        return round && round->short_answers;
    if (round->within_limits * 100 < round->requests * 99)
        return false;
    const char *out = serving->tokens ? strpbrk(serving->tokens, "/,:") : "/128";
    double elapsed_s = (serving->duration ? (double)serving->duration->us / 1e6 : 30) +
                       round->latency_ms->p99 / 1000;
    double requested = out ? strtod(out + 1, NULL) * (double)(round->requests - round->failed) : 0;
    return round->tokens_per_s * elapsed_s < requested / 2;
}

bool pilot_benchmark_counts(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind arm)
{
    bool is_untested =
        arm == RUN_KIND(candidate) ? pilot->serving_untested : pilot->baseline_serving_untested;
    const Wafer__ServeBench__Round *round = pilot_benchmark(pilot, arm);

    return round && !round->rate_limited && !is_untested && !pilot_benchmark_is_short(pilot, arm);
}

/* The schema requires `quality` and `thresholds` in every pilot, so their absence is all zeros. */
bool pilot_trains(const Wafer__PilotSpec *spec)
{
    return !spec->serving || spec->quality->margin->micro || spec->quality->target->micro ||
           spec->thresholds->time_ratio->micro || spec->thresholds->cost_ratio->micro ||
           spec->thresholds->error_rate->micro;
}

bool pilot_runs_jobs(const Wafer__PilotSpec *spec)
{
    return pilot_trains(spec) && (!spec->candidate->platform || !spec->baseline->platform);
}

bool pilot_submits(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind kind)
{
    bool has_baseline_pool = !pilot->spec->baseline->platform;

    if (!pilot_trains(pilot->spec))
        return false;
    if (kind == RUN_KIND(baseline))
        return has_baseline_pool && !pilot->imported;
    if (kind == RUN_KIND(fallback_drill) && !has_baseline_pool)
        return false;
    return !pilot->spec->candidate->platform && !pilot->imported_candidate;
}

static uint32_t submitted_arms(const Wafer__Pilot *pilot)
{
    return pilot_submits(pilot, RUN_KIND(candidate)) + pilot_submits(pilot, RUN_KIND(baseline));
}

uint32_t pilot_job_count(const Wafer__Pilot *pilot)
{
    return pilot->spec->runs * submitted_arms(pilot) + pilot_submits(pilot, RUN_KIND(crash_drill)) +
           pilot_submits(pilot, RUN_KIND(fallback_drill));
}

uint32_t pilot_first_seed(const Wafer__PilotSpec *spec)
{
    return spec->has_first_seed ? spec->first_seed : 1;
}

Wafer__PilotRun pilot_run_at(const Wafer__Pilot *pilot, uint32_t index)
{
    Wafer__PilotRun run = WAFER__PILOT_RUN__INIT;
    uint32_t arms = submitted_arms(pilot), measured = pilot->spec->runs * arms;

    run.seed = pilot_first_seed(pilot->spec);
    if (index < measured) {
        bool is_baseline = index % arms || !pilot_submits(pilot, RUN_KIND(candidate));
        run.kind = is_baseline ? RUN_KIND(baseline) : RUN_KIND(candidate);
        run.seed += index / arms;
    } else {
        run.kind = index == measured ? RUN_KIND(crash_drill) : RUN_KIND(fallback_drill);
    }
    return run;
}

uint32_t pilot_arm_systems(const Wafer__PilotSpec *spec, const Wafer__PilotArm *arm)
{
    if (arm->has_systems)
        return arm->systems;
    return spec->job->systems ? spec->job->systems->count : 1;
}

static void put_pair(Wafer__KeyValue ***pairs, size_t *count, const char *key, const char *value)
{
    Wafer__KeyValue pair = WAFER__KEY_VALUE__INIT;
    size_t at = 0;

    while (at < *count && strcmp((*pairs)[at]->key, key) != 0)
        at++;
    if (at < *count)
        wafer__key_value__free_unpacked((*pairs)[at], NULL);
    else
        *pairs = memory_resize(*pairs, ++*count, sizeof(Wafer__KeyValue *));
    pair.key = (char *)key;
    pair.value = (char *)value;
    (*pairs)[at] = MESSAGE_COPY(&pair);
}

/* A baseline run starts in the fallback pool, so fallback.program becomes its program. */
static void use_fallback_program(Wafer__JobSpec *job, const Wafer__FallbackSpec *fallback)
{
    job->fallback = MESSAGE_COPY(fallback);
    Wafer__FallbackProgram *other = job->fallback->program;

    while (other->n_env > 0) { /* a stored job has each variable once */
        Wafer__KeyValue *pair = other->env[--other->n_env];
        put_pair(&job->program->env, &job->program->n_env, pair->key, pair->value);
        wafer__key_value__free_unpacked(pair, NULL);
    }
    job->program->has_ranks_per_system |= other->has_ranks_per_system;
    program_adapt(job, fallback->pool);
    wafer__fallback_spec__free_unpacked(TAKE(job->fallback), NULL);
}

/* A job without a target gets the pilot's, so that its model can be registered. A job's target
 * cannot be the training loss. `room` may hold the result. */
static Wafer__QualitySpec *job_quality(const Wafer__PilotSpec *spec, Wafer__QualitySpec *room)
{
    Wafer__QualitySpec *own = spec->job->quality;

    if ((own && own->target) || spec->quality->metric == WAFER__PILOT_QUALITY__METRIC__loss)
        return own;
    wafer__quality_spec__init(room);
    room->metric = (char *)pilot_metric_name(spec->quality);
    if (own)
        *room = *own;
    room->target = spec->quality->target;
    room->has_direction = spec->quality->has_direction;
    room->direction = spec->quality->direction;
    return room;
}

Wafer__JobSpec *pilot_job_new(const Wafer__PilotSpec *spec, Wafer__PilotRun__Kind kind,
                              uint64_t seed)
{
    const Wafer__PilotArm *arm = kind == RUN_KIND(baseline) ? spec->baseline : spec->candidate;
    owned(free) char *name =
        text_format("%.36s-%s-%" PRIu64, spec->name, pilot_kind_name(kind), seed);
    Wafer__JobSpec draft = *spec->job;
    Wafer__SystemsSpec systems = WAFER__SYSTEMS_SPEC__INIT;
    Wafer__FallbackSpec fallback = WAFER__FALLBACK_SPEC__INIT;
    Wafer__QualitySpec quality;

    if (draft.systems && arm == spec->candidate) /* names and MemoryX belong to one pool */
        systems = *draft.systems;
    systems.count = pilot_arm_systems(spec, arm);
    systems.min = pilot_arm_systems(spec, spec->baseline);
    systems.has_min = kind == RUN_KIND(fallback_drill) && systems.min < systems.count;
    if (draft.fallback)
        fallback = *draft.fallback;
    fallback.pool = spec->baseline->pool;
    fallback.systems = NULL; /* the baseline arm has the size */
    UNSET(&fallback, gpus);
    UNSET(&fallback, keep);

    draft.name = name;
    draft.queue = arm->pool;
    draft.systems = &systems;
    draft.fallback = kind == RUN_KIND(fallback_drill) ? &fallback : NULL;
    draft.quality = job_quality(spec, &quality);
    draft.has_run_class = true;
    if (draft.run_class != WAFER__JOB_SPEC__RUN_CLASS__benchmark)
        draft.run_class = WAFER__JOB_SPEC__RUN_CLASS__pilot;

    Wafer__JobSpec *job = MESSAGE_COPY(&draft);
    put_pair(&job->labels, &job->n_labels, "pilot", spec->name);
    if (job->program && fallback.program && kind == RUN_KIND(baseline))
        use_fallback_program(job, &fallback);
    owned(free) char *seed_text = text_format("%" PRIu64, seed);
    if (job->program)
        put_pair(&job->program->env, &job->program->n_env, PILOT_SEED_VARIABLE, seed_text);
    if (job->workload) {
        job->workload->has_seed = true;
        job->workload->seed = seed;
    }
    return job;
}
