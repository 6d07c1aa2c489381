/* adapter — the files through which the supervisor and a trainer's adapter communicate.
 *
 * The adapter is the Python package in daemon/agent/adapters, which sitecustomize.py loads. Its
 * *record* has the facts that later attempts need. The scratch directory keeps the record between
 * attempts, and each checkpoint's index has a copy for other hosts. */
#ifndef WAFERD_EXEC_TRAINER_ADAPTER_H
#define WAFERD_EXEC_TRAINER_ADAPTER_H

#include "base/buffer.h"
#include "exec/files/restore/resume.h"
#include "exec/trainer/facts.h"

struct adapter {     /* zeroed: the job has none */
    char *directory; /* WAFER_ADAPTER_DIR */
    const char *name;
    char *record_path;
    int facts;
    struct buffer unread; /* an incomplete line */
    struct buffer record;
    bool has_history;     /* an adapter has run in an earlier attempt */
    bool was_in_use;      /* this adapter, and no other, ran the last training of those attempts */
    bool may_skip;        /* the record ends with `ended` or `skipped` */
    unsigned ended_count; /* the trainers that exited after a training, in this job */
    bool has_noted_decline;
    Wafer__RestartForecast__Unsaved obstacle; /* to private saves on this host, or 0 */
    uint64_t declined_s; /* the time of an earlier attempt's adapter_note_decline(), or 0 */
};

struct adapter_options {
    bool ignores_nan, keeps_schedule;
};

/* Write the package, its settings and the record, if the job has an adapter. After a failure, it
 * has none. */
int adapter_start(struct adapter *adapter, const struct resumption *resumption,
                  struct adapter_options options, struct diag *diag);
/* Call `on_fact` for the new facts. One call reads a limited amount. Returns false if there was
 * nothing to read. */
bool adapter_read(struct adapter *adapter, void (*on_fact)(void *userdata, const struct fact *fact),
                  void *userdata);
/* Whether the trainer will load only the job's own saves if a restart gives it `path`. An adapter
 * prefers the saves in its record. It takes another only from their directory, or if it has none.
 */
bool adapter_has_own_save(const struct job_files *job_files, const char *path);
/* Whether the adapter continues from the save at `path` without the framework's resume arguments.
 * `is_binding`: it must not prefer another save, as after a rollback or a move. */
bool adapter_resumes_alone(const struct adapter *adapter, const char *path, bool is_binding);
/* Copy the record to the header of a checkpoint. */
void adapter_store_record(const struct adapter *adapter, Wafer__IndexHeader *header);
/* Note in the record that the save is not at fault for the failure of this attempt. */
void adapter_excuse_save(struct adapter *adapter);
/* Note in the record that a training begins now without the adapter. */
void adapter_note_decline(struct adapter *adapter);
/* Note in the record that a restart has exited with 0 before its training. */
void adapter_note_skip(struct adapter *adapter);
/* How many of this host's trainer processes have got a SIGTERM that their script may have sent. */
unsigned adapter_terminated_count(const struct adapter *adapter);
/* Tell the trainer that a time limit stops it in `left_us`. */
void adapter_announce_stop(const struct adapter *adapter, int64_t left_us);
/* Tell the trainer that a backup is reading the save at `path`. NULL: it has ended. */
void adapter_announce_backup(const struct adapter *adapter, const char *path);
/* Ask the trainer for a save. Returns 0 or a negative errno. */
int adapter_request_save(const struct adapter *adapter);

#endif
