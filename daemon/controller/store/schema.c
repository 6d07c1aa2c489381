#include "store/schema.h"

#include <errno.h>
#include <stdio.h>

#include "base/memory.h"
#include "store/files/database.h"
#include "store/history/job_index.h"
#include "store/history/storage.h"

#define APPLICATION_ID 0x57464452 /* "WFDR" */

#define JOB_INDEX_VERSION 4
#define OWNER_OF_ROW      STORAGE_UID("checkpoint.job")
#define PROJECT_OF_ROW    STORAGE_PROJECT("checkpoint.job")
#define COUNT_STORAGE(row, change)                                                                 \
    " WHEN " change " != 0 BEGIN INSERT INTO storage VALUES (" row ".uid, " row                    \
    ".project, " change ") ON CONFLICT DO UPDATE SET bytes = bytes + excluded.bytes; END;"
#define COUNT_ADDED   COUNT_STORAGE("new", "new.bytes")
#define COUNT_CHANGED COUNT_STORAGE("new", "new.bytes - old.bytes")
#define COUNT_DELETED COUNT_STORAGE("old", "-old.bytes")

/* steps[n] makes version n + 1 from version n. A step is never changed once it is released: a new
 * version adds one, and the directory of each older version stays in tests/store/. */
static const char *const steps[] = {
    /* journal   the chain before the records, so that reading it follows no overflow pages
     * event     what people read, by job; events of nobody's job are read from the journal
     * spec      appended, found by number: keyed by digest each submission would dirty a page of
     *           its own, which costs more than the rest of its commit
     * submission  by the first job of an array: a job's spec and its first event, which has no
     *           row in `event` because submissions come in thousands a second
     * ended     how many jobs of a user are in `job`, since counting would read them all */
    "CREATE TABLE journal (first_sequence INTEGER PRIMARY KEY, count INTEGER NOT NULL,"
    " chain BLOB NOT NULL, records BLOB NOT NULL) STRICT;"
    "CREATE TABLE event (job INTEGER NOT NULL, sequence INTEGER NOT NULL,"
    " time_us INTEGER NOT NULL, kind TEXT NOT NULL, system TEXT, uid INTEGER, cause INTEGER,"
    " text TEXT, PRIMARY KEY (job, sequence)) STRICT, WITHOUT ROWID;"
    "CREATE TABLE spec (number INTEGER PRIMARY KEY, body BLOB NOT NULL) STRICT;"
    "CREATE TABLE submission (job INTEGER PRIMARY KEY, count INTEGER NOT NULL,"
    " spec INTEGER NOT NULL, sequence INTEGER NOT NULL, time_us INTEGER NOT NULL, uid INTEGER,"
    " cause INTEGER, text TEXT) STRICT;"
    "CREATE TABLE job (id INTEGER PRIMARY KEY, uid INTEGER NOT NULL, name TEXT,"
    " view BLOB NOT NULL, state BLOB NOT NULL) STRICT;"
    "CREATE INDEX job_by_name ON job (uid, name);"
    "CREATE INDEX job_by_uid ON job (uid);"
    "CREATE TABLE ended (uid INTEGER PRIMARY KEY, count INTEGER NOT NULL) STRICT;"
    "CREATE TABLE checkpoint (number INTEGER PRIMARY KEY, job INTEGER NOT NULL,"
    " step INTEGER NOT NULL, body BLOB NOT NULL) STRICT;"
    "CREATE INDEX checkpoint_by_job ON checkpoint (job, step);",
    /* updated   the newest spec of a job that no longer has that of its submission
     * attempt   what the event ended, if it ended one; in its row, since jobs end by the thousand
     */
    "CREATE TABLE updated (job INTEGER PRIMARY KEY, spec INTEGER NOT NULL) STRICT;"
    "ALTER TABLE event ADD COLUMN attempt BLOB;"
    /* copy      a row in it, in a copy that was made by store_backup() and that nobody has run yet
     */
    "CREATE TABLE copy (made_us INTEGER NOT NULL) STRICT;",
    /* role      the one that somebody chose to act with */
    "ALTER TABLE event ADD COLUMN role TEXT; ALTER TABLE submission ADD COLUMN role TEXT;",
    /* job_bucket, job_index, label_set  job_index.h; they replace `ended`
     * storage                           storage.h
     * deletion                          the sum of each job's Deletion messages */
    "CREATE TABLE deletion (job INTEGER PRIMARY KEY, started INTEGER NOT NULL,"
    " finished INTEGER NOT NULL) STRICT;"
    "DROP TABLE ended; DROP INDEX job_by_uid;"
    "CREATE TABLE job_bucket (number INTEGER PRIMARY KEY, uid INTEGER NOT NULL,"
    " project TEXT NOT NULL, class INTEGER NOT NULL, state INTEGER NOT NULL, queue TEXT NOT NULL,"
    " count INTEGER NOT NULL, UNIQUE (uid, project, class, state, queue)) STRICT;"
    "CREATE TABLE job_index (bucket INTEGER NOT NULL, id INTEGER NOT NULL,"
    " submitted_us INTEGER NOT NULL, labels BLOB NOT NULL, PRIMARY KEY (bucket, id))"
    " STRICT, WITHOUT ROWID;"
    "CREATE TABLE label_set (bucket INTEGER NOT NULL, labels BLOB NOT NULL, count INTEGER NOT NULL,"
    " first INTEGER NOT NULL, last INTEGER NOT NULL, PRIMARY KEY (bucket, labels))"
    " STRICT, WITHOUT ROWID;"
    "CREATE TABLE storage (uid INTEGER NOT NULL, project TEXT NOT NULL, bytes INTEGER NOT NULL,"
    " PRIMARY KEY (uid, project)) STRICT, WITHOUT ROWID;"
    "ALTER TABLE checkpoint ADD COLUMN bytes INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE checkpoint ADD COLUMN uid INTEGER NOT NULL DEFAULT 0;"
    "ALTER TABLE checkpoint ADD COLUMN project TEXT NOT NULL DEFAULT '';"
    "CREATE TRIGGER checkpoint_added AFTER INSERT ON checkpoint" COUNT_ADDED
    "CREATE TRIGGER checkpoint_changed AFTER UPDATE ON checkpoint" COUNT_CHANGED
    "CREATE TRIGGER checkpoint_deleted AFTER DELETE ON checkpoint" COUNT_DELETED
    "UPDATE checkpoint SET bytes = checkpoint_bytes(body), uid = " OWNER_OF_ROW
    ", project = " PROJECT_OF_ROW ";",
    /* tracking  the sum of each job's Tracking messages */
    "CREATE TABLE tracking (job INTEGER PRIMARY KEY, open INTEGER NOT NULL, run TEXT) STRICT;",
    /* base  compaction.h; it has at most one row. The journal may now have archived rows */
    "CREATE TABLE base (id INTEGER PRIMARY KEY, sequence INTEGER NOT NULL,"
    " snapshot BLOB NOT NULL) STRICT;"
    /* event_by_end  finds the jobs that ended after some time */
    "CREATE INDEX event_by_end ON event (time_us) WHERE kind = 'JOB_ENDED';",
    /* No table changes. An older release must refuse this journal: it would ignore the fields for
     * checkpoints in place and for jobs that give up their systems before their last backup. */
    "",
    /* No table changes. An older release must refuse this journal: it would run a job outside its
     * image, and forget the rules of a missing policy file. */
    "",
    /* No table changes. An older release must refuse this journal: it would ignore a fallback's size
     * and the kind of a hold, and send a job back to a pool that has an outage. */
    "",
    /* No table changes. An older release must refuse this journal: it would open a dataset that is
     * limited to projects to every project. */
    "",
    /* No table changes. An older release must refuse this journal: it would lose the usage by priority,
     * and apply a stored quota rule with `only` to all jobs. */
    "",
    /* No table changes. An older release must refuse this journal: it would delete the code snapshot
     * of a job that is under a legal hold. */
    "",
    /* No table changes. An older release must refuse this journal: it would lose track of the Slurm
     * job of a pending job, and treat a project's reservation as maintenance. */
    "",
    /* No table changes. An older release must refuse this journal: it would forget the stored groups
     * of users, and end a hold for lost access in a project that has lost its last binding. */
    "",
    /* credential        the packed Credential of the request, if one caused the event
     * given_name, name  of a job file in which they differ; see job_index.h */
    "ALTER TABLE event ADD COLUMN credential BLOB; ALTER TABLE submission ADD COLUMN credential BLOB;"
    "ALTER TABLE spec ADD COLUMN given_name TEXT; ALTER TABLE spec ADD COLUMN name TEXT;"
    "UPDATE spec SET given_name = spec_given_name(body), name = spec_name(body)"
    " WHERE spec_given_name(body) IS NOT NULL;"
    "CREATE INDEX spec_by_given_name ON spec (given_name, name) WHERE given_name IS NOT NULL;",
};

#define VERSION ((int64_t)ELEMENTS(steps))

static int run_step(sqlite3 *database, int64_t version, struct diag *diag)
{
    char stamp[96];

    snprintf(stamp, sizeof(stamp), "PRAGMA application_id=%d; PRAGMA user_version=%d",
             APPLICATION_ID, (int)version + 1);
    int r = database_run(database, "BEGIN IMMEDIATE", diag);
    if (r < 0)
        return r;
    r = database_run(database, steps[version], diag);
    if (r >= 0 && version + 1 == JOB_INDEX_VERSION)
        r = job_index_build(database, diag);
    if (r >= 0)
        r = database_run(database, stamp, diag);
    if (r >= 0)
        r = database_run(database, "COMMIT", diag);
    if (r < 0 && !sqlite3_get_autocommit(database))
        sqlite3_exec(database, "ROLLBACK", NULL, NULL, NULL); /* the first error is the one told */
    return r;
}

static int check_owner(sqlite3 *database, int64_t version, struct diag *diag)
{
    int64_t application, objects;
    int r = database_integer(database, "PRAGMA application_id", &application, diag);

    if (r >= 0)
        r = database_integer(database, "SELECT count(*) FROM sqlite_schema", &objects, diag);
    if (r < 0)
        return r;
    if (application != APPLICATION_ID && (version || objects))
        return diag_fail(diag, -EBADMSG,
                         "%s is a database of another program: choose another directory",
                         sqlite3_db_filename(database, "main"));
    return 0;
}

int schema_check_version(sqlite3 *database, int64_t version, struct diag *diag)
{
    if (version < 0 || version > VERSION)
        return diag_fail(diag, -EBADMSG,
                         "%s has format %lld, written by a newer version; this one reads up to "
                         "%lld: install the newer version again",
                         sqlite3_db_filename(database, "main"), (long long)version,
                         (long long)VERSION);
    return 0;
}

int schema_upgrade(sqlite3 *database, struct diag *diag)
{
    int64_t version;
    int r = database_integer(database, "PRAGMA user_version", &version, diag);

    if (r < 0)
        return r;
    r = check_owner(database, version, diag) ?: schema_check_version(database, version, diag);
    if (r < 0)
        return r;
    storage_add_functions(database);
    job_index_add_functions(database);
    for (; version < VERSION; version++) {
        r = run_step(database, version, diag);
        if (r < 0)
            return r;
    }
    return 0;
}

int64_t schema_version(void)
{
    return VERSION;
}
