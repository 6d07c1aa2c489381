#include "core/usage/idle_gpus.h"

#include <inttypes.h>

#include "base/memory.h"
#include "core/attempt/gang.h"
#include "core/attempt/program_reports.h"
#include "core/checkpoint/checkpoints.h"
#include "core/job/holds.h"
#include "model/series/gpu_peaks.h"

#define WARNING_US (30 * MINUTE_US)
enum { WARNING_PERCENT = 5 };

enum source { OF_JOB, OF_SITE, OF_WAFERD, SOURCES }; /* the first rule that applies decides */

struct rule {
    int64_t idle_us; /* 0: there is no such rule */
    uint32_t percent;
};

static struct rule rule_of(const struct core *core, const struct job *job, enum source source)
{
    const Wafer__StopSpec *stop = job->spec->message->stop;

    if (source == OF_WAFERD)
        return (struct rule){ WARNING_US, WARNING_PERCENT };
    if (source == OF_SITE)
        return (struct rule){ core->recovery.idle_us, core->recovery.idle_percent };
    return stop && stop->idle_gpus
               ? (struct rule){ stop->idle_gpus->for_->us, stop->idle_gpus->below }
               : (struct rule){ 0, 0 };
}

static unsigned rules_met_by(const struct core *core, const struct job *job,
                             const Wafer__Progress *report)
{
    unsigned met = 0;

    for (enum source source = 0; source < SOURCES; source++) {
        struct rule rule = rule_of(core, job, source);
        if (rule.idle_us && gpu_peaks_idle_us(report, rule.percent) >= rule.idle_us)
            met |= 1U << source;
    }
    return met;
}

/* A report from a Slurm job's outbox may be hours old. */
static unsigned rules_met_on_all_hosts(const struct core *core, const struct job *job)
{
    unsigned met = ~0U;

    for (size_t i = 0; i < job->state.n_systems; i++) {
        const struct system *first =
            gang_system(core, job, core_system(core, job->state.systems[i])->agent);
        met &= core->now_us - first->idle_reported_us < GPU_SAMPLE_GAP_US ? first->idle_rules : 0;
    }
    return met;
}

static void warn_once(struct core *core, struct job *job, const char *fact, const char *advice)
{
    Wafer__UsedState used = *job_used(&job->state);

    if (used.idle_gpus_epoch == job->state.epoch)
        return;
    SET(&used, idle_gpus_epoch, job->state.epoch);
    owned(free) char *text = text_format("%s; %s", fact, advice);
    program_warn_with(core, job, &used, text);
}

static void apply(struct core *core, struct job *job, enum source source)
{
    struct rule rule = rule_of(core, job, source);
    char duration[DURATION_TEXT_SIZE];

    duration_format(rule.idle_us, duration);
    owned(free) char *fact = text_format(
        "all GPUs of the job have been below %" PRIu32 "%% load for %s", rule.percent, duration);
    if (source == OF_WAFERD) {
        warn_once(core, job, fact,
                  "check that the program uses them, or stop such a job with --max-idle");
    } else if (source == OF_SITE && !checkpoint_has_progress(job)) {
        warn_once(core, job, fact, "the site stops such a job once it has a save");
    } else {
        owned(free) char *text =
            text_format("%s (%s); its files are kept, and 'wafer release' restarts it", fact,
                        source == OF_JOB ? "stop.idle_gpus" : "the site's limit");
        hold_running(core, job, WAFER__HOLD__FOR_DECISION_AFTER_FAILURE, text);
    }
}

void idle_gpus_reported(struct core *core, struct job *job, const struct host *host,
                        const Wafer__Progress *report)
{
    const Wafer__Program *program = job->spec->message->program;
    struct system *system = gang_system(core, job, host);

    if (!program || program->gpu_fraction || job_is_replica(core, job) || !system)
        return;
    system->idle_rules = rules_met_by(core, job, report);
    system->idle_reported_us = report->time_us;
    if (!system->idle_rules || job->state.state != WAFER__JOB__STATE__RUNNING || core->journal_full)
        return;
    unsigned met = rules_met_on_all_hosts(core, job);
    if (met)
        apply(core, job, (enum source)__builtin_ctz(met));
}
