/* When the agent reuses the directory of an attempt. */
#include <fcntl.h>

#include "host/programs/state.h"
#include "io/files.h"
#include "scratch.h"
#include "tap.h"

enum { OWNER = 5001, OTHER = 5002 };

struct fake {
    struct hosted attempt;
    Wafer__RunLaunch launch;
    Wafer__StartJob start;
    int lock; /* the descriptor that wafer-run would hold */
};

static struct programs programs;

static void begin(void)
{
    scratch_make();
    programs = (struct programs){ .directory = open(scratch, O_DIRECTORY | O_CLOEXEC),
                                  .is_in_burst = true };
    list_init(&programs.spares);
}

static void end(void)
{
    spares_remove(&programs);
    fd_closep(&programs.directory);
    scratch_remove();
}

static void start(struct fake *fake, const char *name, uid_t uid)
{
    int state, listener;

    wafer__run_launch__init(&fake->launch);
    wafer__start_job__init(&fake->start);
    fake->start.uid = uid;
    fake->launch.start = &fake->start;
    fake->attempt = (struct hosted){
        .programs = &programs, .launch = &fake->launch, .name = (char *)name, .directory = -1
    };
    ck_assert_int_eq(hosted_create_directory(&fake->attempt, &fake->lock, &state, &listener), 0);
    close(state);
    close(listener);
}

static struct stat log_of(const struct fake *fake)
{
    struct stat status;

    ck_assert_int_eq(fstat(fake->attempt.log, &status), 0);
    return status;
}

/* The logs stay open, so the file system cannot give a new file the same inode. */
static bool share_log(const struct fake *first, const struct fake *second)
{
    return log_of(first).st_ino == log_of(second).st_ino;
}

START_TEST(only_the_same_owner_gets_a_spare)
{
    struct fake first, foreign, own;

    start(&first, "1.1.1", OWNER);
    ck_assert_int_eq(files_write_all(first.attempt.log, "text", 4), 0);
    fd_closep(&first.lock);
    hosted_remove_directory(&first.attempt);
    start(&foreign, "2.1.1", OTHER);
    ck_assert(!share_log(&first, &foreign));
    start(&own, "3.1.1", OWNER);
    ck_assert(share_log(&first, &own));
    ck_assert_int_eq(log_of(&own).st_size, 0);
}
END_TEST

START_TEST(a_locked_directory_is_removed_and_not_reused)
{
    struct fake first, second;

    start(&first, "1.1.1", OWNER);
    hosted_remove_directory(&first.attempt);
    ck_assert_uint_eq(log_of(&first).st_nlink, 0);
    start(&second, "2.1.1", OWNER);
    ck_assert(!share_log(&first, &second));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("spares");
    TCase *tcase = tcase_create("spares");

    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, only_the_same_owner_gets_a_spare);
    tcase_add_test(tcase, a_locked_directory_is_removed_and_not_reused);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
