#include "import/request_trace.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "tap.h"

/* Each has two requests of 2,500 tokens in and 50 out, 1.5 seconds apart. */
static const char *const spellings[] = {
    "0,2500,50\n1.5,2500,50\n",
    "1,5;2500;50\r0;2500;50",
    "time,output_tokens,input_tokens\n0,50,2500\n1.5,50,2500\n",
    "id,time,input_tokens,output_tokens\n1,0,2500,50\n2,1.5,2500,50\n",
    "time,input_tokens,output_tokens\n0,\"2,500\",50\n1.5,\"2,500\",50\n",
    "time,in,out,prompt\n0,2500,50,a\n1.5,2500,50,b\n",
    "when,in,out\n0,2500,50\n1.5,2500,50\n",
    ("Requests\n\nTime (ms);Prompt tokens;Completion "
     "tokens\n0;2.500;50\n1500;2.500;50\nTotal;5.000;100\n"),
    ("TIMESTAMP,ContextTokens,GeneratedTokens\r\n2023-11-16 "
     "23:59:59.00,2500,50\r\n2023-11-17T01:00:00.5+01:00,2500,50\r\n"),
    "time,in,out\n11/16/2023 11:59:59 PM,2500,50\n11/17/2023 12:00:00.5 AM,2500,50\n",
    "time\tin\tout\n23:59:59\t2500\t50\n00:00:00.5\t2500\t50\n",
};

START_TEST(spellings_give_the_same_requests)
{
    struct traced_request *trace;
    struct diag diag = { "" };
    size_t count;

    ck_assert_msg(
        request_trace_parse(spellings[_i], strlen(spellings[_i]), &trace, &count, &diag) == 0, "%s",
        diag.text);
    ck_assert_str_eq(diag.text, "");
    ck_assert_uint_eq(count, 2);
    ck_assert_double_eq_tol(trace[1].at_s, 1.5, 1e-3);
    ck_assert(trace[0].tokens_in == 2500 && trace[1].tokens_out == 50);
    free(trace);
}
END_TEST

/* Release 0.3.0 read these. Each has a second request of 2,500 tokens in and 50 out, after 60 s. */
static const char *const guesses[][2] = {
    { "time,src_len,tgt_len\n0,1,1\n60,2500,50\n", "'src_len' as input_tokens and 'tgt_len'" },
    { "at,input_tokens,gen_len,model\n0,1,1,a\n60,2500,50,b\n", "'gen_len' as output_tokens" },
    { "time,in,out\n45000,1,1\n45060,2500,50\n", "as seconds" },
};

START_TEST(a_guess_gets_a_warning)
{
    struct traced_request *trace;
    struct diag diag = { "" };
    size_t count;

    ck_assert_int_eq(
        request_trace_parse(guesses[_i][0], strlen(guesses[_i][0]), &trace, &count, &diag), 0);
    ck_assert_msg(strstr(diag.text, guesses[_i][1]), "%s", diag.text);
    ck_assert_double_eq_tol(trace[1].at_s, 60, 1e-3);
    ck_assert(trace[1].tokens_in == 2500 && trace[1].tokens_out == 50);
    free(trace);
}
END_TEST

static const char *const mistakes[][2] = {
    { "", "no requests" },
    { "time,input_tokens,total_tokens\n0,1,2\n", "no column output_tokens" },
    { "time,output_tokens,src_len\n0,1,2\n", "no column input_tokens" },
    { "id,src_len,tgt_len\n0,1,2\n", "no column output_tokens" },
    { "time,in,prompt_tokens,out\n0,1,1,2\n", "both mean input_tokens" },
    { "time,in,out\r\n\r\n0,x,2\r\n", "line 3: input_tokens" },
    { "time,in,out\n0,2,500,50\n", "4 cells" },
    { "time,in,out\n#DIV/0!,1,2\n0,1,2\n", "line 2: time" },
    { "time,in,out\n45246.76184,1,2\n", "time_s" },
    { "0,1,2000000\n", "output_tokens" },
    { "time,in,out\n01/02/2024 10:00:00,1,1\n02/02/2024 10:00:00,1,1\n", "ambiguous" },
};

START_TEST(mistakes_are_named)
{
    struct traced_request *trace;
    struct diag diag = { "" };
    size_t count;

    ck_assert_int_lt(
        request_trace_parse(mistakes[_i][0], strlen(mistakes[_i][0]), &trace, &count, &diag), 0);
    ck_assert_msg(strstr(diag.text, mistakes[_i][1]), "%s", diag.text);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("trace");
    TCase *tcase = tcase_create("trace");

    tcase_add_loop_test(tcase, spellings_give_the_same_requests, 0, ELEMENTS(spellings));
    tcase_add_loop_test(tcase, a_guess_gets_a_warning, 0, ELEMENTS(guesses));
    tcase_add_loop_test(tcase, mistakes_are_named, 0, ELEMENTS(mistakes));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
