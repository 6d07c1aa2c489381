#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "model/job/job.h"
#include "model/message.h"
#include "simulate/trial.h"
#include "tap.h"

static const char job_file[] =
    "{apiVersion: wafer/v1, kind: Job, name: train, array: 1-2, systems: {count: 2, min: 1},"
    " workload: {model: {params: 1e9}, batch: 256, tokens: 12e9}, retry: {max: 100},"
    " checkpoint: {every: {steps: 1000}}}";

/* The site file only names the platform files of the source tree. */
static char *write_site(void)
{
    owned(free) char *top = realpath(getenv("top_srcdir") ?: ".", NULL);
    int fd = memfd_create("site", 0);

    dprintf(fd,
            "{apiVersion: wafer/v1, kind: Site, state_dir: /s, vault_dir: /v, socket: /a, "
            "agent_socket: /b,"
            " platforms_dir: '%s/policies/platforms', pools: [{name: wafer, platform: cs3}]}",
            top);
    return text_format("/proc/self/fd/%d", fd);
}

static Wafer__SimulationRequest *request_new(void)
{
    static const char *const faults[] = { "s1,hang,at=1h,for=1h", "s1,partition,at=2h,for=10m",
                                          "s2,slow=3,at=3h,for=2h", "s1,restart,at=6h" };
    Wafer__SimulationRequest *request = message_create(&wafer__simulation_request__descriptor);
    Wafer__SimulationRequest__Job *job =
        message_create(&wafer__simulation_request__job__descriptor);
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *spec;

    ck_assert_int_eq(bind_yaml(&wafer__job_spec__descriptor, job_file, strlen(job_file),
                               sizeof(job_file), &spec, NULL, &errors),
                     0);
    job->file = text_copy("train.yaml");
    job->spec = (Wafer__JobSpec *)spec;
    MESSAGE_APPEND(request, jobs, job);
    MESSAGE_APPEND(request, pools, text_copy("5"));
    MESSAGE_APPEND(request, failures, text_copy("repair=10m..2h"));
    for (size_t i = 0; i < ELEMENTS(faults); i++)
        MESSAGE_APPEND(request, injections, text_copy(faults[i]));
    request->site = write_site();
    request->faults = text_copy("200");
    return request;
}

START_TEST(omitted_heartbeats_change_no_attempt)
{
    Wafer__SimulationRequest *request = request_new();
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    struct timeline runs[2] = { { .seed = 0 } };
    struct trial trials[2];
    struct study study;

    ck_assert_int_eq(study_read(&study, request, &errors), 0);
    for (int i = 0; i < 2; i++) {
        study.sends_all_heartbeats = i;
        ck_assert_int_eq(trial_run(&study, study.alternatives, _i, &trials[i], &runs[i], NULL), 0);
    }
    ck_assert_uint_ge(runs[0].attempt_count, 6);
    ck_assert_uint_eq(runs[0].attempt_count, runs[1].attempt_count);
    for (size_t i = 0; i < runs[0].attempt_count; i++) {
        const Wafer__Simulation__Attempt *few = runs[0].attempts[i].view;
        const Wafer__Simulation__Attempt *all = runs[1].attempts[i].view;
        ck_assert_str_eq(cause_name(few->cause), cause_name(all->cause));
        ck_assert_str_eq(few->systems, all->systems);
        ck_assert_uint_eq(few->first_step, all->first_step);
        ck_assert_int_eq(few->end_s, all->end_s);
    }
    ck_assert_double_eq_tol(trials[0].all.cost, trials[1].all.cost, 0.01);
    for (int i = 0; i < 2; i++) {
        trial_done(&trials[i]);
        timeline_done(&runs[i]);
    }
    study_done(&study);
    wafer__simulation_request__free_unpacked(request, NULL);
}
END_TEST

/* Each parser rejects a damaged value with a message, or gives a result within its limits. */
START_TEST(damaged_flags_are_rejected_or_within_limits)
{
    static const char *const samples[] = { "cs3:16,17,cs2:4096", "mtbf=60d,repair=1d..399d",
                                           "s1,crash=2,at=399d,for=1h" };
    static const char bytes[] = ",,==::..-09 de\xff";
    struct random random;

    random_init(&random, 1);
    for (int round = 0; round < 30000; round++) {
        owned(free) char *text = text_copy(samples[round % 3]);
        struct pool_choices pools = { .count = 0 };
        struct chance_crashes crashes = { .mtbf_us = 0 };
        struct injection injection;
        struct diag diag = { "" };
        size_t length = strlen(text);
        for (uint64_t left = random_below(&random, 4); left; left--)
            text[random_below(&random, length)] = bytes[random_below(&random, sizeof(bytes))];
        bool is_good = true;
        if (pool_choices_parse(text, options_default_pools, &pools, &diag) == 0)
            for (size_t i = 0; i < pools.count; i++)
                is_good &=
                    pools.items[i].count >= 1 && pools.items[i].count <= SIMULATE_SYSTEMS_MAX;
        if (crashes_parse(text, &crashes, &diag) == 0)
            is_good &= crashes.mtbf_us >= 0 && crashes.repair_min_us <= crashes.repair_max_us &&
                       crashes.repair_max_us <= SIMULATE_DAYS_MAX * DAY_US;
        if (injection_parse(text, &injection, &diag) == 0)
            is_good &= injection.at_us >= 0 && injection.at_us <= SIMULATE_DAYS_MAX * DAY_US;
        owned(strings_done) struct strings sets = { .count = 0 };
        if (variation_parse(text, &sets, &diag) == 0)
            is_good &= sets.count >= 1 && strchr(sets.items[0], '=');
        ck_assert_msg(is_good && strncmp(diag.text, "--", 2) == 0, "%s", text);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("simulate");
    TCase *tcase = tcase_create("simulate");

    tcase_add_loop_test(tcase, omitted_heartbeats_change_no_attempt, 1, 9);
    tcase_add_test(tcase, damaged_flags_are_rejected_or_within_limits);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
