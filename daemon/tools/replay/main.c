/* wafer-replay — what `wafer replay` runs: the scheduler over a recorded workload.
 *
 * It writes one packed Replay message to standard output, or what went wrong, and to standard error
 * how far it is. It needs no controller and no privileges. */
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "config/quota_file.h"
#include "config/scheduling_file.h"
#include "io/clock.h"
#include "io/standard_output.h"
#include "model/message.h"
#include "replay/answer.h"
#include "replay/failures.h"
#include "replay/ignored_keys.h"
#include "replay/measure.h"
#include "replay/options.h"
#include "replay/pool.h"
#include "replay/report.h"
#include "replay/trace.h"
#include "replay/usage.h"

/* ---- how far it is ---- */

struct progress {
    double began_s, shown_s; /* monotonic */
    bool is_terminal;
    size_t run, run_count;
};

static void on_progress(void *userdata, size_t ended, size_t count)
{
    struct progress *progress = userdata;
    double now_s = monotonic_s(), spent_s = now_s - progress->began_s;

    if (now_s - progress->shown_s < (progress->is_terminal ? 0.2 : 10))
        return;
    progress->shown_s = now_s;
    double rate = (double)ended / spent_s;
    fprintf(stderr, "%swafer: replay: run %zu of %zu: %zu of %zu jobs, %.0f jobs/s, %.0f s left%s",
            progress->is_terminal ? "\r\033[K" : "", progress->run, progress->run_count, ended,
            count, rate, (double)(count - ended) / rate, progress->is_terminal ? "" : "\n");
}

static void progress_end(const struct progress *progress)
{
    if (progress->is_terminal && progress->shown_s > progress->began_s)
        fputs("\r\033[K", stderr);
}

/* ---- files ---- */

/* On standard output: wafer tells it as it tells everything. */
static int fail(int exit, const char *text)
{
    puts(text);
    return exit;
}

/* --strict, of a file that has such lines. */
static int refuse(const char *path, const struct trace_omission *bad, const char *what)
{
    owned(free) char *text =
        text_format("%s:%llu: the line %s (invalid lines: %llu)", path,
                    (unsigned long long)bad->line, what, (unsigned long long)bad->count);

    return fail(EX_DATAERR, text);
}

static int cannot_write(const char *path)
{
    owned(free) char *text = text_format("%s: %s", path, strerror(errno));

    return fail(EX_CANTCREAT, text);
}

static bool is_same_file(const char *output, const char *input)
{
    struct stat a, b;

    if (!output || !input)
        return false;
    if (stat(output, &a) < 0)
        return strcmp(output, input) == 0 && strcmp(input, "-") != 0;
    int r = strcmp(input, "-") == 0 ? fstat(STDIN_FILENO, &b) : stat(input, &b);
    return r == 0 && S_ISREG(a.st_mode) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static int check_outputs(const struct options *options)
{
    owned(free) char *policy =
        options->policies ? text_format("%s/scheduling.yaml", options->policies) : NULL;
    const char *const inputs[] = { options->trace, options->pool, options->failures, policy };

    for (size_t i = 0; i < ELEMENTS(inputs); i++) {
        bool is_report = is_same_file(options->report, inputs[i]);
        if (!is_report && !is_same_file(options->schedule, inputs[i]))
            continue;
        owned(free) char *text =
            text_format("--%s would overwrite the input %s; choose another file",
                        is_report ? "report" : "schedule", inputs[i]);
        return fail(EX_USAGE, text);
    }
    if (is_standard_output(options->schedule))
        return fail(EX_USAGE, "--schedule cannot write to standard output; name a file");
    if (is_standard_output(options->report))
        return fail(EX_USAGE, "--report cannot write to standard output; name a file");
    if (is_same_file(options->schedule, options->report))
        return fail(EX_USAGE, "--schedule and --report must name different files");
    return 0;
}

static int read_trace(const struct options *options, struct trace *ret)
{
    const struct trace_options reading = { .per_gpu = options->per_gpu, .is_strict = options->strict };
    struct diag diag;
    int exit = trace_load(options->trace, &reading, ret, &diag);

    if (exit)
        return fail(exit, diag.text);
    if (ret->ignores_gpus)
        fputs("wafer: warning: each job gets whole nodes, although AllocTRES gives its GPUs; if "
              "jobs share nodes, add --per-gpu and give --systems in GPUs\n",
              stderr);
    return 0;
}

static int write_schedule(const char *path, const struct trace *trace,
                          const struct replay_result *result)
{
    FILE *file = fopen(path, "we");

    if (file) {
        fputs("job_id,submit,start,end,procs\n", file);
        for (size_t i = 0; i < trace->count; i++)
            if (result->start_s[i] >= 0)
                fprintf(file, "%llu,%lld,%lld,%lld,%u\n", (unsigned long long)trace->jobs[i].id,
                        (long long)trace->jobs[i].submit_s, (long long)result->start_s[i],
                        (long long)result->end_s[i], trace->jobs[i].systems);
        bool is_bad = ferror(file);
        if (fclose(file) == 0 && !is_bad)
            return 0;
    }
    return cannot_write(path);
}

static int write_picture(const struct options *options, const struct trace *trace,
                         const struct replay_options *chosen, const struct replay_result *result,
                         const struct measured *measured)
{
    owned(buffer_done) struct buffer svg = BUFFER_EMPTY;

    report_draw(options->trace, trace, chosen, result, measured, &svg);
    FILE *file = fopen(options->report, "we");
    if (file) {
        bool is_written = fwrite(buffer_data(&svg), 1, svg.length, file) == svg.length;
        if (fclose(file) == 0 && is_written)
            return 0;
    }
    return cannot_write(options->report);
}

static int write_answer(const Wafer__ReplayReport *answer)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    size_t length = message_pack(&answer->base, &packed);

    return fwrite(buffer_data(&packed), 1, length, stdout) == length && fflush(stdout) == 0
               ? 0
               : EX_IOERR;
}

/* ---- systems that fail ---- */

static int read_record(const struct options *options, struct failures *ret)
{
    struct diag diag;
    int fd = open(options->failures, O_RDONLY | O_CLOEXEC | O_NOCTTY);

    if (fd < 0) {
        owned(free) char *text = text_format(
            "--failures: \"%s\" is neither a rate like mtbf=30d,repair=4h nor a file: %s",
            options->failures, strerror(errno));
        return fail(EX_NOINPUT, text);
    }
    int r = failures_read(fd, options->failures, ret, &diag);
    if (r < 0)
        return fail(r == -EBADMSG || r == -E2BIG ? EX_DATAERR : EX_IOERR, diag.text);
    if (options->strict && ret->malformed.count) {
        int exit = refuse(options->failures, &ret->malformed, FAILURES_MALFORMED);
        failures_done(ret);
        return exit;
    }
    return 0;
}

/* When the last job would end if nobody had to wait. */
static int64_t last_end_s(const struct trace *trace)
{
    int64_t last_s = 0;

    for (size_t i = 0; i < trace->count; i++)
        if (trace->jobs[i].submit_s + trace->jobs[i].run_s > last_s)
            last_s = trace->jobs[i].submit_s + trace->jobs[i].run_s;
    return last_s;
}

static int64_t result_end_s(const struct trace *trace, const struct replay_result *result)
{
    int64_t end_s = 0;

    for (size_t i = 0; i < trace->count; i++)
        end_s = max_i64(end_s, result->end_s[i]);
    return end_s;
}

enum { MAKESPANS_MAX = 10 };

/* Draw the failures that can precede the last job's end. A job that never reaches a checkpoint
 * would run for ever, so they stop after MAKESPANS_MAX times the makespan without
 * failures, or when there are nearly FAILURES_MAX. */
static int draw_failures(const struct options *options, const struct trace *trace,
                         const struct replay_options *chosen, struct failures *ret,
                         struct diag *diag)
{
    int64_t begin_s = trace->count ? trace->jobs[0].submit_s : 0;
    double cycle_s = (double)(options->rate.mtbf_s + options->rate.repair_s);
    struct replay_result undisturbed;

    replay_run(trace, chosen, NULL, NULL, &undisturbed);
    double span_s = fmin(MAKESPANS_MAX * (double)(result_end_s(trace, &undisturbed) - begin_s),
                         (0.99 * FAILURES_MAX / chosen->systems - 1) * cycle_s);
    replay_result_done(&undisturbed);
    return failures_draw(&options->rate, options->seed, chosen->systems, begin_s,
                         max_i64(begin_s + (int64_t)span_s, last_end_s(trace)), ret, diag);
}

/* Those of one run. */
static int choose_failures(const struct options *options, const struct trace *trace,
                           const struct failures *record, const struct replay_options *chosen,
                           struct failures *ret)
{
    int64_t begin_s = trace->count ? trace->jobs[0].submit_s : 0;
    struct diag diag;

    int r = options->has_rate ? draw_failures(options, trace, chosen, ret, &diag)
                              : failures_take(record, chosen->systems, begin_s, ret, &diag);

    return r < 0 ? fail(EX_USAGE, diag.text) : 0;
}

static void warn_of_stopped_failures(const struct trace *trace, const struct replay_options *chosen,
                                     const struct replay_result *result)
{
    int64_t until_s = chosen->failures ? chosen->failures->until_s : 0;

    if (until_s && result_end_s(trace, result) > until_s)
        fprintf(stderr,
                "wafer: warning: on %u systems, failures stopped after %.1f days, before the last "
                "job ended, so the result is too good; the limits are %d times the makespan without "
                "failures, and %d failures\n",
                chosen->systems, (double)(until_s - trace->jobs[0].submit_s) / 86400, MAKESPANS_MAX,
                FAILURES_MAX);
}

/* ---- the policies of a site ---- */

/* Of its directory, or what holds without one. */
struct policies {
    Wafer__Scheduling *file; /* or NULL */
    struct schedule_rules schedule;
    struct usage_rules usage;
    struct score_share *shares;
    struct class_rules classes;
};

static void policies_donep(struct policies *policies)
{
    if (policies->file)
        wafer__scheduling__free_unpacked(policies->file, NULL);
    free(policies->shares);
    quota_policy_done(&policies->classes.policy);
}

static int read_policies(const char *dir, struct policies *ret)
{
    *ret = (struct policies){ .schedule = scheduling_file_default() };
    if (dir) {
        owned(free) char *path = text_format("%s/scheduling.yaml", dir);
        owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
        struct findings findings = { .file = path, .lines = &lines };
        int r = scheduling_file_read(&findings, &ret->file);
        findings_done(&findings);
        if (r < 0) {
            fwrite(buffer_data(&lines), 1, lines.length, stdout);
            return fail(EX_DATAERR, "--policies: the policy file is invalid");
        }
        if (!ret->file) {
            owned(free) char *text = text_format("--policies: %s does not exist", path);
            return fail(EX_NOINPUT, text);
        }
        ret->schedule = scheduling_file_rules(ret->file);
    }
    ret->usage.score = scheduling_file_scores(ret->file);
    ret->usage.shares = ret->shares = scheduling_file_shares(ret->file, &ret->usage.share_count);
    return 0;
}

/* Match the shares to the users of the trace. */
static void match_shares(struct policies *policies, const struct trace *trace)
{
    for (size_t i = 0; i < policies->usage.share_count; i++) {
        const Wafer__Share *share = policies->file->shares[i];
        if (!share->has_uid || !trace->user_count) /* in SWF, the user's number is the uid */
            continue;
        owned(free) char *name = share->user ? text_copy(share->user) : text_format("%u", share->uid);
        policies->shares[i].uid = classes_user_number(trace, name);
    }
}

static void warn_of_ignored(const struct options *options, const Wafer__Scheduling *file)
{
    owned(free) char *text = file ? ignored_keys_text(file, options) : NULL;

    if (text)
        fprintf(stderr, "wafer: warning: %s\n", text);
}

/* A rule for users or projects does not apply to a job for which the trace names none. */
static void warn_of_unknown_party(const struct quota_rules *rules, const struct trace *trace,
                                  enum quota_kind kind)
{
    const char *party = kind == QUOTA_USER ? "user" : "project";
    bool has_rule = false;
    size_t count = 0;

    for (size_t i = 0; i < rules->count; i++)
        has_rule |= rules->items[i].kind == kind;
    for (size_t i = 0; has_rule && i < trace->count; i++)
        count += !(kind == QUOTA_USER ? trace->jobs[i].user : trace->jobs[i].project);
    if (count)
        fprintf(stderr,
                "wafer: warning: the quotas for %ss do not apply to %zu of %zu jobs, because the "
                "trace names no %s for them; sacct calls that column %s\n",
                party, count, trace->count, party, kind == QUOTA_USER ? "User" : "Account");
}

static int read_classes(const struct options *options, const struct trace *trace, struct policies *policies)
{
    struct diag diag;

    if (class_names_check(&options->priorities, trace, &diag) < 0)
        return fail(EX_USAGE, diag.text);
    policies->classes = (struct class_rules){ .names = &options->priorities, .pool = options->quotas };
    if (!options->quotas)
        return 0;
    owned(free) char *path = text_format("%s/scheduling.yaml", options->policies);
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
    struct findings findings = { .file = path, .lines = &lines };
    struct quota_rules rules;
    classes_number_users(policies->file, trace);
    quota_file_read(&findings, policies->file, NULL, 0, &rules);
    quota_policy_init(&policies->classes.policy, &rules);
    classes_check_rules(&policies->classes, &findings);
    warn_of_unknown_party(&rules, trace, QUOTA_USER);
    warn_of_unknown_party(&rules, trace, QUOTA_PROJECT);
    free((void *)rules.items);
    bool is_invalid = findings.errors.count > 0;
    findings_done(&findings);
    if (is_invalid) {
        fwrite(buffer_data(&lines), 1, lines.length, stdout);
        return fail(EX_DATAERR, "--policies: the policy file is invalid");
    }
    return 0;
}

/* ---- runs ---- */

static int run(const struct options *options, const struct trace *trace,
               const struct replay_options *chosen, struct progress *progress,
               Wafer__ReplayReport *answer)
{
    struct replay_result result;
    struct measured measured;
    int exit = 0;

    progress->run++;
    progress->began_s = progress->shown_s = monotonic_s();
    replay_run(trace, chosen, on_progress, progress, &result);
    progress_end(progress);
    warn_of_stopped_failures(trace, chosen, &result);
    measure(trace, &result, chosen->systems, &measured);
    answer_add(answer, trace, chosen, &result, &measured);
    if (options->schedule)
        exit = write_schedule(options->schedule, trace, &result);
    if (!exit && options->report)
        exit = write_picture(options, trace, chosen, &result, &measured);
    measured_done(&measured);
    replay_result_done(&result);
    return exit;
}

static int read_pool(struct options *options, struct pool_groups *ret)
{
    owned(buffer_done) struct buffer lines = BUFFER_EMPTY;
    struct findings findings = { .file = options->pool, .lines = &lines };

    if (!options->pool)
        return 0;
    if (access(options->pool, R_OK) < 0) {
        owned(free) char *text = text_format("--systems: \"%s\" is neither a number nor a file: %s",
                                             options->pool, strerror(errno));
        return fail(EX_NOINPUT, text);
    }
    int r = pool_read(&findings, ret);
    findings_done(&findings);
    if (r < 0) {
        fprintf(stderr, "%.*s", (int)lines.length, (const char *)buffer_data(&lines));
        return fail(EX_DATAERR, "--systems: the pool file is invalid");
    }
    options->systems[0] = ret->systems;
    options->systems_count = 1;
    return 0;
}

static int run_all(const struct options *options, const struct trace *trace,
                   const struct pool_groups *pool, const struct failures *record,
                   const struct policies *policies)
{
    Wafer__ReplayReport *answer = answer_new(options, trace, record);
    struct progress progress = { .is_terminal = isatty(STDERR_FILENO) };
    int exit = 0;

    progress.run_count = options->systems_count * options->backfill_count * options->order_count;
    for (size_t i = 0; i < progress.run_count && !exit; i++) {
        size_t per_systems = options->backfill_count * options->order_count;
        struct replay_options chosen = {
            .systems = options->systems[i / per_systems],
            .groups = pool->items,
            .group_count = pool->count,
            .rules = { .order = options->order[i / options->backfill_count % options->order_count],
                       .backfill = options->backfill[i % options->backfill_count],
                       .depth = policies->file ? policies->schedule.depth : 0 },
            .usage = &policies->usage,
            .classes = options->quotas || options->priorities.count ? &policies->classes : NULL,
            .actual_estimates = options->actual_estimates,
            .ties = options->ties,
            .checkpoint_s = options->checkpoint_s,
        };
        owned(failures_done) struct failures failures = { .items = NULL };
        if (options->failures) {
            exit = choose_failures(options, trace, record, &chosen, &failures);
            chosen.failures = &failures;
        }
        if (!exit)
            exit = run(options, trace, &chosen, &progress, answer);
    }
    if (!exit)
        exit = write_answer(answer);
    wafer__replay_report__free_unpacked(answer, NULL);
    return exit;
}

int main(int argc, char **argv)
{
    owned(failures_done) struct failures record = { .items = NULL };
    owned(policies_done) struct policies policies = { .file = NULL };
    owned(pool_groups_done) struct pool_groups pool = { .items = NULL };
    struct options options;
    struct trace trace;
    struct diag diag;

    if (options_parse(argc, argv, &options, &diag) < 0)
        return fail(EX_USAGE, diag.text);
    int exit = check_outputs(&options);
    if (!exit)
        exit = read_policies(options.policies, &policies);
    if (!exit)
        exit = read_pool(&options, &pool);
    if (!exit)
        exit = read_trace(&options, &trace);
    if (exit)
        return exit;
    warn_of_ignored(&options, policies.file);
    if (!options.backfill_count)
        options.backfill[options.backfill_count++] = policies.schedule.backfill;
    if (!options.order_count)
        options.order[options.order_count++] = policies.schedule.order;
    if (!options.systems_count) {
        options.systems[0] = trace.machine;
        options.systems_count = 1;
    }
    if (!options.systems[0])
        exit = fail(EX_USAGE, "the trace does not specify the cluster size; use --systems N");
    if (!exit)
        match_shares(&policies, &trace);
    if (!exit)
        exit = read_classes(&options, &trace, &policies);
    if (!exit && options.failures && !options.has_rate)
        exit = read_record(&options, &record);
    if (!exit)
        exit = run_all(&options, &trace, &pool, &record, &policies);
    trace_done(&trace);
    return exit;
}
