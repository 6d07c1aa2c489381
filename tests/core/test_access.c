/* What a second user can see and change: the job table, signals, updates and code snapshots. */
#include <string.h>

#include "base/memory.h"
#include "core/attempt/attempts.h"
#include "core/governance/clearance.h"
#include "core/governance/users.h"
#include "model/bind/bind.h"
#include "scenario_inside.h"
#include "tap.h"

#define PROGRAM "workload=null checkpoint=null program.command=[train] program.workdir=/private"
#define DIGEST  "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

#define OWNER    " uid=7"
#define STRANGER " uid=8"
#define VIEWER   " uid=9" /* may show all jobs, but not read their contents */
#define ADMIN    " uid=1000"

static const char roles[] =
    "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: ["
    "  {name: engineer, clearance: confidential,"
    "   own: [submit, show, read, release, cancel, requeue, update]},"
    "  {name: viewer, clearance: confidential, all: [show]},"
    "  {name: admin, clearance: restricted, all: [submit, show, read, cancel, approve]}],"
    "bindings: [{role: engineer, everyone: true}, {role: viewer, uids: [9]},"
    "  {role: viewer, uids: [8], projects: [nlp]}, {role: engineer, uids: [7], projects: [nlp, x]},"
    "  {role: admin, uids: [1000]}]}";

static struct scenario *scenario;
static struct core *core;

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

/* The answer contains `wanted`, and not `unwanted` unless that is NULL. */
static void expect(const char *line, const char *wanted, const char *unwanted)
{
    const char *answer = scenario_run(scenario, line);

    ck_assert_msg(strstr(answer, wanted) && !(unwanted && strstr(answer, unwanted)), "%s: %s", line,
                  answer);
}

static void setup(void)
{
    Wafer__Roles *file = parse(&wafer__roles__descriptor, roles);

    scenario = scenario_new();
    core = scenario->core;
    core_set_access(core, access_new(file));
    wafer__roles__free_unpacked(file, NULL);
    run("0s up systems=s1,s2");
}

static void teardown(void)
{
    scenario_free(scenario);
}

/* ---- the job table, which squeue, sacct, sstat, seff and scontrol read ---- */

static const char *const selections[] = {
    "", "jobs=[{job:+1}]", "jobs=[{job:+2}]", "jobs=[{job:+2,index:+2}]", "uids=[7]", "names=[a]",
};

START_TEST(the_table_has_no_job_that_the_caller_may_not_see)
{
    owned(free) char *own = text_format("0s ask job_table %s" OWNER, selections[_i]);
    owned(free) char *other = text_format("0s ask job_table %s" STRANGER, selections[_i]);

    run("0s submit " PROGRAM OWNER);
    run("0s submit array=1-2" OWNER);
    expect(own, "rows[0].uid=7", NULL);
    expect(other, "now_us", "rows[0]");
}
END_TEST

START_TEST(a_row_has_paths_and_the_given_name_only_with_the_read_permission)
{
    run("0s submit workload=null checkpoint=null program.script=true program.workdir=/private "
        "program.launch=plain program.batch.export=NONE program.env.SLURM_JOB_NAME=Secret" OWNER);
    expect("0s ask job_table with_details=true" OWNER, "workdir=/private", NULL);
    expect("0s ask job_table names=[Secret]" OWNER, "rows[0].name=Secret", NULL);
    expect("0s ask job_table with_details=true" VIEWER, "rows[0].id=1", "/private");
    expect("0s ask job_table with_details=true" VIEWER, "rows[0].id=1", "Secret");
    expect("0s ask job_table names=[Secret]" VIEWER, "now_us", "rows[0]");
}
END_TEST

START_TEST(the_filters_of_the_table_select_each_job_once)
{
    run("0s submit array=1-3" OWNER);
    run("0s submit" ADMIN);
    expect("0s ask job_table mine=true" ADMIN, "rows[0].id=4", "rows[1]");
    expect("0s ask job_table states=[PENDING] uids=[7]" ADMIN, "rows[0].id=3", "rows[1]");
    expect("0s ask job_table jobs=[{job:+1,index:+2},{job:+1,index:+2}]" ADMIN, "rows[0].id=2",
           "rows[1]");
    expect("0s ask job_table jobs=[{job:+1,index:+2},{job:+1}]" ADMIN, "rows[2].id=3", "rows[3]");
    expect("0s ask job_table after.job=3" ADMIN, "rows[0].id=4", "rows[1]");
}
END_TEST

/* ---- requests that change a job ---- */

static const char *const changes[] = {
    "signal signal=10 to=all",
    "requeue terminate=true",
    "update set=[program.env.SLURM_JOB_NAME=other]",
    "update set=[limit=9h]",
};

START_TEST(only_the_owner_signals_requeues_or_updates_a_job)
{
    owned(free) char *own = text_format("0s ask %s target.job=1" OWNER, changes[_i]);
    owned(free) char *other = text_format("0s ask %s target.job=1" STRANGER, changes[_i]);
    owned(free) char *viewer = text_format("0s ask %s target.job=1" VIEWER, changes[_i]);

    run("0s submit project=nlp " PROGRAM OWNER);
    run("0s started");
    run("0s ask show target.job=1" STRANGER);
    expect(other, "E_DENIED", " JOB_");
    expect(viewer, "E_DENIED", " JOB_");
    expect(own, " JOB_", " E_");
}
END_TEST

START_TEST(a_signal_needs_a_valid_number_and_a_running_program)
{
    run("0s submit " PROGRAM OWNER);
    run("0s submit" OWNER);
    run("0s submit " PROGRAM OWNER);
    expect("0s ask signal target.job=1 signal=10 to=all" OWNER, "is not running", "JOB_SIGNALLED");
    expect("0s ask signal target.job=3 signal=10 to=all" OWNER, "is not running", "JOB_SIGNALLED");
    run("0s started job=1");
    run("0s started job=2");
    expect("0s ask signal target.job=2 signal=10 to=all" OWNER, "no processes", "JOB_SIGNALLED");
    expect("0s ask signal target.job=1 signal=0 to=all" OWNER, "from 1 to 64", "JOB_SIGNALLED");
    expect("0s ask signal target.job=1 signal=65 to=all" OWNER, "from 1 to 64", "JOB_SIGNALLED");
    expect("0s ask signal target.job=1 signal=64 to=all" OWNER, "JOB_SIGNALLED job=1", " E_");
    ck_assert_int_eq(core_job(core, 1)->state.state, WAFER__JOB__STATE__RUNNING);
}
END_TEST

START_TEST(a_signal_to_an_array_skips_its_pending_tasks)
{
    run("0s submit array=1-3 " PROGRAM OWNER);
    run("0s started job=2");
    expect("0s ask signal target.job=1 signal=10 to=all" OWNER, "JOB_SIGNALLED job=2",
           "JOB_SIGNALLED job=3");
}
END_TEST

START_TEST(an_update_moves_no_job_to_a_queue_that_refuses_its_class)
{
    core_set_classes(core, 0, 1U << WAFER__LABEL__LEVEL__confidential);
    core_set_classes(core, 1, 1U << WAFER__LABEL__LEVEL__public);
    run("0s submit hold=1 data.class=confidential" OWNER);
    expect("0s ask update target.job=1 set=[queue=gpu]" OWNER, "E_CLASS", NULL);
}
END_TEST

START_TEST(an_update_adds_no_dependency_on_a_hidden_job)
{
    run("0s submit hold=1" OWNER);
    run("0s submit hold=1" STRANGER);
    expect("0s ask update target.job=2 after.items=[{afterok:+'1'}]" STRANGER, " E_", NULL);
    run("0s submit hold=1" STRANGER);
    run("0s ask update target.job=2 after.items=[{afterok:+'3'}]" STRANGER);
}
END_TEST

/* ---- projects and accounts ---- */

START_TEST(a_role_that_only_shows_a_project_does_not_make_a_member)
{
    run("0s submit" STRANGER);
    ck_assert_ptr_null(core_job(core, 1)->spec->message->project);
    expect("0s submit project=nlp" STRANGER, "E_DENIED", "WAFER_PROJECT with one of");
}
END_TEST

static void log_in(const char *name)
{
    scenario->input =
        (struct input){ .type = INPUT_LOGIN, .login = &(struct login){ 7, name, name, name } };
    step(scenario);
}

START_TEST(a_program_of_a_new_account_starts_with_its_real_uid)
{
    log_in("anna");
    log_in("ben");
    owned(free) char *line = text_format("0s submit " PROGRAM " uid=%u", core_user_id(core, 7));
    run(line);
    core->effects = &scenario->effects;
    attempt_send_start(core, core_job(core, 1), NULL);
    ck_assert_uint_eq(scenario->effects.count, 1);
    ck_assert_uint_eq(scenario->effects.items[0].to_agent->start->uid, 7);
    effects_clear(core->effects);
    core->effects = NULL;
}
END_TEST

START_TEST(the_tokens_of_a_replaced_account_stop_working)
{
    log_in("anna");
    ck_assert(clearance_update_groups(core, &(struct subject){ .uid = 7 }));
    log_in("ben");
    ck_assert(!clearance_update_groups(core, &(struct subject){ .uid = 7 }));
}
END_TEST

/* ---- the code that awaits an approval ---- */

START_TEST(a_snapshot_needs_the_read_permission_or_an_approver)
{
    Wafer__Approvals *file =
        parse(&wafer__approvals__descriptor, "{apiVersion: wafer/v1, kind: Approvals, serial: 1, "
                                             "rules: [{class: internal, approvers: 1}]}");

    core_set_approvals(core, file);
    wafer__approvals__free_unpacked(file, NULL);
    run("0s submit hold=1 data.class=internal program.snapshot.digest=" DIGEST
        " program.snapshot.bytes=100 " PROGRAM OWNER);
    run("0s release job=1" OWNER);
    run("0s ask snapshot_read approval=1 number=0 bytes=100" OWNER);
    run("0s ask snapshot_read approval=1 number=0 bytes=100" ADMIN);
    expect("0s ask snapshot_read approval=1 number=0 bytes=100" VIEWER, "E_DENIED", NULL);
    expect("0s ask snapshot_read approval=1 number=0 bytes=100" STRANGER, "E_DENIED", NULL);
    expect("0s ask snapshot_read approval=1 number=0 bytes=99" OWNER, "E_FIELD", NULL);
    run("0s ask snapshot_export approval=0 target.job=1 number=0 bytes=100" OWNER);
    expect("0s ask snapshot_export approval=0 target.job=1 number=0 bytes=100" VIEWER, "E_DENIED",
           NULL);
    expect("0s ask snapshot_export approval=0 target.job=1 number=0 bytes=99" OWNER, "E_FIELD",
           NULL);
    expect("0s ask snapshot_export approval=0 number=0 bytes=100" OWNER, "E_FIELD", NULL);
    run("0s ask approval_decide id=1 kind=grant" ADMIN);
    run("0s ask approval_decide id=1 kind=revoke" ADMIN);
    expect("0s ask snapshot_export approval=0 target.job=1 number=0 bytes=100" OWNER, "E_CLASS",
           NULL);
}
END_TEST

/* ---- agents ---- */

START_TEST(an_agent_with_another_spool_cannot_take_over_a_host)
{
    static const char impostor[] = "0s up host=b systems=gpu:g1 link=3 boot=second spool=two";

    run("0s up host=b systems=gpu:g1 link=2 boot=first spool=one");
    expect(impostor, "another agent is connected", "welcome");
    run("0s submit queue=gpu " PROGRAM OWNER);
    run("0s started link=2");
    run("0s closed link=2");
    ck_assert_ptr_null(strstr(scenario_run(scenario, impostor), "welcome"));
    ck_assert_int_eq(core_job(core, 1)->state.state, WAFER__JOB__STATE__RUNNING);
    expect("0s up host=b systems=gpu:g1 link=4 boot=third spool=one running=1", "welcome", NULL);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("access");
    TCase *tcase = tcase_create("guards");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_table_has_no_job_that_the_caller_may_not_see, 0,
                        ELEMENTS(selections));
    tcase_add_test(tcase, a_row_has_paths_and_the_given_name_only_with_the_read_permission);
    tcase_add_test(tcase, the_filters_of_the_table_select_each_job_once);
    tcase_add_loop_test(tcase, only_the_owner_signals_requeues_or_updates_a_job, 0,
                        ELEMENTS(changes));
    tcase_add_test(tcase, a_signal_needs_a_valid_number_and_a_running_program);
    tcase_add_test(tcase, a_signal_to_an_array_skips_its_pending_tasks);
    tcase_add_test(tcase, an_update_moves_no_job_to_a_queue_that_refuses_its_class);
    tcase_add_test(tcase, an_update_adds_no_dependency_on_a_hidden_job);
    tcase_add_test(tcase, a_role_that_only_shows_a_project_does_not_make_a_member);
    tcase_add_test(tcase, a_program_of_a_new_account_starts_with_its_real_uid);
    tcase_add_test(tcase, the_tokens_of_a_replaced_account_stop_working);
    tcase_add_test(tcase, a_snapshot_needs_the_read_permission_or_an_approver);
    tcase_add_test(tcase, an_agent_with_another_spool_cannot_take_over_a_host);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
