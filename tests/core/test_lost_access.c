/* When a hold for lost access begins and ends, and when a job waits for a lookup instead. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/attempt/start_failures.h"
#include "core/job/holds.h"
#include "model/bind/bind.h"
#include "scenario_inside.h"
#include "tap.h"

#define STUDY   "submit uid=7 gid=50 project=nlp data.inputs=[{id:+study}]"
#define PROGRAM "submit uid=7 gid=50 project=nlp retry.max=0"

#define ASSERT_STATE(id, name) ck_assert_int_eq(job(id)->state.state, WAFER__JOB__STATE__##name)

enum { ANNA = 7, NONE = 0, NLP = 50, NEW_NLP = 51, DELETED = 60, USERS = 100 };

static struct scenario *scenario;
static unsigned now_s;

static const char *answer_to(const char *words)
{
    owned(free) char *line = text_format("%us %s", now_s, words);

    return scenario_run(scenario, line);
}

static void run(const char *words)
{
    const char *answer = answer_to(words);

    ck_assert_msg(!strstr(answer, " E_"), "%s: %.900s", words, answer);
}

static void refuses(const char *words, const char *part)
{
    const char *answer = answer_to(words);

    ck_assert_msg(strstr(answer, " E_") && strstr(answer, part), "%s: %.900s", words, answer);
}

static struct job *job(uint64_t id)
{
    ck_assert_ptr_nonnull(core_job(scenario->core, id));
    return core_job(scenario->core, id);
}

/* The members of this group and of a deleted one are in the project. */
static void bind_group(gid_t group, const char *project)
{
    owned(free) char *text = text_format(
        "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: ["
        " {name: engineer, clearance: internal, own: [show, hold, release, requeue, submit]},"
        " {name: member, clearance: internal, own: [submit]},"
        " {name: admin, clearance: restricted, all: [show, classify, approve, cancel]}],"
        "bindings: [{role: engineer, everyone: true}, {role: admin, uids: [1000]},"
        " {role: member, gids: [%u, %u], projects: [%s]}]}",
        group, DELETED, project);
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *file;

    ck_assert_int_eq(
        bind_yaml(&wafer__roles__descriptor, text, strlen(text), 4096, &file, NULL, &errors), 0);
    core_set_access(scenario->core, access_new((Wafer__Roles *)file));
    protobuf_c_message_free_unpacked(file, NULL);
    run("timer");
}

static void reload(gid_t group)
{
    bind_group(group, "nlp");
}

/* The user database has the uid under this name, in this group. With NONE, it has no account. */
static void look_up_as(const char *name, gid_t group)
{
    run("timer");
    if (group != NONE) {
        scenario->input = (struct input){ .type = INPUT_LOGIN,
                                          .time_us = scenario->input.time_us,
                                          .mono_us = scenario->input.mono_us,
                                          .login = &(struct login){ ANNA, name, name, "users" } };
        step(scenario);
    }
    core_set_groups(scenario->core, ANNA, &group, group != NONE);
    run("timer");
}

static void look_up(gid_t group)
{
    look_up_as("anna", group);
}

static void restart(void)
{
    run("restart real=1 lease=9999999");
    reload(NLP);
    run("up systems=gpu:s1,gpu:s2");
}

static void setup(void)
{
    scenario = scenario_new();
    now_s = 0;
    restart();
    run("ask dataset_register name=study class=internal");
    look_up(NLP);
}

static void teardown(void)
{
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}

/* Job 1 is held, because its owner has left the group. */
static void leave(void)
{
    run(STUDY);
    look_up(USERS);
    run("ended job=1 cause=REQUEUED");
    ASSERT_STATE(1, HELD);
}

/* ---- new roles ---- */

START_TEST(until_a_lookup_a_job_in_doubt_neither_stops_nor_starts)
{
    run(STUDY);
    run(STUDY);
    run(STUDY);
    reload(NEW_NLP);
    run("ask cancel target.job=2");
    run("ended job=2 cause=CANCELLED");
    ASSERT_STATE(1, STARTING);
    ASSERT_STATE(3, PENDING);
    look_up(_i ? NEW_NLP : NLP);
    if (_i) {
        ASSERT_STATE(1, STARTING);
        ASSERT_STATE(3, STARTING);
    } else {
        ASSERT_STATE(1, STOPPING);
        ASSERT_STATE(3, HELD);
    }
}
END_TEST

START_TEST(a_corrected_typo_ends_the_hold)
{
    run(STUDY);
    reload(NEW_NLP);
    look_up(NLP);
    if (_i)
        run("ended job=1 cause=REQUEUED");
    reload(NLP);
    ck_assert(hold_is_for_access(job(1)));
    look_up(NLP);
    if (!_i)
        run("ended job=1 cause=REQUEUED");
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(a_job_that_needs_a_group_of_the_login_alone_is_refused)
{
    reload(NEW_NLP);
    look_up(NLP);
    refuses("submit uid=7 gid=51 project=nlp data.inputs=[{id:+study}]", "only your login");
    run("submit uid=7 gid=51 project=nlp");
    core_set_missing_groups(scenario->core, &(gid_t){ NEW_NLP }, 1);
    refuses("submit uid=7 gid=51 project=nlp data.inputs=[{id:+study}]", "only your login");
}
END_TEST

/* ---- the newest lookup ---- */

static void set_missing(gid_t one, gid_t other)
{
    core_set_missing_groups(scenario->core, (gid_t[]){ one, other }, other == NONE ? 1 : 2);
}

START_TEST(an_old_session_starts_no_job_on_the_data)
{
    leave();
    if (_i) {
        restart();
        set_missing(NLP, NONE);
        look_up(_i == 1 ? NONE : USERS);
    }
    refuses(STUDY, "only your login");
    run(PROGRAM);
    ASSERT_STATE(2, STARTING);
    run("release job=1 uid=7");
    ck_assert(!job_has_systems(job(1)));
}
END_TEST

START_TEST(a_restart_during_an_outage_stops_no_member)
{
    run(STUDY " hold=1");
    restart();
    set_missing(NLP, DELETED);
    look_up(_i ? NONE : USERS);
    run("release job=1 uid=7");
    run(STUDY);
    ASSERT_STATE(1, STARTING);
    ASSERT_STATE(2, STARTING);
}
END_TEST

/* As the first start after an upgrade. The journal keeps its sequence numbers. */
static void restart_without_stored_groups(void)
{
    for (size_t i = 0; i < scenario->journal.count; i++)
        if (scenario->journal.items[i]->user_groups)
            scenario->journal.items[i]->user_groups->id = ANNA + 1;
    restart();
}

START_TEST(a_deleted_group_hides_no_removal)
{
    run(STUDY " hold=1");
    (_i ? restart_without_stored_groups : restart)();
    if (_i == 2) { /* in an outage, every missing group counts */
        set_missing(NLP, DELETED);
        look_up(USERS);
        restart();
        set_missing(NLP, DELETED);
        look_up(USERS);
    } else {
        set_missing(DELETED, NONE);
        look_up(NLP);
    }
    run("release job=1 uid=7");
    ASSERT_STATE(1, STARTING);
    set_missing(DELETED, NONE);
    look_up(NLP);
    look_up(USERS);
    ck_assert(hold_is_for_access(job(1)));
}
END_TEST

START_TEST(a_presumed_group_needs_the_session_too)
{
    restart_without_stored_groups();
    set_missing(DELETED, NONE);
    look_up(USERS);
    refuses(STUDY, "only your login");
    run("submit uid=7 gid=60 project=nlp data.inputs=[{id:+study}]");
    ASSERT_STATE(1, STARTING);
}
END_TEST

/* ---- the end of a hold ---- */

START_TEST(a_release_succeeds_after_the_hold_has_ended)
{
    leave();
    look_up(NLP);
    run("release job=1 uid=7");
    refuses("release job=1 uid=8", "E_DENIED");
    run("ask hold uid=7 target.job=1 requeue=true");
    run("release job=1 uid=7");
    refuses("release job=1 uid=7", "not held");
}
END_TEST

START_TEST(a_release_succeeds_after_such_a_job_has_ended)
{
    leave();
    look_up(NLP);
    run("ended job=1 epoch=2 cause=FINISHED");
    run("ask release target.job=1 uid=7 facts=1");
}
END_TEST

START_TEST(the_owners_hold_replaces_it)
{
    run(STUDY);
    look_up(USERS);
    if (_i)
        run("ended job=1 cause=REQUEUED");
    run("hold job=1 uid=7");
    if (!_i)
        run("ended job=1 cause=REQUEUED");
    look_up(NLP);
    ASSERT_STATE(1, HELD);
}
END_TEST

START_TEST(a_revoked_approval_replaces_it)
{
    Wafer__ApprovalRule rule = WAFER__APPROVAL_RULE__INIT, *rules[] = { &rule };
    Wafer__Approvals file = WAFER__APPROVALS__INIT;

    rule.approvers = 1;
    file.rules = rules;
    file.n_rules = 1;
    core_set_approvals(scenario->core, &file);
    run(STUDY);
    look_up(USERS);
    run("ask approval_decide id=1 kind=deny");
    look_up(NLP);
    ASSERT_STATE(1, HELD);
}
END_TEST

START_TEST(only_a_lookup_of_the_same_account_ends_it)
{
    leave();
    restart();
    ASSERT_STATE(1, HELD);
    run("submit uid=7 gid=50 project=nlp hold=1"); /* a login from before still has the group */
    reload(NLP);
    ASSERT_STATE(1, HELD);
    core_set_missing_groups(scenario->core, &(gid_t){ NLP }, 1);
    look_up(USERS); /* an outage hides whether the owner is a member */
    ASSERT_STATE(1, HELD);
    core_set_missing_groups(scenario->core, NULL, 0);
    look_up(NONE);
    ASSERT_STATE(1, HELD);
    look_up_as(_i ? "anna" : "carl", NLP);
    ck_assert_int_eq(job(1)->state.state != WAFER__JOB__STATE__HELD, _i);
}
END_TEST

START_TEST(deleting_the_last_binding_does_not_end_it)
{
    leave();
    bind_group(NLP, "vision");
    look_up(USERS);
    ASSERT_STATE(1, HELD);
    reload(NLP);
    look_up(NLP);
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(in_an_open_project_the_account_ends_it)
{
    run("submit uid=7 gid=50 project=open data.inputs=[{id:+study}]");
    look_up(NONE);
    run("ended job=1 cause=REQUEUED");
    ASSERT_STATE(1, HELD);
    restart();
    look_up(USERS);
    ASSERT_STATE(1, STARTING);
}
END_TEST

/* Release 0.12.0 did not note whether the project of a held job was open. */
static void upgrade_from_0_12_0(void)
{
    for (size_t i = 0; i < scenario->journal.count; i++) {
        Wafer__JobState *state = scenario->journal.items[i]->job_state;
        if (state && state->used)
            state->used->has_held_in_open_project = state->used->held_in_open_project = false;
    }
    restart();
}

START_TEST(an_older_hold_in_an_open_project_ends_too)
{
    run("submit uid=7 gid=50 project=open data.inputs=[{id:+study}]");
    look_up(NONE);
    run("ended job=1 cause=REQUEUED");
    upgrade_from_0_12_0();
    ASSERT_STATE(1, HELD);
    look_up(USERS);
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(deleting_the_last_binding_ends_no_older_hold)
{
    leave();
    upgrade_from_0_12_0();
    bind_group(NLP, "vision");
    look_up(USERS);
    ASSERT_STATE(1, HELD);
}
END_TEST

START_TEST(a_hold_of_an_earlier_release_stays)
{
    leave();
    for (size_t i = 0; i < scenario->journal.count; i++) {
        Wafer__JobState *state = scenario->journal.items[i]->job_state;
        if (state && state->has_hold)
            state->hold = WAFER__HOLD__FOR_DECISION;
    }
    restart();
    look_up(NLP);
    ASSERT_STATE(1, HELD);
}
END_TEST

/* ---- a host that does not find the account ---- */

static void fail_launch(void)
{
    run("ended job=1 epoch=now cause=CONFIG no_account=1");
    ASSERT_STATE(1, PENDING);
}

START_TEST(a_launch_waits_until_the_same_account_is_found)
{
    run(PROGRAM);
    fail_launch();
    if (_i & 1)
        restart();
    now_s = 600;
    look_up(NONE);
    ASSERT_STATE(1, PENDING);
    look_up_as(_i & 2 ? "carl" : "anna", NLP);
    ck_assert_int_eq(job(1)->state.state,
                     _i & 2 ? WAFER__JOB__STATE__HELD : WAFER__JOB__STATE__STARTING);
    ck_assert_uint_eq(job(1)->state.failures, 0);
}
END_TEST

START_TEST(a_host_is_avoided_only_if_the_controller_has_the_account)
{
    run(PROGRAM);
    run("up host=other link=2 systems=gpu:t1");
    run("ended link=1 job=1 cause=CONFIG no_account=1");
    if (_i)
        look_up(NONE);
    ASSERT_STATE(1, PENDING);
    look_up(NLP);
    ASSERT_STATE(1, STARTING);
    ck_assert_int_eq(start_failures_restrict(scenario->core, job(1)), !_i);
}
END_TEST

START_TEST(the_job_is_held_after_an_hour)
{
    run(PROGRAM);
    fail_launch();
    while (job(1)->state.state != WAFER__JOB__STATE__HELD) {
        now_s += 60;
        look_up(_i ? NLP : NONE); /* with NLP, only the host lacks the account */
        if (job(1)->state.state == WAFER__JOB__STATE__STARTING)
            run("ended job=1 epoch=now cause=CONFIG no_account=1");
        ck_assert_uint_lt(now_s, 7200);
    }
    ck_assert_uint_ge(now_s, 3600);
    ck_assert_int_eq(job(1)->state.hold, WAFER__HOLD__FOR_REPAIR);
    run("release job=1 uid=7");
    fail_launch();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lost_access");
    TCase *tcase = tcase_create("lost_access");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, until_a_lookup_a_job_in_doubt_neither_stops_nor_starts, 0, 2);
    tcase_add_loop_test(tcase, a_corrected_typo_ends_the_hold, 0, 2);
    tcase_add_test(tcase, a_job_that_needs_a_group_of_the_login_alone_is_refused);
    tcase_add_loop_test(tcase, an_old_session_starts_no_job_on_the_data, 0, 3);
    tcase_add_loop_test(tcase, a_restart_during_an_outage_stops_no_member, 0, 2);
    tcase_add_loop_test(tcase, a_deleted_group_hides_no_removal, 0, 3);
    tcase_add_test(tcase, a_presumed_group_needs_the_session_too);
    tcase_add_test(tcase, a_release_succeeds_after_the_hold_has_ended);
    tcase_add_test(tcase, a_release_succeeds_after_such_a_job_has_ended);
    tcase_add_loop_test(tcase, the_owners_hold_replaces_it, 0, 2);
    tcase_add_test(tcase, a_revoked_approval_replaces_it);
    tcase_add_loop_test(tcase, only_a_lookup_of_the_same_account_ends_it, 0, 2);
    tcase_add_test(tcase, deleting_the_last_binding_does_not_end_it);
    tcase_add_test(tcase, in_an_open_project_the_account_ends_it);
    tcase_add_test(tcase, an_older_hold_in_an_open_project_ends_too);
    tcase_add_test(tcase, deleting_the_last_binding_ends_no_older_hold);
    tcase_add_test(tcase, a_hold_of_an_earlier_release_stays);
    tcase_add_loop_test(tcase, a_launch_waits_until_the_same_account_is_found, 0, 4);
    tcase_add_loop_test(tcase, a_host_is_avoided_only_if_the_controller_has_the_account, 0, 2);
    tcase_add_loop_test(tcase, the_job_is_held_after_an_hour, 0, 2);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
