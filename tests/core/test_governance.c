/* The guards of core/governance. Each test fails if a guard that it names is removed. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/fallback/fallback_policy.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/data_states.h"
#include "core/governance/disposal.h"
#include "core/governance/job_object.h"
#include "core/governance/tokens.h"
#include "core/governance/tracking.h"
#include "model/bind/bind.h"
#include "policy/data_rules.h"
#include "scenario_inside.h"
#include "tap.h"

#define HEADER(kind) "apiVersion: wafer/v1, kind: " kind ", serial: 1, "
#define PROGRAM      "workload=null checkpoint=null program.command=[train] program.workdir=/"
#define CLOUD        "zones: [{name: campus, pools: [gpu]}, {name: cloud, pools: [wafer], outside: true}]"

#define ASSERT_STATE(id, name)    ck_assert_int_eq(job(id)->state.state, WAFER__JOB__STATE__##name)
#define ASSERT_APPROVAL(id, name) ck_assert_int_eq(approval_find(core, id)->state, APPROVAL(name))

static const char roles[] =
    "roles: [{name: engineer, clearance: internal, own: [submit]},"
    "  {name: admin, clearance: restricted,"
    "   all: [submit, show, read, hold, release, cancel, requeue, resume, update, classify, "
    "approve, "
    "erase, queues]}],"
    "bindings: [{role: engineer, uids: [7]}, {role: admin, uids: [10, 11, 12, 1000]}]";

static struct scenario *scenario;
static struct core *core;
static ProtobufCMessage *parsed[16];
static size_t parsed_count;

/* The message lives until the end of the test. */
static void *parse(const ProtobufCMessageDescriptor *type, const char *head, const char *keys)
{
    owned(free) char *text = text_format("{%s%s}", head, keys);
    struct bind_errors errors = { .items = NULL };

    ck_assert_uint_lt(parsed_count, ELEMENTS(parsed));
    if (bind_yaml(type, text, strlen(text), 4096, &parsed[parsed_count], NULL, &errors) < 0)
        ck_abort_msg("%s: %s", errors.items[0].field, errors.items[0].text);
    return parsed[parsed_count++];
}

static void run(const char *line)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(!strstr(answer, " E_"), "%s: %s", line, answer);
}

static void refuses(const char *line, const char *part)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(strstr(answer, " E_") && strstr(answer, part), "%s: %s", line, answer);
}

static struct job *job(uint64_t id)
{
    ck_assert_ptr_nonnull(core_job(core, id));
    return core_job(core, id);
}

static void require_approvers(unsigned count)
{
    owned(free) char *keys = text_format(
        "valid_for: 1h, decide_within: 2h, rules: [{class: internal, approvers: %u}]", count);

    core_set_approvals(core, parse(&wafer__approvals__descriptor, HEADER("Approvals"), keys));
    run("0s timer");
}

static void set_zones(const char *keys)
{
    core_set_labels(core, keys ? parse(&wafer__labels__descriptor, HEADER("Labels"), keys) : NULL);
    run("0s timer");
}

static void set_retention(const char *keys)
{
    core_set_retention(core, parse(&wafer__retention__descriptor, HEADER("Retention"), keys));
}

static void start_approved_job(void)
{
    require_approvers(1);
    run("0s submit");
    ASSERT_STATE(1, PENDING);
    run("0s ask approval_decide id=1 kind=grant uid=10");
    run("0s started");
    ASSERT_STATE(1, RUNNING);
}

/* Without the request, which would also cancel the dataset's jobs. */
static void mark_erased(void)
{
    ((Wafer__DatasetState *)core_dataset(core, "notes"))->erased = true;
}

/* Job 1 as if it had ended at time 0, with `checkpoint` unless that is NULL. */
static unsigned due_at(int64_t now_us, Wafer__CheckpointState *checkpoint, unsigned deleted)
{
    const struct facts facts = { .state = &job(1)->state,
                                 .spec = { job(1)->spec->length, job(1)->spec->packed },
                                 .checkpoints = &checkpoint,
                                 .checkpoint_count = checkpoint != NULL,
                                 .deleted = deleted };
    int64_t next_us;

    return core_deletion_due(core, &facts, now_us, &next_us);
}

static void assert_refusal(char *why, const char *part)
{
    ck_assert_msg(why && strstr(why, part), "expected '%s', got '%s'", part, why ? why : "");
    free(why);
}

/* For a direct call that makes records. No input may follow it. */
static void allow_records(void)
{
    core->records = &scenario->journal;
    core->effects = &scenario->effects;
}

static void setup(void)
{
    scenario = scenario_new();
    core = scenario->core;
    core_set_access(core, access_new(parse(&wafer__roles__descriptor, HEADER("Roles"), roles)));
    run("0s up systems=s1,s2");
    run("0s ask dataset_register name=notes class=internal group=readers");
}

static void teardown(void)
{
    scenario_free(scenario);
    while (parsed_count)
        protobuf_c_message_free_unpacked(parsed[--parsed_count], NULL);
}

START_TEST(a_grant_stops_covering_a_job_that_needs_more_approvers)
{
    start_approved_job();
    require_approvers(2);
    ASSERT_STATE(1, STOPPING);
    ASSERT_APPROVAL(1, SUPERSEDED);
}
END_TEST

START_TEST(a_pending_request_follows_the_number_of_approvers)
{
    require_approvers(2);
    run("0s submit");
    require_approvers(1);
    ASSERT_APPROVAL(1, SUPERSEDED);
    ck_assert_uint_eq(approval_find(core, 2)->needed, 1);
}
END_TEST

START_TEST(a_grant_covers_only_the_job_as_it_was_approved)
{
    static const char *const changes[] = {
        "0s ask update target.job=1 set=[title=other]",
        "0s ask dataset_classify name=notes class=confidential",
        "0s ask dataset_classify name=notes categories=[personal] sets_categories=true",
        "0s resume job=1 systems=4",
        "0s resume job=1 pool=gpu",
    };

    require_approvers(1);
    run("0s submit systems.count=3 data.inputs=[{id:+notes}]");
    run("0s ask approval_decide id=1 kind=grant uid=10");
    ck_assert(!job_lacks_approval(core, job(1)));
    run(changes[_i]);
    ck_assert(job_lacks_approval(core, job(1)));
}
END_TEST

START_TEST(a_revoked_approval_stops_and_holds_its_job)
{
    start_approved_job();
    run("0s ask approval_decide id=1 kind=revoke uid=10");
    ASSERT_STATE(1, STOPPING);
    run("0s ended cause=REQUEUED");
    ASSERT_STATE(1, HELD);
    run("0s release job=1");
    ASSERT_STATE(1, PENDING);
    ASSERT_APPROVAL(2, PENDING);
}
END_TEST

START_TEST(a_grant_expires)
{
    start_approved_job();
    run("59m ask approval_list");
    ASSERT_APPROVAL(1, APPROVED);
    run("60m ask approval_list");
    ASSERT_APPROVAL(1, EXPIRED);
    ASSERT_STATE(1, STOPPING);
}
END_TEST

START_TEST(an_expired_approval_that_is_no_longer_needed_stops_nothing)
{
    start_approved_job();
    core_set_approvals(core, NULL);
    run("60m ask approval_list");
    ASSERT_STATE(1, RUNNING);
}
END_TEST

START_TEST(a_revocation_shortens_a_long_grace_period)
{
    start_approved_job();
    run("0s ask cancel target.job=1 grace=1d");
    int64_t deadline_us = job_stop(job(1))->deadline_us;
    run("0s ask approval_decide id=1 kind=revoke uid=10");
    ck_assert_int_lt(job_stop(job(1))->deadline_us, deadline_us);
}
END_TEST

START_TEST(revoked_and_open_approvals_are_never_forgotten)
{
    start_approved_job();
    run("0s ask approval_decide id=1 kind=revoke uid=10");
    run("0s submit");
    Wafer__Approval closed = *approval_find(core, 1);
    closed.state = APPROVAL(USED);
    for (closed.id = 3; closed.id <= LIMIT_APPROVALS_KEPT; closed.id++) {
        closed.job = closed.id + 100;
        approval_change(core, &closed);
        approval_change(scenario->shadow, &closed);
    }
    run("0s submit");
    ck_assert(approval_find(core, 1) && approval_find(core, 2) && !approval_find(core, 3));
}
END_TEST

START_TEST(a_zone_stops_a_job_until_it_is_removed)
{
    scenario_free(scenario); /* use a site without datasets, where the zone is the last rule */
    scenario = scenario_new();
    core = scenario->core;
    run("0s up systems=s1");
    run("0s submit");
    run("0s started");
    set_zones(CLOUD);
    ASSERT_STATE(1, STOPPING);
    run("0s ended cause=REQUEUED");
    ASSERT_STATE(1, PENDING);
    set_zones(NULL);
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(a_dataset_keeps_its_jobs_in_its_zones)
{
    set_zones("zones: [{name: a, pools: [wafer]}, {name: b, pools: [gpu]}]");
    run("0s submit data.inputs=[{id:+notes}]");
    run("0s ask dataset_classify name=notes zones=[b] sets_zones=true");
    ASSERT_STATE(1, STOPPING);
}
END_TEST

START_TEST(a_job_stops_when_its_data_rises_above_the_pool)
{
    core_set_classes(core, 0, 1u << WAFER__LABEL__LEVEL__internal);
    run("0s submit data.inputs=[{id:+notes}]");
    run("0s started");
    run("0s ask dataset_classify name=notes class=confidential");
    ASSERT_STATE(1, STOPPING);
    run("0s ended cause=REQUEUED");
    ASSERT_STATE(1, PENDING);
}
END_TEST

START_TEST(a_job_stops_when_its_data_rises_above_the_clearance_of_its_owner)
{
    run("0s submit uid=7 data.inputs=[{id:+notes}]");
    run("0s ask dataset_classify name=notes class=restricted");
    ASSERT_STATE(1, STOPPING);
}
END_TEST

START_TEST(erased_data_is_neither_run_nor_tracked)
{
    run("0s submit data.inputs=[{id:+notes}]");
    set_zones("zones: [{name: local, pools: [wafer, gpu]}]");
    core->config.mlflow_zone = "local";
    ck_assert_ptr_null(core_tracking_refusal(core, 1, NULL));
    mark_erased();
    assert_refusal(job_placement_refusal(core, job(1), core->pools), "erased");
    assert_refusal(core_tracking_refusal(core, 1, NULL), "erased");
}
END_TEST

START_TEST(a_classified_job_is_tracked_only_at_a_site_with_zones)
{
    core->config.mlflow_zone = zone_at(NULL, 0)->name;
    run("0s submit");
    run("0s submit data.class=restricted");
    ck_assert_ptr_null(core_tracking_refusal(core, 1, NULL));
    assert_refusal(core_tracking_refusal(core, 2, NULL), "only if labels.yaml has a zone");
}
END_TEST

START_TEST(tracking_obeys_its_zone_and_needs_a_readable_job_file)
{
    run("0s submit");
    set_zones(CLOUD);
    core->config.mlflow_zone = "cloud";
    assert_refusal(core_tracking_refusal(core, 1, NULL), "zone cloud");
    const struct facts damaged = { .state = &job(1)->state };
    assert_refusal(core_tracking_refusal(core, 9, &damaged), "cannot be read");
}
END_TEST

START_TEST(a_job_inherits_the_label_and_the_datasets_of_its_origin)
{
    run("0s submit data.class=restricted data.inputs=[{id:+notes}]");
    run("0s submit");
    const struct lineage parent = job_lineage(job(1));
    Wafer__JobData *data = job_data_new(core, job(2)->spec->message, &parent);
    ck_assert_int_eq(data->label->level, WAFER__LABEL__LEVEL__restricted);
    ck_assert(lineage_has((struct lineage){ .data = data }, "notes"));
    wafer__job_data__free_unpacked(data, NULL);
}
END_TEST

START_TEST(a_label_rises_with_its_dataset_and_never_falls)
{
    run("0s submit data.inputs=[{id:+notes}]");
    Wafer__Job *view = core_view(core, 1);
    const struct facts ended = { .view = view, .state = &job(1)->state };
    run("0s ask dataset_classify name=notes class=restricted");
    run("0s ask dataset_classify name=notes class=public");
    run("0s ask approval_decide id=1 kind=grant uid=10");
    ck_assert_uint_eq(core_dataset(core, "notes")->n_revisions, 3);
    ck_assert_int_eq(ended_data_label(core, &ended).level, WAFER__LABEL__LEVEL__restricted);
    core_relabel(core, view);
    ck_assert_int_eq(view->class_, WAFER__LABEL__LEVEL__restricted);
    wafer__job__free_unpacked(view, NULL);
}
END_TEST

START_TEST(a_program_gets_no_group_of_an_inherited_dataset)
{
    size_t count;

    run("0s submit " PROGRAM " data.inputs=[{id:+notes}]");
    run("0s submit " PROGRAM);
    free(job_data_groups(core, job(1), &count));
    ck_assert_uint_eq(count, 1);
    struct job child = *job(2);
    child.state.data = job(1)->state.data;
    free(job_data_groups(core, &child, &count));
    ck_assert_uint_eq(count, 0);
}
END_TEST

#define FINGERPRINT " fingerprint=0123456789abcdef"

static const char *const invalid_states[] = {
    "dataset=other" FINGERPRINT,
    "dataset=unregistered" FINGERPRINT,
    "dataset=notes",
    "dataset=notes" FINGERPRINT "-a-name",
    "dataset=notes fingerprint=the-name-of-file",
};

START_TEST(only_a_fingerprint_of_an_input_is_recorded_and_only_once)
{
    owned(free) char *line = text_format("0s progress %s", invalid_states[_i]);

    run("0s ask dataset_register name=other class=internal");
    run("0s submit " PROGRAM " data.inputs=[{id:+notes},{id:+unregistered}]");
    run(line);
    ck_assert_uint_eq(job_used(&job(1)->state)->n_data_states, 0);
    run("0s progress dataset=notes" FINGERPRINT);
    run("0s progress dataset=notes fingerprint=ffffffffffffffff");
    ck_assert_uint_eq(job_used(&job(1)->state)->n_data_states, 1);
}
END_TEST

static void restart_with_data(unsigned fingerprint)
{
    owned(free) char *line =
        text_format("0s progress epoch=now dataset=notes fingerprint=%016x", fingerprint);

    run("0s requeue job=1");
    run("0s ended cause=REQUEUED epoch=now");
    run(line);
}

START_TEST(a_job_keeps_its_latest_states_and_passes_on_those_before_a_checkpoint)
{
    Wafer__UsedState child = WAFER__USED_STATE__INIT;
    const Wafer__CheckpointState origin = { .job = 1, .fence = &(Wafer__Fence){ .epoch = 10 } };

    run("0s submit " PROGRAM " data.inputs=[{id:+notes}]");
    run("0s progress dataset=notes" FINGERPRINT);
    for (unsigned i = 0; i < 65; i++)
        restart_with_data(i);
    ck_assert_uint_eq(job_used(&job(1)->state)->n_data_states, 64);
    data_states_inherit(&child, &job(1)->state, &origin);
    ck_assert_uint_eq(child.omitted_states, 2);
    ck_assert_uint_eq(child.n_data_states, 8);
}
END_TEST

START_TEST(nothing_is_deleted_early_or_by_a_rule_for_other_data)
{
    run("0s submit data.inputs=[{id:+notes}]");
    set_retention(
        "rules: [{class: internal, logs: 1h, checkpoints: 2h}, {class: restricted, logs: 1s}, "
        "{categories: [personal], logs: 1s}]");
    ck_assert_uint_eq(due_at(HOUR_US - 1, NULL, 0), 0);
    ck_assert_uint_eq(due_at(HOUR_US, NULL, 0), DATA_LOGS);
    ck_assert_uint_eq(due_at(2 * HOUR_US, NULL, 0), DATA_ALL);
    ck_assert_uint_eq(due_at(2 * HOUR_US, NULL, DATA_LOGS), DATA_CHECKPOINTS);
}
END_TEST

/* The clock has just jumped by `by_us` to `to_us`. With 0, it is trusted again. */
static void set_jump(int64_t to_us, int64_t by_us)
{
    Wafer__ClockState clock = WAFER__CLOCK_STATE__INIT;
    struct input input = { .type = INPUT_CLOCK, .clock = &clock };

    clock.boot_id = (char *)"a";
    clock.speed = 1;
    clock.jumped_to_us = &to_us;
    clock.jumped_by_us = &by_us;
    clock.n_jumped_to_us = clock.n_jumped_by_us = by_us != 0;
    input.time_us = core->now_us;
    input.mono_us = core->mono_us;
    core_step(core, &input, &scenario->records, &scenario->effects);
    run("0s timer");
}

START_TEST(retention_counts_no_untrusted_jump_after_the_job)
{
    run("0s submit");
    set_retention("rules: [{class: public, logs: 1h}]");
    set_jump(DAY_US, DAY_US);
    ck_assert_uint_eq(due_at(DAY_US + HOUR_US - 1, NULL, 0), 0);
    ck_assert_uint_eq(due_at(DAY_US + HOUR_US, NULL, 0), DATA_LOGS);
    set_jump(0, DAY_US); /* before the job ended */
    ck_assert_uint_eq(due_at(HOUR_US, NULL, 0), DATA_LOGS);
}
END_TEST

START_TEST(an_approval_expires_by_a_jump_only_once_the_clock_is_trusted)
{
    start_approved_job();
    set_jump(core->now_us + DAY_US, DAY_US);
    run("7200s timer");
    ASSERT_APPROVAL(1, APPROVED);
    set_jump(0, 0);
    run("7200s timer");
    ASSERT_APPROVAL(1, EXPIRED);
}
END_TEST

START_TEST(a_legal_hold_overrides_retention_and_erasure)
{
    run("0s submit data.inputs=[{id:+notes}]");
    set_retention("rules: [{class: public, logs: 1s, checkpoints: 1s}]");
    ck_assert_uint_eq(due_at(HOUR_US, NULL, 0), DATA_ALL);
    run(_i ? "0s ask legal_hold dataset=notes" : "0s ask legal_hold target.job=1");
    ck_assert_uint_eq(due_at(HOUR_US, NULL, 0), 0);
    mark_erased();
    ck_assert_uint_eq(due_at(HOUR_US, NULL, 0), 0);
}
END_TEST

START_TEST(a_pinned_or_busy_checkpoint_outlasts_retention_but_not_erasure)
{
    Wafer__CheckpointState saved = { .number = 9,
                                     .job = 9,
                                     .state = WAFER__CHECKPOINT__STATE__COMMITTED };

    run("0s submit data.inputs=[{id:+notes}]");
    set_retention("rules: [{class: public, checkpoints: 1s}]");
    ck_assert_uint_eq(due_at(HOUR_US, &saved, 0), 0);
    saved.state = WAFER__CHECKPOINT__STATE__VERIFIED;
    ck_assert_uint_eq(due_at(HOUR_US, &saved, 0), DATA_CHECKPOINTS);
    SET(&saved, pinned, true);
    ck_assert_uint_eq(due_at(HOUR_US, &saved, 0), 0);
    mark_erased();
    ck_assert_uint_eq(due_at(0, &saved, 0), DATA_ALL);
}
END_TEST

START_TEST(deleting_logs_leaves_the_checkpoints)
{
    run("0s submit retention.logs=1s");
    run("0s started");
    run("0s written step=10");
    run("0s manifest checkpoint=1");
    run("0s verified checkpoint=1");
    Wafer__CheckpointState *saved = &core_checkpoint(core, 1)->state;
    const struct facts facts = { .state = &job(1)->state,
                                 .checkpoints = &saved,
                                 .checkpoint_count = 1 };
    allow_records();
    deletion_start(core, &facts, DATA_LOGS, "expired", NULL);
    ck_assert_int_eq(saved->state, WAFER__CHECKPOINT__STATE__VERIFIED);
}
END_TEST

START_TEST(a_token_needs_its_whole_digest_and_expires)
{
    uint8_t digest[DIGEST_BYTES] = { 1 };
    Wafer__TokenState state = WAFER__TOKEN_STATE__INIT;

    state.token = parse(&wafer__token__descriptor, "id: 1, uid: 7, scope: full, ",
                        "created_at: '2026-01-01T00:00:00Z', expires_at: '2026-01-02T00:00:00Z'");
    state.digest = (ProtobufCBinaryData){ DIGEST_BYTES - 1, digest };
    token_add(core, &state);
    ck_assert_uint_eq(map_count(&core->tokens), 0);
    state.digest.len++;
    token_add(core, &state);
    ck_assert_ptr_null(core_token(core, digest, state.token->expires_at->us));
    ck_assert_ptr_null(core_token(core, digest, state.token->created_at->us - 2 * DAY_US));
    const Wafer__TokenState *stored = core_token(core, digest, state.token->created_at->us);
    ck_assert_ptr_nonnull(stored);
    ck_assert(core_token_use_is_due(core, stored, 0));
    allow_records();
    token_record_use(core, stored, HOUR_US);
    stored = core_token(core, digest, state.token->created_at->us);
    ck_assert(!core_token_use_is_due(core, stored, HOUR_US + MINUTE_US - 1));
    ck_assert(core_token_use_is_due(core, stored, HOUR_US + MINUTE_US));
    stored->digest.data[DIGEST_BYTES - 1] ^= 1; /* as another token with the same key */
    ck_assert_ptr_null(core_token(core, digest, state.token->created_at->us));
}
END_TEST

START_TEST(a_drill_in_the_fallback_pool_restarts_the_period_of_drill_within)
{
    core_set_fallback(core,
                      parse(&wafer__fallback__descriptor, HEADER("Fallback"), "drill_within: 1h"));
    run("0s submit " PROGRAM " run_class=production owner=team fallback.pool=gpu stop.max_steps=9 "
        "quality.metric=eval_loss quality.target=1 data.inputs=[{id:+notes}]");
    run("0s started");
    run("40m ask approval_list");
    struct job drill = *job(1);
    drill.state.resumed_from = 1;
    allow_records();
    fallback_drill_passed(core, &drill, "in its own pool");
    ck_assert_int_eq(fallback_drill_due_us(core, job(1)), 60 * MINUTE_US);
    drill.state.queue = (char *)"gpu";
    fallback_drill_passed(core, &drill, "passed");
    ck_assert_int_eq(fallback_drill_due_us(core, job(1)), 100 * MINUTE_US);
}
END_TEST

/* ---- approvals that are carried over ---- */

START_TEST(another_user_extends_an_approved_job_until_the_same_expiry)
{
    start_approved_job();
    owned(free) char *digest = text_copy(approval_find(core, 1)->digest);
    ck_assert(strstr(scenario_run(scenario, "1s update job=1 uid=11 limit=3h"),
                     "APPROVAL_CARRIED job=1 \"approval 1 also covers limit=3h"));
    run("2s update job=1 uid=11 priority=p1 limit=4h");
    ASSERT_STATE(1, RUNNING);
    ASSERT_APPROVAL(1, APPROVED);
    ck_assert_str_eq(approval_find(core, 1)->digest, digest);
    scenario_check_snapshot(scenario);
    run("60m ask approval_list");
    ASSERT_APPROVAL(1, EXPIRED);
    ASSERT_STATE(1, STOPPING);
}
END_TEST

START_TEST(no_other_change_keeps_the_approval)
{
    static const char *const changes[] = {
        "0s update job=1 limit=3h", /* by the owner */
        "0s update job=1 priority=p1",
        "0s update job=1 uid=12 limit=3h", /* by the owner's other account */
        "0s update job=1 uid=11 title=other",
        "0s update job=1 uid=11 limit=3h labels.a=b",
        "0s update job=1 uid=11 deadline=2000-01-01T00:00:00Z",
    };

    start_approved_job();
    core_set_approvals(core, parse(&wafer__approvals__descriptor, HEADER("Approvals"),
                                   "rules: [{class: internal, approvers: 1}], "
                                   "same_person: [{uids: [1000, 12]}]"));
    run("0s update job=1 uid=11 limit=2h");
    refuses(changes[_i], "would void the approval");
    run("0s requeue job=1");
    run("0s hold job=1");
    run("0s ended cause=REQUEUED");
    run(changes[_i]);
    ck_assert(job_lacks_approval(core, job(1)));
}
END_TEST

START_TEST(a_task_of_an_array_is_extended_alone)
{
    require_approvers(1);
    run("0s submit array=0-1");
    run("0s ask approval_decide id=1 kind=grant uid=10");
    run("0s update job=2 uid=11 limit=3h");
    ck_assert(!job_lacks_approval(core, job(1)) && !job_lacks_approval(core, job(2)));
    ck_assert_ptr_null(approval_find(core, 2));
}
END_TEST

/* ---- project limits ---- */

#define NOTES      "data.inputs=[{id:+notes}]"
#define LIMIT(set) "0s ask dataset_classify name=notes sets_projects=true projects=[" set "]"
#define TEAMS                                                                                      \
    "{role: member, uids: [7, 8], projects: [nlp]}, {role: member, uids: [8, 9], projects: "       \
    "[vision]}, "

/* Everyone may submit to a project that no binding names. User 6 calls the services of nlp. */
static void set_teams(const char *bindings)
{
    owned(free) char *keys = text_format(
        "roles: [{name: engineer, clearance: internal, own: [submit, show, read, update, release, "
        "resume],"
        "   all: [systems]},"
        "  {name: member, clearance: internal, own: [submit], project: [show, read]},"
        "  {name: client, clearance: restricted, project: [call]},"
        "  {name: admin, clearance: restricted, all: [submit, show, read, resume, systems, "
        "classify, audit]}],"
        "bindings: [{role: engineer, everyone: true}, %s{role: admin, uids: [10, 1000]},"
        "  {role: client, uids: [6], projects: [nlp]}]",
        bindings);

    core_set_access(core, access_new(parse(&wafer__roles__descriptor, HEADER("Roles"), keys)));
    run("0s timer");
}

static void assert_answer(const char *line, const char *part)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(strstr(answer, part), "%s: %s", line, answer);
}

START_TEST(only_members_of_a_listed_project_use_a_dataset)
{
    set_teams(TEAMS);
    refuses(LIMIT("nlp,+nobody"), "project 'nobody' has no members");
    run(LIMIT("nlp"));
    run("0s ask dataset_classify name=notes categories=[ip] sets_categories=true");
    ck_assert_ptr_null(approval_find(core, 1)); /* the change keeps the projects */
    refuses("0s submit uid=9 " NOTES, "limited to project nlp, and the job is in project vision");
    refuses("0s submit uid=8 " NOTES, "in no project");
    refuses("0s submit uid=10 project=nlp " NOTES, "you are not a member of nlp");
    run("0s submit uid=8 project=nlp systems.count=3 " NOTES);
    refuses("0s update job=1 uid=8 project=vision", "limited to project nlp");
    run("0s submit uid=7 " NOTES);
    refuses("0s submit uid=8 project=vision resume.init_from=2", "limited to project nlp");
    run("0s submit uid=8 project=nlp resume.init_from=2");
    scenario_check_snapshot(scenario);
}
END_TEST

START_TEST(widening_needs_a_second_person_and_reaches_no_earlier_job)
{
    static const char *const changes[] = { LIMIT("nlp,+vision"), LIMIT("vision"), LIMIT("") };

    set_teams(TEAMS);
    run(LIMIT("nlp"));
    run("0s submit uid=7 " NOTES);
    run(changes[_i]);
    refuses("0s submit uid=9 " NOTES, "is limited to project nlp");
    refuses("0s ask approval_decide id=1 kind=grant", "your own request");
    run("0s ask approval_decide id=1 kind=grant uid=10");
    run("0s submit uid=9 " NOTES);
    refuses("0s submit uid=8 project=vision resume.init_from=1",
            _i == 1 ? "lack permission" : "was limited to project nlp");
}
END_TEST

START_TEST(a_new_limit_holds_the_jobs_of_other_projects)
{
    set_teams(TEAMS);
    run("0s submit uid=8 project=vision " NOTES);
    run("0s started");
    run("0s submit uid=10 project=nlp systems.count=3 " NOTES);
    assert_answer(LIMIT("nlp"), "job 1 is stopped and held; job 2 is held");
    run("0s ended cause=REQUEUED");
    ck_assert(
        strstr(job(1)->state.detail, "limited to project nlp, and the job is in project vision"));
    ck_assert(strstr(job(2)->state.detail, "owner is not a member of nlp"));
    refuses("0s resume job=1 uid=10", "limited to project nlp");
    run("0s release job=1 uid=8");
    ASSERT_STATE(1, HELD);
    run("0s update job=1 uid=8 project=nlp");
    run("0s release job=1 uid=8");
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(a_mistaken_limit_can_be_undone)
{
    set_teams(TEAMS);
    run(LIMIT("nlp,+vision"));
    run("0s submit uid=9 " NOTES);
    run("0s started");
    run(LIMIT("nlp"));
    run("0s ended cause=REQUEUED");
    ASSERT_STATE(1, HELD);
    run(LIMIT("nlp,+vision"));
    run("0s ask approval_decide id=1 kind=grant uid=10");
    run("0s release job=1 uid=9");
    ASSERT_STATE(1, STARTING);
}
END_TEST

/* Without its binding, the project is open to all, but its data is not. */
START_TEST(a_job_is_held_when_its_project_loses_its_members)
{
    set_teams(TEAMS);
    run(LIMIT("vision"));
    run("0s submit uid=9 " NOTES);
    run("0s started");
    set_teams("");
    ck_assert(strstr(job_stop(job(1))->held_reason, "not a member of vision"));
    refuses("0s submit uid=9 project=vision " NOTES, "not a member of vision");
    refuses("0s ask checkpoint_list target.job=1 uid=9", "lack permission");
}
END_TEST

/* Job 1 is user 7's in nlp. Job 2 is user 9's in vision, and is older than the limit. */
static const struct {
    uid_t uid;
    Wafer__Role__Action action;
    uint64_t job;
    bool is_permitted;
} limited_results[] = {
    { 7, WAFER__ROLE__ACTION__read, 1, true },     { 8, WAFER__ROLE__ACTION__read, 1, true },
    { 6, WAFER__ROLE__ACTION__call, 1, true },     { 9, WAFER__ROLE__ACTION__call, 1, false },
    { 9, WAFER__ROLE__ACTION__read, 2, false },    { 8, WAFER__ROLE__ACTION__read, 2, false },
    { 9, WAFER__ROLE__ACTION__call, 2, false },    { 9, WAFER__ROLE__ACTION__resume, 2, false },
    { 9, WAFER__ROLE__ACTION__show, 2, true },     { 10, WAFER__ROLE__ACTION__read, 2, true },
    { 10, WAFER__ROLE__ACTION__submit, 1, false },
};

START_TEST(results_follow_the_limit_of_their_data)
{
    struct rights rights;

    set_teams(TEAMS);
    run("0s submit uid=7 " NOTES);
    run("0s submit uid=9 " NOTES);
    Wafer__Job *view = core_view(core, limited_results[_i].job);
    run(LIMIT("nlp"));
    const struct facts ended = { .view = view, .state = &job(view->id)->state };
    const struct object object = job_object(core, job(view->id));
    access_rights(core->access, &(struct subject){ .uid = limited_results[_i].uid }, 0, &rights);
    ck_assert_int_eq(rights_permit(&rights, limited_results[_i].action, &object),
                     limited_results[_i].is_permitted);
    ck_assert_int_eq(ended_object(core, &ended).limit, object.limit);
    ck_assert_int_eq(core_project_limit(core, view), object.limit);
    wafer__job__free_unpacked(view, NULL);
}
END_TEST

/* Takes the lines. */
static void assert_lines(char **lines, const size_t *count, const char *expected)
{
    owned(buffer_done) struct buffer all = BUFFER_EMPTY;

    for (size_t i = 0; i < *count; i++) {
        buffer_format(&all, "%s%s", i ? "; " : "", lines[i]);
        free(lines[i]);
    }
    free(lines);
    owned(free) char *text = buffer_text(&all);
    ck_assert_str_eq(text, expected);
}

START_TEST(lists_of_readers_respect_the_limit)
{
    struct object object = { 9, "vision", WAFER__LABEL__LEVEL__internal, PROJECT_UNLISTED };
    size_t count;

    set_teams(TEAMS);
    assert_lines(
        access_dataset_readers(core->access, object.level, (char *[]){ "vision" }, 1, 0, &count),
        &count,
        "uid 8, uid 9 (member) may run jobs and read all results in project vision; "
        "uid 10, uid 1000 (admin) may run jobs as a member of project vision and read all results");
    assert_lines(access_readers(core->access, &object, 0, &count), &count,
                 "not the submitter, because the data is limited to other projects; uid 10, uid "
                 "1000 (admin)");
    object.limit = PROJECT_LISTED;
    assert_lines(access_readers(core->access, &object, 0, &count), &count,
                 "the submitter, while a member of project vision; uid 8, uid 9 (member); "
                 "uid 10, uid 1000 (admin)");
    run(LIMIT("nlp"));
    assert_answer("0s ask policy_explain action=submit dataset=notes uid=9",
                  "limited to other projects");
    assert_answer("0s ask policy_explain action=submit dataset=notes uid=7", "ok=true");
}
END_TEST

START_TEST(a_role_that_only_calls_gives_no_clearance)
{
    set_teams(TEAMS);
    assert_answer("0s ask whoami uid=6", "clearance=internal");
}
END_TEST

/* ---- priorities ---- */

START_TEST(a_quota_limits_the_priority)
{
    run("0s ask quota_set rule={project:+guests,+max_priority:+p3}");
    run("0s ask quota_set rule={queue:+gpu,+max_priority:+p2}");
    refuses("0s submit project=guests priority=p2",
            "the maximum priority for project guests is p3");
    refuses("0s submit priority=p1 fallback.pool=gpu", "for queue gpu is p2");
    run("0s submit project=guests systems.count=3");
    ck_assert_uint_eq(job_priority(job(1)), 399);
    refuses("0s update job=1 priority=p1", "p1 is too high");
    run("0s submit priority=p1 systems.count=3");
    refuses("0s update job=2 project=guests", "p1 is too high");
    refuses("0s resume job=2 pool=gpu", "p1 is too high");
    run("0s submit fallback.pool=gpu systems.count=3");
    ck_assert_ptr_null(job(3)->spec->message->priority);
    refuses("0s update job=3 priority=p1", "for queue gpu is p2");
    run("0s ask quota_set rule={uid:+1000,+max_priority:+p3}");
    run("0s update job=2 limit=3h");
    assert_answer("0s ask whoami", "priority_max=p3");
    scenario_check_snapshot(scenario);
}
END_TEST

START_TEST(advice_names_no_priority_above_the_maximum)
{
    run("0s ask quota_set rule={uid:+1000,+max_priority:+p2}");
    run("0s submit systems.count=2");
    run("0s submit systems.count=2");
    run("0s submit systems.count=2 priority=p3");
    assert_answer("0s ask explain target.job=3", "priority=p2");
}
END_TEST

/* ---- the approvals of attempts ---- */

static uint64_t revoked_for(uint64_t id)
{
    return core_revoked_approval(core, &job(id)->state, 0);
}

/* Task 1 runs under the array's approval, and task 2 under its own. */
START_TEST(a_revocation_blocks_exactly_the_jobs_that_ran_under_it)
{
    require_approvers(1);
    run("0s submit array=0-1");
    run("0s update job=2 limit=3h");
    run("0s ask approval_decide id=1 kind=grant uid=10");
    run("0s ask approval_decide id=2 kind=grant uid=10");
    run(_i ? "0s ask approval_decide id=2 kind=revoke uid=10"
           : "0s ask approval_decide id=1 kind=revoke uid=10");
    ck_assert_uint_eq(revoked_for(1), _i ? 0 : 1);
    ck_assert_uint_eq(revoked_for(2), _i ? 2 : 0);
    scenario_check_snapshot(scenario);

    Wafer__JobState older = job(1)->state; /* as release 0.8.0 stored it */
    older.used = NULL;
    ck_assert_uint_eq(core_revoked_approval(core, &older, 0), _i ? 2 : 0);
}
END_TEST

START_TEST(only_a_grant_after_the_revocation_lifts_it)
{
    start_approved_job();
    run("0s requeue job=1");
    run("0s hold job=1");
    run("0s ended cause=REQUEUED");
    run("0s update job=1 title=other");
    run("0s release job=1");
    run("0s ask approval_decide id=2 kind=grant uid=10");
    run("0s started epoch=2");
    run("0s ask approval_decide id=1 kind=revoke uid=10");
    ck_assert_uint_eq(revoked_for(1), 1);
    run("0s ask approval_decide id=2 kind=revoke uid=10");
    run("0s ended epoch=2 cause=REQUEUED");
    run("0s release job=1");
    ck_assert_uint_eq(revoked_for(1), 2);
    run("0s ask approval_decide id=3 kind=grant uid=10");
    ck_assert_uint_eq(revoked_for(1), 0);
    ck_assert_uint_eq(job_used(&job(1)->state)->approval, 3);
    scenario_check_snapshot(scenario);
}
END_TEST

/* ---- pilots ---- */

#define SNAPSHOT "snapshot={digest:+abc,+bytes:+9}"

/* Its jobs are two runs and two drills. */
static void register_pilot(void)
{
    core_set_approvals(core, parse(&wafer__approvals__descriptor, HEADER("Approvals"),
                                   "rules: [{class: internal, approvers: 1, snapshot: true}]"));
    run("0s ask pilot_new "
        "spec={apiVersion:+wafer/v1,+kind:+Pilot,+name:+p,+runs:+1,+budget:+99+EUR,"
        "+end:+2000-01-01T00:00:00Z,+candidate:+{pool:+wafer,+systems:+3},+baseline:+{pool:+gpu,"
        "+systems:+1},+quality:+{target:+1,+margin:+0.1},+thresholds:+{time_ratio:+1,+cost_ratio:+"
        "1,"
        "+error_rate:+0.5},+job:+{apiVersion:+wafer/"
        "v1,+kind:+Job,+name:+j,+data:+{inputs:+[{id:+notes}]},"
        "+program:+{command:+[train],+workdir:+/,+snapshot:+{}}}}");
}

static void start_pilot(void)
{
    register_pilot();
    run("0s ask pilot_launch name=p index=0 " SNAPSHOT);
    ASSERT_STATE(1, HELD);
    run("0s release job=1");
    run("0s ask pilot_launch name=p index=1");
    ck_assert(job_lacks_approval(core, job(2)));
    run("0s ask approval_decide id=1 kind=grant uid=10");
}

START_TEST(one_approval_and_one_snapshot_serve_all_runs_of_a_pilot)
{
    start_pilot();
    run("0s cancel job=1");
    run("0s cancel job=2");
    ASSERT_APPROVAL(1, APPROVED);
    run("0s ask pilot_launch name=p index=2 snapshot={digest:+other,+bytes:+5}");
    run("0s ask pilot_launch name=p index=3");
    for (uint64_t id = 3; id <= 4; id++) {
        const Wafer__CodeSnapshot *snapshot = job(id)->spec->message->program->snapshot;
        ck_assert(!job_lacks_approval(core, job(id)));
        ck_assert(snapshot->job == 1 && strcmp(snapshot->digest, "abc") == 0);
        ck_assert_uint_eq(job_used(&job(id)->state)->snapshot_bytes, 0);
    }
    ck_assert_ptr_null(approval_find(core, 2));
    const char *answer = scenario_run(scenario, "0s ask approval_list id=1 uid=10");
    ck_assert(strstr(answer, "pilot=p") && strstr(answer, "pools[1]=gpu") &&
              strstr(answer, "datasets[0]=notes") && strstr(answer, "placements[1].pool=gpu"));
    scenario_check_snapshot(scenario);
    run("0s ask approval_decide id=1 kind=revoke uid=10");
    ASSERT_STATE(3, HELD);
    ck_assert(job_stop(job(4))->held);
}
END_TEST

START_TEST(the_approval_of_a_pilot_covers_no_other_job)
{
    static const char *const changes[] = { "0s update job=1 limit=3h", "0s update job=1 queue=gpu",
                                           "0s resume job=1 systems=4" };

    start_pilot();
    run(changes[_i]);
    ck_assert(job_lacks_approval(core, job(1)) && !job_lacks_approval(core, job(2)));
    ck_assert_ptr_null(approval_find(core, 2)->pilot);
    ck_assert(!approval_find(core, 1)->has_run && approval_find(core, 2)->run == 1);

    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest copy = WAFER__SUBMIT_REQUEST__INIT;
    copy.spec = job(2)->spec->message;
    SET(&copy, hold, true);
    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &copy;
    scenario->input =
        (struct input){ .type = INPUT_REQUEST,
                        .request = { .message = &request, .subject = { .uid = 1000 } } };
    step(scenario);
    ck_assert(job_lacks_approval(core, job(3)));
}
END_TEST

START_TEST(the_end_of_a_pilot_frees_its_snapshot_and_closes_its_approval)
{
    start_pilot();
    Wafer__JobState *first = MESSAGE_COPY(&job(1)->state);
    const struct facts facts = { .state = first };
    run("0s cancel job=1");
    run("0s cancel job=2");
    ck_assert(deletion_keeps_snapshot(core, &facts));
    run("0s ask pilot_close name=p");
    ck_assert(!deletion_keeps_snapshot(core, &facts));
    ASSERT_APPROVAL(1, USED);
    wafer__job_state__free_unpacked(first, NULL);
}
END_TEST

START_TEST(a_pilot_does_not_start_without_its_snapshot)
{
    register_pilot();
    refuses("0s ask pilot_launch name=p index=0", "lacks the snapshot");
    refuses("0s ask pilot_launch name=p index=0 snapshot={digest:+abc,+bytes:+9,+links:+[lib]}",
            "lib does not lead to a dataset");
}
END_TEST

/* ---- paths ---- */

static const struct {
    const char *keys, *refusal;
} paths[] = {
#define LINK(target) "program.snapshot.links=[d] program.snapshot.link_targets.d=" target
    { LINK("/srv/own"), NULL },
    { LINK("/srv/own/train"), NULL },
    { LINK("/srv/own-code"), "d does not lead" },
    { LINK("/srv/own/../code"), "d does not lead" },
    { LINK("/srv/other"), "d does not lead" }, /* registered, but not declared */
    { LINK("srv/own"), "d does not lead" },
    { "program.snapshot.links=[d]", "d does not lead" },
    { "program.snapshot.links=[d,+e] program.snapshot.link_targets.d=/srv/own", "e does not lead" },
    { "checkpoint.output_dir=out", NULL },
    { "checkpoint.output_dir=../out", "cannot have an output directory" },
    { "checkpoint.output_dir=/out", "cannot have an output directory" },
    { "checkpoint.output_dir=$HOME/out", "cannot have an output directory" },
};

START_TEST(a_path_is_judged_by_where_it_leads)
{
    owned(free) char *line =
        text_format("0s submit hold=1 " PROGRAM " data.inputs=[{id:+own}] program." SNAPSHOT " %s",
                    paths[_i].keys);

    core_set_approvals(core, parse(&wafer__approvals__descriptor, HEADER("Approvals"),
                                   "rules: [{class: internal, approvers: 1, snapshot: true}]"));
    run("0s ask dataset_register name=own class=confidential path=/srv/own/");
    run("0s ask dataset_register name=other class=confidential path=/srv/other");
    if (paths[_i].refusal) {
        refuses(line, paths[_i].refusal);
        return;
    }
    run(line);
    ck_assert_ptr_null(job_placement_refusal(core, job(1), job_pool(core, job(1))));
}
END_TEST

static const struct {
    const char *keys, *refusal;
} host_paths[] = {
#define MOUNT(engine, path) "program.command=[" engine ",+" path ":/d,+image]"
#define DOCKER(path)        MOUNT("docker,+run,+-v", path)
#define APPTAINER(path)     MOUNT("apptainer,+exec,+-B", path)
#define LINKED(target)      PROGRAM " program." SNAPSHOT " " LINK(target)
    { DOCKER("/a/open/2024"), "leads into dataset open" },
    { DOCKER("/a/x/../open"), "leads into dataset open" },
    { DOCKER("/a"), "the mount /a contains dataset open" },
    { DOCKER("/a") " data.inputs=[{id:+open}]", NULL },
    { DOCKER("/a/open-2"), NULL },
    { LINKED("/a"), "the link d contains dataset open" },
    { LINKED("/b"), NULL }, /* the job lacks the dataset's group */
    { APPTAINER("/b"), NULL },
    { DOCKER("/b"), "contains dataset closed" }, /* root needs no group */
    { LINKED("/b/closed"), "leads into dataset closed" },
    { LINKED("/c/erased/2024"), "the path of the erased dataset erased" },
    { LINKED("/c"), NULL }, /* only a client knows whether its files remain */
    { LINKED("/c/erased/rest") " data.inputs=[{id:+rest}]", NULL },
    { LINKED("/alias") " program.env.WAFER_CONTAINED_DATA=open", "contains dataset open" },
    { LINKED("/alias") " program.env.WAFER_CONTAINED_DATA=closed", NULL },
};

START_TEST(a_job_declares_each_dataset_that_its_paths_reach)
{
    owned(free) char *line = text_format("0s submit hold=1 " PROGRAM " %s", host_paths[_i].keys);

    run("0s ask dataset_register name=open class=internal path=/a/open/");
    run("0s ask dataset_register name=closed class=internal path=/b/closed group=wafer-data-b");
    run("0s ask dataset_register name=erased class=internal path=/c/erased");
    run("0s ask erase dataset=erased");
    if (strstr(line, "rest"))
        run("0s ask dataset_register name=rest class=internal path=/c/erased/rest");
    if (host_paths[_i].refusal)
        refuses(line, host_paths[_i].refusal);
    else
        run(line);
    ck_assert_int_eq(core_job(core, 1) != NULL, !host_paths[_i].refusal);
}
END_TEST

/* ---- approvals by pool and run class ---- */

static void set_rule(const char *conditions)
{
    owned(free) char *keys = text_format("rules: [{%s, approvers: 1}]", conditions);

    core_set_approvals(core, parse(&wafer__approvals__descriptor, HEADER("Approvals"), keys));
    run("0s timer");
}

static const struct {
    const char *rule, *submission;
    bool waits;
} selections[] = {
    { "pools: [wafer]", "0s submit", true },
    { "pools: [gpu]", "0s submit", false },
    { "pools: [gpu]", "0s submit fallback.pool=gpu", true },
    { "run_class: experiment", "0s submit", true },
    { "pools: [wafer], run_class: benchmark", "0s submit", false },
    { "pools: [wafer], run_class: benchmark", "0s submit run_class=benchmark", true },
    { "pools: [wafer], class: confidential", "0s submit", false },
};

START_TEST(a_rule_selects_the_jobs_that_meet_all_its_conditions)
{
    set_rule(selections[_i].rule);
    run(selections[_i].submission);
    ck_assert_int_eq(approval_find(core, 1) != NULL, selections[_i].waits);
    ck_assert_int_eq(job(1)->state.state == WAFER__JOB__STATE__PENDING, selections[_i].waits);
}
END_TEST

START_TEST(a_job_that_moves_into_a_selected_pool_meets_its_rule)
{
    set_rule("pools: [wafer], snapshot: true");
    run("0s submit hold=1 queue=gpu " PROGRAM);
    refuses("0s ask update target.job=1 set=[queue=wafer]", "requires a snapshot");
    refuses("0s ask resume target.job=1 pool=wafer", "requires a snapshot");
    set_rule("pools: [wafer]");
    run("0s ask resume target.job=1 pool=wafer");
    ASSERT_STATE(1, PENDING);
    ASSERT_APPROVAL(1, PENDING);
}
END_TEST

START_TEST(a_job_in_its_fallback_pool_keeps_the_approval_for_its_main_pool)
{
    set_rule("pools: [wafer]");
    run("0s submit hold=1 fallback.pool=gpu");
    run("0s ask resume target.job=1 pool=gpu");
    ASSERT_APPROVAL(1, PENDING);
    ck_assert(job_lacks_approval(core, job(1)));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("governance");
    TCase *tcase = tcase_create("guards");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_grant_stops_covering_a_job_that_needs_more_approvers);
    tcase_add_test(tcase, a_pending_request_follows_the_number_of_approvers);
    tcase_add_loop_test(tcase, a_grant_covers_only_the_job_as_it_was_approved, 0, 5);
    tcase_add_test(tcase, a_revoked_approval_stops_and_holds_its_job);
    tcase_add_test(tcase, a_grant_expires);
    tcase_add_test(tcase, an_expired_approval_that_is_no_longer_needed_stops_nothing);
    tcase_add_test(tcase, a_revocation_shortens_a_long_grace_period);
    tcase_add_test(tcase, revoked_and_open_approvals_are_never_forgotten);
    tcase_add_test(tcase, a_zone_stops_a_job_until_it_is_removed);
    tcase_add_test(tcase, a_dataset_keeps_its_jobs_in_its_zones);
    tcase_add_test(tcase, a_job_stops_when_its_data_rises_above_the_pool);
    tcase_add_test(tcase, a_job_stops_when_its_data_rises_above_the_clearance_of_its_owner);
    tcase_add_test(tcase, erased_data_is_neither_run_nor_tracked);
    tcase_add_test(tcase, a_classified_job_is_tracked_only_at_a_site_with_zones);
    tcase_add_test(tcase, tracking_obeys_its_zone_and_needs_a_readable_job_file);
    tcase_add_test(tcase, a_job_inherits_the_label_and_the_datasets_of_its_origin);
    tcase_add_test(tcase, a_label_rises_with_its_dataset_and_never_falls);
    tcase_add_test(tcase, a_program_gets_no_group_of_an_inherited_dataset);
    tcase_add_loop_test(tcase, only_a_fingerprint_of_an_input_is_recorded_and_only_once, 0,
                        ELEMENTS(invalid_states));
    tcase_add_test(tcase, a_job_keeps_its_latest_states_and_passes_on_those_before_a_checkpoint);
    tcase_add_test(tcase, nothing_is_deleted_early_or_by_a_rule_for_other_data);
    tcase_add_test(tcase, retention_counts_no_untrusted_jump_after_the_job);
    tcase_add_test(tcase, an_approval_expires_by_a_jump_only_once_the_clock_is_trusted);
    tcase_add_loop_test(tcase, a_legal_hold_overrides_retention_and_erasure, 0, 2);
    tcase_add_test(tcase, a_pinned_or_busy_checkpoint_outlasts_retention_but_not_erasure);
    tcase_add_test(tcase, deleting_logs_leaves_the_checkpoints);
    tcase_add_test(tcase, a_token_needs_its_whole_digest_and_expires);
    tcase_add_test(tcase, a_drill_in_the_fallback_pool_restarts_the_period_of_drill_within);
    tcase_add_test(tcase, another_user_extends_an_approved_job_until_the_same_expiry);
    tcase_add_loop_test(tcase, no_other_change_keeps_the_approval, 0, 6);
    tcase_add_test(tcase, a_task_of_an_array_is_extended_alone);
    tcase_add_test(tcase, only_members_of_a_listed_project_use_a_dataset);
    tcase_add_loop_test(tcase, widening_needs_a_second_person_and_reaches_no_earlier_job, 0, 3);
    tcase_add_test(tcase, a_new_limit_holds_the_jobs_of_other_projects);
    tcase_add_test(tcase, a_mistaken_limit_can_be_undone);
    tcase_add_test(tcase, a_job_is_held_when_its_project_loses_its_members);
    tcase_add_loop_test(tcase, results_follow_the_limit_of_their_data, 0,
                        ELEMENTS(limited_results));
    tcase_add_test(tcase, lists_of_readers_respect_the_limit);
    tcase_add_test(tcase, a_role_that_only_calls_gives_no_clearance);
    tcase_add_test(tcase, a_quota_limits_the_priority);
    tcase_add_test(tcase, advice_names_no_priority_above_the_maximum);
    tcase_add_loop_test(tcase, a_revocation_blocks_exactly_the_jobs_that_ran_under_it, 0, 2);
    tcase_add_test(tcase, only_a_grant_after_the_revocation_lifts_it);
    tcase_add_test(tcase, one_approval_and_one_snapshot_serve_all_runs_of_a_pilot);
    tcase_add_loop_test(tcase, the_approval_of_a_pilot_covers_no_other_job, 0, 3);
    tcase_add_test(tcase, the_end_of_a_pilot_frees_its_snapshot_and_closes_its_approval);
    tcase_add_test(tcase, a_pilot_does_not_start_without_its_snapshot);
    tcase_add_loop_test(tcase, a_path_is_judged_by_where_it_leads, 0, ELEMENTS(paths));
    tcase_add_loop_test(tcase, a_job_declares_each_dataset_that_its_paths_reach, 0,
                        ELEMENTS(host_paths));
    tcase_add_loop_test(tcase, a_rule_selects_the_jobs_that_meet_all_its_conditions, 0,
                        ELEMENTS(selections));
    tcase_add_test(tcase, a_job_that_moves_into_a_selected_pool_meets_its_rule);
    tcase_add_test(tcase, a_job_in_its_fallback_pool_keeps_the_approval_for_its_main_pool);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
