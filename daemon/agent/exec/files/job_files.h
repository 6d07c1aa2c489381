/* job_files — what one host knows about a job's files: on disk, in the last checkpoint and in the
 * vault. */
#ifndef WAFERD_EXEC_FILES_JOB_FILES_H
#define WAFERD_EXEC_FILES_JOB_FILES_H

#include "exec/files/aside.h"
#include "exec/files/checkpoint.h"
#include "exec/files/mark.h"
#include "exec/files/saves/saves.h"
#include "spool/attempt.h"

struct job_files {
    const struct attempt *attempt;
    struct tree tree;
    struct saves saves;
    struct transfer store;
    struct aside aside;
    struct file_index latest;  /* the last checkpoint, without extents */
    struct file_index settled; /* the last one that was verified or restored */
    bool may_share;            /* its pieces are this job's, and believed to be intact */
    struct mark mark, earlier; /* this attempt's, and the one that it found */
    bool has_private_files;    /* the private directory is that of the last attempt */
    bool is_shared;            /* with another job */
    Wafer__Sharing *sharing;   /* see sharing.h; may be NULL */
    enum { VARIABLE_UNKNOWN, VARIABLE_READ, VARIABLE_UNREAD } resume_variable; /* sharing.c */
    bool is_superseded;       /* a later attempt of this job has marked the directory */
    struct format any_format; /* a save by the job's options, or without them ... */
    char *foreign_save; /* ... and the first of those, while the framework has none; or NULL */
    /* The free space that the program's next two saves need, and their file system. */
    _Atomic uint64_t room_bytes, room_device;
};

/* Takes `globs`, the expanded checkpoint.saves. */
void job_files_init(struct job_files *job_files, const struct attempt *attempt,
                    struct strings globs);
/* Continue as if the vault had nothing of the job. */
void job_files_forget_stored(struct job_files *job_files);
/* Whether the attempt starts from the files of that job, which may be its own. */
bool job_files_continues(const Wafer__StartJob *start, uint64_t job);
/* Mark the directory as this attempt's. `settled` is the checkpoint to resume from, if any. */
void job_files_claim(struct job_files *job_files);
/* Write `mark` if that is due or `at_once`. Returns the mark of another job that the directory had,
 * or that of a later attempt, which stays; or else one with job 0. */
struct mark job_files_swap_mark(const struct job_files *job_files, struct mark *mark, bool at_once);
/* Note that result. The scanner's thread must not call this. */
void job_files_note_mark(struct job_files *job_files, const struct mark *other);
/* Both of the above. */
void job_files_mark(struct job_files *job_files, struct mark *mark, bool at_once);
/* When the job first started. Its mark is later than that if the job began on another host, or if
 * another job has marked the directory since. */
int64_t job_files_first_start_ns(const struct job_files *job_files);
/* Whether `earlier` is of this job, or of the one that it continues. */
bool job_files_were_here(const struct job_files *job_files);
/* Whether the last attempt that stored files, or a later one, has used the directory of `path`. */
bool job_files_are_current(const struct job_files *job_files, const char *path);

/* Whether the job has several hosts, or a batch script that has several nodes of the real Slurm. */
bool launch_has_several_nodes(const Wafer__RunLaunch *launch);
/* Whether the tree is the user's own directory, which outlasts the job. */
bool job_files_have_lasting_root(const struct job_files *job_files);
/* Whether the job has no output directory, and `index` has only the saves of waferd.resumable(). */
bool job_files_are_only_of_loops(const struct job_files *job_files, const struct file_index *index);
/* Whether a failed backup of `index` is skipped: each file outlasts the job in the user's own
 * directory or is a loop's save, and checkpoint.on_error does not ask to pause or fail. */
bool job_files_may_skip(const struct job_files *job_files, const struct file_index *index);

/* The path of the resume point if the program announces its saves, or NULL. */
const char *job_files_announced(const struct job_files *job_files);
/* Scan the tree and list its saves. The second does not read `latest`. */
void job_files_scan(struct job_files *job_files, bool is_full);
void job_files_scan_as(struct job_files *job_files, bool is_full, const char *announced);

static inline const struct file_index *job_files_base(const struct job_files *job_files)
{
    return job_files->may_share ? &job_files->settled : NULL;
}

/* A checkpoint of the last scan. `save` and `described`, or NULL, are its new resume point. While
 * the program runs, the saves that it has not completed are left out. */
struct checkpoint *job_files_checkpoint(struct job_files *job_files, const struct save *save,
                                        const Wafer__IndexedSave *described, enum writers writers);
/* Make a copy of `index` the last checkpoint. */
void job_files_set_latest(struct job_files *job_files, const struct file_index *index);

#endif
