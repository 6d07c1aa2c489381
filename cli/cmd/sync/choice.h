/* choice — what `--sync` does with one file. Pure.
 *
 * A *version* is a hash of a file's contents or of a link's target, or one of the constants below.
 * It is *known* if an earlier sync has seen it on both sides, or a fetch has brought it home. */
#ifndef WAFERD_CLI_SYNC_CHOICE_H
#define WAFERD_CLI_SYNC_CHOICE_H

#include <stdbool.h>
#include <stdint.h>

enum { VERSION_ABSENT, VERSION_DIRECTORY, VERSION_UNREADABLE };

enum sync_action {
    SYNC_SAME,    /* both sides agree */
    SYNC_SEND,    /* nothing is lost by this */
    SYNC_REPLACE, /* move the cluster's file aside, and send ours */
    SYNC_KEEP,    /* the cluster's version stays, although it differs */
    SYNC_REMOVE,  /* move the cluster's file aside */
    SYNC_FORGET,  /* it belongs to the cluster from now on */
    SYNC_LEAVE,   /* as SYNC_FORGET, but warn: jobs still see a file that was deleted locally */
};

struct sync_file {
    char *path;
    uint64_t local, remote; /* versions */
    bool is_local_known, is_remote_known;
    bool was_sent;   /* an earlier sync has written it */
    bool was_found;  /* an earlier sync saw the local file, and did not upload it */
    bool is_link;    /* here */
    bool is_omitted; /* it exists here, but is no longer part of the project */
    bool is_executable, is_remote_executable;
    bool is_remote_link;
    bool holds_sent;     /* it is a directory above a sent file */
    bool is_behind_link; /* on the cluster, where the link may lead out of the project */

    /* The plan of upload.c. */
    enum sync_action action;
    bool is_left_source; /* it is deleted here, but a job may load it on the cluster */
    bool is_renamed;     /* a move on the cluster takes the place of its removal or its copy */
    struct sync_file *next_twin; /* another removed file with the same name and version */
};

enum sync_action sync_choose(const struct sync_file *file);

#endif
