/* Which files of a project are watched, and the stored hashes. */
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "code/code_watch.h"
#include "model/job/base_model.h"
#include "scratch.h"
#include "tap.h"

static void shell(const char *commands)
{
    owned(free) char *line = text_format("cd %s && %s", scratch, commands);

    ck_assert_int_eq(system(line), 0); /* NOLINT(cert-env33-c) */
}

static const char *no_variable(void *, const char *)
{
    return NULL;
}

static void begin(struct code_watch *watch, const char *script)
{
    Wafer__Program program = WAFER__PROGRAM__INIT;
    Wafer__JobSpec spec = WAFER__JOB_SPEC__INIT;
    owned(free) char *output_dir = text_format("%s/out", scratch),
                     *data = text_format("%s/data", scratch);

    program.script = (char *)script;
    spec.program = &program;
    code_watch_begin(
        watch, &(struct code_project){ &spec, scratch, no_variable, .excluded = { &output_dir, 1 },
                                       .datasets = { &data, 1 }, .files_max = WATCHED_FILES_MAX });
}

static const struct {
    const char *files, *script, *watched;
} projects[] = {
    { "touch a.py b.py", "python a.py", "a.py" },
    { "echo 'import b' >a.py && touch b.py c.py", "python ./a.py", "a.py, b.py" },
    { "touch a.py c.yaml c.json", "python a.py --config=c.yaml c.json", "a.py, c.yaml, c.json" },
    { "touch a.py r.json metrics.json", "python a.py --output r.json metrics.json", "a.py" },
    { "mkdir out && touch a.py out/c.yaml", "python a.py out/c.yaml", "a.py" },
    { "touch a.py t.yaml c.yaml", "envsubst <t.yaml >c.yaml\npython a.py c.yaml", "t.yaml, a.py" },
    { "touch a.py c.yaml", "sed -i 's|a|b|' c.yaml; python a.py c.yaml", "a.py" },
    { "touch a.py t.yaml c.yaml", "cp t.yaml \"c.yaml\" && python a.py c.yaml", "t.yaml, a.py" },
    /* The script writes a copy of its settings to another directory. */
    { "echo 'dump(c, open(out / \"c.yaml\", \"w\"))' >a.py && touch c.yaml", "python a.py c.yaml",
      "a.py, c.yaml" },
    { "mkdir -p env/bin && touch env/pyvenv.cfg env/bin/tool.py a.py", "env/bin/tool.py a.py",
      "a.py" },
    { "touch a.py && head -c 2000000 /dev/zero | tr '\\0' x >c.yaml", "python a.py c.yaml",
      "a.py" },
    { "echo 'model.test()' >a.py && touch test.py model.py", "python a.py", "a.py" },
    { "echo 'importlib model.test()' >a.py && echo '__main__' >test.py && touch model.py",
      "python a.py", "a.py, model.py" },
    { "touch model.py", "trainer --net model:Net", "model.py" },
    { "touch a.py b.py", "  # as in b.py\npython a.py", "a.py" },
    { "printf '%s\\n' '\"\"\"See b.py.\"\"\"' 'def f():' '  \"\"\"Or' '  c.yaml\"\"\"' '  run(' "
      "'\"\"\"sh d.sh\"\"\")' >a.py && touch b.py c.yaml d.sh",
      "python a.py", "a.py, d.sh" },
    { "echo 'load(open(\"hyper.json\"))' >a.py && touch hyper.json", "python a.py",
      "a.py, hyper.json" },
    { "echo 'f(\"--config\", default=\"h.json\")' >a.py && touch h.json", "python a.py",
      "a.py, h.json" },
    { "mkdir configs && echo 'f(\"config.json\", \"configs/a.json\", \"b.json\")' >a.py && touch "
      "config.json configs/a.json b.json",
      "python a.py", "a.py, config.json, configs/a.json" },
    { "printf 'open(\"done.json\"%s)\\n' '' ', \"w\"' >a.py && touch done.json", "python a.py",
      "a.py" },
    { "mkdir out && echo 'open(\"out/config.json\")' >a.py && touch out/config.json", "python a.py",
      "a.py" },
    { "mkdir data && echo 'load(join(d, \"params.json\"))' >a.py && touch data/params.json",
      "python a.py --dir data", "a.py" },
    { "mkdir out && echo 'load(join(d, \"params.json\"))' >a.py && touch out/params.json",
      "python a.py --dir out", "a.py, out/params.json" },
    { "mkdir e && echo 'f(default=\"e\", g=\"params.json\")' >a.py && touch e/params.json",
      "python a.py", "a.py, e/params.json" },
    { "mkdir out && printf '%s(d / \"params.json\")\\n' load save >a.py && touch out/params.json",
      "python a.py --dir out", "a.py" },
    { "touch a.py && mkfifo c.yaml", "python a.py c.yaml", "a.py" },
};

START_TEST(only_sources_and_settings_are_watched)
{
    owned(code_watch_done) struct code_watch watch = {};

    shell(projects[_i].files);
    begin(&watch, projects[_i].script);
    shell("find . -type f -exec touch {} +");
    ck_assert(!code_watch_refresh(&watch));
    shell("find . -type f -exec sh -c 'echo >>\"$0\"' {} ';'");
    ck_assert(code_watch_refresh(&watch));
    owned(free) char *names = code_watch_edited_names(&watch);
    ck_assert_pstr_eq(names, projects[_i].watched);
}
END_TEST

START_TEST(the_formulas_are_stored_formats)
{
    owned(code_watch_done) struct code_watch watch = {};

    shell("echo 'print(1)' >a.py");
    begin(&watch, "python a.py");
    owned(free) char *stamps = code_watch_format(&watch);
    owned(free) char *both =
        text_format("%s %llx", stamps, (unsigned long long)model_path_hash("stage2"));
    ck_assert_str_eq(both, "7c600155dd92f179 890f1044");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("code_watch");
    TCase *tests = tcase_create("code_watch");

    tcase_add_checked_fixture(tests, scratch_make, scratch_remove);
    tcase_add_loop_test(tests, only_sources_and_settings_are_watched, 0, ELEMENTS(projects));
    tcase_add_test(tests, the_formulas_are_stored_formats);
    suite_add_tcase(suite, tests);
    return tap_run(suite);
}
