/* The API versions that no test can run live. The expected request was validated against the
 * OpenAPI schemas of v0.0.42 to v0.0.45, as published in github.com/SlinkyProject/slurm-client. */
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "slurm/api.h"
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

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *tcase = tcase_create("api");

    tcase_add_loop_test(tcase, a_submission_has_the_published_form, 42, SLURM_API_NEWEST + 1);
    tcase_add_loop_test(tcase, only_a_clear_reply_changes_the_state, 0, ELEMENTS(replies));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
