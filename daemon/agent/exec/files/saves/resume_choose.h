/* resume_choose — chooses a restart's resume point, and says which files must change for it.
 *
 * wafer-saves(7) states the rules, and tests/exec/scenarios has examples.
 * Pure: the result is a list of actions, which resume.c carries out. Times are those of the files.
 */
#ifndef WAFERD_EXEC_FILES_SAVES_RESUME_CHOOSE_H
#define WAFERD_EXEC_FILES_SAVES_RESUME_CHOOSE_H

#include "exec/files/saves/format.h"

struct restart {
    const struct format *format;
    const struct listing *listing;   /* the saves on the disk */
    const struct file_index *files;  /* that it borrows from */
    const struct file_index *stored; /* the checkpoint, which may be empty */
    const struct save *in_place;     /* of a later checkpoint without a backup, or NULL ... */
    uint64_t in_place_step;          /* ... and its step */
    int64_t complete_ns;             /* saves up to this time were seen complete ... */
    uint64_t complete_step;          /* ... and this was the step of the last */
    int64_t ended_ns;                /* a later change is the user's */
    int64_t came_ns, left_ns; /* the job's stay on this disk, if it has since run elsewhere */
    uint64_t open_save;       /* the save_id() of the one that it was writing, or 0 */
    uint64_t free_bytes;      /* on the disk */
    bool was_cut_off;         /* the last attempt ran here and did not end, as in a reboot */
    bool is_rollback;         /* saves after the checkpoint are given up */
    bool has_other_hosts;     /* they agree on the stored save, unless ... */
    bool hosts_share_disk;    /* ... they have this directory and take this host's choice */
    bool is_shared;           /* other jobs use the directory, so nothing in it may change */
    bool takes_resume_point;  /* the program does not look for its saves by itself */
    bool no_guess;            /* a guessed resume point counts as none */
    uint32_t steps_back;
};

enum action_type {
    ACTION_MOVE,    /* move the path aside */
    ACTION_RESTORE, /* unless it has those bytes, replace it by its version in the stored save */
    ACTION_COPY,    /* restore the stored save to another directory, and resume from there */
};

struct choice {
    const char *path; /* borrowed; NULL: the program starts from the beginning */
    uint64_t step;
    bool is_guess, is_older;
    bool is_for_all_hosts; /* the others must be told */
    struct action {
        enum action_type type;
        const char *path;
    } * actions;
    size_t count, capacity;
};

void resume_choose(const struct restart *restart, struct choice *ret);
void choice_donep(struct choice *choice);

#endif
