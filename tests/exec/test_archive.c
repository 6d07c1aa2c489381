#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "archive/archive.h"
#include "base/memory.h"
#include "io/files.h"
#include "scratch.h"
#include "tap.h"

static int root;
static struct extraction extraction;

static void setup(void)
{
    scratch_make();
    root = open(scratch, O_DIRECTORY);
    extraction_init(&extraction, root, false);
}

static void teardown(void)
{
    extraction_done(&extraction);
    close(root);
    scratch_remove();
}

/* One byte at a time. */
static int feed(char type, const char *path, const char *contents)
{
    uint8_t record[128] = { (uint8_t)type, (uint8_t)strlen(path), 0, (uint8_t)strlen(contents) };
    int length = snprintf((char *)record + ARCHIVE_HEADER_BYTES, 100, "%s%s", path, contents),
        r = 0;

    for (int i = 0; r == 0 && i < ARCHIVE_HEADER_BYTES + length; i++)
        r = extraction_feed(&extraction, record + i, 1, NULL);
    return r;
}

START_TEST(files_and_links_are_extracted)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    ck_assert_int_eq(feed('F', "a/b", "weights"), 0);
    ck_assert_int_eq(feed('S', "a", ""), 0);
    ck_assert_int_eq(feed('L', "latest", ""), 0);
    ck_assert(!extraction.is_complete);
    ck_assert_int_eq(feed('E', "a", ""), 0);
    ck_assert(extraction.is_complete);
    files_read_path(root, "latest/b", 100, &bytes);
    owned(free) char *text = buffer_text(&bytes);
    ck_assert_str_eq(text, "weights");
}
END_TEST

START_TEST(nothing_is_written_through_a_link)
{
    ck_assert_int_eq(feed('D', "a", ""), 0);
    ck_assert_int_eq(feed('S', "a", ""), 0);
    ck_assert_int_eq(feed('L', "link", ""), 0);
    ck_assert_int_eq(feed('F', "link/b", "x"), -ENOTDIR);
    ck_assert_int_lt(faccessat(root, "a/b", F_OK, 0), 0);
}
END_TEST

static const char *const unsafe[] = { "/no/such", "../no/such", "a/../b", "a//b", "a/", ".", "" };

START_TEST(unsafe_paths_are_rejected)
{
    uint8_t record[64] = { 'F', (uint8_t)strlen(unsafe[_i]) };

    memcpy(record + ARCHIVE_HEADER_BYTES, unsafe[_i], record[1]);
    ck_assert_int_eq(extraction_feed(&extraction, record, ARCHIVE_HEADER_BYTES + record[1], NULL),
                     -EBADMSG);
}
END_TEST

/* Merge a file `model` into the directory `to`. Returns how many files were moved aside. */
static size_t merge(const char *contents)
{
    size_t aside_count;

    mkdirat(root, "from", 0700);
    mkdirat(root, "to", 0700);
    owned(fd_close) int from = openat(root, "from", O_DIRECTORY);
    owned(fd_close) int to = openat(root, "to", O_DIRECTORY);
    ck_assert_int_eq(files_replace(from, "model", contents, strlen(contents), NULL), 0);
    ck_assert_int_eq(archive_merge(from, to, &aside_count, NULL), 0);
    return aside_count;
}

static void assert_contents(const char *path, const char *wanted)
{
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    ck_assert_int_eq(files_read_path(root, path, 100, &bytes), 0);
    owned(free) char *text = buffer_text(&bytes);
    ck_assert_str_eq(text, wanted);
}

START_TEST(each_merge_keeps_the_file_that_it_replaces)
{
    ck_assert_uint_eq(merge("one"), 0);
    ck_assert_uint_eq(merge("two"), 1);
    ck_assert_uint_eq(merge("two"), 0);
    ck_assert_uint_eq(merge("three"), 1);
    assert_contents("to/model", "three");
    assert_contents("to/.waferd/replaced/model.aside", "one");
    assert_contents("to/.waferd/replaced/model.aside1", "two");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("archive");
    TCase *tcase = tcase_create("archive");

    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, files_and_links_are_extracted);
    tcase_add_test(tcase, nothing_is_written_through_a_link);
    tcase_add_loop_test(tcase, unsafe_paths_are_rejected, 0, ELEMENTS(unsafe));
    tcase_add_test(tcase, each_merge_keeps_the_file_that_it_replaces);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
