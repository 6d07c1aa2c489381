/* Which variables leave the submitter's machine. */
#include "base/cleanup.h"
#include "base/memory.h"
#include "batch/sent_variables.h"
#include "tap.h"

#define SENT  VARIABLE_SENT
#define KEPT  VARIABLE_KEPT
#define LOCAL VARIABLE_LOCAL

static const struct {
    const char *name, *value;
    enum variable_fate fate;
} rows[] = {
    { "LR", "3", SENT },
    { "LR", "2.5e-5", SENT },
    { "LR", "0.00031622776601683794", SENT },
    { "BIAS", "-.5", SENT },
    { "SEED", "4294967295", SENT },
    { "MODEL", "llama-3.1_8B", SENT },
    { "SIZE", "7b", SENT },
    { "WANDB_MODE", "offline", SENT },
    { "MAX_TOKENS", "512", SENT },
    { "TOKENIZERS_PARALLELISM", "false", SENT },
    { "PIN_MEMORY", "1", SENT },
    { "NUM_PASSES", "2", SENT },
    { "WINDOW_SIZE", "128", SENT },
    { "CUDA_LAUNCH_BLOCKING", "1", SENT },

    { "X", "", KEPT },
    { "X", "4111111111111111", KEPT },
    { "X", "hf_AbCdEfGhIjKlMnOpQrSt", KEPT },
    { "X", "user:pw", KEPT },
    { "X", "me@example.org", KEPT },
    { "X", "two words", KEPT },
    { "X", "a\nb", KEPT },
    { "X", "192.168.1.7", KEPT },
    { "DATA", "/data", KEPT },
    { "DATA", "../data", KEPT },
    { "HF_TOKEN", "1", KEPT },
    { "HF_TOKEN_2", "1", KEPT },
    { "token2", "1", KEPT },
    { "PGPASSWORD", "hunter2", KEPT },
    { "DB_PASS", "hunter2", KEPT },
    { "MYSQL_PWD", "hunter2", KEPT },
    { "SSHPASS", "hunter2", KEPT },
    { "db_pw", "hunter2", KEPT },
    { "OPENAI_APIKEY", "abc", KEPT },
    { "AWS_ACCESS_KEY_ID", "abc", KEPT },
    { "CLIENT_SECRET", "abc", KEPT },
    { "GITHUB_PAT", "abc", KEPT },
    { "KAGGLE_USERNAME", "ada", KEPT },
    { "CARD_PIN", "1234", KEPT },
    { "REDISCLI_AUTH", "abc", KEPT },

    { "USER", "ada", LOCAL },
    { "TERM", "xterm", LOCAL },
    { "EDITOR", "vim", LOCAL },
    { "XDG_SESSION_ID", "2", LOCAL },
    { "CONDA_SHLVL", "1", LOCAL },
    { "CUDA_VISIBLE_DEVICES", "1", LOCAL },
    { "HIP_VISIBLE_DEVICES", "1", LOCAL },
    { "ZE_AFFINITY_MASK", "1", LOCAL },
    { "NVIDIA_DRIVER_CAPABILITIES", "all", LOCAL },
    { "no_proxy", "localhost", LOCAL },
    { "SLURM_JWT", "abc", LOCAL },
    { "BASH_FUNC_module%%", "() { :; }", LOCAL },
};

START_TEST(only_a_short_value_with_a_harmless_name_is_sent)
{
    ck_assert_msg(variable_fate(rows[_i].name, rows[_i].value) == rows[_i].fate, "%s=%s",
                  rows[_i].name, rows[_i].value);
}
END_TEST

START_TEST(a_named_variable_is_always_sent)
{
    static const char entries[] = "LR=3\0HF_TOKEN=abc\0TERM=xterm\0damaged\0\0API_KEY=a/b";
    static const char wanted[] = "LR=3\0API_KEY=a/b";
    owned(buffer_done) struct buffer file = BUFFER_EMPTY, sent = BUFFER_EMPTY;
    owned(strings_done) struct strings kept = { NULL, 0 };
    bool only_named = _i;
    size_t skipped = only_named ? sizeof("LR=3") : 0;

    buffer_append(&file, entries, sizeof(entries) - 1); /* the last entry has no terminator */
    variables_divide(&file, only_named, &sent, &kept);
    ck_assert_uint_eq(sent.length, sizeof(wanted) - skipped);
    ck_assert_mem_eq(buffer_data(&sent), wanted + skipped, sent.length);
    ck_assert_uint_eq(kept.count, 1 + only_named);
    ck_assert_str_eq(kept.items[only_named], "HF_TOKEN");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("slurm");
    TCase *cases = tcase_create("sent_variables");

    tcase_add_loop_test(cases, only_a_short_value_with_a_harmless_name_is_sent, 0, ELEMENTS(rows));
    tcase_add_loop_test(cases, a_named_variable_is_always_sent, 0, 2);
    suite_add_tcase(suite, cases);
    return tap_run(suite);
}
