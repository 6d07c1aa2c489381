/* One task is under way at a time and takes along whatever waits: what comes meanwhile goes with
 * the next, and the busier the host, the fewer writes a line costs. */
#include "host/logs.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/map.h"
#include "base/memory.h"
#include "io/clock.h"
#include "log/log.h"
#include "model/message.h"

enum { RETRY_US = 250000, NOTE_WIDTH = 100, NOTE_BYTES = 640 * NOTE_WIDTH };
enum { SYNCED_AFTER_US = 1000000 }; /* a simulation may end thousands of shorter jobs a second */

/* Of one epoch of a job: `waiting`, then `lost_bytes` that nobody has any more. */
struct stream {
    struct logs *logs;
    struct list link;     /* of all streams */
    struct list due_link; /* of those that the next task takes along */
    uint64_t job, epoch;
    uint32_t attempt;
    uint64_t offset; /* where `waiting` begins in the log */
    struct buffer waiting;
    uint64_t lost_bytes;
    int64_t began_us;
    bool writing; /* by the task that is under way */
    bool failing; /* the last one failed: wait for the timer */
    bool ended;   /* goes when nothing waits */
    Wafer__AttemptEnd *delayed_end;
};

struct logs {
    struct workers *workers;
    struct vault *vault;
    struct vault_log_writer *writer; /* the thread's */
    struct list streams, due;
    bool busy;         /* a task is under way */
    struct map by_job; /* the newest epoch of each */
    sd_event_source *retry;
    bool complained; /* since the last success */
    logs_release_fn release;
    void *userdata;
};

struct piece {
    struct stream *stream;
    uint64_t lost_bytes; /* after its text */
    struct buffer text;
};

struct log_task {
    struct task task;
    struct logs *logs;
    struct vault *vault;
    struct vault_log_writer *writer;
    struct piece *pieces;
    struct vault_log_text *texts; /* of each piece */
    size_t count, capacity;
    struct diag diag;
};

struct sync_task {
    struct task task;
    struct vault_log_writer *writer;
    uint64_t job;
    uint32_t attempt;
};

/* --- on the thread --- */

static void run_sync(struct task *base)
{
    const struct sync_task *task = CONTAINER_OF(base, struct sync_task, task);
    struct diag diag;

    vault_log_sync(task->writer, task->job, task->attempt, &diag); /* there is no other copy */
}

/* Lines that fill exactly `length` bytes, the first of them saying what is missing. */
static void note_fill(char *bytes, size_t length, uint64_t lost_bytes)
{
    char note[NOTE_WIDTH];
    int text =
        snprintf(note, sizeof(note), "[%" PRIu64 " bytes of this log were lost]", lost_bytes);

    memset(bytes, '.', length);
    for (size_t i = NOTE_WIDTH; i <= length; i += NOTE_WIDTH)
        bytes[i - 1] = '\n';
    memcpy(bytes, note, (size_t)text < length ? (size_t)text : length);
    bytes[length - 1] = '\n';
}

/* An earlier try may have run out of room within it: then it goes on from there. */
static int write_note(struct log_task *task, const struct vault_log_text *text, uint64_t lost_bytes)
{
    owned(free) char *bytes = memory_resize(NULL, 1, NOTE_BYTES);
    uint64_t offset = text->offset + text->length, end = offset + lost_bytes, length;
    int r = vault_log_length(task->vault, text->job, text->attempt, &length, &task->diag);

    if (r == 0 && length > offset)
        offset = length < end ? length : end;
    lost_bytes = end - offset;
    for (r = r == -ENOENT ? 0 : r; r == 0 && offset < end; offset += length) {
        length = end - offset < NOTE_BYTES ? end - offset : NOTE_BYTES;
        note_fill(bytes, length, lost_bytes);
        r = vault_log_append(task->vault, text->job, text->attempt, offset, bytes, length,
                             &task->diag);
    }
    return r;
}

static void run(struct task *base)
{
    struct log_task *task = CONTAINER_OF(base, struct log_task, task);

    vault_log_write(task->writer, task->texts, task->count, &task->diag);
    for (size_t i = 0; i < task->count; i++)
        if (task->texts[i].error == 0 && task->pieces[i].lost_bytes > 0)
            task->texts[i].error = write_note(task, &task->texts[i], task->pieces[i].lost_bytes);
}

/* --- on the loop --- */

static void release_end(struct stream *stream)
{
    Wafer__AttemptEnd *end = TAKE(stream->delayed_end);

    if (end && stream->logs->release)
        stream->logs->release(stream->logs->userdata, end);
    wafer__attempt_end__free_unpacked(end, NULL);
}

static void stream_free(struct stream *stream)
{
    if (map_get(&stream->logs->by_job, stream->job) == stream)
        map_remove(&stream->logs->by_job, stream->job);
    release_end(stream);
    list_remove(&stream->link);
    list_remove(&stream->due_link);
    buffer_done(&stream->waiting);
    free(stream);
}

/* Hand everything that waits of it to the thread. */
static void task_take(struct log_task *task, struct stream *stream)
{
    if (task->count == task->capacity) {
        task->capacity = task->capacity ? task->capacity * 2 : 8;
        task->pieces = memory_resize(task->pieces, task->capacity, sizeof(*task->pieces));
        task->texts = memory_resize(task->texts, task->capacity, sizeof(*task->texts));
    }
    task->pieces[task->count] = (struct piece){ .stream = stream,
                                                .text = stream->waiting,
                                                .lost_bytes = stream->lost_bytes };
    /* Each epoch that began is an attempt: where the two are equal, no other had its number. */
    task->texts[task->count++] =
        (struct vault_log_text){ .job = stream->job,
                                 .epoch = stream->epoch,
                                 .attempt = stream->attempt,
                                 .offset = stream->offset,
                                 .bytes = buffer_data(&stream->waiting),
                                 .length = stream->waiting.length,
                                 .first = stream->epoch == stream->attempt };
    stream->offset += stream->waiting.length + stream->lost_bytes;
    stream->waiting = (struct buffer)BUFFER_EMPTY;
    stream->lost_bytes = 0;
    stream->writing = true;
}

static void done(struct task *base);

static void write_due(struct logs *logs)
{
    if (logs->busy || list_is_empty(&logs->due))
        return;
    struct log_task *task = NEW(struct log_task);
    task->task.run = run;
    task->task.finish = done;
    task->logs = logs;
    task->vault = logs->vault;
    task->writer = logs->writer;
    list_foreach_safe (&logs->due, link) {
        list_remove(link);
        task_take(task, CONTAINER_OF(link, struct stream, due_link));
    }
    logs->busy = true;
    workers_add(logs->workers, &task->task);
}

static void free_sync(struct task *base)
{
    free(CONTAINER_OF(base, struct sync_task, task));
}

/* All text of an ended attempt is written. */
static void stream_close(struct stream *stream)
{
    if (boottime_us() - stream->began_us > SYNCED_AFTER_US) {
        struct sync_task *task = NEW(struct sync_task);
        *task = (struct sync_task){ .task = { .run = run_sync, .finish = free_sync },
                                    .writer = stream->logs->writer,
                                    .job = stream->job,
                                    .attempt = stream->attempt };
        workers_add(stream->logs->workers, &task->task);
    }
    stream_free(stream);
}

/* Its text is due, unless some of it is being written already. */
static void stream_write(struct stream *stream)
{
    if (stream->writing || stream->failing)
        return;
    if (stream->waiting.length == 0 && stream->lost_bytes == 0) {
        if (stream->ended)
            stream_close(stream);
        return;
    }
    list_remove(&stream->due_link);
    list_push_tail(&stream->logs->due, &stream->due_link);
    write_due(stream->logs);
}

/* Text after lost bytes is lost too: else the order would not stay. */
static void stream_add(struct stream *stream, const void *text, size_t length)
{
    if (stream->lost_bytes > 0 || stream->waiting.length + length > LOGS_WAITING_BYTES)
        stream->lost_bytes += length;
    else
        buffer_append(&stream->waiting, text, length);
}

/* What the task could not write comes before what has been added since. */
static void stream_put_back(struct stream *stream, struct piece *piece, uint64_t offset)
{
    struct buffer added = stream->waiting;
    uint64_t lost_bytes = stream->lost_bytes;

    stream->offset = offset;
    stream->waiting = piece->text;
    stream->lost_bytes = piece->lost_bytes;
    piece->text = (struct buffer)BUFFER_EMPTY;
    stream_add(stream, buffer_data(&added), added.length);
    stream->lost_bytes += lost_bytes;
    buffer_done(&added);
}

static struct log_about about_stream(const struct stream *stream)
{
    return (struct log_about){ .job = stream->job, .attempt = stream->attempt };
}

static void stream_failed(struct stream *stream, struct piece *piece, uint64_t offset,
                          const char *why)
{
    const struct log_about about = about_stream(stream);
    struct logs *logs = stream->logs;

    if (map_get(&logs->by_job, stream->job) != stream) {
        log_write_some(LOG_WARNING, &about, "the end of its log is lost: %s", why);
        stream_free(stream); /* a newer epoch is on: this one may write no more */
        return;
    }
    stream_put_back(stream, piece, offset);
    stream->failing = true;
    release_end(stream);
    if (!logs->complained)
        log_write_some(LOG_WARNING, &about, "%s; trying again", why);
    logs->complained = true;
    sd_event_source_set_time_relative(logs->retry, RETRY_US);
    sd_event_source_set_enabled(logs->retry, SD_EVENT_ONESHOT);
}

static void stream_written(struct stream *stream)
{
    const struct log_about about = about_stream(stream);

    if (stream->logs->complained)
        log_write_some(LOG_NOTICE, &about, "its log is writable again");
    stream->logs->complained = false;
    stream_write(stream);
}

static void done(struct task *base)
{
    struct log_task *task = CONTAINER_OF(base, struct log_task, task);
    struct logs *logs = task->logs;

    for (size_t i = 0; i < task->count; i++) {
        struct piece *piece = &task->pieces[i];
        piece->stream->writing = false;
        if (task->texts[i].error == -EPERM && piece->stream->ended) /* no longer ours to write */
            stream_free(piece->stream);
        else if (task->texts[i].error < 0)
            stream_failed(piece->stream, piece, task->texts[i].offset, task->diag.text);
        else
            stream_written(piece->stream);
        buffer_done(&piece->text);
    }
    free(task->pieces);
    free(task->texts);
    free(task);
    logs->busy = false;
    write_due(logs);
}

static int on_retry(sd_event_source *source, uint64_t time_us, void *userdata)
{
    struct logs *logs = userdata;

    list_foreach_safe (&logs->streams, link) {
        struct stream *stream = CONTAINER_OF(link, struct stream, link);
        if (stream->failing) {
            stream->failing = false;
            stream_write(stream);
        }
    }
    return 0;
}

int logs_new(sd_event *event, struct workers *workers, struct vault *vault, struct logs **ret)
{
    owned(logs_free) struct logs *logs = NEW(struct logs);

    logs->workers = workers;
    logs->vault = vault;
    logs->writer = vault_log_writer_new(vault);
    list_init(&logs->streams);
    list_init(&logs->due);
    int r = sd_event_add_time_relative(event, &logs->retry, CLOCK_MONOTONIC, 0, 0, on_retry, logs);
    if (r < 0)
        return r;
    r = sd_event_source_set_enabled(logs->retry, SD_EVENT_OFF);
    if (r < 0)
        return r;
    *ret = TAKE(logs);
    return 0;
}

struct logs *logs_free(struct logs *logs)
{
    if (!logs)
        return NULL;
    logs->release = NULL;
    list_foreach_safe (&logs->streams, link)
        stream_free(CONTAINER_OF(link, struct stream, link));
    sd_event_source_disable_unref(logs->retry);
    map_done(&logs->by_job);
    vault_log_writer_free(logs->writer);
    free(logs);
    return NULL;
}

static void stream_end(struct stream *stream)
{
    stream->ended = true;
    stream_write(stream);
}

static struct stream *stream_new(struct logs *logs, uint64_t job, uint64_t epoch, uint32_t attempt,
                                 uint64_t offset)
{
    struct stream *older = map_get(&logs->by_job, job);
    struct stream *stream = NEW(struct stream);

    stream->logs = logs;
    stream->job = job;
    stream->epoch = epoch;
    stream->attempt = attempt;
    stream->offset = offset;
    stream->began_us = boottime_us();
    list_init(&stream->due_link);
    list_push_tail(&logs->streams, &stream->link);
    map_put(&logs->by_job, job, stream);
    /* One that waits for a retry would come too late, perhaps into the newer one's log. */
    if (older && older->failing)
        stream_free(older);
    else if (older)
        stream_end(older);
    return stream;
}

void logs_add(struct logs *logs, uint64_t job, uint64_t epoch, uint32_t attempt, uint64_t offset,
              const char *text, size_t length)
{
    struct stream *stream = map_get(&logs->by_job, job);

    if (!stream || stream->epoch != epoch || stream->attempt != attempt)
        stream = stream_new(logs, job, epoch, attempt, offset);
    assert(stream->offset + stream->waiting.length + stream->lost_bytes == offset);
    stream_add(stream, text, length);
    stream_write(stream);
}

void logs_end(struct logs *logs, uint64_t job, uint64_t epoch)
{
    struct stream *stream = map_get(&logs->by_job, job);

    if (stream && stream->epoch == epoch)
        stream_end(stream);
}

bool logs_delay_end(struct logs *logs, const Wafer__AttemptEnd *end, logs_release_fn release,
                    void *userdata)
{
    struct stream *stream = map_get(&logs->by_job, end->job);

    if (end->cause != WAFER__CAUSE__CANCELLED || !stream || !stream->ended || stream->failing)
        return false;
    logs->release = release;
    logs->userdata = userdata;
    if (!stream->delayed_end)
        stream->delayed_end = MESSAGE_COPY(end);
    return true;
}
