#include "store/evidence.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/timestamp.h"
#include "io/files.h"
#include "store/files/database.h"
#include "store/files/row.h"
#include "store/inside.h"

/* ---- the signing key ---- */

static int read_seed(const char *dir, uint8_t seed[static SIGNER_SEED_BYTES + 1], struct diag *diag)
{
    owned(free) char *path = text_format("%s/audit.key", dir);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

    if (fd < 0)
        return diag_fail(diag, -errno, "cannot read %s: %m", path);
    if (files_read_up_to(fd, seed, SIGNER_SEED_BYTES + 1) != SIGNER_SEED_BYTES)
        return diag_fail(diag, -EBADMSG, "%s is damaged; restore it from a backup", path);
    return 0;
}

static int write_seed(const char *dir, const uint8_t *seed, struct diag *diag)
{
    owned(free) char *path = text_format("%s/audit.key", dir);

    if (files_replace(AT_FDCWD, path, seed, SIGNER_SEED_BYTES, NULL) < 0)
        return diag_fail(diag, -EIO, "cannot write %s: %m", path);
    return 0;
}

int store_signer(const char *dir, struct signer *ret, struct diag *diag)
{
    uint8_t seed[SIGNER_SEED_BYTES + 1];
    int r = read_seed(dir, seed, diag);

    if (r == -ENOENT && getrandom(seed, SIGNER_SEED_BYTES, 0) == SIGNER_SEED_BYTES)
        r = write_seed(dir, seed, diag);
    if (r >= 0)
        signer_init(ret, seed);
    explicit_bzero(seed, sizeof(seed));
    return r;
}

int store_copy_signer(const char *dir, const char *to, struct diag *diag)
{
    uint8_t seed[SIGNER_SEED_BYTES + 1];
    int r = read_seed(dir, seed, diag);

    if (r >= 0)
        r = write_seed(to, seed, diag);
    explicit_bzero(seed, sizeof(seed));
    return r == -ENOENT ? 0 : r;
}

/* ---- the list of backups ---- */

int store_note_copy(const char *dir, const char *text, struct diag *diag)
{
    owned(free) char *path = text_format("%s/backups", dir);
    owned(fd_close) int fd =
        open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
    struct stat folder;

    /* Root may make the backup, but the controller's user reads the list. */
    if (fd < 0 || stat(dir, &folder) < 0 ||
        (geteuid() == 0 && fchown(fd, folder.st_uid, folder.st_gid) < 0) ||
        dprintf(fd, "%s\n", text) < 0 || fsync(fd) < 0)
        return diag_fail(diag, -errno, "cannot add a line to %s: %m", path);
    return 0;
}

int store_note_backup(const char *dir, const char *to, int64_t time_us, struct diag *diag)
{
    owned(free) char *absolute = realpath(to, NULL);
    char at[TIMESTAMP_TEXT_SIZE];

    timestamp_format_end(time_us, at);
    owned(free) char *text = text_format("backup %s, made %s", absolute ? absolute : to, at);
    return store_note_copy(dir, text, diag);
}

int store_backups(const char *dir, store_copy_fn each, void *userdata, struct diag *diag)
{
    owned(free) char *path = text_format("%s/backups", dir);
    owned(fclose) FILE *file = fopen(path, "re");
    owned(free) char *line = NULL;
    size_t capacity = 0;

    if (!file)
        return errno == ENOENT ? 0 : diag_fail(diag, -errno, "cannot read %s: %m", path);
    while (getline(&line, &capacity, file) > 0) {
        line[strcspn(line, "\n")] = '\0';
        each(userdata, line);
    }
    return ferror(file) ? diag_fail(diag, -EIO, "cannot read %s", path) : 0;
}

/* ---- exports and deletions ---- */

static int query(struct store *store, const char *sql, uint64_t parameter, sqlite3_stmt **ret,
                 struct diag *diag)
{
    int r = database_prepare(store->reader, sql, ret, diag);

    if (r >= 0)
        database_bind(*ret, 1, parameter);
    return r;
}

int store_exports(struct store *store, uint64_t job, store_user_fn describe, const void *context,
                  store_copy_fn each, void *userdata, struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r =
        query(store,
              "SELECT printf('export of job %d %s%s', job, text,"
              " iif(count(*) > 1, printf(' (%d times)', count(*)), '')), uid,"
              " strftime('%Y-%m-%dT%H:%M:%SZ', max(time_us) / 1000000, 'unixepoch')"
              " FROM event WHERE job = ?1 AND kind = 'CHECKPOINT_EXPORTED' GROUP BY text, uid"
              " UNION ALL SELECT DISTINCT printf('in MLflow, of job %d: %s%s', job, text,"
              " iif(kind = 'MLFLOW_RUN_CREATED', ', and its child runs', '')), NULL, NULL"
              " FROM event WHERE job = ?1 AND kind IN ('MLFLOW_RUN_CREATED', 'MODEL_REGISTERED')"
              " UNION ALL SELECT printf('answers of %s', text), uid, 'who had a token'"
              " FROM event WHERE job = ?1 AND kind = 'SERVICE_CALLER' GROUP BY text, uid",
              job, &statement, diag);

    while (r >= 0 && (r = database_next(store->reader, statement, diag)) > 0) {
        const char *what = (const char *)sqlite3_column_text(statement, 0);
        const char *when = (const char *)sqlite3_column_text(statement, 2);
        owned(free) char *who =
            when ? describe(context, (uint32_t)sqlite3_column_int64(statement, 1)) : NULL;
        owned(free) char *text = who ? text_format("%s by %s, %s", what, who, when) : NULL;
        each(userdata, text ? text : what);
    }
    return r;
}

struct result_copies store_result_copies(struct store *store, uint64_t job)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;

    if (query(store,
              "SELECT EXISTS (SELECT 1 FROM event WHERE job = ?1 AND kind = 'CHECKPOINT_EXPORTED'"
              " AND (text = 'step ' || newest OR text GLOB 'step ' || newest || ' (*')),"
              " newest IS NULL AND EXISTS (SELECT 1 FROM event WHERE job = ?1"
              " AND kind IN ('CHECKPOINT_VERIFIED', 'CHECKPOINT_DELETED'))"
              " FROM (SELECT max(step) AS newest FROM checkpoint WHERE job = ?1)",
              job, &statement, NULL) < 0 ||
        database_next(store->reader, statement, NULL) <= 0)
        return (struct result_copies){ false, false };
    return (struct result_copies){ sqlite3_column_int(statement, 0),
                                   sqlite3_column_int(statement, 1) };
}

bool store_has_overdue_pin(struct store *store, uint64_t job)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;

    return query(store, "SELECT 1 FROM event WHERE job = ?1 AND kind = 'PIN_OVERDUE'", job,
                 &statement, NULL) >= 0 &&
           database_next(store->reader, statement, NULL) > 0;
}

int store_deletion(struct store *store, uint64_t job, unsigned *ret_started, unsigned *ret_finished,
                   struct diag *diag)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = query(store, "SELECT started, finished FROM deletion WHERE job = ?1", job, &statement,
                  diag);

    if (r >= 0)
        r = database_next(store->reader, statement, diag);
    *ret_started = r > 0 ? (unsigned)sqlite3_column_int(statement, 0) : 0;
    *ret_finished = r > 0 ? (unsigned)sqlite3_column_int(statement, 1) : 0;
    return r < 0 ? r : 0;
}

static int read_id(struct store *store, sqlite3_stmt *statement, uint64_t *ret)
{
    int r = database_next(store->reader, statement, NULL);

    if (r <= 0)
        return r < 0 ? r : -ENOENT;
    *ret = (uint64_t)sqlite3_column_int64(statement, 0);
    return 0;
}

int store_deletion_next(struct store *store, uint64_t job, uint64_t *ret)
{
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    int r = query(store, "SELECT job FROM deletion WHERE job >= ?1 ORDER BY job LIMIT 1", job,
                  &statement, NULL);

    return r < 0 ? r : read_id(store, statement, ret);
}

static ProtobufCBinaryData column_bytes(sqlite3_stmt *statement, int column)
{
    uint8_t *data = (uint8_t *)sqlite3_column_blob(statement, column);

    return (ProtobufCBinaryData){ (size_t)sqlite3_column_bytes(statement, column), data };
}

int store_next_candidate(struct store *store, uint64_t job, store_filter_fn selects,
                         const void *userdata, uint64_t *ret)
{
    enum { SKIPPED_MAX = 128 };
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    uint64_t id = 0;
    int r = query(store,
                  "SELECT id, state, (SELECT body FROM spec WHERE number = coalesce("
                  "(SELECT spec FROM updated WHERE job = id),"
                  " (SELECT spec FROM submission WHERE job <= id ORDER BY job DESC LIMIT 1)))"
                  " FROM job WHERE id >= ?1 ORDER BY id",
                  job, &statement, NULL);

    while (r >= 0 && (r = read_id(store, statement, &id)) >= 0)
        if (id > job + SKIPPED_MAX ||
            selects(userdata, column_bytes(statement, 1), column_bytes(statement, 2))) {
            *ret = id;
            break;
        }
    return r;
}

/* ---- the audit log ---- */

#define PAGE_RECORDS 1024
#define PAGE_BYTES   (128 << 10)

struct page {
    struct audit_chain *chain;
    struct buffer *out;
};

static int add_record(void *userdata, Wafer__Record *record, struct diag *diag)
{
    struct page *page = userdata;
    Wafer__Event event;
    Wafer__Time at;

    if (page->out->length < PAGE_BYTES) {
        page->chain->sequence = record->sequence;
        if (store_event_of(record, &event, &at))
            audit_append(page->chain, record, &event, page->out);
    }
    wafer__record__free_unpacked(record, NULL);
    return 0;
}

/* A row that fails its hash, or is missing, is reported in the log and never passed off as true. */
static void add_damage(struct page *page, uint64_t last)
{
    Wafer__Record record = WAFER__RECORD__INIT;
    Wafer__Event event = WAFER__EVENT__INIT;
    owned(free) char *text =
        text_format("records %" PRIu64 " to %" PRIu64 " are missing or altered",
                    page->chain->sequence + 1, last);

    page->chain->sequence = record.sequence = last;
    event.kind = (char *)AUDIT_DAMAGE;
    event.text = text;
    audit_append(page->chain, &record, &event, page->out);
}

static int fail_record(void *userdata, uint64_t job, uint64_t sequence, const char *why,
                       struct diag *diag)
{
    return -EBADMSG;
}

int store_audit_page(struct store *store, struct audit_chain *chain, struct buffer *out,
                     struct diag *diag)
{
    static const struct row_ops ops = { add_record, fail_record };
    owned(sqlite3_finalize) sqlite3_stmt *statement = NULL;
    struct page page = { chain, out };
    struct digest previous = { { 0 } }, expected;
    uint64_t count, last = chain->until - chain->sequence > PAGE_RECORDS
                               ? chain->sequence + PAGE_RECORDS
                               : chain->until;
    /* Start one row early, for its hash. */
    int r = query(store,
                  "SELECT * FROM journal WHERE first_sequence >= coalesce((SELECT first_sequence"
                  " FROM journal WHERE first_sequence <= ?1 ORDER BY 1 DESC LIMIT 1 OFFSET 1), 0)"
                  " ORDER BY first_sequence",
                  chain->sequence + 1, &statement, diag);

    while (r >= 0 && chain->sequence < last && out->length < PAGE_BYTES) {
        r = database_next(store->reader, statement, diag);
        if (r == 0)
            add_damage(&page, chain->until);
        if (r <= 0)
            break;
        const struct row row = database_row(statement);
        uint64_t end = row.first_sequence + row.count - 1;
        row_chain(&row, &previous, &expected);
        previous = row.chain;
        if (end > chain->sequence &&
            (row.first_sequence > chain->sequence + 1 || !digest_is_equal(&expected, &row.chain) ||
             row_read(&row, chain->sequence + 1, last + 1, &ops, &page, &count, diag) < 0))
            add_damage(&page, end < chain->until ? end : chain->until);
    }
    return r < 0 ? r : 0;
}
