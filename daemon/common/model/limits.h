/* limits — whatever a user can grow has its limit here, checked before anything is allocated. */
#ifndef WAFERD_MODEL_LIMITS_H
#define WAFERD_MODEL_LIMITS_H

#include <stdint.h>

#define LIMIT_JOB_FILE_BYTES    (1 << 20)
#define LIMIT_POLICY_FILE_BYTES (256 << 10)
#define LIMIT_STRING_BYTES      (4 << 10)
#define LIMIT_ENV_VALUE_BYTES   (128 << 10)
#define LIMIT_SCRIPT_BYTES      (1 << 20)
#define LIMIT_DEPTH             16
#define LIMIT_LIST_LENGTH       10000 /* elements of one sequence or mapping in a file */
#define LIMIT_BIND_ERRORS       20    /* reported in one run */
#define LIMIT_KEY_BYTES         128   /* of one label or variable; a key of YAML has at most 1024 */
#define LIMIT_NAME_BYTES        63
#define LIMIT_LABELS_BYTES      (4 << 10) /* of one job, in all: whatever shows it has them */
#define LIMIT_INPUT_WORKERS     1024
#define LIMIT_METRICS           32        /* of one program, with its loss and eval_loss */
#define LIMIT_METRIC_BYTES      63        /* of the name of one, and of its value */
#define LIMIT_ARRAY_ELEMENTS    100000
#define LIMIT_SYSTEMS           2048 /* of one host, and of one job */
#define LIMIT_GROUP_WORKERS     65536
#define LIMIT_MEMORY_BYTES      (INT64_C(1) << 51) /* of MemoryX, for one job: 2 PiB */
#define LIMIT_URL_BYTES         2048
#define LIMIT_NOTIFY            16  /* rules of one job */
#define LIMIT_DEPENDENCIES      64  /* of one job */
#define LIMIT_BATCH_WINDOWS     64  /* of one job: that it leaves out, or that are bad */
#define LIMIT_AVOIDS            256 /* systems that one job keeps away from, the newest first */
#define LIMIT_ROLLBACKS         64  /* of one job: each of its records carries them */

/* Of one attempt of a program. */
#define LIMIT_NEEDED_PATHS_BYTES (4 << 10) /* of one job: each of its records carries them */
#define LIMIT_RANKS            8192 /* of one job */
#define LIMIT_HOST_RANKS       256
#define LIMIT_SHARERS          8 /* jobs on one GPU */
#define LIMIT_JOB_HOSTS        1024
#define LIMIT_SECRETS          64
#define LIMIT_SECRET_BYTES     (16 << 10)
#define LIMIT_HOST_ADDRESSES 32 /* that a confined job may reach on each of its hosts */
#define LIMIT_LOG_BYTES        (INT64_C(4) << 30)
#define LIMIT_CHECKPOINT_FILES 1000000
#define LIMIT_CHECKPOINT_BYTES UINT64_C(100000000000000)

/* Notifications that wait for a webhook; beyond it new ones are dropped, with a record. */
#define LIMIT_RESERVATIONS       64 /* of the site */
#define LIMIT_QUOTAS_BY_HAND     100
#define LIMIT_DELIVERIES_PER_UID 1000
#define LIMIT_DELIVERIES         10000

/* A client's frame holds one job file and its envelope; an agent's, a report of all its systems. */
#define LIMIT_REQUEST_BYTES  (LIMIT_JOB_FILE_BYTES + (64 << 10))
#define LIMIT_RESPONSE_BYTES (8 << 20)
#define LIMIT_AGENT_BYTES    (2 << 20)

#define LIMIT_UPDATE_BYTES (256 << 20) /* job files of an array that change at once */
/* Job files of one user's jobs that are in memory, each that several share once: after a restart
 * all of them are there again, and take twice as much. */
#define LIMIT_SPEC_BYTES_PER_UID (256 << 20)

/* A connection that has begun a stream counts as waiting, and no longer as a connection. */
#define LIMIT_CONNECTIONS_PER_UID 4096
#define LIMIT_WAITING_PER_UID     2048
#define LIMIT_DESCRIPTORS         65536       /* that the controller asks for */
#define LIMIT_HELD_BYTES_PER_UID  (256 << 20) /* of unread responses and incomplete requests */
#define LIMIT_NAMESAKES           1000        /* that are counted for a warning */
#define LIMIT_CLOSE_MS            2000 /* to take what is left when we close */
#define LIMIT_FIRST_FRAME_MS      5000
#define LIMIT_FRAME_MS            30000 /* from its first byte to its last */

#define LIMIT_VERIFICATIONS_PER_UID 16 /* asked for, and not answered yet */
#define LIMIT_ACCOUNTS              1024 /* users and groups that one request looks up */

/* Real time. Of a host that lives something comes at least so often; of one of which nothing came
 * for so long, or two thirds of a shorter lease, it is said, and nothing starts there. */
#define HEARTBEAT_MOST_US INT64_C(3000000)
#define SILENCE_MOST_US   INT64_C(10000000)

#define CLOCK_SPEED_MAX 100000 /* cluster seconds per real second */
#define ACCOUNT_DAYS    400    /* days of usage that an account keeps */

/* Queued for one reader; beyond it a stream loses messages. */
#define LIMIT_OUTPUT_BYTES (4 << 20)

/* The flow control of TaskFrames (task.proto). */
enum {
    TASK_DATA_BYTES = 16 << 10,  /* in one frame */
    TASK_WINDOW = 4,             /* frames with data that may be unacknowledged */
    TASK_FRAME_BYTES = 60 << 10, /* of a frame that passes through the controller */
};

#endif
