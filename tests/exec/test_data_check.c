/* The fingerprint of a dataset, and the comparison of two. */
#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "exec/files/data_check.h"
#include "io/clock.h"
#include "io/parallel.h"
#include "model/files/data_state.h"
#include "scratch.h"
#include "tap.h"

#define CHECK(name) WAFER__DATA_STATE__CHECK__##name

static void shell(const char *commands)
{
    owned(free) char *line = text_format("cd %s && %s", scratch, commands);

    ck_assert_int_eq(system(line), 0); /* NOLINT(cert-env33-c) */
}

static void state_freep(Wafer__DataState **state)
{
    wafer__data_state__free_unpacked(*state, NULL);
}

static Wafer__DataState *check(int64_t limit_us)
{
    owned(free) char *path = text_format("%s/set", scratch);
    Wafer__StartJob start = { .data_names = &(char *){ (char *)"set" },
                              .n_data_names = 1,
                              .data_paths = &path,
                              .n_data_paths = 1 };
    size_t count;
    owned(free) Wafer__DataState **states = data_check(&start, limit_us, &count);

    ck_assert_uint_eq(count, 1);
    return states[0];
}

static const struct {
    const char *commands;
    enum data_relation relation;
    uint64_t files;
} edits[] = {
    { "cat set/a >/dev/null && chmod 600 set/a", DATA_SAME, 3 },
    { "touch set/lock && rm set/lock && mkdir set/empty", DATA_SAME, 3 },
    { "mv set old && cp -a old set", DATA_SAME, 3 },
    { "mv set moved && ln -s moved set", DATA_SAME, 3 },
    { "ln -s .. set/sub/loop && mkdir set/lost+found && touch set/lost+found/x", DATA_SAME, 3 },
    { "echo row >>set/a && touch -d @1 set/a", DATA_CHANGED, 3 },
    { "touch -d @2 set/sub/b", DATA_CHANGED, 3 },
    { "touch -d @1.5 set/sub/b", DATA_CHANGED, 3 },
    { "mv set/a set/c", DATA_CHANGED, 3 },
    { "mv set/sub set/other", DATA_CHANGED, 3 },
    { "mv set/a t && mv set/sub/b set/a && mv t set/sub/b", DATA_CHANGED, 3 },
    { "echo row >>outside/blob", DATA_CHANGED, 3 },
    { "ln -s nowhere set/dangling", DATA_CHANGED, 4 },
    { "rm -r set && echo 1 >set", DATA_CHANGED, 1 },
    { "mkdir -p set/$(seq -s / 40)", DATA_UNKNOWN, 3 },
    { "rm -r set", DATA_UNKNOWN, 0 },
};

START_TEST(a_fingerprint_follows_names_sizes_and_times)
{
    shell("mkdir -p set/sub outside && echo 1 >set/a && echo 22 >set/sub/b && "
          "echo 333 >outside/blob && ln -s ../outside set/link && touch -d @1 set/a set/sub/b");
    owned(state_free) Wafer__DataState *before = check(MINUTE_US);
    shell(edits[_i].commands);
    owned(state_free) Wafer__DataState *after = check(MINUTE_US);

    ck_assert_uint_eq(before->bytes, 9);
    ck_assert_int_eq(data_states_compare(before, after), edits[_i].relation);
    ck_assert_uint_eq(after->files, edits[_i].files);
}
END_TEST

START_TEST(the_formula_is_a_stored_format)
{
    shell(
        "mkdir -p set/sub && echo 1 >set/a && echo 22 >set/sub/b && touch -d @1.5 set/a set/sub/b");
    owned(state_free) Wafer__DataState *state = check(MINUTE_US);

    ck_assert_str_eq(state->fingerprint, "9893470a266a194a");
}
END_TEST

START_TEST(a_listing_beyond_its_limit_has_no_fingerprint)
{
    shell("mkdir set && touch set/a");
    owned(state_free) Wafer__DataState *state = check(0);

    ck_assert_int_eq(state->check, CHECK(TIMED_OUT));
    ck_assert_ptr_null(state->fingerprint);
}
END_TEST

static void hang(void *userdata, size_t i)
{
    pause();
}

START_TEST(a_call_that_never_returns_is_left_behind)
{
    ck_assert(!parallel_until(1, hang, NULL, monotonic_us() + 1000));
}
END_TEST

/* Each state is a pool, a fingerprint and a number of files; `-` is an incomplete one. The last is
 * compared with the others. */
static const struct {
    const char *states;
    int changed_from;
} histories[] = {
    { "Ax1 Ax1", -1 },    { "Ax1 Ay1", 0 },      { "Ax1 By1", -1 }, /* a copy */
    { "Ax1 By2", 0 },     { "Ax1 By1 Ax1", -1 }, { "Ax1 By1 Az1", 0 }, { "Ax1 Ay1 Ay1", -1 },
    { "Ax1 Ay1 Ax1", 1 }, { "Ax1 A-2 Ay1", 0 },  { "Ax1 A-2", -1 },    { "A-2 Ax1", -1 },
};

START_TEST(a_copy_in_another_pool_is_no_change)
{
    Wafer__DataState states[3], *list[3];
    char words[3][2][2] = { 0 };
    const char *text = histories[_i].states;
    size_t count = (strlen(text) + 1) / 4;

    for (size_t i = 0; i < count; i++, text += 4) {
        words[i][0][0] = text[0];
        words[i][1][0] = text[1];
        states[i] = (Wafer__DataState){ .check = text[1] == '-' ? CHECK(PARTIAL) : CHECK(COMPLETE),
                                        .pool = words[i][0],
                                        .fingerprint = words[i][1],
                                        .files = (uint64_t)text[2] };
        list[i] = &states[i];
    }
    const Wafer__DataState *found = data_state_changed_from(&states[count - 1], list, count - 1);
    ck_assert_int_eq(found ? found - states : -1, histories[_i].changed_from);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("data_check");
    TCase *tests = tcase_create("data_check");

    tcase_set_timeout(tests, 120);
    tcase_add_checked_fixture(tests, scratch_make, scratch_remove);
    tcase_add_loop_test(tests, a_fingerprint_follows_names_sizes_and_times, 0, ELEMENTS(edits));
    tcase_add_test(tests, the_formula_is_a_stored_format);
    tcase_add_test(tests, a_listing_beyond_its_limit_has_no_fingerprint);
    tcase_add_test(tests, a_call_that_never_returns_is_left_behind);
    tcase_add_loop_test(tests, a_copy_in_another_pool_is_no_change, 0, ELEMENTS(histories));
    suite_add_tcase(suite, tests);
    return tap_run(suite);
}
