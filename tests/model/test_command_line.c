#include "model/trainer/command_line.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "tap.h"

enum { WORDS_MAX = 8 };

/* In `statements`, commas separate words and ` / ` statements. A star marks the main program. */
static const struct {
    const char *words[WORDS_MAX];
    const char *shell_text, *statements;
} commands[] = {
    { { "./train", "--strategy", "deepspeed" }, NULL, "./train,--strategy,deepspeed" },
    { { "python3", "-u", "train.py", "torchrun" }, NULL, "python3,-u,*train.py,torchrun" },
    { { "python3", "-c", "print(1)" }, NULL, "python3,-c,*print(1)" },
    { { "python3", "-u" }, NULL, "python3,-u" },
    { { "conda", "run", "-n", "deepspeed", "trl", "sft" },
      NULL,
      "conda,run,-n,deepspeed,*trl,sft" },
    { { "bash", "train.sh", "-c", "x y" }, NULL, "bash,*train.sh,-c,x y" },
    { { "bash", "--", "-c", "x y" }, NULL, "bash,--,-c,x y" },
    { { "bash", "-c" }, NULL, "bash,-c" },
    { { "bash", "-co" }, NULL, "bash,-co" },
    { { "bash", "-e", "-c", "mpirun x" }, "mpirun x", "bash,-e,-c,mpirun x / *mpirun,x" },
    { { "bash", "-c", "-e", "a b" }, "a b", "bash,-c,-e,a b / a,b" },
    { { "bash", "-euo", "pipefail", "-c", "a" }, "a", "bash,-euo,pipefail,-c,a / a" },
    { { "bash", "+O", "extglob", "-lc", "a" }, "a", "bash,+O,extglob,-lc,a / a" },
    { { "bash", "--rcfile", "rc", "-c", "a" }, "a", "bash,--rcfile,rc,-c,a / a" },
    { { "sh", "-c", "\"$@\"", "sh", "mpirun" },
      "\"$@\"",
      "sh,-c,\"$@\",sh,mpirun / \"$@\" / sh,*mpirun" },
    /* An unknown command may not run its arguments. */
    { { "tool", "sh", "-c", "mpirun" }, "mpirun", "tool,sh,-c,mpirun / mpirun" },
};

static const struct {
    const char *text, *statements;
} scripts[] = {
    { "", "" },
    { "a b&&c||d;e|f&(g)\nh `i`", "a,b / c / d / e / f / g / h / i" },
    { "a 'b; c' \"d ' e\" f\\ g", "a,'b; c',\"d ' e\",f\\ g" },
    { "a \\\n  b\\\n c", "a,b,c" },
    { "a # b; mpirun\nc $# d#e", "a / c,$#,d#e" },
    { "a >log 2>&1", "a,>log,2>&1" },
    { "cat <<END\ndon't\nEND\nmpirun x", "cat,<<END / don't / END / *mpirun,x" },
    { "a \\", "a,\\" },
    { ". a.sh; source b.sh; retry 3 mpirun", ".,a.sh / source,b.sh / retry,3,*mpirun" },
    { "echo mpirun; pip install deepspeed; a.py", "echo,mpirun / pip,install,deepspeed / *a.py" },
    { "export L='mpirun -n 2'; $L a.py", "export,L='mpirun -n 2' / *mpirun,-n,2 / $L,a.py" },
    { "eval \"cd a && mpirun\"", "eval,\"cd a && mpirun\" / cd,a / *mpirun" },
    { "echo \"$(mpirun x)\"", "echo,\"$(mpirun x)\" / $ / *mpirun,x" },
    { "S='a.py'; b --tag='mpirun'; mpirun $S", "S='a.py' / b,--tag='mpirun' / *mpirun,$S" },
    { "srun bash -c 'cd a; mpirun'", "srun,bash,-c,'cd a; mpirun' / cd,a / *mpirun" },
};

static const struct {
    const char *text;
    bool passes;
} uses[] = {
    { "train --out $OUT", true },
    { "train --out=\"${OUT}/saves\"", true },
    { "cd ${OUT:-.} && train", true },
    { "DIR=$OUT train", true },
    { "echo a >$OUT/f", true },
    { "echo a >> \"$OUT/f\"", true },
    { "srun sh -c 'train $OUT'", true },
    { "train $OUTPUT $OUT_2 $ ${", false },
    { "printenv OUT; train out", false },
    { "echo $OUT; train out", false },
    { "if true; then printf '%s' $OUT >log; fi", false },
    { "train out # not $OUT", false },
    { "srun sh -c 'echo $OUT; train out'", false },
};

/* A job of two hosts. */
static const struct {
    const char *text;
    uint32_t host_ranks;
    bool warns;
} on_hosts[] = {
    { "torchrun train.py", 1, false },
    { "deepspeed train.py", 8, true },
    { "python prepare.py && uv run deepspeed train.py", 8, true },
    { "deepspeed --hostfile=hosts train.py", 8, false },
    { "deepspeed --no_ssh train.py", 8, false },
    { "python train.py --strategy deepspeed", 8, false },
    { "accelerate launch train.py", 8, false },
    { "accelerate launch train.py", 1, true },
    { "accelerate launch --num_machines 2 train.py", 1, false },
    { "trl sft", 1, true },
    { "axolotl train a.yaml", 1, false },
    { "llamafactory-cli train a.yaml", 1, false },
    { "tune run --nproc_per_node 8 recipe", 8, true },
    { "tune run --rdzv_endpoint a:1 recipe", 8, false },
};

static void assert_statements(const Wafer__Program *program, const char *expected)
{
    owned(command_line_done) struct command_line line;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    command_line_parse(program, &line);
    for (size_t i = 0; i < line.count; i++) {
        const struct statement *statement = &line.statements[i];
        ck_assert_uint_lt(statement->program, statement->words.count);
        buffer_append_text(&text, i ? " / " : "");
        for (size_t j = 0; j < statement->words.count; j++) {
            bool is_main = statement == line.main && j == statement->program;
            buffer_format(&text, "%s%s%s", j ? "," : "", is_main ? "*" : "",
                          statement->words.items[j]);
        }
    }
    owned(free) char *found = buffer_text(&text);
    ck_assert_str_eq(found, expected);
}

START_TEST(a_command_has_wrappers_shell_text_and_a_program)
{
    Wafer__Program program = { .command = (char **)commands[_i].words };
    owned(command_line_done) struct command_line line;

    while (program.command[program.n_command])
        program.n_command++;
    command_line_parse(&program, &line);
    ck_assert_pstr_eq(line.shell_text, commands[_i].shell_text);
    assert_statements(&program, commands[_i].statements);
}
END_TEST

START_TEST(a_script_is_split_into_statements)
{
    assert_statements(&(Wafer__Program){ .script = (char *)scripts[_i].text },
                      scripts[_i].statements);
}
END_TEST

START_TEST(a_variable_is_passed_only_if_a_program_gets_its_value)
{
    char *words[] = { (char *)"sh", (char *)"-c", (char *)uses[_i].text };
    const Wafer__Program command = { .command = words, .n_command = ELEMENTS(words) };
    const Wafer__Program script = { .script = words[2] };

    ck_assert_msg(command_line_passes(&command, "OUT") == uses[_i].passes, "%s", words[2]);
    ck_assert_msg(command_line_passes(&script, "OUT") == uses[_i].passes, "%s", words[2]);
}
END_TEST

START_TEST(a_variable_is_also_passed_in_the_value_of_another)
{
    Wafer__KeyValue variable = { .key = (char *)"DIR", .value = (char *)"${OUT}/saves" };
    Wafer__KeyValue *variables[] = { &variable };
    const Wafer__Program program = { .script = (char *)"train", .env = variables, .n_env = 1 };

    ck_assert(command_line_passes(&program, "OUT"));
    variable.value = (char *)"PATH OUT";
    ck_assert(!command_line_passes(&program, "OUT"));
}
END_TEST

START_TEST(the_file_of_an_interpreter_is_found_after_its_options)
{
    char *words[] = { (char *)"bash", (char *)"-eo", (char *)"pipefail", (char *)"train" };
    owned(command_line_done) struct command_line line;

    command_line_parse(&(Wafer__Program){ .command = words, .n_command = ELEMENTS(words) }, &line);
    ck_assert_uint_eq(line.statements[0].script, 3);
}
END_TEST

START_TEST(a_launcher_that_does_not_learn_the_hosts_gets_a_warning)
{
    char *words[] = { (char *)"sh", (char *)"-c", (char *)on_hosts[_i].text };
    const Wafer__Program program = { .command = words,
                                     .n_command = ELEMENTS(words),
                                     .launch = WAFER__PROGRAM__LAUNCH__per_host };
    owned(free) char *warning = command_line_hosts_refusal(&program, on_hosts[_i].host_ranks);

    ck_assert_msg((warning != NULL) == on_hosts[_i].warns, "%s", words[2]);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("command_line");
    TCase *tcase = tcase_create("command_line");

    tcase_add_loop_test(tcase, a_command_has_wrappers_shell_text_and_a_program, 0,
                        ELEMENTS(commands));
    tcase_add_loop_test(tcase, a_script_is_split_into_statements, 0, ELEMENTS(scripts));
    tcase_add_loop_test(tcase, a_variable_is_passed_only_if_a_program_gets_its_value, 0,
                        ELEMENTS(uses));
    tcase_add_test(tcase, a_variable_is_also_passed_in_the_value_of_another);
    tcase_add_test(tcase, the_file_of_an_interpreter_is_found_after_its_options);
    tcase_add_loop_test(tcase, a_launcher_that_does_not_learn_the_hosts_gets_a_warning, 0,
                        ELEMENTS(on_hosts));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
