/* The options that the real sbatch gets for a script in a native pool with four GPUs in a node. */
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "import/import.h"
#include "import/sbatch_native.h"
#include "import/sbatch_size.h"
#include "model/message.h"
#include "tap.h"

static const struct {
    const char *line;    /* after #SBATCH */
    const char *set;     /* a later change of the job, or NULL */
    const char *options; /* NULL: the script is refused */
} rows[] = {
    { "-N 2 --ntasks-per-node 4 --gpus-per-task=1", NULL,
      "-N2 --ntasks-per-node=4 --gpus-per-task=1" },
    { "--ntasks=64 --exclusive -O", NULL, "--ntasks=64 --exclusive -O" },
    { "--gpus=8 --nodes=2-4", NULL, "--gpus=8 --nodes=2-4" },
    { "--site 'a b' --site-flag --gpu-bind=map_gpu:0,1", NULL,
      "--site=a b --site-flag --gpu-bind=map_gpu:0,1" },
    { "--constraint= --signal=B:URG@9", NULL, "--constraint= --signal=B:URG@9" },
    { "-J a -p b -t 5 --arr=1-2 -o c -D /d -d singleton -M e --export=NONE --wait", NULL, "" },
    { "--mem-per-cpu=1G -c 2", "program.env.SLURM_CPUS_PER_TASK='4'",
      "--mem-per-cpu=1G --cpus-per-task=4" },
    { "-N 1 --gres=gpu:2", "systems.count=3", "--gres=gpu:2 --nodes=3" },
    { "--gres=gpu:a100:2,nvme:10 -n 2", "program.env.SLURM_GPUS_ON_NODE='4'",
      "--nodes=1 --gres=gpu:a100:4,nvme:10 --ntasks=2" },
    { "--array=x", NULL, NULL },
    { "other.sh", NULL, NULL }, /* sbatch would run that script instead */
    { "-- other.sh", NULL, NULL },
    { "--wrap=true", NULL, NULL },
    { "-Z", NULL, NULL }, /* it might take the next option as its value */
};

static Wafer__JobSpec *submit(const char *line, const char *set)
{
    owned(free) char *text = text_format("#!/bin/sh\n#SBATCH %s\ntrue\n", line);
    owned(import_notes_done) struct import_notes notes = { .sbatch.may_be_native = true };
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec = NULL;

    if (import_read(text, strlen(text), "job.sh", (const char *[]){ set, NULL }, &spec, &notes,
                    &errors) == 0)
        ck_assert_int_eq(sbatch_set_size(spec, 4, NULL), 0);
    bind_errors_done(&errors);
    return spec;
}

/* This frees `spec`. */
static void assert_options(Wafer__JobSpec *spec, const char *wanted)
{
    owned(strings_done) struct strings options = { NULL, 0 };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;

    free(sbatch_native_options(spec, 4, &options));
    wafer__job_spec__free_unpacked(spec, NULL);
    for (size_t i = 0; i < options.count; i++)
        buffer_format(&list, "%s%s", i ? " " : "", options.items[i]);
    owned(free) char *text = buffer_text(&list);
    ck_assert_str_eq(text, wanted);
}

START_TEST(sbatch_gets_the_options_of_the_script_unless_the_job_differs)
{
    Wafer__JobSpec *spec = submit(rows[_i].line, rows[_i].set);

    ck_assert_int_eq(spec != NULL, rows[_i].options != NULL);
    if (spec)
        assert_options(spec, rows[_i].options);
}
END_TEST

START_TEST(the_command_line_follows_the_script)
{
    Wafer__JobSpec *spec = submit("--qos=short", NULL);

    MESSAGE_APPEND(spec->program->batch, sbatch_options, text_copy("-qlong"));
    assert_options(spec, "--qos=short -qlong");
}
END_TEST

START_TEST(a_job_file_without_a_script_requests_its_variables)
{
    Wafer__JobSpec *spec = submit("--gpus=8 --mem=1G", NULL);

    free(TAKE(spec->program->script));
    assert_options(spec, "--nodes=2 --gres=gpu:4 --mem=1024");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *cases = tcase_create("native_options");

    tcase_add_loop_test(cases, sbatch_gets_the_options_of_the_script_unless_the_job_differs, 0,
                        ELEMENTS(rows));
    tcase_add_test(cases, the_command_line_follows_the_script);
    tcase_add_test(cases, a_job_file_without_a_script_requests_its_variables);
    suite_add_tcase(suite, cases);
    return tap_run(suite);
}
