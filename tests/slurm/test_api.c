/* The API versions that no test can run live. The expected request was validated against the
 * OpenAPI schemas of v0.0.42 to v0.0.45, as published in github.com/SlinkyProject/slurm-client. */
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "slurm/listing.h"
#include "tap.h"

/* With ' in place of ". */
static json_t *parse(const char *text)
{
    owned(free) char *copy = text_copy(text);

    for (char *quote; (quote = strchr(copy, '\''));)
        *quote = '"';
    json_t *json = json_loads(copy, 0, NULL);
    ck_assert_ptr_nonnull(json);
    return json;
}

static const char request[] =
    "{'job': {'name': 'j', 'dependency': 'singleton', 'current_working_directory': '/d',"
    "'partition': 'p', 'account': 'a', 'qos': 'q', 'tasks': 2, 'nodes': '2', 'cpus_per_task': 1,"
    "'environment': ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'],"
    "'script': 's', 'requeue': false, 'tres_per_node': 'gres/gpu:8,gres/nic:1',"
    "'time_limit': {'set': true, 'number': 5}, 'memory_per_node': {'set': true, 'number': 1024}}}";

START_TEST(a_submission_has_the_published_form)
{
    Wafer__Size memory = { .bytes = 1 << 30 };
    Wafer__SlurmPool config = { .partition = (char *)"p",
                                .account = (char *)"a",
                                .qos = (char *)"q",
                                .gres = (char *)"gpu:8,nic:1",
                                .memory = &memory };
    struct slurm_submission job = { .name = (char *)"j",
                                    .directory = (char *)"/d",
                                    .script = (char *)"s",
                                    .nodes = 2,
                                    .account = config.account,
                                    .qos = config.qos,
                                    .gres = config.gres,
                                    .cpus = 1,
                                    .memory_mib = memory.bytes >> 20,
                                    .minutes = 5 };
    json_auto_t *got = slurm_encode_submission(_i, &config, &job);
    json_auto_t *expected = parse(request);

    ck_assert(json_equal(got, expected));
}
END_TEST

#define JOB(uid, state)                                                                            \
    "{'jobs': [{'job_id': 7, 'name': 'j', 'user_id': " #uid ", 'job_state': " state "}]}"

static const struct {
    const char *reply;
    enum slurm_state state;
} replies[] = {
    { JOB(5, "'PREEMPTED'"), SLURM_PREEMPTED },
    { JOB(5, "['RUNNING', 'A_NEW_FLAG']"), SLURM_RUNNING },
    { JOB(5, "['CANCELLED', 'COMPLETING']"), SLURM_COMPLETING },
    { JOB(5, "['COMPLETED'], 'exit_code': {'return_code': {'number': 0}}"), SLURM_ENDED },
    { JOB(5, "['RUNNING', 'CONFIGURING']"), SLURM_PENDING },
    { JOB(6, "['RUNNING']"), SLURM_FORGOTTEN },
    { "{'errors': [{'error_number': 2017}]}", SLURM_FORGOTTEN },
    { "{'jobs': [], 'errors': [{'error_number': 1007}]}", SLURM_UNKNOWN },
    { "{'jobs': [{'id': 7}]}", SLURM_UNKNOWN },
    { "{}", SLURM_UNKNOWN },
    { JOB(5, "{'current': 3}"), SLURM_UNKNOWN },
};

START_TEST(only_a_clear_reply_changes_the_state)
{
    json_auto_t *reply = parse(replies[_i].reply);
    struct slurm_status status = { .state = SLURM_UNKNOWN };

    ck_assert_int_eq(slurm_decode_status(reply, "j", 5, &status, NULL),
                     replies[_i].state == SLURM_UNKNOWN ? -EBADMSG : 0);
    ck_assert_int_eq(status.state, replies[_i].state);
}
END_TEST

static const struct {
    const char *text;
    enum slurm_state state;
    int64_t left_s;
} listings[] = {
    { "Welcome\nj|9|PENDING||1:00|1:00|Dependency\nj|7|RUNNING|n1|2-00:00:00|1-00:00:05|None\n",
      SLURM_RUNNING, 86405 },
    { "j|7|RUNNING|n1|UNLIMITED|UNLIMITED|None", SLURM_RUNNING, 0 },
    { "j|7|CANCELLED by 1000|None assigned\n", SLURM_CANCELLED, 0 },
    { "j|7|RUNNING|n1\n", SLURM_FORGOTTEN, 0 }, /* only the accounting database says so */
    { "jj|7|TIMEOUT|n1\nj\nj|7\nj|7|", SLURM_FORGOTTEN, 0 },
    { "j|7|NEW_STATE|n1|1:00|1:00|None", SLURM_UNKNOWN, 0 },
};

START_TEST(a_listing_gives_the_oldest_job_of_that_name)
{
    struct slurm_status status = { .state = SLURM_UNKNOWN };

    listing_status(listings[_i].text, "j", &status, NULL);
    ck_assert_int_eq(status.state, listings[_i].state);
    ck_assert_int_eq(status.left_s, listings[_i].left_s);
}
END_TEST

START_TEST(the_shortest_max_time_of_the_partitions_applies)
{
    static const char text[] = "a|infinite\nab*|1-00:00:00\nc|30:00\n";
    json_auto_t *reply =
        parse("{'partitions': [{'name': 'a', 'max_time_limit': -1}, "
              "{'name': 'c', 'maximums': {'time': {'set': true, 'number': 30}}}]}");

    ck_assert_int_eq(listing_max_minutes(text, NULL), 1440);
    ck_assert_int_eq(listing_max_minutes(text, "a"), 0);
    ck_assert_int_eq(listing_max_minutes(text, "a,ab,c"), 30);
    ck_assert_int_eq(slurm_decode_max_minutes(reply, "a"), 0);
    ck_assert_int_eq(slurm_decode_max_minutes(reply, "a,c"), 30);
}
END_TEST

START_TEST(only_a_communication_error_is_unclear)
{
    ck_assert(slurm_error_is_refusal(8000));
    ck_assert(!slurm_error_is_refusal(5004) && !slurm_error_is_refusal(1800));
    ck_assert(
        listing_is_unclear("Batch job submission failed: Socket timed out on send/recv operation"));
    ck_assert(!listing_is_unclear("Batch job submission failed: Invalid qos specification"));
    ck_assert_int_eq(listing_job_id("sbatch: 5 hours left\n42;cluster\n"), 42);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *tcase = tcase_create("api");

    tcase_add_loop_test(tcase, a_submission_has_the_published_form, 42, SLURM_API_NEWEST + 1);
    tcase_add_loop_test(tcase, only_a_clear_reply_changes_the_state, 0, ELEMENTS(replies));
    tcase_add_loop_test(tcase, a_listing_gives_the_oldest_job_of_that_name, 0, ELEMENTS(listings));
    tcase_add_test(tcase, the_shortest_max_time_of_the_partitions_applies);
    tcase_add_test(tcase, only_a_communication_error_is_unclear);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
