/* Random lines of a scenario, from a seed: whatever comes in whatever order, the invariants hold,
 * the records alone restore the state, and so does a snapshot. */
#include <stdio.h>
#include <stdlib.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/random.h"
#include "nonsense.h"
#include "scenario.h"
#include "scenario_inside.h"
#include "tap.h"

#define SEEDS 60
#define LINES 400

/* $J: one of the first jobs; $E: an epoch; $S: a step; $C: a checkpoint; $U: a caller; $L: a link;
 * $B: a boot; $N: 1..3 */
static const char *const lines[] = {
    "submit uid=$U",
    "submit uid=$U systems.count=$N",
    "submit uid=$U array=0-3%$N",
    "submit uid=$U key=k$N",
    "submit uid=$U queue=gpu systems.count=$N",
    "submit uid=$U limit=$Ss checkpoint.grace=$Ns",
    "submit uid=$U checkpoint.keep.last=$N retry.max=$N",
    "submit uid=$U resume.init_from=$J@$S facts=$J",
    "up host=h link=$L boot=b$B systems=s1,s2",
    "up host=h link=$L boot=b$B systems=s1,s2,s3 running=$J epoch=$E step=$S",
    "up host=h link=$L boot=b$B systems=gpu:s1,s2,gpu:s3",
    "up host=g link=3 boot=b$B systems=t1,t2",
    "beat link=$L running=$J epoch=$E step=$S",
    "beat link=$L systems=s1 down=1",
    "beat link=$L systems=s1",
    "closed link=2",
    "cancel job=$J uid=$U",
    "cancel job=$J uid=$U now=1",
    "hold job=$J uid=$U",
    "release job=$J uid=$U",
    "requeue job=$J uid=$U",
    "resume job=$J uid=$U",
    "resume job=$J uid=$U from=$S",
    "resume job=$J uid=$U systems=$N",
    "resume job=$J uid=$U pool=gpu",
    "show job=$J uid=$U",
    "prune job=$J uid=$U",
    "pin job=$J step=$S uid=$U",
    "unpin job=$J step=$S uid=$U",
    "verify job=$J step=$S uid=$U",
    "drain system=s$N uid=$U",
    "undrain system=s$N uid=$U",
    "stop queue=wafer uid=$U",
    "start queue=wafer uid=10",
    "started job=$J epoch=$E link=$L",
    "started job=$J epoch=$E link=1",
    "started job=$J epoch=$E link=1",
    "started job=$J epoch=$E link=$L",
    "suspended job=$J epoch=$E link=$L",
    "continued job=$J epoch=$E link=$L",
    "progress job=$J epoch=$E step=$S link=$L",
    "begun job=$J epoch=$E step=$S link=$L",
    "begun job=$J epoch=$E step=$S link=1",
    "begun job=$J epoch=$E step=$S link=1",
    "begun job=$J epoch=$E step=$S link=$L",
    "written job=$J epoch=$E step=$S link=$L",
    "written job=$J epoch=$E step=$S link=1",
    "written job=$J epoch=$E step=$S link=1",
    "written job=$J epoch=$E step=$S link=$L metric=$N",
    "failed job=$J epoch=$E step=$S link=$L",
    "ended job=$J epoch=$E step=$S link=$L",
    "ended job=$J epoch=$E step=$S link=$L cause=SYSTEM_FAILED system=s1",
    "ended job=$J epoch=$E step=$S link=$L cause=CHECKPOINT_UNREADABLE",
    "ended job=$J epoch=$E step=$S link=$L cause=PROGRAM",
    "ended job=$J epoch=$E step=$S link=$L cause=LAUNCH_REFUSED started=0",
    "ended job=$J epoch=$E step=50 link=$L cause=DIVERGED onset=10",
    "ended job=$J epoch=$E step=50 link=$L cause=DIVERGED onset=50",
    "ended job=$J epoch=$E step=40 link=$L cause=NAN_LOSS onset=40 system=s1",
    "ended job=$J epoch=$E step=30 link=$L cause=GRADIENT_OUTLIER onset=30 system=s1",
    "written job=$J epoch=$E step=$S link=1 suspect=1",
    "manifest checkpoint=$C",
    "manifest checkpoint=$C",
    "manifest checkpoint=$C error=5",
    "verified checkpoint=$C",
    "verified checkpoint=$C",
    "verified checkpoint=$C error=5",
    "verified checkpoint=$C error=74",
    "deleted checkpoint=$C",
    "deleted checkpoint=$C error=5",
    "submit uid=$U notify=[{on:+[STARTED,REQUEUED,HELD,SUCCEEDED,CANCELLED],to:+ops}]",
    "notified",
    "notified error=5",
    "notified delivery=$C",
    "quotas user:every=s$N user:1001=s2 project:nlp=s$N queue:wafer=s3",
    "quotas user:every=s2,p4 queue:wafer=s$N project:every=s1",
    "quotas project:nlp=s$N,d$Ss,m50s",
    "quotas",
    "quotas user:every=o1,s$N user:every=o23,r$N user:1001=o1 project:every=W,r1 queue:wafer=o2,s3",
    "quotas user:every=r$N project:nlp=o012,h$Ss,s2 queue:every=o3,r1,b$N user:every=G,s1",
    "quotas project:nlp=h$Sm user:every=h$Ss",
    "quotas user:1001=w$N,b$N project:every=b1 queue:wafer=h50s",
    "submit uid=$U project=nlp systems.count=$N",
    "submit uid=$U project=vision priority=p$N array=0-3%$N",
    "submit uid=$U project=nlp priority=p$N",
    "update job=$J uid=$U priority=p$N",
    "update job=$J uid=$U systems.count=$N",
    "reserve name=r$N in=$Ss for=$Ss uid=10 force=1",
    "reserve name=r$N in=$Ss for=$Ss systems=s1,s2 uid=10 force=1",
    "reserve name=r$N in=$Ss for=$Ss hosts=h user=1000 uid=10 every=daily force=1",
    "unreserve name=r$N uid=10",
    "reservations",
    "submit uid=$U limit=$Ss reservation=r$N",
    "update job=$J uid=$U reservation=r$N",
    "rules backfill=easy by=p1 of=p3",
    "rules backfill=conservative",
    "timer",
    "timer",
    "full",
    "room",
    "room",
    "unreadable job=$J sequence=$S",
    "restart",
    "restart site=CANCELLED",
};

static uint64_t last_job; /* for $A */

static void fill_in(struct buffer *line, const char *pattern, struct random *random)
{
    static const char *const qos[] = { "long", "premium", "low" };
    static const char *const callers[] = { "1000", "1000", "1001", "10" };

    for (; *pattern; pattern++) {
        if (*pattern != '$') {
            buffer_append(line, pattern, 1);
            continue;
        }
        switch (*++pattern) {
        case 'J': buffer_format(line, "%u", 1 + (unsigned)random_below(random, 5)); break;
        case 'A':
            buffer_format(
                line, "%u",
                (unsigned)(last_job - random_below(random, last_job < 8 ? last_job + 1 : 8)) ?: 1);
            break;
        case 'P': buffer_append_text(line, random_below(random, 2) ? "nlp" : "vision"); break;
        case 'Q': buffer_append_text(line, qos[random_below(random, ELEMENTS(qos))]); break;
        case 'E':
            if (random_below(random, 4))
                buffer_append_text(line, "now");
            else
                buffer_format(line, "%u", 1 + (unsigned)random_below(random, 3));
            break;
        case 'S': buffer_format(line, "%u", 10 * (1 + (unsigned)random_below(random, 5))); break;
        case 'C':
            if (random_below(random, 2))
                buffer_append_text(line, "now");
            else
                buffer_format(line, "%u", 1 + (unsigned)random_below(random, 12));
            break;
        case 'L':
        case 'B': buffer_format(line, "%u", 1 + (unsigned)random_below(random, 2)); break;
        case 'N': buffer_format(line, "%u", 1 + (unsigned)random_below(random, 3)); break;
        case 'U': buffer_append_text(line, callers[random_below(random, 4)]); break;
        }
    }
}

START_TEST(any_inputs_in_any_order_leave_a_state_that_their_records_restore)
{
    struct scenario *scenario = scenario_new();
    struct random random;
    uint64_t now_s = 1;

    random_init(&random, (uint64_t)_i);
    for (int i = 0; i < LINES; i++) {
        owned(buffer_done) struct buffer line = { 0 };
        now_s += random_below(&random, 8) ? random_below(&random, 3) : random_below(&random, 20);
        buffer_format(&line, "%llus ", (unsigned long long)now_s);
        fill_in(&line, lines[random_below(&random, sizeof(lines) / sizeof(*lines))], &random);
        owned(free) char *text = buffer_text(&line);
        scenario_run(scenario, text);
        if (i % 50 == 0)
            scenario_check_snapshot(scenario);
    }
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

/* $Q: a QOS; $P: a project; $A: one of the last jobs */
static const char *const limited_lines[] = {
    "submit uid=$U project=$P limit=$Sm program.cpus_per_task=$N program.memory=$SG",
    "submit uid=$U project=$P limit=$Sm program.cpus_per_task=$N qos=$Q",
    "submit uid=$U limit=$Sm program.memory=$SG priority=p$N",
    "submit uid=$U limit=$Sm program.memory=$SG array=1-$N",
    "submit uid=$U project=$P limit=$Sm systems.count=$N program.memory=$NG",
    "submit uid=$U project=$P limit=$Sm program.gpu_fraction=0.$N5 program.memory=$SG",
    "submit uid=$U limit=$Sm program.gpu_fraction=0.$N5 qos=$Q array=1-$N",
    "submit uid=$U project=$P limit=$Sm queue=cpu program.cpus_per_task=$N program.memory=$NG",
    "submit uid=$U project=$P",
    "update job=$A uid=$U qos=$Q",
    "update job=$A uid=10 qos=$Q",
    "update job=$A uid=10 priority=p$N",
    "update job=$A uid=10 limit=$Sm",
    "update job=$A uid=10 limit=$Nh",
    "update job=$A uid=10 systems.count=$N",
    "update job=$A uid=$U project=$P",
    "resume job=$A uid=10 systems=$N",
    "hold job=$A uid=10",
    "release job=$A uid=10",
    "requeue job=$A uid=10",
    "cancel job=$A uid=10",
    "explain job=$A uid=10",
    "started job=$A epoch=now",
    "started job=$A epoch=now",
    "ended job=$A epoch=now",
    "ended job=$A epoch=now",
    "ended job=$A epoch=now cause=PREEMPTED",
    "up spool=s cpus=$S gib=$S0 systems=gpu:g1,gpu:g2,gpu:g3,gpu:g4,cpu:c1,cpu:c2",
    "restart lease=1000000",
    "timer",
};

static void add_amount(struct buffer *line, struct random *random, enum measure measure)
{
    enum resource resource =
        (enum resource)random_below(random, RESOURCES - (measure == MEASURE_EACH));
    bool is_large = resource == RESOURCE_MEMORY || resource == RESOURCE_COST;
    unsigned amount = 1 + (unsigned)random_below(random, measure >= MEASURE_ACTIVE ? 8 : 3);

    buffer_format(line, ", %s: {%s: %u%s%s}", measure_key(measure), resource_key(resource),
                  amount * (is_large                    ? 40
                            : resource == RESOURCE_CPUS ? 2
                                                        : 1),
                  resource == RESOURCE_COST ? " EUR"
                  : is_large                ? "G"
                                            : "",
                  measure == MEASURE_USED ? ", per: month" : "");
}

/* Replace the rules. The scopes all differ, as they must in a file. */
static void draw_rules(struct scenario *scenario, struct random *random, uint64_t now_s)
{
    static const char *const scopes[] = {
        "every: user",
        "every: project",
        "queue: gpu, default: {qos: [$Q, normal], memory: $NG}",
        "every: user, only: {qos: [$Q]}",
        "every: project, only: {priorities: [p$N]}",
        "every: queue, only: {projects: [$P]}",
        "uid: 1001, only: {pools: [gpu]}, default: {priority: p$N}",
    };

    for (size_t i = 0; i <= ELEMENTS(scopes); i++) {
        owned(buffer_done) struct buffer line = { 0 };
        unsigned first = (unsigned)random_below(random, MEASURES - 1);
        buffer_format(&line, "%llus rule %s", (unsigned long long)now_s, i ? "{" : "none");
        fill_in(&line, i ? scopes[i - 1] : "", random);
        for (unsigned n = 0, count = i ? (unsigned)random_below(random, 3) : 0; n < count; n++)
            add_amount(&line, random, (enum measure)(1 + (first + 3 * n) % (MEASURES - 1)));
        buffer_append_text(&line, i ? "}" : "");
        owned(free) char *text = buffer_text(&line);
        scenario_run(scenario, text);
    }
}

/* scenario_run() checks each record against the limits. */
START_TEST(programs_stay_within_any_limits_and_are_charged_for_their_requests)
{
    static const char *const site[] = {
        "0s restart real=1 lease=1000000 gpu_cents=3200 gib_cents=100",
        "0s rules backfill=easy by=p1 of=p3",
        "0s up spool=s cpus=16 gib=200 systems=gpu:g1,gpu:g2,gpu:g3,gpu:g4,cpu:c1,cpu:c2",
        "0s qos {name: normal, priority: p2}",
        "0s qos {name: long, priority: p2, factor: 1.5}",
        "0s qos {name: premium, priority: p1, factor: 2}",
        "0s qos {name: low, priority: p3, factor: 0}",
    };
    struct scenario *scenario = scenario_new();
    struct random random;
    uint64_t now_s = 1;

    random_init(&random, (uint64_t)_i);
    for (size_t i = 0; i < ELEMENTS(site); i++)
        scenario_run(scenario, site[i]);
    for (int i = 0; i < LINES / 2 && (last_job = core_next_job(scenario->core) - 1) < 60; i++) {
        owned(buffer_done) struct buffer line = { 0 };
        if (i % 120 == 0)
            draw_rules(scenario, &random, now_s);
        now_s += random_below(&random, 90);
        buffer_format(&line, "%llus ", (unsigned long long)now_s);
        fill_in(&line, limited_lines[random_below(&random, ELEMENTS(limited_lines))], &random);
        owned(free) char *text = buffer_text(&line);
        scenario_run(scenario, text);
        if (i % 20 == 19)
            scenario_check_usage(scenario);
    }
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

/* What somebody sends who may be anybody, on any link. */
static void send_nonsense(struct scenario *scenario, struct random *random)
{
    static const uid_t callers[] = { 1000, 1001, 10 };
    const struct records *journal = scenario_records(scenario);
    uint64_t newest = core_next_job(scenario->core) - 1;
    struct input *input = &scenario->input;
    size_t from = journal->count - 1;

    buffer_clear(&scenario->text);
    scenario->count = 0;
    while (from > 0 && !journal->items[from]->has_spec)
        from--;
    if (!journal->items[from]->has_spec || random_below(random, 4) == 0) {
        Wafer__ToController *message = nonsense_report(random, newest);
        input->type = INPUT_AGENT;
        input->agent = (typeof(input->agent)){ 1 + random_below(random, 3), message };
        step(scenario);
        wafer__to_controller__free_unpacked(message, NULL);
        return;
    }
    Wafer__Request *request = nonsense_request(random, &journal->items[from]->spec, newest);
    input->type = INPUT_REQUEST;
    input->request = (typeof(input->request)){
        .client = 1,
        .subject = { .uid = callers[random_below(random, ELEMENTS(callers))] },
        .message = request,
    };
    step(scenario);
    wafer__request__free_unpacked(request, NULL);
}

/* To what does not hang on who is connected. */
static char *answers(struct scenario *scenario)
{
    static const char *const of_all[] = { "quota_show", "reservation_list", "whoami" };
    static const char *const of_job[] = { "checkpoint_list", "checkpoint_prune dry_run=true" };
    owned(buffer_done) struct buffer said = BUFFER_EMPTY;
    struct object object;
    char line[200];

    for (size_t i = 0; i < ELEMENTS(of_all); i++) {
        snprintf(line, sizeof(line), "%us ask %s uid=10", LINES + 1, of_all[i]);
        buffer_append_text(&said, scenario_run(scenario, line));
    }
    for (uint64_t job = 1; job < core_next_job(scenario->core); job++)
        for (size_t i = 0; i < ELEMENTS(of_job) && core_object(scenario->core, job, &object); i++) {
            snprintf(line, sizeof(line), "%us ask %s target.job=%llu uid=10", LINES + 1, of_job[i],
                     (unsigned long long)job);
            buffer_append_text(&said, scenario_run(scenario, line));
        }
    return buffer_text(&said);
}

static void check_restart(struct scenario *scenario)
{
    char line[32];

    snprintf(line, sizeof(line), "%us room", LINES + 1);
    scenario_run(scenario, line);
    owned(free) char *before = answers(scenario);
    snprintf(line, sizeof(line), "%us restart", LINES + 1);
    scenario_run(scenario, line);
    owned(free) char *after = answers(scenario);
    size_t same = 0;
    while (before[same] && before[same] == after[same])
        same++;
    ck_assert_msg(!before[same] && !after[same], "before the restart '%.200s', after it '%.200s'",
                  before + same, after + same);
}

START_TEST(any_message_of_the_protocol_leaves_such_a_state_too)
{
    struct scenario *scenario = scenario_new();
    struct random random;

    random_init(&random, (uint64_t)_i);
    for (unsigned i = 1; i <= LINES; i++) {
        owned(buffer_done) struct buffer line = { 0 };
        buffer_format(&line, "%us ", i);
        fill_in(&line, lines[random_below(&random, sizeof(lines) / sizeof(*lines))], &random);
        owned(free) char *text = buffer_text(&line);
        scenario_run(scenario, text);
        for (int k = 0; k < 5; k++)
            send_nonsense(scenario, &random);
    }
    check_restart(scenario);
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

/* I22: its records carry how often it went back, but only so much of it. */
START_TEST(a_job_that_goes_wrong_for_ever_does_not_grow)
{
    static const char *const round[] = { "2s started job=1 epoch=now",
                                         "2s ended job=1 epoch=now cause=DIVERGED step=60 onset=10",
                                         "2s release job=1" };
    struct scenario *scenario = scenario_new();
    size_t length = 0;

    scenario_run(scenario, "0s up systems=s1");
    scenario_run(scenario, "1s submit");
    for (int i = 0; i < 200; i++) {
        for (size_t k = 0; k < ELEMENTS(round); k++)
            scenario_run(scenario, round[k]); /* where it went back by itself it is not held */
        const struct records *records = scenario_records(scenario);
        size_t newest = records->count - 1;
        while (!records->items[newest]->job_state)
            newest--;
        const Wafer__Record *last = records->items[newest];
        ck_assert_uint_eq(last->job_state->epoch, (uint64_t)i + 2);
        if (i == 100)
            length = wafer__record__get_packed_size(last);
        ck_assert(i <= 100 || wafer__record__get_packed_size(last) < length + 16);
    }
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("property");
    TCase *limits = tcase_create("limits");
    TCase *tcase = tcase_create("property");

    tcase_add_loop_test(tcase, any_inputs_in_any_order_leave_a_state_that_their_records_restore, 0,
                        tap_rounds(SEEDS));
    tcase_add_loop_test(tcase, any_message_of_the_protocol_leaves_such_a_state_too, 0,
                        tap_rounds(SEEDS / 2));
    tcase_add_loop_test(limits, programs_stay_within_any_limits_and_are_charged_for_their_requests,
                        0, tap_rounds(SEEDS / 2));
    tcase_add_test(tcase, a_job_that_goes_wrong_for_ever_does_not_grow);
    suite_add_tcase(suite, tcase);
    suite_add_tcase(suite, limits);
    return tap_run(suite);
}
