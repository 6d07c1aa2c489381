/* Which dataset groups the list in wafer-run.conf lets the guard grant. */
#include <errno.h>
#include <grp.h>
#include <stdlib.h>

#include "base/memory.h"
#include "exec/owner.h"
#include "tap.h"

#define AGENT 999

/* Every Linux distribution has the groups root, disk and tty. */
static const struct {
    const char *entry, *group;
    int error;
} cases[] = {
    { "+tty", "tty", 0 },
    { "+t*", "tty", 0 },
    { "+t*", "disk", -EPERM },
    { "@tty", "tty", -EPERM },
    { NULL, "tty", -EPERM },
    { "+*", "root", -EPERM },
    { "+*", "no-such-group", -ESRCH },
};

START_TEST(only_listed_groups_are_granted)
{
    struct owner owner = { .groups = NEW(gid_t) };
    char *allowed[] = { (char *)cases[_i].entry, NULL }, *name = (char *)cases[_i].group;
    struct diag diag;

    ck_assert_int_eq(owner_set_data_groups(&owner, AGENT, allowed, &name, 1, &diag),
                     cases[_i].error);
    ck_assert_uint_eq(owner.group_count, !cases[_i].error);
    ck_assert(cases[_i].error || owner.groups[0] == getgrnam(name)->gr_gid);
    free(owner.groups);
}
END_TEST

START_TEST(a_member_loses_a_dataset_group_that_the_job_does_not_name)
{
    gid_t tty = getgrnam("tty")->gr_gid, disk = getgrnam("disk")->gr_gid, groups[] = { tty, disk };
    struct owner owner = { .groups = memory_copy(groups, sizeof(groups)), .group_count = 2 };
    char *allowed[] = { (char *)"+tty", NULL };
    struct diag diag;

    ck_assert_int_eq(owner_set_data_groups(&owner, AGENT, allowed, NULL, 0, &diag), 0);
    ck_assert_uint_eq(owner.group_count, 1);
    ck_assert_uint_eq(owner.groups[0], disk);
    free(owner.groups);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("owner");
    TCase *tcase = tcase_create("dataset groups");

    tcase_add_loop_test(tcase, only_listed_groups_are_granted, 0, ELEMENTS(cases));
    tcase_add_test(tcase, a_member_loses_a_dataset_group_that_the_job_does_not_name);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
