#include "cli/view/reports/estimate_page.h"

#include <inttypes.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "cli/text/units.h"
#include "cli/view/page.h"
#include "model/job/job.h"
#include "plan/figure.h"
#include "plan/price.h"
#include "plan/setup.h"

static struct figure bytes(int64_t count)
{
    return figure_bytes((double)count);
}

static struct figure seconds(int64_t count)
{
    return figure_seconds((double)count);
}

static double value(const Wafer__Decimal *decimal)
{
    return decimal_or(decimal, 0);
}

const char *estimate_mark(const Wafer__Estimate *estimate, const char *result)
{
    for (size_t i = 0; i < estimate->n_assumed; i++)
        if (strcmp(estimate->assumed[i], result) == 0)
            return "~";
    return "";
}

void estimate_print_list(const struct command *command, const char *name, char *const *lines,
                         size_t count)
{
    for (size_t i = 0; i < count; i++)
        page_field(command, i ? "" : name, lines[i]);
}

void estimate_print_model(const struct command *command, const Wafer__JobSpec *spec)
{
    const Wafer__ModelSpec *given = spec->workload->model;
    struct transformer model;
    struct job_terms terms;

    transformer_read(given, &model);
    job_terms(spec, &terms);
    page_format(command, "model", "%s parameters (%s%s%s), %.0f layers of width %.0f%s",
                units_grouped(job_parameters(given)).text, figure_count(model.parameters).text,
                given->experts ? ", active " : "",
                given->experts ? figure_count(model.active_parameters).text : "", model.layers,
                model.hidden, given->layers && given->hidden ? "" : " (assumed)");
    page_format(command, "training", "%s steps of %" PRIu32 " x %" PRIu32 " tokens, %s in total",
                units_grouped(terms.max_steps).text, terms.batch, terms.seq,
                figure_count((double)terms.max_steps * terms.batch * terms.seq).text);
    const Wafer__LoraSpec *lora = spec->workload->lora;
    if (lora)
        page_format(command, "adapters", "LoRA of rank %u%s, %s trainable parameters", lora->rank,
                    lora->base_bits == 4   ? " on 4-bit weights"
                    : lora->base_bits == 8 ? " on 8-bit weights"
                                           : "",
                    figure_count(transformer_trainable(&model, lora)).text);
}

static void print_memory(const struct command *command, const Wafer__Estimate *estimate)
{
    for (size_t i = 0; i < estimate->n_memory; i++) {
        const Wafer__Estimate__Memory *memory = estimate->memory[i];
        page_format(command, i ? "" : "memory use", "%s of %s%s in %s",
                    bytes(memory->total_bytes).text, estimate_mark(estimate, "memory"),
                    bytes(memory->capacity_bytes).text, memory->place);
        page_format(command, "", "  weights %s, gradients %s, optimizer %s, activations %s",
                    bytes(memory->weights_bytes).text, bytes(memory->gradients_bytes).text,
                    bytes(memory->optimizer_bytes).text, bytes(memory->activations_bytes).text);
    }
}

static void print_split(const struct command *command, const Wafer__Estimate__Split *split)
{
    static const char *const shards[] = { [SHARD_NONE] = "",
                                          [SHARD_OPTIMIZER] = ", sharded optimizer (ZeRO-1)",
                                          [SHARD_ALL] = ", fully sharded (FSDP)",
                                          [SHARD_OFFLOAD] = ", state in streaming memory" };
    static const char *const recomputes[] = {
        [RECOMPUTE_NONE] = "no", [RECOMPUTE_SELECTIVE] = "selective", [RECOMPUTE_FULL] = "full"
    };

    page_format(command, "split",
                "data %u x tensor %u x pipeline %u, micro-batch %u, %s recompute%s", split->data,
                split->tensor, split->pipeline, split->micro_batch, recomputes[split->recompute],
                shards[split->shard]);
    if (split->context > 1)
        page_format(command, "", "each sequence is divided among %u devices (context parallelism)",
                    split->context);
    if (split->expert > 1)
        page_format(command, "", "the experts are divided among %u devices", split->expert);
    page_field(command, "", split->why);
}

static void print_step(const struct command *command, const Wafer__Estimate *estimate)
{
    owned(buffer_done) struct buffer latencies = BUFFER_EMPTY;
    double step_s = value(estimate->step_s);

    page_format(command, "step", "%s%s, %s sequences/s, MFU %.0f%%",
                estimate_mark(estimate, "time"), figure_seconds(step_s).text,
                figure_number(value(estimate->sequences_per_s)).text,
                100 * value(estimate->utilization));
    for (size_t i = 0; i < estimate->n_parts && step_s > 0; i++) {
        const Wafer__Estimate__Part *part = estimate->parts[i];
        double hidden_s = value(part->busy_s) - value(part->exposed_s);
        page_format(command, "", "  %-20s %9s %3.0f%%%s%s", part->name,
                    figure_seconds(value(part->exposed_s)).text,
                    100 * value(part->exposed_s) / step_s, hidden_s > 0 ? "  overlapped: " : "",
                    hidden_s > 0 ? figure_seconds(hidden_s).text : "");
    }
    page_field(command, "bottleneck", estimate->bottleneck);
    for (size_t i = 0; i < estimate->n_latencies; i++)
        buffer_format(&latencies, "%s%s at %s ms", i ? ", " : "a step takes ",
                      figure_seconds(value(estimate->latencies[i]->step_s)).text,
                      figure_number(value(estimate->latencies[i]->latency_ms)).text);
    owned(free) char *text = buffer_text(&latencies);
    page_field(command, "latency", *text ? text : "no effect on a single system");
}

static void print_run(const struct command *command, const Wafer__Estimate *estimate)
{
    const Wafer__Estimate__Run *run = estimate->run;

    page_format(command, "run time", "%s%s", estimate_mark(estimate, "time"),
                seconds(estimate->time_s).text);
    if (estimate->has_time_max_s)
        page_format(
            command, "", "  likely range %s",
            figure_time_range((double)estimate->time_min_s, (double)estimate->time_max_s).text);
    page_format(command, "", "  compile and load %s, steps %s, evaluation %s",
                seconds(run->startup_s).text, seconds(run->steps_s).text,
                seconds(run->evaluation_s).text);
    page_format(command, "", "  checkpoints %s (%s each), failures %s (%.2f expected)",
                seconds(run->checkpoints_s).text, bytes(estimate->checkpoint_bytes).text,
                seconds(run->failures_s).text, value(run->failures));
    page_format(command, "", "  a checkpoint every %s, useful time %.0f%%",
                seconds(run->interval_s).text, 100 * value(run->useful));
    page_format(command, "run cost", "%s%s %s", estimate_mark(estimate, "cost"),
                figure_number(value(estimate->cost)).text, estimate->currency);
    if (estimate->price_per_hour)
        page_format(command, "", "  at %.2f %s per system-hour: %s",
                    value(estimate->price_per_hour), estimate->currency,
                    price_basis_text(estimate->price_basis));
    if (estimate->energy_kwh)
        page_format(command, "energy", "%s%s kWh", estimate_mark(estimate, "energy"),
                    figure_number(value(estimate->energy_kwh)).text);
}

void estimate_print(const struct command *command, const Wafer__JobSpec *spec,
                    const Wafer__Estimate *estimate)
{
    const Wafer__InputSpec *input = spec->workload->input;

    page_format(command, "platform", "%" PRIu32 " x %s in %s%s", estimate->systems,
                estimate->platform, estimate->precision,
                estimate->n_assumed ? " (" ESTIMATE_MARK_LEGEND ")" : "");
    print_memory(command, estimate);
    if (estimate->split && estimate->run) {
        print_split(command, estimate->split);
        print_step(command, estimate);
        page_format(command, "input", "needs %" PRIu64 " worker%s%s", estimate->workers_needed,
                    estimate->workers_needed == 1 ? "" : "s",
                    input && input->sequences_per_s ? "" : ", at an assumed 1M tokens/s each");
        print_run(command, estimate);
    } else {
        page_format(command, "fit", "would fail: %s", estimate->problem ? estimate->problem : "-");
        for (size_t i = 0; i < estimate->n_remedies; i++)
            page_format(command, i ? "" : "would fit", "%swith %s", i ? "or " : "",
                        estimate->remedies[i]);
        if (!estimate->n_remedies)
            page_field(command, "hint", "--compare shows whether another platform can run it");
    }
    estimate_print_list(command, "warning", estimate->warnings, estimate->n_warnings);
}
