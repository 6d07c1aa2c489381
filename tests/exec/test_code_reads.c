/* What a text does with the variable MODEL. */
#include "base/memory.h"
#include "code/code_reads.h"
#include "tap.h"

#define NONE VARIABLE_UNUSED
#define READ VARIABLE_IS_READ
#define SETS VARIABLE_IS_SET

static const struct {
    enum variable_role role;
    bool is_shell;
    const char *text;
} rows[] = {
    { READ, true, "$MODEL" },
    { READ, true, "python train.py --model \"${MODEL:-gpt2}\"" },
    { READ, true, "MODEL=\"${MODEL:-gpt2}\"\ntrain $MODEL" },
    { READ, true, "echo start; train $MODEL" },
    { READ, true, "echo $MODEL >chosen" },
    { READ, true, "train $MODEL\nMODEL=other" },
    { READ, false, "MODEL = os.environ.get(\n    'MODEL', 'gpt2')" },
    { READ, false, "MODEL=os.getenv(\"MODEL\")" },
    { READ, false, "if os.environ[\"MODEL\"] == name:" },
    { READ, false, "model: ${oc.env:MODEL,gpt2}" },

    { SETS, true, "MODEL=gpt2\ntrain $MODEL" },
    { SETS, true, "export MODEL=/scratch/$MODEL_NAME; train $MODEL" },
    { SETS, true, "for MODEL in a b; do train $MODEL; done" },
    { SETS, false, "os.environ[\"MODEL\"] = name" },

    { NONE, true, "" },
    { NONE, true, "MODEL" },
    { NONE, true, "  # train $MODEL" },
    { NONE, true, "echo \"using $MODEL\"\ntrain >log" },
    { NONE, true, "echo $MODEL" },
    { NONE, true, "train $MODEL_DIR $BASE_MODEL --MODEL=x" },
    { NONE, false, "MODEL = 'gpt2'\nprint(settings['MODEL'])" },
};

START_TEST(the_first_use_that_has_an_effect_decides)
{
    ck_assert_msg(variable_role_in(rows[_i].text, rows[_i].is_shell, "MODEL") == rows[_i].role,
                  "%s", rows[_i].text);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("code_reads");
    TCase *cases = tcase_create("code_reads");

    tcase_add_loop_test(cases, the_first_use_that_has_an_effect_decides, 0, ELEMENTS(rows));
    suite_add_tcase(suite, cases);
    return tap_run(suite);
}
