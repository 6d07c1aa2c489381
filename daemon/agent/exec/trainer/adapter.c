#include "exec/trainer/adapter.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "exec/files/private_saves.h"
#include "io/files.h"
#include "io/python.h"
#include "model/message.h"
#include "model/trainer/framework.h"

enum { RECORD_BYTES = 256 << 10 }; /* the adapter repeats what matters within this distance */
enum { RESERVED_BYTES = 64 << 10 };

static const struct {
    const char *name, *text;
} sources[] = {
#include <adapters.inc> /* generated in the build directory */
};

static int write_file(const char *directory, const char *name, const void *bytes, size_t length)
{
    owned(free) char *path = text_format("%s/%s", directory, name);

    files_make_parents(AT_FDCWD, path);
    return files_replace(AT_FDCWD, path, bytes, length,
                         &(struct replace_options){ .no_sync = true });
}

/* Allocate the blocks of the next facts, so that the adapter can still warn of a full disk. Not
 * every file system can do that. */
static void reserve_facts(const struct adapter *adapter)
{
    fallocate(adapter->facts, FALLOC_FL_KEEP_SIZE, lseek(adapter->facts, 0, SEEK_CUR),
              RESERVED_BYTES);
}

/* ---- the record ---- */

/* Keep the newest whole lines that fit. */
static void trim_record(struct buffer *record)
{
    if (record->length <= RECORD_BYTES)
        return;
    const uint8_t *end =
        memchr(buffer_data(record) + record->length - RECORD_BYTES, '\n', RECORD_BYTES);
    buffer_take(record, end ? (size_t)(end + 1 - buffer_data(record)) : record->length);
}

static void save_record(const struct adapter *adapter)
{
    files_replace(AT_FDCWD, adapter->record_path, buffer_data(&adapter->record),
                  adapter->record.length, &(struct replace_options){ .no_sync = true });
}

static void add_to_record(struct adapter *adapter, const char *line)
{
    buffer_append_text(&adapter->record, line);
    trim_record(&adapter->record);
    save_record(adapter);
}

/* A call's key begins with the name of its adapter. A fallback may have another one. */
static bool is_call_of(const struct fact *fact, const char *name)
{
    return fact->call && name && strcspn(fact->call, " ") == strlen(name) &&
           strncmp(fact->call, name, strlen(name)) == 0;
}

/* The record of a resumed job begins with the facts of its predecessor. */
static void read_history(struct adapter *adapter, uint64_t own_job)
{
    const char *line = (const char *)buffer_data(&adapter->record);
    uint64_t job = 0;

    for (size_t left = adapter->record.length; left;) {
        const char *end = memchr(line, '\n', left);
        size_t length = end ? (size_t)(end + 1 - line) : left;
        owned(fact_done) struct fact fact = { .text = NULL };
        fact_parse(line, length, &fact);
        if (fact.kind == FACT_DECLINED)
            adapter->declined_s = fact.time_s;
        else
            adapter->has_history = true;
        if (fact.kind == FACT_SEEDS)
            job = fact.job;
        if (fact.call || fact.kind == FACT_DECLINED)
            adapter->was_in_use = is_call_of(&fact, adapter->name);
        adapter->may_skip = fact.kind == FACT_ENDED || fact.kind == FACT_SKIPPED;
        adapter->ended_count += fact.kind == FACT_ENDED && job == own_job;
        line += length;
        left -= length;
    }
}

/* The first host's copy may be newer than the last backup. A power failure may have emptied it.
 * Another host's copy has only the facts of that host, so it serves only without a backup. */
static void load_record(struct adapter *adapter, const struct job_files *job_files)
{
    const ProtobufCBinaryData *stored = &job_files->settled.header->adapter_record;
    struct buffer *record = &adapter->record;

    if (job_files->attempt->first_rank > 0 ? !stored->len
                                           : job_files_are_current(job_files, PRIVATE_PREFIX))
        files_read_path(AT_FDCWD, adapter->record_path, RECORD_BYTES, record);
    if (!record->length || buffer_data(record)[record->length - 1] != '\n') {
        buffer_clear(record);
        buffer_append(record, stored->data, stored->len);
    }
    read_history(adapter, job_files->attempt->launch->start->job);
}

struct survey { /* what the record says about one save */
    bool is_listed, has_sibling, has_resume_points;
    bool has_calls;  /* other than trials, which load no save */
    bool has_option; /* the script has declared the framework's resume option */
};

/* `path` is relative to the job's tree, or absolute. It may then be that of a copy. */
static bool is_listed_as(const char *path, const char *listed)
{
    owned(free) char *whole = text_format("%s/", path), *part = text_format("/%s/", listed);

    return *path == '/' ? strstr(whole, part) != NULL : path_is_within(path, listed);
}

/* `name` selects the calls of one adapter. NULL: all count. */
static struct survey survey_record(const struct buffer *record, const char *name, const char *path)
{
    owned(free) char *text =
        text_copy_length((const char *)buffer_data(record) ?: "", record->length);
    struct survey survey = {};

    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        owned(fact_done) struct fact fact = { .text = NULL };
        if (!fact_parse(line, strlen(line), &fact) || (name && !is_call_of(&fact, name)))
            continue;
        survey.has_option |= fact.has_option;
        survey.has_calls |= fact.call && strchr(fact.call, ' ');
        if (!fact.path || (fact.kind != FACT_SAVED && fact.kind != FACT_WEIGHTS))
            continue;
        survey.is_listed |= is_listed_as(path, fact.path);
        survey.has_resume_points |= fact.kind == FACT_SAVED;
        survey.has_sibling |= paths_are_siblings(path, fact.path);
    }
    return survey;
}

bool adapter_has_own_save(const struct job_files *job_files, const char *path)
{
    owned(free) char *record_path = text_format("%s/" SCRATCH_RECORD, job_files->tree.scratch);
    struct adapter adapter = { .name = framework_adapter(job_files->attempt->spec->program),
                               .record_path = record_path };

    load_record(&adapter, job_files);
    struct survey survey = survey_record(&adapter.record, NULL, path);
    buffer_done(&adapter.record);
    /* A training that follows the trials would take another job's save in its directory. */
    if (adapter.was_in_use && !survey.has_calls && !job_files->is_shared)
        return true;
    return survey.is_listed || (survey.has_resume_points && !survey.has_sibling);
}

/* The script itself loads a save of a converter or of another trainer. One that has the option may
 * also load its own state from any save. */
bool adapter_resumes_alone(const struct adapter *adapter, const char *path, bool is_binding)
{
    if (!adapter->directory || !adapter->was_in_use)
        return false;
    struct survey survey = survey_record(&adapter->record, adapter->name, path);
    if (survey.has_option)
        return false;
    return !survey.has_calls || survey.is_listed || (survey.has_resume_points && !is_binding);
}

void adapter_store_record(const struct adapter *adapter, Wafer__IndexHeader *header)
{
    size_t length = adapter->record.length;

    if (!length)
        return;
    header->has_adapter_record = true;
    header->adapter_record.len = length;
    header->adapter_record.data = memory_resize(header->adapter_record.data, length, 1);
    memcpy(header->adapter_record.data, buffer_data(&adapter->record), length);
}

/* ---- starting ---- */

/* sitecustomize.py sets these variables. In the job's environment, a task of srun would get those
 * of the first host. */
static int write_settings(const struct adapter *adapter, const struct resumption *resumption,
                          struct adapter_options options)
{
    const struct attempt *attempt = resumption->job_files->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__CheckpointSpec *checkpoint = attempt->spec->checkpoint;
    int64_t interval_us = checkpoint && checkpoint->max_interval ? checkpoint->max_interval->us : 0;
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text,
                  "WAFER_ADAPTER=%s\n"
                  "WAFER_ADAPTER_RUN=%" PRIu64 ".%" PRIu64 ".%" PRIu64 "\n"
                  "WAFER_ADAPTER_PINNED=%d\nWAFER_ADAPTER_ACCEPT=%d\nWAFER_ADAPTER_IGNORE_NAN=%d\n"
                  "WAFER_ADAPTER_KEEP_SCHEDULE=%d\nWAFER_ADAPTER_GPUS=%d\n"
                  "WAFER_ADAPTER_INTERVAL_US=%" PRId64 "\n",
                  adapter->name, start->job, start->fence->term, start->fence->epoch,
                  resumption->is_pinned, start->accepts_start, options.ignores_nan,
                  options.keeps_schedule, start->falls_back_to_gpus, interval_us);
    if (private_saves_are_wanted(attempt) && !adapter->obstacle) {
        owned(free) char *directory = private_saves_directory(attempt);
        buffer_format(&text, "WAFER_ADAPTER_PRIVATE=%s\n", directory);
    }
    return write_file(adapter->directory, "settings", buffer_data(&text), text.length);
}

static int write_files(struct adapter *adapter, const char *hook,
                       const struct resumption *resumption, struct adapter_options options)
{
    owned(free) char *package = text_format("%s/waferd_adapters", hook);
    owned(free) char *facts = text_format("%s/facts", adapter->directory);
    int r = write_file(adapter->directory, "record", buffer_data(&adapter->record),
                       adapter->record.length);

    for (size_t i = 0; r == 0 && i < ELEMENTS(sources); i++)
        r = write_file(package, sources[i].name, sources[i].text, strlen(sources[i].text));
    if (r < 0)
        return r;
    adapter->facts = open(facts, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (adapter->facts < 0)
        return -errno;
    reserve_facts(adapter);
    return write_settings(adapter, resumption, options);
}

int adapter_start(struct adapter *adapter, const struct resumption *resumption,
                  struct adapter_options options, struct diag *diag)
{
    const struct attempt *attempt = resumption->job_files->attempt;

    adapter->name = framework_adapter(attempt->spec->program);
    if (!adapter->name)
        return 0;
    owned(free) char *hook = text_format("%s/" IMPORT_HOOK_DIRECTORY, attempt->scratch_dir);
    adapter->directory = text_format("%s/" ADAPTER_DIRECTORY, hook);
    adapter->record_path = text_format("%s/" SCRATCH_RECORD, attempt->scratch_dir);
    adapter->obstacle = private_saves_obstacle(attempt);
    load_record(adapter, resumption->job_files);
    if (adapter->record.length)
        save_record(adapter);
    else
        unlink(adapter->record_path);
    int r = write_files(adapter, hook, resumption, options);
    if (r == 0)
        return 0;
    free(TAKE(adapter->directory));
    return diag_fail(diag, r, "cannot write the trainer adapter: %s", strerror(-r));
}

/* ---- while the program runs ---- */

bool adapter_read(struct adapter *adapter, void (*on_fact)(void *userdata, const struct fact *fact),
                  void *userdata)
{
    struct buffer *unread = &adapter->unread;
    bool has_kept = false;

    if (!adapter->directory || files_read_some(adapter->facts, 0, unread) <= 0)
        return false;
    reserve_facts(adapter);
    for (const uint8_t *end;
         unread->length && (end = memchr(buffer_data(unread), '\n', unread->length));) {
        size_t length = (size_t)(end + 1 - buffer_data(unread));
        owned(fact_done) struct fact fact = { .text = NULL };
        bool is_fact = fact_parse((const char *)buffer_data(unread), length, &fact);
        if (is_fact && fact.is_kept)
            buffer_append(&adapter->record, buffer_data(unread), length);
        has_kept |= is_fact && fact.is_kept;
        buffer_take(unread, length);
        if (is_fact)
            on_fact(userdata, &fact);
    }
    if (unread->length > RECORD_BYTES) /* the rest of that line is no fact either */
        buffer_clear(unread);
    if (has_kept) {
        trim_record(&adapter->record);
        save_record(adapter);
    }
    return true;
}

void adapter_excuse_save(struct adapter *adapter)
{
    if (adapter->directory && adapter->record.length)
        add_to_record(adapter, "{\"fact\": \"excused\", \"keep\": true}\n");
}

void adapter_note_decline(struct adapter *adapter)
{
    if (adapter->has_noted_decline)
        return;
    owned(free) char *line =
        text_format("{\"fact\": \"declined\", \"time\": %" PRId64 "}\n", (int64_t)time(NULL));
    adapter->has_noted_decline = true;
    add_to_record(adapter, line);
}

void adapter_note_skip(struct adapter *adapter)
{
    add_to_record(adapter, "{\"fact\": \"skipped\"}\n");
}

unsigned adapter_terminated_count(const struct adapter *adapter)
{
    DIR *list = adapter->directory ? opendir(adapter->directory) : NULL;
    unsigned count = 0;
    struct stat status;

    if (!list)
        return 0;
    for (const struct dirent *entry; (entry = readdir(list));)
        count += fnmatch("terminated-*", entry->d_name, 0) == 0 &&
                 fstatat(dirfd(list), entry->d_name, &status, 0) == 0 && status.st_size > 0;
    closedir(list);
    return count;
}

void adapter_announce_stop(const struct adapter *adapter, int64_t left_us)
{
    owned(free) char *text = text_format("%" PRId64 "\n", time(NULL) + left_us / SECOND_US);

    write_file(adapter->directory, "stop-time", text, strlen(text));
}

void adapter_announce_backup(const struct adapter *adapter, const char *path)
{
    owned(free) char *file = text_format("%s/backup", adapter->directory);

    if (path)
        write_file(adapter->directory, "backup", path, strlen(path));
    else
        unlink(file);
}

int adapter_request_save(const struct adapter *adapter)
{
    return write_file(adapter->directory, "save", "", 0);
}
