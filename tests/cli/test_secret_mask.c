#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/login_mask.h"
#include "base/memory.h"
#include "cli/spec/secret_mask.h"
#include "tap.h"

#define X LOGIN_PLACEHOLDER

static const struct {
    const char *text, *masked; /* NULL: unchanged */
} texts[] = {
    { "wandb_api_key: SEKRET 111\r\nlr: 1", "wandb_api_key: " X "\r\nlr: 1" },
    { "export SEED=2 HF_TOKEN=hf_abc LR=3", "export SEED=2 HF_TOKEN=" X " LR=3" },
    { "DB_PASS='a b'\"c d\"e\\ f run", "DB_PASS=" X " run" },
    { "{\"apiToken\":\"a\\\"b\",\"lr\": 1}", "{\"apiToken\":" X ",\"lr\": 1}" },
    { "login(token=\"a\", add=True)", "login(token=" X ", add=True)" },
    { "os.environ['HF_TOKEN'] = 'a'", "os.environ['HF_TOKEN'] = " X },
    { "os.getenv(\"HF_TOKEN\", \"a\")", "os.getenv(\"HF_TOKEN\", " X ")" },
    { "api_key: str = \"a\"", "api_key: " X },
    { "PASSWORD ?= a b", "PASSWORD ?= " X },
    { "x=${HF_TOKEN:-a}", "x=${HF_TOKEN:" X },
    { "run --api-key a --hf_token=b wandb.api_key=c --lr 1",
      "run --api-key " X " --hf_token=" X " wandb.api_key=" X " --lr 1" },
    { "#SBATCH --export=ALL,HF_TOKEN=a", "#SBATCH --export=ALL,HF_TOKEN=" X },
    { "a:\n  ssh_key: |\n    b\n\n    c\n  d: 1",
      "a:\n  ssh_key: " X "\n    " X "\n\n    " X "\n  d: 1" },
    { "password:\n  a\nb: 1", "password:\n  " X "\nb: 1" },
    { "API_KEY = (\n    'a'\n)", "API_KEY = " X "\n    " X "\n)" },
    { "SECRET = '''a\nb'''\nc", "SECRET = " X "\n" X "\nc" },
    { "db: postgres://me:a@b@host:1/x", "db: postgres://me:" X "@host:1/x" },
    { "max_tokens: 512\ntokenizer: gpt2\nMAX_TOKENS=1\nnum_key_value_heads: 8", NULL },
    { "if a == eos_token:\n    stop(token == 1, key=len)", NULL },
    { "run --use-token --lr 1 http://host:80/a@b\napi_key:\nb: 1\nHF_TOKEN=", NULL },
};

START_TEST(only_the_values_of_secrets_are_masked)
{
    owned(free) char *masked = secret_mask(texts[_i].text);

    ck_assert_str_eq(masked, texts[_i].masked ?: texts[_i].text);
}
END_TEST

static size_t count_lines(const char *text)
{
    size_t count = 0;

    for (; *text; text++)
        count += *text == '\n';
    return count;
}

START_TEST(any_text_keeps_its_lines)
{
    static const char *const pieces[] = { "token", "--", "=", ":", " ", "\n", "\r",  "'", "\"",
                                          "'''",   "\\", "|", "(", ",", "a",  "://", "@", "]" };
    uint64_t state = 1;

    for (unsigned i = 0; i < 100000; i++) {
        char text[128], *end = text;
        for (unsigned n = 0; n <= i % 20; n++) {
            state = state * 6364136223846793005 + 1442695040888963407;
            end = stpcpy(end, pieces[(state >> 33) % ELEMENTS(pieces)]);
        }
        owned(free) char *exact = text_copy(text), *masked = secret_mask(exact);
        if (count_lines(masked) != count_lines(text))
            ck_abort_msg("%s", text);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("secret_mask");
    TCase *tcase = tcase_create("secret_mask");

    tcase_add_loop_test(tcase, only_the_values_of_secrets_are_masked, 0, ELEMENTS(texts));
    tcase_add_test(tcase, any_text_keeps_its_lines);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
