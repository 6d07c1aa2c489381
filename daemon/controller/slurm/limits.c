#include "slurm/limits.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/hostlist.h"
#include "base/memory.h"
#include "batch/gres.h"
#include "slurm/listing.h"

/* Each line of w_limits in login.sh is a row with these columns. */
enum { KIND, NAME, WALL, PER_NODE, PER_JOB, GROUP, COLUMNS = 10 };
enum { QOS_PER_USER = GROUP + 1, QOS_PER_ACCOUNT, QOS_FLAGS };
enum { USER_DEFAULT_ACCOUNT = GROUP + 1, USER_PARTITION, USER_DEFAULT_QOS, USER_QOS };
enum { PARTITION_IS_DEFAULT = NAME + 1, PARTITION_QOS, PARTITION_DEFAULT_TIME };
enum { NODES_FEATURES = NAME + 1, NODES_GRES, NODES_NAMES };

struct row {
    const char *cells[COLUMNS];
};

struct table {
    struct row *rows;
    size_t count;
};

/* The rows borrow from `text`, which is modified. */
static struct table split(char *text)
{
    struct table table = { .count = 0 };

    for (char *line; (line = strsep(&text, "\n")); table.count++) {
        table.rows = memory_resize(table.rows, table.count + 1, sizeof(*table.rows));
        for (size_t i = 0; i < COLUMNS; i++)
            table.rows[table.count].cells[i] = line ? strsep(&line, "|") : "";
    }
    return table;
}

static const char *cell(const struct row *row, int column)
{
    return row ? row->cells[column] : "";
}

static bool has(const struct row *row, int column, const char *value)
{
    return strcasecmp(cell(row, column), value) == 0;
}

static const struct row *find(struct table table, const char *kind, int column, const char *value)
{
    for (size_t i = 0; i < table.count; i++)
        if (has(&table.rows[i], KIND, kind) && has(&table.rows[i], column, value))
            return &table.rows[i];
    return NULL;
}

/* An association for the partition takes precedence over one for all partitions. */
static const struct row *find_user(struct table table, const char *account, const char *partition)
{
    const struct row *found = NULL;

    for (size_t i = 0; i < table.count; i++) {
        const struct row *row = &table.rows[i];
        bool is_of_account = has(row, KIND, "user") &&
                             has(row, NAME, account ? account : cell(row, USER_DEFAULT_ACCOUNT));
        if (is_of_account && has(row, USER_PARTITION, partition))
            return row;
        if (is_of_account && has(row, USER_PARTITION, ""))
            found = row;
    }
    return found;
}

static const char *default_qos(const struct row *user)
{
    if (*cell(user, USER_DEFAULT_QOS))
        return cell(user, USER_DEFAULT_QOS);
    return strchr(cell(user, USER_QOS), ',') ? "normal" : cell(user, USER_QOS);
}

/* "cpu=64,gres/gpu=8,gres/gpu:a100=4" allows 4 of "gpu:a100:8", and 8 of other GPUs. */
static int64_t gpus_in(const char *tres, const char *gres)
{
    owned(free) char *copy = text_copy(tres);
    int64_t least = 0;

    for (char *rest = copy, *count; gres && (count = strsep(&rest, ","));) {
        const char *name = strsep(&count, "=");
        if (!count || strncmp(name, "gres/gpu", strlen("gres/gpu")) != 0)
            continue;
        owned(free) char *prefix = text_format("%s:", name + strlen("gres/"));
        if (strstr(gres, prefix))
            least = slurm_shorter(least, listing_number(count));
    }
    return least;
}

static int64_t limit_in(const struct row *row, int column, const char *gres)
{
    return column == WALL ? listing_seconds(cell(row, column)) / 60
                          : gpus_in(cell(row, column), gres);
}

struct sources { /* in Slurm's order: the first that sets a limit decides it */
    const struct row *first_qos, *second_qos, *user, *account;
};

static int64_t limit_of(const struct sources *from, int column, const char *gres)
{
    int64_t limit = limit_in(from->first_qos, column, gres);

    if (!limit)
        limit = limit_in(from->second_qos, column, gres);
    if (limit || column > GROUP)
        return limit;
    /* The user's row already has the other limits that it inherits. */
    return slurm_shorter(limit_in(from->user, column, gres),
                         column == GROUP ? limit_in(from->account, column, gres) : 0);
}

struct slurm_limits slurm_limits_of(const char *text, const char *partition,
                                    const struct slurm_submission *job)
{
    owned(free) char *copy = text_copy(text);
    const struct table table = split(copy);
    const struct row *place = partition ? find(table, "partition", NAME, partition)
                                        : find(table, "partition", PARTITION_IS_DEFAULT, "YES");
    const struct row *user = find_user(table, job->account, cell(place, NAME));
    const struct row *own = find(table, "qos", NAME, job->qos ? job->qos : default_qos(user));
    const struct row *shared = find(table, "qos", NAME, cell(place, PARTITION_QOS));
    bool is_own_first = strstr(cell(own, QOS_FLAGS), "OverPartQOS");
    const struct sources from = { is_own_first ? own : shared, is_own_first ? shared : own, user,
                                  find(table, "account", NAME, cell(user, NAME)) };
    int64_t gpus = limit_of(&from, PER_NODE, job->gres);

    for (int column = PER_JOB; column <= QOS_PER_ACCOUNT; column++)
        gpus = slurm_shorter(gpus, limit_of(&from, column, job->gres) / job->nodes);
    const struct slurm_limits limits = {
        .minutes = limit_of(&from, WALL, NULL),
        .default_minutes = listing_seconds(cell(place, PARTITION_DEFAULT_TIME)) / 60,
        .gpus = (uint32_t)gpus,
        .overrides_partition = strstr(cell(own, QOS_FLAGS), "PartitionTimeLimit") != NULL,
    };
    free(table.rows);
    return limits;
}

int64_t slurm_minutes_to_maintenance(const char *text, int64_t now_s)
{
    owned(free) char *copy = text_copy(text);
    int64_t left_s = 0;

    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));)
        if (strcmp(strsep(&line, "|"), "maintenance") == 0 && listing_number(line) > now_s)
            left_s = slurm_shorter(left_s, listing_number(line) - now_s);
    return left_s / 60;
}

static bool has_nodes_of(const struct row *row, const char *partitions)
{
    const char *name = cell(row, NAME); /* the default one has a star */
    owned(free) char *plain = text_copy_length(name, strcspn(name, "*"));

    return has(row, KIND, "nodes") && slurm_uses_partition(partitions, plain, strchr(name, '*'));
}

struct strings slurm_nodes_of(const char *text, const char *partitions)
{
    owned(free) char *copy = text_copy(text);
    const struct table table = split(copy);
    struct strings names = { NULL, 0 };

    for (size_t i = 0; i < table.count; i++) {
        const struct row *row = &table.rows[i];
        if (has_nodes_of(row, partitions))
            hostlist_expand(cell(row, NODES_NAMES), &names, NULL);
    }
    free(table.rows);
    return names;
}

/* sinfo adds the sockets, as in "gpu:a100:4(S:0,1),tmp:1T". */
static uint32_t gpus_of(const struct row *row)
{
    owned(buffer_done) struct buffer plain = BUFFER_EMPTY;

    for (const char *at = cell(row, NODES_GRES); *at; at += *at == ')') {
        size_t length = strcspn(at, "(");
        buffer_format(&plain, "%.*s", (int)length, at);
        at = strchrnul(at + length, ')');
    }
    owned(free) char *gres = buffer_text(&plain);
    return slurm_gres_gpus(gres);
}

uint32_t slurm_least_gpus(const char *text, const char *partitions)
{
    owned(free) char *copy = text_copy(text);
    const struct table table = split(copy);
    int64_t least = 0;

    for (size_t i = 0; i < table.count; i++)
        if (has_nodes_of(&table.rows[i], partitions))
            least = slurm_shorter(least, gpus_of(&table.rows[i]));
    free(table.rows);
    return (uint32_t)least;
}

bool slurm_is_other_partition(const char *text, const char *partitions, const char *wanted)
{
    owned(free) char *copy = text_copy(text);
    const struct table table = split(copy);
    bool exists = false, is_used = false;

    for (size_t i = 0; wanted && i < table.count; i++)
        if (has_nodes_of(&table.rows[i], wanted)) {
            exists = true;
            is_used |= has_nodes_of(&table.rows[i], partitions);
        }
    free(table.rows);
    return exists && !is_used;
}
