#include "base/memory.h"
#include "base/variable_use.h"
#include "tap.h"

static const struct {
    const char *text;
    bool is_out;
    size_t length;
} uses[] = {
    { "$OUT", true, 4 },       { "$OUT.pt", true, 4 }, { "${OUT}_2", true, 6 },
    { "${OUT:-.}", true, 0 },  { "${OUT", true, 0 },   { "$OUT_2/a", false, 6 },
    { "${OUTPUT}", false, 9 }, { "$OU", false, 3 },    { "a$OUT", false, 0 },
    { "OUT", false, 0 },       { "$(OUT)", false, 0 }, { "${}", false, 0 },
    { "$", false, 0 },         { "", false, 0 },
};

START_TEST(a_use_has_a_whole_name_and_a_length_unless_it_has_a_modifier)
{
    struct variable_use use = variable_use_at(uses[_i].text);

    ck_assert_int_eq(variable_use_is(use, "OUT"), uses[_i].is_out);
    ck_assert_uint_eq(use.length, uses[_i].length);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("variable_use");
    TCase *tcase = tcase_create("variable_use");

    tcase_add_loop_test(tcase, a_use_has_a_whole_name_and_a_length_unless_it_has_a_modifier, 0,
                        ELEMENTS(uses));
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
