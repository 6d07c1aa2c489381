/* What must stay when the history is trimmed and when a personal vault frees space, and what must
 * not pass for a job's result. Each test first shows that the data would go without its reason. */
#include <string.h>

#include "base/memory.h"
#include "core/attempt/restarts.h"
#include "core/governance/disposal.h"
#include "core/governance/reclaim.h"
#include "model/bind/bind.h"
#include "policy/data_rules.h"
#include "scenario_inside.h"
#include "tap.h"

#define PROGRAM "0s submit workload=null checkpoint=null program.command=[train] program.workdir=/"
#define OUTPUTS PROGRAM " checkpoint.output_dir=out"
#define SNAPSHOT                                                                                   \
    PROGRAM " hold=1 program.snapshot.bytes=100 program.snapshot.digest="                          \
            "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

static const char roles[] =
    "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: [{name: admin, clearance: restricted,"
    "  all: [submit, show, read, cancel, requeue, resume, checkpoint, classify, erase, export]},"
    "  {name: engineer, clearance: internal, own: [submit, show, read]}],"
    "bindings: [{role: admin, uids: [1000]}, {role: engineer, uids: [7]}]}";

static struct scenario *scenario;
static struct core *core;
static struct history history;

/* The caller frees the message. */
static void *parse(const ProtobufCMessageDescriptor *type, const char *text)
{
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *message;

    if (bind_yaml(type, text, strlen(text), 4096, &message, NULL, &errors) < 0)
        ck_abort_msg("%s: %s", errors.items[0].field, errors.items[0].text);
    return message;
}

static void run(const char *line)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(!strstr(answer, " E_"), "%s: %s", line, answer);
}

static void refused(const char *line, const char *reason)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(strstr(answer, " E_") && strstr(answer, reason), "%s: %s", line, answer);
}

static void set_retention(const char *keys)
{
    owned(free) char *text =
        text_format("{apiVersion: wafer/v1, kind: Retention, serial: 1, %s}", keys);
    Wafer__Retention *file = parse(&wafer__retention__descriptor, text);

    core_set_retention(core, file);
    wafer__retention__free_unpacked(file, NULL);
}

/* The result is valid until the next call. */
static const struct facts *ended(uint64_t job)
{
    history_donep(&history);
    history_recall(scenario, job, &history);
    ck_assert_ptr_nonnull(history.facts.state);
    return &history.facts;
}

static void start(const char *submission)
{
    run(submission);
    run("0s started");
}

/* Job 1 stores a checkpoint. With `may_skip`, its files are in its output directory too. */
static void store(unsigned step, bool may_skip)
{
    owned(free) char *line = text_format("0s written pieces=1 step=%u may_skip=%d", step, may_skip);

    run(line);
    run("0s manifest checkpoint=now");
    run("0s verified checkpoint=now");
}

static void setup(void)
{
    Wafer__Roles *file = parse(&wafer__roles__descriptor, roles);

    scenario = scenario_new();
    core = scenario->core;
    core_set_access(core, access_new(file));
    wafer__roles__free_unpacked(file, NULL);
    set_retention("history: 1h");
    run("0s up systems=s1");
}

static void teardown(void)
{
    history_donep(&history);
    history.state = NULL;
    scenario_free(scenario);
}

/* ---- trimming the history ---- */

static bool may_trim(uint64_t job)
{
    return core_may_trim(core, ended(job), HOUR_US);
}

static void note_job(void *userdata, uint64_t job)
{
    *(uint64_t *)userdata |= UINT64_C(1) << job;
}

static bool is_needed(uint64_t job)
{
    uint64_t jobs = 0;

    core_each_needed_job(core, note_job, &jobs);
    return jobs >> job & 1;
}

START_TEST(a_job_is_trimmed_only_after_its_period_on_a_trusted_clock)
{
    start(PROGRAM);
    run("0s ended");
    ck_assert(may_trim(1));
    ck_assert(!core_may_trim(core, ended(1), HOUR_US - 1));
    core->clock = &(Wafer__ClockState){ .doubted_us = 1 };
    bool is_trimmed_in_doubt = may_trim(1);
    core->clock = NULL;
    ck_assert(!is_trimmed_in_doubt);
    set_retention("rules: []");
    ck_assert(!core_may_trim(core, ended(1), 36500 * DAY_US));
}
END_TEST

START_TEST(a_job_with_results_is_not_trimmed)
{
    start(OUTPUTS);
    if (_i)
        store(10, true);
    run(_i ? "0s ended" : "0s ended unstored=1");
    ck_assert(!may_trim(1));
    struct facts deleted = *ended(1);
    deleted.checkpoint_count = 0;
    deleted.deleted = DATA_CHECKPOINTS;
    ck_assert(core_may_trim(core, &deleted, HOUR_US));
}
END_TEST

START_TEST(a_legal_hold_stops_trimming_and_its_owner_cannot_release_it)
{
    start(PROGRAM " uid=7");
    run("0s ask legal_hold target.job=1");
    run("0s ended");
    ck_assert(!may_trim(1));
    refused("0s ask legal_hold target.job=1 release=true facts=1 uid=7", "E_DENIED");
    ck_assert(!may_trim(1));
    run("0s ask legal_hold target.job=1 release=true facts=1");
    ck_assert(may_trim(1));
}
END_TEST

START_TEST(a_job_is_not_trimmed_before_the_erasure_of_its_dataset_is_certified)
{
    run("0s ask dataset_register name=notes class=public");
    start(PROGRAM " data.inputs=[{id:+notes}]");
    run("0s ended");
    ck_assert(!may_trim(1));
    Wafer__DatasetState *notes = (Wafer__DatasetState *)core_dataset(core, "notes");
    Wafer__Erasure erasure = WAFER__ERASURE__INIT;
    notes->erasure = &erasure;
    bool is_trimmed_early = may_trim(1);
    erasure.signature = (char *)"signed";
    bool is_trimmed = may_trim(1);
    notes->erasure = NULL;
    ck_assert(!is_trimmed_early && is_trimmed);
}
END_TEST

START_TEST(the_origin_of_a_job_is_needed_and_is_its_ancestor)
{
    uint64_t ancestors = 0;

    start(OUTPUTS);
    store(10, true);
    run("0s ended");
    ck_assert(!is_needed(1));
    run(PROGRAM " hold=1 resume.init_from=1 facts=1");
    ck_assert(is_needed(1));
    run("0s cancel job=2");
    ck_assert(!is_needed(1));
    core_each_ancestor(ended(2), note_job, &ancestors);
    ck_assert_uint_eq(ancestors, 1 << 1);
}
END_TEST

START_TEST(a_job_is_needed_until_its_notification_is_delivered)
{
    start(PROGRAM " notify=[{to:+ops,on:+[SUCCEEDED]}]");
    run("0s ended");
    ck_assert(is_needed(1));
    run("0s notified");
    ck_assert(!is_needed(1));
}
END_TEST

START_TEST(the_jobs_of_pilots_and_of_served_models_are_needed)
{
    Wafer__PilotRun trial = { .job = 5 }, *trials[] = { &trial };
    Wafer__Pilot pilot = { .runs = trials, .n_runs = 1 }, *pilots[] = { &pilot };
    Wafer__ModelVersion model = { .checkpoint = (char *)"6@100" }, *models[] = { &model };

    core->pilots.items = pilots;
    core->services.models = models;
    core->pilots.count = core->services.model_count = 1;
    bool has_trial = is_needed(5), has_model = is_needed(6);
    core->pilots.items = NULL;
    core->services.models = NULL;
    core->pilots.count = core->services.model_count = 0;
    ck_assert(has_trial);
    ck_assert(has_model);
}
END_TEST

START_TEST(a_shorter_period_counts_only_the_data_that_it_makes_due)
{
    Wafer__Retention *draft = parse(&wafer__retention__descriptor,
                                    "{apiVersion: wafer/v1, kind: Retention, serial: 2, rules: "
                                    "[{class: public, logs: 1s, checkpoints: 1s}]}");

    start(PROGRAM);
    run("0s ended");
    set_retention("rules: [{class: public, logs: 1s}]");
    unsigned parts = core_newly_due(core, draft, ended(1), HOUR_US);
    wafer__retention__free_unpacked(draft, NULL);
    ck_assert_uint_eq(parts, DATA_CHECKPOINTS);
}
END_TEST

/* ---- code snapshots ---- */

START_TEST(a_snapshot_stays_while_an_active_job_runs_from_it)
{
    int64_t next_us;

    set_retention("rules: [{class: public, checkpoints: 1s}]");
    run(SNAPSHOT);
    run("0s cancel job=1");
    ck_assert_uint_eq(core_deletion_due(core, ended(1), HOUR_US, &next_us), DATA_CHECKPOINTS);
    static const char prune[] =
        "0s ask checkpoint_prune target.job=1 all=true dry_run=true facts=1";
    ck_assert_ptr_nonnull(strstr(scenario_run(scenario, prune), "snapshot_bytes=100"));
    run("0s resume job=1");
    ck_assert(is_needed(1));
    ck_assert_uint_eq(core_deletion_due(core, ended(1), HOUR_US, &next_us), 0);
    ck_assert_ptr_null(strstr(scenario_run(scenario, prune), "snapshot_bytes=100"));
    refused("0s ask data_delete target.job=1 facts=1", "needs the code snapshot");
}
END_TEST

START_TEST(a_hold_that_begins_before_the_end_of_a_job_keeps_its_snapshot)
{
    run(SNAPSHOT);
    run("0s cancel job=1");
    run("0s resume job=1");
    run("0s ask legal_hold target.job=2");
    core_end_hold_survey(core, core_hold_survey(core)); /* the history has no held job yet */
    run("0s ended job=2");
    ck_assert_ptr_null(core_job(core, 2));
    ck_assert_int_eq(core_snapshot_need(core, ended(1)), SNAPSHOT_HELD);
}
END_TEST

START_TEST(a_snapshot_stays_until_the_history_has_been_searched_for_held_jobs)
{
    run(SNAPSHOT);
    run("0s cancel job=1");
    run("0s resume job=1");
    run("0s ended job=2");
    ck_assert_int_eq(core_snapshot_need(core, ended(1)), SNAPSHOT_UNUSED);
    run("0s ask legal_hold target.job=2 facts=2");
    ck_assert_int_eq(core_snapshot_need(core, ended(1)), SNAPSHOT_UNDECIDED);
    core_note_held_snapshot(core, ended(2));
    core_end_hold_survey(core, core_hold_survey(core));
    ck_assert_int_eq(core_snapshot_need(core, ended(1)), SNAPSHOT_HELD);
}
END_TEST

/* ---- a personal vault that frees space ---- */

static const struct map none = MAP_EMPTY;
static const Wafer__Originals originals = {
    .base = PROTOBUF_C_MESSAGE_INIT(&wafer__originals__descriptor), .directory = (char *)"/out"
};
#define INTACT .originals = &originals, .has_all = true, .has_every_path = true

static uint64_t number_of(struct reclaim_candidate candidate)
{
    return candidate.checkpoint ? candidate.checkpoint->number : 0;
}

static const struct {
    const char *submission, *request, *end;
    bool may_go;
} ended_jobs[] = {
    { OUTPUTS, NULL, "0s ended", true },
    { PROGRAM " checkpoint.dir=saves", NULL, "0s ended", false }, /* the vault has the only copy */
    { OUTPUTS " retry.max=0", NULL, "0s ended cause=CONFIG", true },
    { OUTPUTS, "0s cancel job=1", "0s ended cause=CANCELLED", true },
    { OUTPUTS, "0s pin job=1 step=10", "0s ended", false },
    { OUTPUTS, "0s ask legal_hold target.job=1", "0s ended", false },
    { OUTPUTS, PROGRAM " hold=1 resume.init_from=1@10", "0s ended", false },
    { OUTPUTS, OUTPUTS " hold=1", "0s ended", false }, /* that job will overwrite the files */
    { OUTPUTS "-$WAFER_JOB_ID", OUTPUTS "-$WAFER_JOB_ID hold=1", "0s ended", true },
};

START_TEST(an_ended_job_loses_only_a_copy_that_nothing_needs)
{
    start(ended_jobs[_i].submission);
    store(10, true);
    if (ended_jobs[_i].request)
        run(ended_jobs[_i].request);
    run(ended_jobs[_i].end);
    ck_assert(core_may_reclaim(core, &(struct reclaim){ 1, ended(1), INTACT }) ==
              ended_jobs[_i].may_go);
}
END_TEST

/* Checkpoint 1 is the older of two. */
static const struct {
    struct reclaim found;
    bool may_go_while_running, may_go_afterwards;
} directories[] = {
    { { 2, INTACT }, true, true },
    { { .number = 2 }, false, false },                /* the directory is gone */
    { { 2, .originals = &originals }, false, false }, /* it lacks another file */
    { { 2, .originals = &originals, .has_every_path = true }, true, false }, /* a log has grown */
    { { 2, .has_private_files = true }, false, false },
    { { .number = 1 }, true, true }, /* the program has removed it */
    { { 1, .is_announced = true }, false, false },
    { { 1, .is_announced = true, .originals = &originals }, true, true },
    { { 1, .has_private_files = true }, true, false },
};

START_TEST(a_backup_goes_only_if_a_plain_run_would_have_nothing_more)
{
    struct reclaim found = directories[_i].found;

    start(OUTPUTS);
    store(10, true);
    store(20, true);
    ck_assert(core_may_reclaim(core, &found) == directories[_i].may_go_while_running);
    run("0s ended");
    found.ended = ended(1);
    ck_assert(core_may_reclaim(core, &found) == directories[_i].may_go_afterwards);
}
END_TEST

static const struct {
    const char *submission, *request;
    uint64_t checkpoint; /* that goes first, of the three at steps 1000, 2000 and 3000 */
} running_jobs[] = {
    { OUTPUTS, NULL, 1 },
    { OUTPUTS, "0s pin job=1 step=1000", 2 },
    { OUTPUTS " divergence={}", "0s pin job=1 step=1000", 0 }, /* for a rollback */
    { OUTPUTS, PROGRAM " hold=1 resume.init_from=1@1000", 2 },
    { OUTPUTS, "0s ask legal_hold target.job=1", 0 },
    { OUTPUTS " checkpoint.keep.last=3", NULL, 0 },
};

START_TEST(a_running_job_loses_only_checkpoints_that_are_kept_by_default)
{
    start(running_jobs[_i].submission);
    for (unsigned step = 1000; step <= 3000; step += 1000)
        store(step, true);
    if (running_jobs[_i].request)
        run(running_jobs[_i].request);
    ck_assert_uint_eq(number_of(core_older_checkpoint(core, &none)), running_jobs[_i].checkpoint);
}
END_TEST

/* Each attempt stores one checkpoint, and the next one ignores it. */
START_TEST(the_first_kept_starts_are_not_freed_for_space)
{
    start(OUTPUTS);
    for (unsigned i = 1; i <= KEPT_STARTS_MAX + 2; i++) {
        owned(free) char *line = text_format("0s written epoch=now pieces=1 step=%u may_skip=1", i);
        run(line);
        run("0s manifest checkpoint=now");
        run("0s verified checkpoint=now");
        run("0s ended epoch=now cause=PROGRAM stepped=1");
        run("0s progress epoch=now restart=from_beginning");
    }
    ck_assert_uint_eq(number_of(core_older_checkpoint(core, &none)), KEPT_STARTS_MAX + 1);
}
END_TEST

START_TEST(a_cancelled_job_retains_a_kept_start_that_is_its_newest_checkpoint)
{
    start(OUTPUTS);
    store(10, true);
    run("0s ended cause=PROGRAM stepped=1");
    run("0s progress epoch=now restart=from_beginning");
    run("0s cancel job=1");
    run("0s ended epoch=now cause=CANCELLED");
    ck_assert_uint_eq(number_of(core_ended_checkpoint(core, ended(1), &none)), 0);
}
END_TEST

START_TEST(a_modelled_job_keeps_its_checkpoints)
{
    start("0s submit");
    for (unsigned i = 0; i < 2; i++) {
        run(i ? "0s written step=20" : "0s written step=10");
        run("0s manifest checkpoint=now");
        run("0s verified checkpoint=now");
    }
    ck_assert_uint_eq(number_of(core_older_checkpoint(core, &none)), 0);
}
END_TEST

static const char *const reasons_to_keep_the_newest[] = {
    "0s pin job=1 step=10", PROGRAM " hold=1 resume.init_from=1@10",
    "0s begun step=20 may_skip=1", /* the upload shares its pieces */
    "0s requeue job=1",            /* the job may resume on another host */
};

START_TEST(the_newest_checkpoint_goes_last_and_only_if_nothing_needs_it)
{
    start(OUTPUTS);
    store(10, true);
    ck_assert_uint_eq(number_of(core_older_checkpoint(core, &none)), 0);
    ck_assert_uint_eq(number_of(core_largest_backup(core, 0, &none)), 1);
    run(reasons_to_keep_the_newest[_i]);
    ck_assert_uint_eq(number_of(core_largest_backup(core, 0, &none)), 0);
}
END_TEST

START_TEST(a_waiting_job_loses_its_backup_if_a_later_checkpoint_is_in_place)
{
    start(OUTPUTS);
    store(10, true);
    store(20, true);
    scenario->input = (struct input){ .type = INPUT_DISPOSAL,
                                      .disposal.reclaim = &(struct reclaim){ 2, INTACT } };
    step(scenario);
    run("0s deleted checkpoint=2");
    run("0s requeue job=1");
    scenario->input = (struct input){ .type = INPUT_JOURNAL_FULL };
    step(scenario);
    run("0s ended cause=REQUEUED");
    ck_assert_int_eq(core_job(core, 1)->state.state, WAFER__JOB__STATE__PENDING);
    ck_assert_uint_eq(number_of(core_largest_backup(core, 0, &none)), 1);
    ck_assert(!core_may_reclaim(core, &(struct reclaim){ .number = 1 }));
    ck_assert(core_may_reclaim(core, &(struct reclaim){ .number = 1, .is_later_intact = true }));
}
END_TEST

START_TEST(the_only_copy_of_a_save_stays)
{
    start(OUTPUTS);
    store(10, false);
    ck_assert_uint_eq(number_of(core_largest_backup(core, 0, &none)), 0);
}
END_TEST

/* ---- a job whose final files are not in the vault ---- */

#define REGISTER "0s ask model_register target.job=1 name=model facts=1"

START_TEST(an_older_checkpoint_does_not_pass_for_the_result)
{
    core->config.mlflow_zone = zone_at(NULL, 0)->name;
    start(OUTPUTS "/$WAFER_JOB_ID-${WAFER_JOB_ID}/$WAFER_JOB_IDS/$WAFER_ARRAY_INDEX");
    store(10, true);
    run(_i ? "0s ended step=10 unstored=1" : "0s ended step=10");
    if (_i) {
        refused(REGISTER, "only in its output directory");
        refused(PROGRAM " resume.init_from=1 facts=1",
                "/out/1-1/$WAFER_JOB_IDS/$WAFER_ARRAY_INDEX on");
    } else {
        run(REGISTER);
        run(PROGRAM " resume.init_from=1 facts=1");
    }
}
END_TEST

static const struct {
    const char *end;
    bool has_result;
} doubts[] = {
    { "0s ended step=10 doubt_field=gone lacks_directory=1", false },
    { "0s ended step=10 doubt_field=full", true },
};

START_TEST(only_a_missing_directory_keeps_a_doubted_result_from_use)
{
    core->config.mlflow_zone = zone_at(NULL, 0)->name;
    start(OUTPUTS);
    store(10, true);
    run(doubts[_i].end);
    run(PROGRAM " resume.init_from=1@10 facts=1");
    if (doubts[_i].has_result) {
        run(REGISTER);
        run(PROGRAM " resume.init_from=1 facts=1");
    } else {
        refused(REGISTER, "output directory was gone");
        refused(PROGRAM " resume.init_from=1 facts=1", "output directory was gone");
    }
}
END_TEST

START_TEST(the_permission_to_export_does_not_cover_an_upload_to_mlflow)
{
    Wafer__Labels *file =
        parse(&wafer__labels__descriptor,
              "{apiVersion: wafer/v1, kind: Labels, serial: 1, export_zone: desks, zones: ["
              " {name: enclave, pools: [wafer, gpu]}, {name: desks, max_class: public}]}");

    core_set_labels(core, file);
    wafer__labels__free_unpacked(file, NULL);
    core->config.mlflow_zone = "enclave";
    start(OUTPUTS " data.class=internal");
    store(10, true);
    run("0s ended step=10");
    run("0s ask checkpoint_read target.job=1 facts=1");
    run(REGISTER);
    refused(REGISTER " upload=true", "cannot export");
}
END_TEST

START_TEST(a_job_without_a_stored_checkpoint_is_not_registered)
{
    core->config.mlflow_zone = zone_at(NULL, 0)->name;
    start(OUTPUTS);
    run("0s ended");
    refused(REGISTER, "no stored checkpoint");
}
END_TEST

START_TEST(a_job_whose_last_backup_was_reclaimed_has_an_unstored_result)
{
    start(OUTPUTS);
    store(10, true);
    scenario->input = (struct input){ .type = INPUT_DISPOSAL,
                                      .disposal.reclaim = &(struct reclaim){ 1, INTACT } };
    step(scenario);
    run("0s deleted checkpoint=1");
    run("0s ended");
    ck_assert_ptr_nonnull(ended(1)->view->unstored_files);
    ck_assert(ended(1)->view->checkpoint->in_place->is_result);
    run(PROGRAM " resume.init_from=1 facts=1");
    refused("0s pin job=1 step=10", "has no backup");
}
END_TEST

START_TEST(a_program_that_has_lost_its_only_save_is_held)
{
    start(OUTPUTS);
    store(10, false);
    run("0s verify job=1 step=10");
    run("0s verified checkpoint=1 error=74");
    run("0s ended cause=SYSTEM_LOST");
    ck_assert_int_eq(core_job(core, 1)->state.state, WAFER__JOB__STATE__HELD);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("disposal");
    TCase *tcase = tcase_create("guards");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_job_is_trimmed_only_after_its_period_on_a_trusted_clock);
    tcase_add_loop_test(tcase, a_job_with_results_is_not_trimmed, 0, 2);
    tcase_add_loop_test(tcase, only_a_missing_directory_keeps_a_doubted_result_from_use, 0,
                        ELEMENTS(doubts));
    tcase_add_test(tcase, a_legal_hold_stops_trimming_and_its_owner_cannot_release_it);
    tcase_add_test(tcase, a_job_is_not_trimmed_before_the_erasure_of_its_dataset_is_certified);
    tcase_add_test(tcase, the_origin_of_a_job_is_needed_and_is_its_ancestor);
    tcase_add_test(tcase, a_job_is_needed_until_its_notification_is_delivered);
    tcase_add_test(tcase, the_jobs_of_pilots_and_of_served_models_are_needed);
    tcase_add_test(tcase, a_shorter_period_counts_only_the_data_that_it_makes_due);
    tcase_add_test(tcase, a_snapshot_stays_while_an_active_job_runs_from_it);
    tcase_add_test(tcase, a_hold_that_begins_before_the_end_of_a_job_keeps_its_snapshot);
    tcase_add_test(tcase, a_snapshot_stays_until_the_history_has_been_searched_for_held_jobs);
    tcase_add_loop_test(tcase, an_ended_job_loses_only_a_copy_that_nothing_needs, 0,
                        ELEMENTS(ended_jobs));
    tcase_add_loop_test(tcase, a_backup_goes_only_if_a_plain_run_would_have_nothing_more, 0,
                        ELEMENTS(directories));
    tcase_add_loop_test(tcase, a_running_job_loses_only_checkpoints_that_are_kept_by_default, 0,
                        ELEMENTS(running_jobs));
    tcase_add_test(tcase, the_first_kept_starts_are_not_freed_for_space);
    tcase_add_test(tcase, a_cancelled_job_retains_a_kept_start_that_is_its_newest_checkpoint);
    tcase_add_test(tcase, a_modelled_job_keeps_its_checkpoints);
    tcase_add_loop_test(tcase, the_newest_checkpoint_goes_last_and_only_if_nothing_needs_it, 0,
                        ELEMENTS(reasons_to_keep_the_newest));
    tcase_add_test(tcase, a_waiting_job_loses_its_backup_if_a_later_checkpoint_is_in_place);
    tcase_add_test(tcase, the_only_copy_of_a_save_stays);
    tcase_add_loop_test(tcase, an_older_checkpoint_does_not_pass_for_the_result, 0, 2);
    tcase_add_test(tcase, the_permission_to_export_does_not_cover_an_upload_to_mlflow);
    tcase_add_test(tcase, a_job_without_a_stored_checkpoint_is_not_registered);
    tcase_add_test(tcase, a_job_whose_last_backup_was_reclaimed_has_an_unstored_result);
    tcase_add_test(tcase, a_program_that_has_lost_its_only_save_is_held);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
