/* code_snapshot — the copy of a working directory that `--snapshot` stores.
 *
 * It is one archive (archive/archive.h), cut into pieces of the job that it was submitted with. So
 * it is encrypted and deleted with that job's checkpoints. Its pieces have term 0, unlike any
 * attempt's. The job file has its digest, which each attempt checks. */
#ifndef WAFERD_MODEL_CODE_SNAPSHOT_H
#define WAFERD_MODEL_CODE_SNAPSHOT_H

#include <string.h>

#include "model/file_index.h"
#include "record.pb-c.h"

#define WORKDIR_CHECKPOINTS "wafer-ckpt" /* WAFER_CKPT_DIR, which programs expect to be empty */

/* In program.env: the first few paths that the snapshot leaves out, as text for `wafer explain`. */
#define OMITTED_VARIABLE "WAFER_SNAPSHOT_OMITS"

/* An argument that is the absolute path of such a file leads into the snapshot, also after "=".
 * Any other file may be an output that jobs share, such as results.csv. For FNM_EXTMATCH. */
#define REDIRECTED_ARGUMENT "?(+([-+._[:alnum:]])=)/*@(.@(py|sh|bash|R|jl)|" SETTINGS_ENDING ")"
#define SETTINGS_ENDING     "@(.@(yaml|yml|toml|ini|cfg|gin)|conf*([!/]).json)"

enum { CODE_PIECE_BYTES = 1 << 20, CODE_BYTES_MAX = 256 << 20, CODE_FILES_MAX = 100000 };

/* Whether --link covers this relative path. */
static inline bool snapshot_links_path(const Wafer__CodeSnapshot *snapshot, const char *path)
{
    for (size_t i = 0; i < snapshot->n_links; i++)
        if (path_is_within(path, snapshot->links[i]))
            return true;
    return false;
}

/* The size of the snapshot that this record charges to a user, or 0. */
static inline uint32_t record_snapshot_bytes(const Wafer__Record *record)
{
    const Wafer__JobState *job = record->job_state;

    return record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED && job && job->used
               ? job->used->snapshot_bytes
               : 0;
}

/* Of a snapshot of `total_bytes`. Beyond its end, the piece has no bytes. */
static inline struct piece code_piece(uint64_t total_bytes, uint32_t number)
{
    uint64_t offset = (uint64_t)number * CODE_PIECE_BYTES;
    uint64_t rest = offset < total_bytes ? total_bytes - offset : 0;

    return (struct piece){ .number = number,
                           .bytes = rest < CODE_PIECE_BYTES ? (uint32_t)rest : CODE_PIECE_BYTES };
}

/* The path in a dataset that one of the snapshot's links must lead to, or NULL. */
static inline const char *code_link_target(const Wafer__CodeSnapshot *snapshot, const char *link)
{
    for (size_t i = 0; i < snapshot->n_link_targets; i++)
        if (strcmp(snapshot->link_targets[i]->key, link) == 0)
            return snapshot->link_targets[i]->value;
    return NULL;
}

#endif
