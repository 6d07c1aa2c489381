/* The log of a database: damage is told from a commit that was never finished. */
#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "base/random.h"
#include "store/files/database.h"
#include "store/files/wal.h"
#include "synthetic.h"
#include "tap.h"

enum { SMALL_COMMITS = 8, BLOCK_BYTES = 4096, FRAME_BYTES = 24 + 8192, LOSSES = 60 };

static char *dir;
static sqlite3 *database;

static void open_at(const char *name)
{
    owned(free) char *path = text_format("%s/%s", dir, name);
    struct diag diag = { "" };

    fclose(fopen(path, "a"));
    ck_assert_msg(database_open(path, &database, &diag) == 0, "%s", diag.text);
}

static void sql(const char *text)
{
    struct diag diag = { "" };

    ck_assert_msg(database_run(database, text, &diag) == 0, "%s", diag.text);
}

static void make_database(void)
{
    dir = directory_new();
    open_at("first");
    sql("CREATE TABLE a (x); CREATE TABLE b (x); CREATE TABLE c (x)");
}

static void remove_database(void)
{
    database = database_abandon(database);
    directory_remove(dir);
}

static void commit_small(void)
{
    sql("BEGIN; INSERT INTO a VALUES (randomblob(99)); INSERT INTO b VALUES (randomblob(99));"
        "INSERT INTO c VALUES (randomblob(99)); COMMIT");
}

struct bytes {
    uint8_t *bytes;
    size_t length;
};

static void bytes_donep(struct bytes *file)
{
    free(file->bytes);
}

/* As they are now, of a file that somebody may write to. */
static struct bytes read_file(const char *name)
{
    owned(free) char *path = text_format("%s/%s", dir, name);
    owned(fclose) FILE *stream = fopen(path, "r");
    struct bytes file;

    ck_assert_ptr_nonnull(stream);
    fseek(stream, 0, SEEK_END);
    file.length = (size_t)ftell(stream);
    file.bytes = memory_new(file.length);
    rewind(stream);
    ck_assert_uint_eq(fread(file.bytes, 1, file.length, stream), file.length);
    return file;
}

static void write_file(const char *name, const struct bytes *file)
{
    owned(free) char *path = text_format("%s/%s", dir, name);
    owned(fclose) FILE *stream = fopen(path, "w");

    ck_assert_uint_eq(fwrite(file->bytes, 1, file->length, stream), file->length);
}

static int check(const struct bytes *log)
{
    owned(free) char *path = text_format("%s/checked", dir);
    struct diag diag;

    write_file("checked-wal", log);
    return wal_check(path, &diag);
}

/* SQLite would take it for the end of the log. */
START_TEST(one_bit_of_the_log_is_found_but_in_the_last_two_commits)
{
    size_t proven = 0;

    for (int i = 0; i < SMALL_COMMITS; i++) {
        owned(bytes_done) struct bytes before = read_file("first-wal");
        if (i == SMALL_COMMITS - 2)
            proven = before.length;
        commit_small();
    }
    owned(bytes_done) struct bytes log = read_file("first-wal");
    ck_assert_int_eq(check(&log), 0);
    for (size_t at = 0; at < proven; at += at < 64 ? 1 : 409) {
        log.bytes[at] ^= 1 << at % 8;
        ck_assert_msg(check(&log) == -EBADMSG, "byte %zu of %zu", at, proven);
        log.bytes[at] ^= 1 << at % 8;
    }
}
END_TEST

/* A process was killed in the middle of a large commit; the next one writes over its beginning, and
 * then the power fails while it does: any of the blocks of its last commit may be there. */
START_TEST(what_is_left_of_an_unfinished_commit_is_no_damage)
{
    struct random random;

    for (int i = 0; i < 3; i++)
        commit_small();
    sql("INSERT INTO a VALUES (randomblob(200000))");
    owned(bytes_done) struct bytes old = read_file("first"), log = read_file("first-wal");
    log.length -= FRAME_BYTES;
    database = database_abandon(database);
    write_file("second", &old);
    write_file("second-wal", &log);
    open_at("second");
    commit_small();
    owned(bytes_done) struct bytes before = read_file("second-wal");
    commit_small();
    owned(bytes_done) struct bytes after = read_file("second-wal");
    ck_assert_uint_eq(before.length, after.length); /* there is more behind them */
    random_init(&random, 1);
    for (int i = 0; i < LOSSES; i++) {
        owned(bytes_done) struct bytes torn = { memory_copy(after.bytes, after.length),
                                                after.length };
        for (size_t at = 0; at + BLOCK_BYTES <= torn.length; at += BLOCK_BYTES)
            if (random_below(&random, 2))
                memcpy(torn.bytes + at, before.bytes + at, BLOCK_BYTES);
        ck_assert_int_eq(check(&torn), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("wal");
    TCase *tcase = tcase_create("wal");

    tcase_add_checked_fixture(tcase, make_database, remove_database);
    tcase_add_test(tcase, one_bit_of_the_log_is_found_but_in_the_last_two_commits);
    tcase_add_test(tcase, what_is_left_of_an_unfinished_commit_is_no_damage);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
