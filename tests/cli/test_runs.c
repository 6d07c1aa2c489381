#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/jobs/runs.h"
#include "model/message.h"
#include "model/rerun_labels.h"
#include "tap.h"

/* One history, oldest first. Each row has a job, and what runs_link() must say about it. */
static const struct row {
    uint64_t id;
    const char *name;
    uint64_t array, resumed_from, lineage;
    uint32_t index;
    const char *label, *value;
    struct run_key key;
    uint64_t later;
} history[] = {
    { 1, "fit", .key = { 1, 0, 0 }, .later = 2 },
    { 2, "fit", .resumed_from = 1, .lineage = 1, .key = { 1, 0, 0 }, .later = 4 },
    { 3, "drill-2", .resumed_from = 2, .key = { 3, 0, 0 } },
    /* A rerun of a resumed job names that job. */
    { 4, "renamed", .label = RERUN_JOB_LABEL, .value = "2", .key = { 1, 0, 0 } },
    /* A drill of a rerun has a copy of its label. */
    { 5, "drill-4", .resumed_from = 4, .label = RERUN_JOB_LABEL, .value = "2", .key = { 5, 0, 0 } },
    { 6, "fit", .key = { 6, 0, 0 }, .later = 20 },

    { 7, "sweep", .array = 7, .index = 0, .key = { 7, 7, 0 } },
    { 8, "sweep", .array = 7, .index = 3, .key = { 7, 7, 3 }, .later = 9 },
    { 9, "sweep", .resumed_from = 8, .lineage = 8, .key = { 7, 7, 3 }, .later = 10 },
    { 10, "sweep", .array = 10, .index = 3, .label = RERUN_LABEL, .value = "7", .key = { 7, 7, 3 },
      .later = 11 },
    { 11, "sweep", .resumed_from = 10, .lineage = 10, .label = RERUN_LABEL, .value = "7",
      .key = { 7, 7, 3 } },

    /* The tasks of an array with resume.from. */
    { 12, "fit", .array = 12, .index = 0, .resumed_from = 6, .key = { 12, 12, 0 } },
    { 13, "fit", .array = 12, .index = 1, .resumed_from = 6, .key = { 12, 12, 1 } },
    /* A job that is repeated as an array. */
    { 14, "fit", .array = 14, .index = 0, .label = RERUN_JOB_LABEL, .value = "6",
      .key = { 6, 14, 0 } },
    /* A label cannot name a later job. */
    { 15, "forged", .label = RERUN_JOB_LABEL, .value = "20", .key = { 15, 0, 0 } },

    /* History has lost the jobs 16 and 19. */
    { 17, "lost", .label = RERUN_JOB_LABEL, .value = "16", .key = { 16, 0, 0 }, .later = 18 },
    { 18, "lost", .label = RERUN_JOB_LABEL, .value = "16", .key = { 16, 0, 0 } },
    { 20, "fit", .resumed_from = 19, .lineage = 6, .key = { 6, 0, 0 } },
};

static Wafer__Job *job_of(const struct row *row)
{
    Wafer__Job *job = message_create(&wafer__job__descriptor);

    job->id = row->id;
    job->name = text_copy(row->name);
    job->has_array_id = row->array > 0;
    job->array_id = row->array;
    job->array_index = row->index;
    job->has_resumed_from = row->resumed_from > 0;
    job->resumed_from = row->resumed_from;
    job->lineage = row->lineage ?: row->id;
    if (row->label) {
        Wafer__KeyValue *label = message_create(&wafer__key_value__descriptor);
        label->key = text_copy(row->label);
        label->value = text_copy(row->value);
        MESSAGE_APPEND(job, labels, label);
    }
    return job;
}

START_TEST(each_job_has_its_key_and_its_next_run)
{
    Wafer__JobList *jobs = message_create(&wafer__job_list__descriptor);
    owned(runs_done) struct runs runs = { .count = 0 };
    const struct row *row = &history[_i];

    for (size_t i = 0; i < ELEMENTS(history); i++)
        MESSAGE_APPEND(jobs, items, job_of(&history[i]));
    runs_link(jobs, &runs);
    const struct run *run = runs_find(&runs, row->id);
    ck_assert_uint_eq(run->key.origin, row->key.origin);
    ck_assert_uint_eq(run->key.array, row->key.array);
    ck_assert_uint_eq(run->key.index, row->key.index);
    ck_assert_uint_eq(run->later ? run->later->job->id : 0, row->later);
    wafer__job_list__free_unpacked(jobs, NULL);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("runs");
    TCase *tcase = tcase_create("runs");

    tcase_add_loop_test(tcase, each_job_has_its_key_and_its_next_run, 0, ELEMENTS(history));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
