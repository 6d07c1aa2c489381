/* Who may see, change and call a service, and which replicas the core stops. */
#include <string.h>

#include "../core/scenario_inside.h"
#include "base/memory.h"
#include "core/fallback/fallback.h"
#include "core/governance/clearance.h"
#include "core/serving/service.h"
#include "model/bind/bind.h"
#include "tap.h"

#define PEM    "-----BEGIN-----\nAAAA\n"
#define DENIED "E_DENIED"
enum { OWNER = 7, CALLER = 8, VIEWER = 9, UNCLEARED = 10, OUTSIDER = 11, RIVAL = 12 };
enum { CLIENT = 13, PUBLIC_CLIENT = 14, MANAGER = 15 };

static const char roles[] =
    "{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: ["
    "  {name: engineer, clearance: internal, own: [submit, show, read, "
    "cancel, update], all: [classify]},"
    "  {name: caller, clearance: internal, all: [show, read]},"
    "  {name: client, clearance: internal, all: [call]},"
    "  {name: guest, clearance: public, all: [show, call]},"
    "  {name: manager, all: [show, update, reserve]},"
    "  {name: viewer, clearance: internal, all: [show]},"
    "  {name: uncleared, clearance: public, all: [show, read]},"
    "  {name: outsider, clearance: internal, own: [show, read]}],"
    "bindings: [{role: engineer, uids: [7, 12]}, {role: caller, uids: "
    "[8]}, {role: viewer, uids: [9]},"
    "  {role: client, uids: [13]}, {role: guest, uids: [14]},"
    "  {role: manager, uids: [15]}, {role: viewer, uids: [16], projects: [nlp]},"
    "  {role: uncleared, uids: [10]}, {role: outsider, uids: [11]}]}";

static struct scenario *scenario;
static struct core *core;
static ProtobufCMessage *policy;
static unsigned token_count, now_s;

__attribute__((format(printf, 1, 0))) static const char *vrun(const char *format, va_list arguments)
{
    owned(free) char *words = text_vformat(format, arguments),
                     *line = text_format("%us %s", now_s, words);

    return scenario_run(scenario, line);
}

__attribute__((format(printf, 1, 2))) static const char *run(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    const char *answer = vrun(format, arguments);
    va_end(arguments);
    return answer;
}

static void assert_has(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part), "expected '%s' in '%.600s'", part, text);
}

static void assert_accepted(const char *answer)
{
    ck_assert_msg(!strstr(answer, " E_"), "%.600s", answer);
}

static const char *try_up(unsigned uid, const char *name, const char *keys)
{
    return run("ask service_up uid=%u spec={apiVersion:+wafer/v1,+kind:+Job,+name:+%s,+program:+"
               "{command:+[a],+launch:+plain,+workdir:+/}} replicas=1 standby=0 slots=4 "
               "ready_timeout_us=60000000 %s",
               uid, name, keys);
}

static void up(const char *keys)
{
    assert_accepted(try_up(OWNER, "chat", keys));
}

/* The request is built here, because bytes cannot be written in a scenario's line. */
static bool create_token(unsigned uid, const char *service, size_t sha256_bytes)
{
    uint8_t digest[DIGEST_BYTES] = { (uint8_t)++token_count };
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__TokenCreateRequest body = WAFER__TOKEN_CREATE_REQUEST__INIT;
    size_t before = map_count(&core->tokens);

    run("timer");
    body.digest = (ProtobufCBinaryData){ sizeof(digest), digest };
    body.scope = WAFER__TOKEN__SCOPE__inference;
    body.service = (char *)service;
    SET(&body, sha256, ((ProtobufCBinaryData){ sha256_bytes, digest }));
    request.id = 1;
    request.body_case = WAFER__REQUEST__BODY_TOKEN_CREATE;
    request.token_create = &body;
    scenario->input =
        (struct input){ .type = INPUT_REQUEST,
                        .time_us = scenario->input.time_us,
                        .mono_us = scenario->input.mono_us,
                        .request = { .message = &request, .subject = { .uid = uid } } };
    step(scenario);
    return map_count(&core->tokens) > before;
}

/* Whether the gateway would admit the newest token to this service. */
static bool is_admitted(const char *service)
{
    owned(free) char *start = text_format("%s:%02x00", service, token_count);
    struct gateway_routes routes;

    core_routes(core, &routes);
    bool is_listed = strstr(routes.map, start);
    gateway_routes_done(&routes);
    return is_listed;
}

/* As the gateway would. Returns the number of replicas that get requests. */
static size_t route(void)
{
    struct gateway_routes routes;
    size_t count = 0;

    core_routes(core, &routes);
    for (size_t i = 0; i < routes.items[0].count; i++)
        count += routes.items[0].replicas[i].is_up = routes.items[0].replicas[i].pem != NULL;
    core_set_routed(core, &routes, NULL);
    gateway_routes_done(&routes);
    run("timer");
    return count;
}

static size_t report_at(uint64_t job, Wafer__ReplicaEndpoint__Health health, uint32_t port,
                        const char *pem)
{
    Wafer__ReplicaEndpoint endpoint = WAFER__REPLICA_ENDPOINT__INIT;

    run("started job=%u epoch=now", (unsigned)job);
    endpoint.port = port;
    endpoint.pem = (char *)pem;
    endpoint.health = health;
    replica_reported(core, core_job(core, job), &endpoint);
    return route();
}

#define REPORT(job, health) report_at(job, REPLICA_HEALTH(health), 1000, PEM)

/* A letter for each job from 1 on: it runs or is about to (r), is being stopped (s), or is gone
 * (-). */
static void assert_jobs(const char *expected)
{
    char found[16] = "";

    for (uint64_t id = 1; id < core->next_job && id < sizeof(found); id++) {
        const struct job *job = core_job(core, id);
        found[id - 1] = (char)(!job || job_state_is_terminal(job->state.state)   ? '-'
                               : job->state.state == WAFER__JOB__STATE__STOPPING ? 's'
                                                                                 : 'r');
    }
    ck_assert_str_eq(found, expected);
}

static void setup(void)
{
    struct bind_errors errors = { .items = NULL };

    scenario = scenario_new();
    token_count = now_s = 0;
    run("restart lease=9999999"); /* so that the host needs no heartbeat */
    core = scenario->core;
    ck_assert_int_eq(
        bind_yaml(&wafer__roles__descriptor, roles, strlen(roles), 4096, &policy, NULL, &errors),
        0);
    core_set_access(core, access_new((Wafer__Roles *)policy));
    core_set_gateway(core, "http://gateway");
    run("up systems=s1,s2,s3,s4,s5,s6");
    assert_accepted(run("ask dataset_register uid=7 name=notes class=internal"));
    assert_accepted(run("ask dataset_register uid=7 name=news class=public"));
}

static void teardown(void)
{
    scenario_free(scenario);
    protobuf_c_message_free_unpacked(policy, NULL);
}

#define INTERNAL "spec.data.inputs=[{id:+notes}]"
#define PUBLIC   "spec.data.inputs=[{id:+news}] spec.data.class=public"

START_TEST(a_token_needs_a_service_that_its_owner_may_read)
{
    up(INTERNAL);
    ck_assert(!create_token(VIEWER, "chat", DIGEST_BYTES));
    ck_assert(!create_token(UNCLEARED, "chat", DIGEST_BYTES));
    ck_assert(!create_token(OUTSIDER, "chat", DIGEST_BYTES));
    ck_assert(!create_token(CALLER, "absent", DIGEST_BYTES));
    ck_assert(!create_token(CALLER, NULL, DIGEST_BYTES));
    ck_assert(!create_token(CALLER, "chat", 4));
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES) && is_admitted("chat"));
    assert_accepted(try_up(OWNER, "other", INTERNAL));
    ck_assert(!is_admitted("other"));
}
END_TEST

START_TEST(call_admits_a_cleared_user_and_opens_nothing_else)
{
    up(INTERNAL " spec.program.command=[private-words]");
    ck_assert(!create_token(PUBLIC_CLIENT, "chat", DIGEST_BYTES));
    ck_assert(create_token(CLIENT, "chat", DIGEST_BYTES) && is_admitted("chat"));
    const char *answer = run("ask service_list uid=13 name=chat");
    ck_assert(strstr(answer, "http://gateway/chat") && !strstr(answer, "private-words"));
    assert_has(run("show job=1 uid=13"), DENIED);
    assert_has(run("ask service_scale uid=13 name=chat replicas=2"), DENIED);
    size_t count;
    char **lines =
        access_dataset_readers(core->access, WAFER__LABEL__LEVEL__internal, NULL, 0, 0, &count);
    ck_assert_uint_eq(count, 3);
    ck_assert_str_eq(lines[2], "uid 13 (client) may call all services");
    while (count)
        free(lines[--count]);
    free(lines);
    assert_accepted(run("ask dataset_classify uid=7 name=notes class=confidential reason=names"));
    ck_assert(!is_admitted("chat"));
}
END_TEST

/* The service has no project. Its second revision has no data, but a replica of the first remains.
 */
START_TEST(a_limit_on_the_data_of_a_replica_closes_its_service)
{
    up(INTERNAL);
    if (_i)
        up("spec.program.command=[b]");
    ck_assert(create_token(OWNER, "chat", DIGEST_BYTES) && is_admitted("chat"));
    assert_accepted(run("ask dataset_classify uid=7 name=notes sets_projects=true projects=[nlp]"));
    ck_assert(!is_admitted("chat"));
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES) && is_admitted("chat"));
}
END_TEST

static size_t callers_of(uint64_t job)
{
    const struct records *records = scenario_records(scenario);
    size_t count = 0;

    for (size_t i = 0; i < records->count; i++)
        count += records->items[i]->kind == WAFER__RECORD_KIND__SERVICE_CALLER &&
                 records->items[i]->job == job;
    return count;
}

START_TEST(each_replica_records_the_users_who_have_a_token)
{
    up(INTERNAL);
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES) && is_admitted("chat"));
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES));
    ck_assert(create_token(CLIENT, "chat", DIGEST_BYTES));
    ck_assert_uint_eq(callers_of(1), 2);
    up(INTERNAL " replicas=2");
    ck_assert_uint_eq(callers_of(2), 2);

    /* As release 0.7.0 stored it. */
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__JobState old = core_job(core, 2)->state;
    old.used = NULL;
    record.kind = WAFER__RECORD_KIND__SERVICE_REPLICAS;
    SET(&record, job, 2);
    record.job_state = &old;
    core->records = &scenario->journal;
    core->effects = &scenario->effects;
    core_record(core, &record);
    services_settle(core);
    ck_assert(job_used(&core_job(core, 2)->state)->is_replica);
    ck_assert_uint_eq(callers_of(2), 4);
}
END_TEST

/* Root gets other new actions until some role has them. */
START_TEST(a_file_without_read_or_call_has_no_callers)
{
    Wafer__Roles file = *(Wafer__Roles *)policy;
    struct rights rights;

    file.n_roles = file.n_bindings = 0;
    struct access *access = access_new(&file);
    access_rights(access, &(struct subject){ .uid = 0 }, 0, &rights);
    ck_assert(rights_permit(&rights, WAFER__ROLE__ACTION__erase, NULL));
    ck_assert(!rights_permit(&rights, WAFER__ROLE__ACTION__call, &(struct object){ .owner = 7 }));
    access_free(access);
}
END_TEST

START_TEST(the_readers_of_a_job_include_those_who_could_call_it)
{
    size_t count;
    char **lines = access_readers(
        core->access, &(struct object){ .owner = OWNER, .level = WAFER__LABEL__LEVEL__internal }, 0,
        &count);

    ck_assert_uint_eq(count, 3);
    ck_assert_str_eq(lines[1], "uid 8 (caller)");
    ck_assert_str_eq(lines[2], "uid 13 (client) only by calling a service");
    while (count)
        free(lines[--count]);
    free(lines);
}
END_TEST

START_TEST(another_user_with_update_changes_only_the_number_of_replicas)
{
    up(INTERNAL);
    REPORT(1, WORKING);
    assert_has(run("ask service_scale uid=12 name=chat replicas=2"), DENIED);
    assert_has(run("ask service_scale uid=8 name=chat replicas=2"), DENIED);
    assert_has(run("ask service_scale uid=15 name=chat replicas=0"), "1 to 64 replicas");
    assert_has(try_up(MANAGER, "chat", INTERNAL " slots=2"), "give only --replicas");
    assert_jobs("r");
    assert_has(run("ask service_scale uid=15 name=chat replicas=2"), "scaled to 2 replicas");
    assert_jobs("rr");
    ck_assert_uint_eq(core_job(core, 2)->state.uid, OWNER);
}
END_TEST

START_TEST(a_token_of_a_removed_service_is_refused_by_a_new_one_of_that_name)
{
    up(INTERNAL);
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES));
    assert_accepted(run("ask service_down uid=7 name=chat"));
    ck_assert(!is_admitted("chat"));
    up(INTERNAL);
    ck_assert(!is_admitted("chat"));
}
END_TEST

START_TEST(a_token_that_is_damaged_or_of_a_deleted_user_is_refused)
{
    size_t cursor = 0;

    up(INTERNAL);
    ck_assert(create_token(CALLER, "chat", DIGEST_BYTES));
    Wafer__TokenState *state = map_next(&core->tokens, &cursor);
    core_set_groups(core, CALLER, &(gid_t){ 100 }, 1);
    if (_i == 0)
        state->n_gids = 0;
    else if (_i == 1)
        state->sha256.len--;
    else
        core_set_groups(core, CALLER, NULL, 0);
    ck_assert(!is_admitted("chat"));
}
END_TEST

START_TEST(a_token_needs_the_clearance_for_every_model_that_may_answer)
{
    up(PUBLIC);
    REPORT(1, WORKING);
    ck_assert(create_token(UNCLEARED, "chat", DIGEST_BYTES) && is_admitted("chat"));
    up(INTERNAL);
    ck_assert(!is_admitted("chat"));
    REPORT(2, WORKING);
    run("ended job=1 cause=CANCELLED");
    up(PUBLIC);
    REPORT(3, WORKING);
    ck_assert(!is_admitted("chat"));
    run("ended job=2 cause=CANCELLED");
    ck_assert(is_admitted("chat"));
}
END_TEST

START_TEST(only_its_owner_changes_a_service_and_never_its_project)
{
    up(INTERNAL);
    REPORT(1, WORKING);
    up(INTERNAL " slots=2");
    assert_has(try_up(RIVAL, "chat", INTERNAL), "another user");
    assert_has(try_up(OWNER, "chat", INTERNAL " spec.project=open"), "cannot change the project");
    assert_has(run("ask service_rollback uid=8 name=chat"), DENIED);
    assert_has(run("ask service_down uid=8 name=chat"), DENIED);
    assert_jobs("rr");
}
END_TEST

START_TEST(a_service_is_listed_with_show_and_its_definition_needs_read)
{
    up(INTERNAL " spec.program.command=[private-words]");
    assert_has(run("ask service_list uid=8 name=chat"), "private-words");
    const char *answer = run("ask service_list uid=9 name=chat");
    ck_assert(strstr(answer, "http://gateway/chat") && !strstr(answer, "private-words"));
    assert_has(run("ask service_list uid=11 name=chat"), DENIED);
    ck_assert(!strstr(run("ask service_list uid=11"), "chat"));
}
END_TEST

START_TEST(an_endpoint_cannot_carry_a_command_to_the_gateway)
{
    static const char *const bad[] = { "-\n\nshutdown\n", "-; del acl\n", "A\n", "-" };

    up(INTERNAL);
    for (size_t i = 0; i < ELEMENTS(bad); i++)
        ck_assert_uint_eq(report_at(1, REPLICA_HEALTH(WORKING), 1000, bad[i]), 0);
    ck_assert_uint_eq(report_at(1, REPLICA_HEALTH(WORKING), 0, PEM), 0);
    ck_assert_uint_eq(report_at(1, REPLICA_HEALTH(WORKING), 70000, PEM), 0);
    ck_assert_uint_eq(REPORT(1, WORKING), 1);
}
END_TEST

static void serve(unsigned count)
{
    owned(free) char *keys = text_format(INTERNAL " replicas=%u", count);

    up(keys);
    for (unsigned job = 1; job <= count; job++)
        REPORT(job, WORKING);
}

START_TEST(the_last_revision_wins_with_one_extra_replica)
{
    serve(2);
    up(INTERNAL " replicas=2 slots=1");
    up(INTERNAL " replicas=2 slots=2");
    assert_jobs("rrsr");
    REPORT(4, WORKING);
    assert_jobs("rssrr");
    up(INTERNAL " replicas=2 slots=3");
    assert_jobs("rssrsr");
}
END_TEST

START_TEST(all_replicas_of_a_revision_that_was_never_ready_give_way)
{
    up(INTERNAL " replicas=3");
    up(INTERNAL " replicas=3 slots=1");
    assert_jobs("sssrrr");
}
END_TEST

START_TEST(a_silent_replica_gets_requests_only_if_no_other_is_ready)
{
    serve(2);
    ck_assert_uint_eq(REPORT(1, TESTING), 1);
    ck_assert_uint_eq(REPORT(2, TESTING), 2);
    assert_jobs("rr");
}
END_TEST

START_TEST(no_more_replicas_restart_than_are_ready_or_else_one)
{
    serve(3);
    REPORT(1, FAILING);
    assert_jobs("rrr");
    REPORT(1, BROKEN);
    REPORT(2, BROKEN);
    REPORT(3, BROKEN);
    assert_jobs("srr");
    run("ended job=1 cause=REQUEUED");
    assert_jobs("rrr");
    REPORT(1, WORKING);
    assert_jobs("rsr");
}
END_TEST

START_TEST(a_service_that_was_ready_says_why_its_replica_ended_until_it_recovers)
{
    serve(1);
    assert_accepted(run("cancel job=1 uid=7"));
    run("ended job=1 cause=CANCELLED");
    assert_has(run("ask service_list uid=7 name=chat"), "job 1 ended: ");
    REPORT(2, WORKING);
    REPORT(2, FAILING);
    ck_assert(!strstr(run("ask service_list uid=7 name=chat"), "job 1 ended"));
}
END_TEST

/* Advance to the core's next timer, which must be at this time. */
static void await_timer(unsigned expected_s)
{
    int64_t time_us, mono_us;

    core_next(core, &time_us, &mono_us);
    ck_assert_int_eq(time_us, expected_s * SECOND_US);
    now_s = expected_s;
    run("timer");
}

static const char *system_of(uint64_t id)
{
    const struct job *job = core_job(core, id);

    return job_has_systems(job) ? core_system(core, job->state.systems[0])->state.name : "none";
}

START_TEST(only_an_explicit_time_limit_applies_to_a_replica)
{
    run("quotas user:every=d1h,m2h queue:gpu=m2h");
    up(INTERNAL " spec.fallback.pool=gpu spec.data.class=internal");
    ck_assert_int_eq(core_job(core, 1)->spec->terms.limit_us, 0);
    assert_accepted(try_up(OWNER, "long", INTERNAL " spec.limit=3h"));
    ck_assert_int_eq(core_job(core, 2)->spec->terms.limit_us, 3 * HOUR_US);
    assert_accepted(run("update job=2 uid=7 limit=null"));
    ck_assert_int_eq(core_job(core, 2)->spec->terms.limit_us, 0);
    ck_assert_ptr_nonnull(fallback_open(core, core_job(core, 1)));
    assert_has(run("submit uid=7 limit=3h"), "too long");
    assert_accepted(run("submit uid=7"));
    ck_assert_int_eq(core_job(core, 3)->spec->terms.limit_us, HOUR_US);
}
END_TEST

START_TEST(replicas_return_from_their_fallback_pool_one_at_a_time)
{
    run("up host=g link=2 boot=g1 pool=gpu systems=g1,g2");
    run("beat systems=s1!,s2!,s3!,s4!,s5!,s6!");
    up(INTERNAL " replicas=2 spec.data.class=internal spec.fallback={pool:+gpu,+when:+"
                "[NO_HEALTHY_SYSTEM],+after:+1s,+return_after:+1s}");
    for (now_s = 1; now_s <= 3; now_s++)
        run("timer");
    ck_assert_str_eq(system_of(2), "g2");
    run("beat systems=s1,s2,s3,s4,s5,s6");
    for (; now_s <= 9; now_s++)
        run("timer");
    assert_jobs("sr");
    run("ended job=1 epoch=now link=2 cause=REQUEUED");
    ck_assert_str_eq(system_of(1), "s1");
    for (; now_s <= 12; now_s++)
        run("timer");
    assert_jobs("rr");
    REPORT(1, WORKING);
    run("timer");
    assert_jobs("rs");
}
END_TEST

START_TEST(a_rollback_that_adds_replicas_needs_room_in_the_quota)
{
    struct quota_rule rule = { .kind = QUOTA_USER, .every = true };

    up("replicas=3");
    REPORT(1, WORKING);
    up("slots=8");
    REPORT(4, WORKING);
    for (unsigned job = 1; job <= 3; job++)
        run("ended job=%u epoch=now cause=CANCELLED", job);
    assert_jobs("---r");
    rule_limit_get(&rule, MEASURE_ACTIVE, RESOURCE_JOBS)->most = 2;
    core_set_quotas(core, &(struct quota_rules){ &rule, 1, 0 });
    assert_has(run("ask service_rollback uid=7 name=chat"), "E_QUOTA 75");
    rule_limit_get(&rule, MEASURE_ACTIVE, RESOURCE_JOBS)->most = 5;
    core_set_quotas(core, &(struct quota_rules){ &rule, 1, 0 });
    assert_accepted(run("ask service_rollback uid=7 name=chat"));
}
END_TEST

START_TEST(replicas_and_standbys_count_with_their_own_demands)
{
    struct quota_rule rule = { .kind = QUOTA_USER, .every = true };

    core->pools[1].gpus = scenario->shadow->pools[1].gpus = scenario->site.gpus[1] = 2;
    rule_limit_get(&rule, MEASURE_ACTIVE, RESOURCE_GPUS)->most = 2;
    core_set_quotas(core, &(struct quota_rules){ &rule, 1, 0 });
    assert_has(try_up(OWNER, "chat", "spec.fallback.pool=gpu replicas=3 standby=2"), "E_QUOTA");
    up("spec.fallback.pool=gpu replicas=3 standby=1");
}
END_TEST

START_TEST(quotas_and_budgets_apply_to_replicas)
{
    run("quotas user:every=d1h,s1,b5000");
    up(INTERNAL " replicas=2");
    REPORT(1, WORKING);
    ck_assert_str_eq(system_of(2), "none");
    now_s = 10 * 3600;
    assert_has(run("timer"), "BUDGET");
    assert_jobs("sr");
}
END_TEST

static const char *const backfills[] = { "none", "easy", "easy-sjbf", "conservative" };

START_TEST(a_replica_starts_before_a_maintenance_that_keeps_other_jobs_waiting)
{
    run("rules backfill=%s", backfills[_i]);
    assert_accepted(run("reserve uid=15 from=1h for=1h"));
    assert_accepted(run("submit uid=7"));
    up(INTERNAL " replicas=2");
    ck_assert_str_eq(system_of(1), "none");
    ck_assert_str_ne(system_of(2), "none");
    ck_assert_str_ne(system_of(3), "none");
}
END_TEST

START_TEST(a_replica_is_replaced_before_a_maintenance)
{
    run("rules backfill=%s", backfills[_i]);
    serve(2);
    assert_accepted(run("reserve uid=15 from=2h for=1h systems=s1,s3,s4"));
    assert_accepted(run("reserve uid=15 name=later from=121m for=1h systems=s2"));
    assert_jobs("rr");
    await_timer(90 * 60);
    now_s = 91 * 60;
    run("timer");
    assert_jobs("rrr");
    ck_assert_str_eq(system_of(3), "s5");
    ck_assert_uint_eq(REPORT(3, WORKING), 3);
    assert_jobs("srrr");
    REPORT(4, WORKING);
    assert_jobs("ssrr");
    ck_assert_str_eq(system_of(4), "s6");
}
END_TEST

START_TEST(a_replica_without_room_serves_until_the_maintenance_and_returns_after_it)
{
    run("rules backfill=%s", backfills[_i]);
    serve(1);
    assert_accepted(run("reserve uid=15 from=2h for=1h"));
    await_timer(90 * 60);
    ck_assert_str_eq(system_of(2), "none");
    assert_jobs("rr");
    await_timer(2 * 3600 - 30);
    assert_jobs("sr");
    ck_assert_int_eq(job_stop(core_job(core, 1))->deadline_us, 2 * HOUR_US);
    run("ended job=1 cause=REQUEUED");
    assert_jobs("-r");
    ck_assert_str_eq(system_of(2), "none");
    now_s = 3 * 3600;
    run("timer");
    ck_assert_str_ne(system_of(2), "none");
}
END_TEST

START_TEST(a_forced_reservation_keeps_a_replica_until_its_replacement_is_ready)
{
    serve(1);
    ck_assert(!strstr(run("reserve uid=15 from=2h for=1h force=1"), "will stop"));
    await_timer(90 * 60);
    now_s = 2 * 3600 + 60;
    run("timer");
    assert_jobs("rr");
    ck_assert(replica_is_ready(core, core_job(core, 1)));
}
END_TEST

START_TEST(a_forced_reservation_stops_a_replaced_replica_and_a_later_one)
{
    serve(1);
    assert_accepted(run("reserve uid=15 from=2m for=1h systems=s1 force=1"));
    assert_has(run("reserve uid=15 name=next from=2h for=1h systems=s1"), "E_BUSY");
    REPORT(2, WORKING);
    assert_jobs("sr");
    assert_accepted(run("reserve uid=15 name=rest from=3h for=1h force=1"));
    run("ended job=1 cause=CANCELLED");
    run("requeue job=2 uid=7");
    run("ended job=2 cause=REQUEUED");
    REPORT(2, WORKING);
    now_s = 3 * 3600 - 30;
    run("timer");
    assert_jobs("-sr");
}
END_TEST

START_TEST(a_service_without_room_names_the_reservation)
{
    serve(2);
    assert_has(run("reserve uid=15 from=2h for=1h"), "services use 2 of these systems");
    await_timer(90 * 60);
    await_timer(2 * 3600 - 30);
    run("ended job=1 cause=REQUEUED");
    run("ended job=2 cause=REQUEUED");
    const char *view = run("ask service_list uid=7 name=chat");
    assert_has(view, "job 1 ended: a reservation needs its systems");
    ck_assert_msg(!strstr(view, "time limit"), "%.900s", view);
}
END_TEST

START_TEST(a_reservation_warns_only_if_replicas_have_no_room)
{
    serve(2);
    ck_assert(!strstr(run("reserve uid=15 from=2h for=1h systems=s1,s2,s3,s4"), "services use"));
    assert_has(run("reserve uid=15 name=more from=4h for=1h systems=s1,s2,s3,s4,s5"), "room for 1");
}
END_TEST

START_TEST(scaling_down_explains_no_shortage)
{
    serve(3);
    REPORT(1, FAILING);
    REPORT(2, FAILING);
    up(INTERNAL " replicas=2");
    assert_jobs("srr");
    run("ended job=1 cause=CANCELLED");
    const char *view = run("ask service_list uid=7 name=chat");
    assert_has(view, "DEGRADED");
    ck_assert_msg(!strstr(view, "fewer"), "%.900s", view);
}
END_TEST

START_TEST(a_replaced_replica_ends_its_drain_when_the_maintenance_begins)
{
    serve(1);
    assert_accepted(run("reserve uid=15 from=2m for=1h systems=s1"));
    REPORT(2, WORKING);
    assert_jobs("sr");
    await_timer(90);
    ck_assert_int_eq(job_stop(core_job(core, 1))->deadline_us, 2 * MINUTE_US);
    run("ended job=1 cause=CANCELLED");
    assert_jobs("-r");
}
END_TEST

START_TEST(a_replica_prefers_systems_without_a_maintenance)
{
    assert_accepted(run("reserve uid=15 from=9h for=1h systems=s1,s2,s3,s4,s5"));
    serve(1);
    ck_assert_str_eq(system_of(1), "s6");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("services");
    TCase *tcase = tcase_create("services");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_token_needs_a_service_that_its_owner_may_read);
    tcase_add_test(tcase, call_admits_a_cleared_user_and_opens_nothing_else);
    tcase_add_loop_test(tcase, a_limit_on_the_data_of_a_replica_closes_its_service, 0, 2);
    tcase_add_test(tcase, each_replica_records_the_users_who_have_a_token);
    tcase_add_test(tcase, a_file_without_read_or_call_has_no_callers);
    tcase_add_test(tcase, the_readers_of_a_job_include_those_who_could_call_it);
    tcase_add_test(tcase, another_user_with_update_changes_only_the_number_of_replicas);
    tcase_add_test(tcase, a_token_of_a_removed_service_is_refused_by_a_new_one_of_that_name);
    tcase_add_loop_test(tcase, a_token_that_is_damaged_or_of_a_deleted_user_is_refused, 0, 3);
    tcase_add_test(tcase, a_token_needs_the_clearance_for_every_model_that_may_answer);
    tcase_add_test(tcase, only_its_owner_changes_a_service_and_never_its_project);
    tcase_add_test(tcase, a_service_is_listed_with_show_and_its_definition_needs_read);
    tcase_add_test(tcase, an_endpoint_cannot_carry_a_command_to_the_gateway);
    tcase_add_test(tcase, the_last_revision_wins_with_one_extra_replica);
    tcase_add_test(tcase, all_replicas_of_a_revision_that_was_never_ready_give_way);
    tcase_add_test(tcase, a_silent_replica_gets_requests_only_if_no_other_is_ready);
    tcase_add_test(tcase, no_more_replicas_restart_than_are_ready_or_else_one);
    tcase_add_test(tcase, a_service_that_was_ready_says_why_its_replica_ended_until_it_recovers);
    tcase_add_test(tcase, only_an_explicit_time_limit_applies_to_a_replica);
    tcase_add_test(tcase, replicas_return_from_their_fallback_pool_one_at_a_time);
    tcase_add_test(tcase, a_rollback_that_adds_replicas_needs_room_in_the_quota);
    tcase_add_test(tcase, replicas_and_standbys_count_with_their_own_demands);
    tcase_add_test(tcase, quotas_and_budgets_apply_to_replicas);
    tcase_add_loop_test(tcase, a_replica_starts_before_a_maintenance_that_keeps_other_jobs_waiting,
                        0, 4);
    tcase_add_loop_test(tcase, a_replica_is_replaced_before_a_maintenance, 0, 4);
    tcase_add_loop_test(
        tcase, a_replica_without_room_serves_until_the_maintenance_and_returns_after_it, 0, 4);
    tcase_add_test(tcase, a_forced_reservation_keeps_a_replica_until_its_replacement_is_ready);
    tcase_add_test(tcase, a_forced_reservation_stops_a_replaced_replica_and_a_later_one);
    tcase_add_test(tcase, a_service_without_room_names_the_reservation);
    tcase_add_test(tcase, a_reservation_warns_only_if_replicas_have_no_room);
    tcase_add_test(tcase, scaling_down_explains_no_shortage);
    tcase_add_test(tcase, a_replaced_replica_ends_its_drain_when_the_maintenance_begins);
    tcase_add_test(tcase, a_replica_prefers_systems_without_a_maintenance);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
