/* A site's rules on every path: changes, resumes, replicas and the review of active jobs. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/governance/compliance.h"
#include "core/governance/violations.h"
#include "model/bind/bind.h"
#include "scenario_inside.h"
#include "tap.h"

#define STUDY "data.inputs=[{id:+study}]"
#define NOTES "data.inputs=[{id:+notes}]"
#define WAITS "begin=2100-01-01T00:00:00Z"
#define SERVICE(counts)                                                                            \
    "ask service_up uid=7 slots=1 ready_timeout_us=60000000 " counts                               \
    " spec={apiVersion:+wafer/v1,+kind:+Job,+name:+chat,+project:+nlp,+fallback:+{pool:+gpu},"     \
    "+program:+{command:+[a],+launch:+plain,+workdir:+/}}"

#define ASSERT_STATE(id, name) ck_assert_int_eq(job(id)->state.state, WAFER__JOB__STATE__##name)

enum { NLP = 50, VISION = 51 };

static struct scenario *scenario;
static struct core *core;

static const char *answer_to(const char *words)
{
    owned(free) char *line = text_format("0s %s", words);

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
    ck_assert_ptr_nonnull(core_job(core, id));
    return core_job(core, id);
}

static void assert_held(uint64_t id, const char *part)
{
    ASSERT_STATE(id, HELD);
    ck_assert_msg(strstr(job(id)->state.detail, part), "%s", job(id)->state.detail);
}

/* `members` are the uids of nlp. Users 7 and 8 are in vision, and user 9 leads nlp. */
static void reload(const char *members)
{
    owned(free) char *text = text_format(
        "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: ["
        " {name: engineer, clearance: confidential,"
        "  own: [show, read, hold, release, cancel, requeue, resume, update]},"
        " {name: member, clearance: confidential, own: [submit], project: [show, read, resume]},"
        " {name: leader, clearance: internal, project: [read, resume, update, cancel]},"
        " {name: student, clearance: internal, own: [submit]},"
        " {name: admin, clearance: restricted, all: [show, update, urgent, classify, queues]}],"
        "bindings: [{role: engineer, everyone: true}, {role: admin, uids: [1000]},"
        " {role: student, uids: [7], projects: [course]},"
        " {role: leader, uids: [9], projects: [nlp]},"
        " {role: member, uids: [%s], gids: [50], projects: [nlp]},"
        " {role: member, uids: [7, 8], gids: [51], projects: [vision]}]}",
        members);
    struct bind_errors errors = { .items = NULL };
    ProtobufCMessage *file;

    ck_assert_int_eq(
        bind_yaml(&wafer__roles__descriptor, text, strlen(text), 4096, &file, NULL, &errors), 0);
    core_set_access(core, access_new((Wafer__Roles *)file));
    protobuf_c_message_free_unpacked(file, NULL);
    run("timer");
}

/* The user database has neither user 7 nor user 8. */
static void set_members(const char *members)
{
    reload(members);
    core_set_groups(core, 7, NULL, 0);
    core_set_groups(core, 8, NULL, 0);
    run("timer");
}

static void setup(void)
{
    scenario = scenario_new();
    core = scenario->core;
    set_members("7, 8");
    core_set_gateway(core, "http://gateway");
    run("up systems=s1,s2,s3,s4");
    run("ask dataset_register name=study class=confidential");
    run("ask dataset_register name=notes class=internal");
}

static void teardown(void)
{
    scenario_check_snapshot(scenario);
    scenario_free(scenario);
}

static void start_and_save(void)
{
    run("started job=1");
    run("begun step=100");
    run("written step=100");
    run("manifest checkpoint=1");
    run("verified checkpoint=1");
}

/* ---- quotas ---- */

static const struct {
    const char *limit, *refusal;
} limits[] = {
    { "running:+0", "may not run" },
    { "systems:+1", "at most 1 at once" },
    { "min_systems:+3", "minimum number" },
    { "max_systems:+1", "maximum number" },
    { "min_limit:+5h", "too short" },
    { "max_limit:+1h", "too long" },
    { "max_grace:+1m", "grace period" },
    { "max_priority:+p3", "too high" },
    { "array:+2", "3 array tasks" },
    { "pending:+3", "has 1 pending jobs" },
    { "submitted:+3", "has 1 pending and running jobs" },
};

START_TEST(a_job_meets_each_limit_of_a_new_project_or_queue)
{
    bool is_queue = _i % 2;
    owned(free) char *rule =
        text_format("ask quota_set rule={%s,+%s}", is_queue ? "queue:+gpu" : "project:+vision",
                    limits[_i / 2].limit);

    run("submit uid=7 project=nlp priority=p2 systems.count=2 limit=4h checkpoint.grace=5m "
        "array=1-3 " WAITS);
    run("submit uid=8 project=vision queue=gpu " WAITS);
    run(rule);
    refuses(is_queue ? "update job=1 uid=7 queue=gpu" : "update job=1 uid=7 project=vision",
            limits[_i / 2].refusal);
}
END_TEST

START_TEST(a_job_over_a_lowered_quota_may_shrink_but_not_grow)
{
    run("submit uid=7 project=nlp systems.count=3 limit=4h priority=p1 fallback.pool=gpu " WAITS);
    run("ask quota_set rule={project:+nlp,+max_limit:+1h,+max_systems:+1,+max_priority:+p3,"
        "+submitted:+0}");
    run("update job=1 uid=7 title=other");
    run("update job=1 uid=7 limit=2h systems.count=2 priority=p2");
    refuses("update job=1 uid=7 limit=3h", "too long");
    refuses("update job=1 uid=7 priority=p1", "too high");
    refuses("resume job=1 uid=7 systems=3", "maximum number");
    run("hold job=1 uid=7");
    run("release job=1 uid=7");
    ASSERT_STATE(1, PENDING);
    run("cancel job=1 uid=7");
}
END_TEST

START_TEST(a_job_that_stops_for_a_move_meets_the_limits_of_its_next_pool)
{
    run("ask quota_set rule={queue:+gpu,+max_limit:+1h}");
    run("submit uid=7 project=nlp limit=1h");
    run("started");
    run("resume job=1 uid=7 pool=gpu");
    refuses("update job=1 uid=7 limit=2h", "for queue gpu");
}
END_TEST

START_TEST(the_default_limit_fits_the_fallback_pool)
{
    run("ask quota_set rule={queue:+wafer,+max_limit:+24h}");
    run("ask quota_set rule={queue:+gpu,+max_limit:+12h,+default_limit:+1h}");
    run("submit uid=7 project=nlp limit=null fallback.pool=gpu");
    run("submit uid=7 project=nlp limit=null");
    ck_assert_int_eq(job(1)->spec->terms.limit_us, 12 * HOUR_US);
    ck_assert_int_eq(job(2)->spec->terms.limit_us, 24 * HOUR_US);
}
END_TEST

START_TEST(added_replicas_are_admitted_and_replacements_are_not_blocked)
{
    run("ask quota_set rule={project:+nlp,+submitted:+3,+array:+1}");
    refuses(SERVICE("replicas=5 standby=0"), "would have 5 pending and running");
    refuses(SERVICE("replicas=2 standby=2"), "would have 4 pending and running");
    run(SERVICE("replicas=2 standby=0"));
    refuses(SERVICE("replicas=4 standby=0"), "would have 4");
    refuses("ask service_scale name=chat replicas=4", "would have 4");
    set_members("8");
    refuses("ask service_scale uid=7 name=chat replicas=3", "no longer submit");
    ck_assert(strstr(answer_to("ask service_list"), "can no longer submit to project nlp"));
    set_members("7");
    run("ask service_scale uid=7 name=chat replicas=3");
    run("ask quota_set rule={project:+nlp,+submitted:+1}");
    run("cancel job=2 uid=7");
    ASSERT_STATE(4, STARTING);
    run("ask service_scale uid=7 name=chat replicas=2");
}
END_TEST

/* ---- the border of a project ---- */

START_TEST(classified_results_stay_in_their_project)
{
    run("submit uid=7 project=nlp " STUDY);
    start_and_save();
    run("submit uid=7 project=nlp resume.init_from=1");
    run("submit uid=7 project=nlp resume.init_from=1@100 " WAITS);
    run("ask hold uid=7 target.job=1 requeue=true");
    run("ended cause=REQUEUED");
    refuses("update job=1 uid=7 project=vision", "must stay in project nlp");
    refuses("update job=2 uid=7 project=vision", "must stay in project nlp");
    run("cancel job=1 uid=7");
    refuses("update job=3 uid=7 project=vision", "must stay in project nlp");
    run("cancel job=3 uid=7");
    run("resume job=3 uid=7");
    refuses("update job=4 uid=7 project=vision", "job 1 derives from classified data");
}
END_TEST

START_TEST(a_classified_job_without_a_classified_checkpoint_may_move)
{
    run("submit uid=7 project=nlp " NOTES);
    start_and_save();
    run("submit uid=7 project=nlp resume.init_from=1@100 " WAITS " " STUDY);
    run("ended cause=FINISHED");
    run("update job=2 uid=7 project=vision");
    run("ask dataset_classify name=notes class=confidential");
    assert_held(2, "must stay in project nlp");
}
END_TEST

START_TEST(a_job_is_held_if_its_awaited_parent_has_moved)
{
    run("submit uid=7 project=nlp " WAITS " " STUDY);
    run("submit uid=7 project=nlp resume.init_from=1");
    run("update job=1 uid=7 project=vision begin=null");
    start_and_save();
    run("ended cause=FINISHED");
    assert_held(2, "'wafer update 2 --set project=vision'");
    run("update job=2 uid=7 project=vision");
    run("release job=2 uid=7");
    ASSERT_STATE(2, STARTING);
}
END_TEST

START_TEST(a_moved_job_has_its_owners_clearance_in_the_new_project)
{
    run("submit uid=7 project=nlp " WAITS " " NOTES);
    run("update job=1 uid=7 project=course");
    run("ask dataset_classify name=notes class=confidential");
    ASSERT_STATE(1, PENDING);
    owned(free) char *why = job_placement_refusal(core, job(1), job_pool(core, job(1)));
    ck_assert(why && strstr(why, "above the owner's clearance"));
}
END_TEST

/* ---- lost rights ---- */

START_TEST(lost_membership_stops_only_jobs_on_classified_or_registered_data)
{
    run("submit uid=7 project=nlp " STUDY);
    run("submit uid=7 project=nlp " NOTES);
    run("submit uid=7 project=nlp data.class=confidential");
    run("submit uid=7 project=nlp");
    set_members("8");
    ASSERT_STATE(3, STOPPING);
    ASSERT_STATE(4, STARTING);
    run("ended job=1 cause=REQUEUED");
    run("ended job=2 cause=REQUEUED");
    assert_held(1, "no longer submit to project nlp");
    ck_assert(!strstr(job(1)->state.detail, "wafer update"));
    assert_held(2, "wafer update 2");
    run("update job=2 uid=7 project=vision");
    run("release job=2 uid=7");
    ASSERT_STATE(2, STARTING);
    set_members("7");
    run("release job=1 uid=7");
    ASSERT_STATE(1, STARTING);
}
END_TEST

START_TEST(only_an_administrator_gives_more_to_a_former_member)
{
    run("submit uid=7 project=nlp limit=2h");
    run("started");
    set_members("8");
    refuses("update job=1 uid=7 limit=7d", "no longer submit");
    refuses("update job=1 uid=7 priority=p1", "no longer submit");
    refuses("resume job=1 uid=7 systems=2", "no longer submit");
    run("update job=1 uid=7 limit=1h");
    run("update job=1 limit=7d priority=p0");
    set_members("8");
    run("update job=1 uid=7 title=other");
    ASSERT_STATE(1, RUNNING);
}
END_TEST

START_TEST(the_first_use_of_a_checkpoint_needs_read)
{
    run("submit uid=8 project=nlp");
    run("submit uid=7 project=vision resume.init_from=1");
    run("submit uid=7 project=vision resume.init_from=1");
    set_members("8");
    ASSERT_STATE(2, PENDING);
    start_and_save();
    run("ended cause=FINISHED");
    assert_held(2, "no longer read the checkpoint of job 1");
    run("cancel job=3 uid=7");
    refuses("resume job=3 uid=7", "read the checkpoint of job 1");
    set_members("7, 8");
    run("release job=2 uid=7");
    run("started job=2");
    set_members("8");
    run("requeue job=2 uid=7");
    run("ended job=2 cause=REQUEUED");
    ASSERT_STATE(2, STARTING);
}
END_TEST

START_TEST(a_missing_group_stops_and_holds_nothing)
{
    static const gid_t groups[] = { VISION, NLP };

    run("submit uid=8 project=nlp");
    start_and_save();
    core_set_groups(core, 7, groups, 2);
    run("submit uid=7 project=nlp " STUDY);
    run("submit uid=7 project=vision resume.init_from=1@100 " WAITS);
    reload("8");
    (_i ? core_set_missing_groups : core_set_unknown_gids)(core, &groups[1], 1);
    core_set_groups(core, 7, groups, 1);
    run("timer");
    ASSERT_STATE(2, STARTING);
    ASSERT_STATE(3, PENDING);
    (_i ? core_set_missing_groups : core_set_unknown_gids)(core, NULL, 0);
    core_set_groups(core, 7, groups, 1);
    run("timer");
    ASSERT_STATE(2, STOPPING);
    ASSERT_STATE(3, HELD);
}
END_TEST

START_TEST(no_job_starts_from_a_revoked_result)
{
    Wafer__ApprovalRule rule = WAFER__APPROVAL_RULE__INIT, *rules[] = { &rule };
    Wafer__Approvals file = WAFER__APPROVALS__INIT;

    rule.approvers = 1;
    file.rules = rules;
    file.n_rules = 1;
    core_set_approvals(core, &file);
    run("submit uid=7 project=nlp");
    run("ask approval_decide id=1 kind=grant uid=0");
    start_and_save();
    run("submit uid=7 project=nlp resume.init_from=1@100");
    run("ask approval_decide id=1 kind=revoke uid=0");
    ck_assert_int_eq(core_job(core, 2)->state.state, WAFER__JOB__STATE__HELD);
    ck_assert(strstr(answer_to("submit uid=7 project=nlp resume.init_from=1@100"),
                     "approval 1 was revoked"));
    ck_assert_ptr_null(core_job(core, 3));
}
END_TEST

START_TEST(each_task_of_an_array_needs_the_permission)
{
    uint64_t moved = _i ? 3 : 1;
    owned(free) char *move =
        text_format("ask update uid=7 target={job:+1,+index:+%d} set=[project=vision]", (int)moved);

    run("submit uid=7 project=nlp array=1-3 " WAITS);
    run(move);
    refuses("update job=1 uid=9 limit=1h", "no task was changed");
    refuses("resume job=1 uid=9", "no task was changed");
    ck_assert(strstr(answer_to("ask cancel target.job=1 uid=9"), "skipped 1 task"));
    ASSERT_STATE(moved, PENDING);
    ck_assert_ptr_null(core_job(core, 2));
}
END_TEST

START_TEST(a_class_preempts_only_the_classes_below_it)
{
    core_set_preempt(core, &(struct preempt_rules){ 299, 299 });
    run("submit uid=7 project=nlp systems.count=2 priority=p2");
    run("submit uid=7 project=nlp systems.count=2 priority=p3");
    run("submit uid=7 project=nlp systems.count=2 priority=p2");
    run("ended job=2 cause=PREEMPTED");
    ASSERT_STATE(3, STARTING);
    run("submit uid=7 project=nlp systems.count=4 priority=p2");
    ASSERT_STATE(1, STARTING);
    run("submit uid=7 project=nlp systems.count=4 priority=p1");
    ASSERT_STATE(1, STOPPING);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("violations");
    TCase *tcase = tcase_create("violations");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_job_meets_each_limit_of_a_new_project_or_queue, 0,
                        2 * ELEMENTS(limits));
    tcase_add_test(tcase, a_job_over_a_lowered_quota_may_shrink_but_not_grow);
    tcase_add_test(tcase, a_job_that_stops_for_a_move_meets_the_limits_of_its_next_pool);
    tcase_add_test(tcase, the_default_limit_fits_the_fallback_pool);
    tcase_add_test(tcase, added_replicas_are_admitted_and_replacements_are_not_blocked);
    tcase_add_test(tcase, classified_results_stay_in_their_project);
    tcase_add_test(tcase, a_classified_job_without_a_classified_checkpoint_may_move);
    tcase_add_test(tcase, a_job_is_held_if_its_awaited_parent_has_moved);
    tcase_add_test(tcase, a_moved_job_has_its_owners_clearance_in_the_new_project);
    tcase_add_test(tcase, lost_membership_stops_only_jobs_on_classified_or_registered_data);
    tcase_add_test(tcase, only_an_administrator_gives_more_to_a_former_member);
    tcase_add_test(tcase, the_first_use_of_a_checkpoint_needs_read);
    tcase_add_loop_test(tcase, a_missing_group_stops_and_holds_nothing, 0, 2);
    tcase_add_loop_test(tcase, each_task_of_an_array_needs_the_permission, 0, 2);
    tcase_add_test(tcase, a_class_preempts_only_the_classes_below_it);
    tcase_add_test(tcase, no_job_starts_from_a_revoked_result);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
