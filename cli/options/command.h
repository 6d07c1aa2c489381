/* command — what was asked for: one parsed command line and the settings that go with it.
 *
 * One table of flags (flags.c) and one of verbs (verbs.c) drive parsing and help. Everything that
 * a verb needs of its surroundings is in here, so verbs read no environment.
 *
 * Exit codes  functions that can fail towards the user print their message themselves and return
 *             an exit code of wafer(1); 0 is success
 */
#ifndef WAFERD_CLI_COMMAND_H
#define WAFERD_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cli/options/settings.h"
#include "cli/text/screen.h"

/* Of up to 128 things that an enumeration numbers. */
typedef unsigned __int128 bit_set;
#define BIT(n) ((bit_set)1 << (n))

enum {
    EXIT_DIFFERENT = 1,
    EXIT_WOULD_FAIL = 1,
    EXIT_NOTHING_MATCHED = 2,
    EXIT_WAIT_TIMEOUT = 6,
    EXIT_USAGE = 64,
    EXIT_DATA = 65,
    EXIT_NO_INPUT = 66,
    EXIT_UNREACHABLE = 69,
    EXIT_INTERNAL = 70,
    EXIT_OS = 71,
    EXIT_CANNOT_CREATE = 73,
    EXIT_IO = 74,
    EXIT_BUSY = 75,
    EXIT_PROTOCOL = 76,
    EXIT_DENIED = 77,
    EXIT_CONFIG = 78,
    EXIT_INTERRUPTED = 130,
    EXIT_BROKEN_PIPE = 141,
};

enum flag_id {
    /* understood by every verb */
    FLAG_SOCKET,
    FLAG_SERVER,
    FLAG_AS,
    FLAG_OUTPUT,
    FLAG_NO_HEADER,
    FLAG_COLOR,
    FLAG_TZ,
    FLAG_QUIET,
    FLAG_VERBOSE,
    FLAG_TIMEOUT,
    FLAG_YES,
    FLAG_NO_INPUT,
    FLAG_HELP,
    FLAG_VERSION,
    FLAGS_EVERYWHERE,
    /* of some verbs */
    FLAG_SET = FLAGS_EVERYWHERE,
    FLAG_NAME,
    FLAG_QUEUE,
    FLAG_PRIORITY,
    FLAG_QOS,
    FLAG_SYSTEMS,
    FLAG_LIMIT,
    FLAG_ARRAY,
    FLAG_BEGIN,
    FLAG_DEADLINE,
    FLAG_AFTER,
    FLAG_KEY,
    FLAG_HOLD,
    FLAG_PARSABLE,
    FLAG_WRAP,
    FLAG_WAIT,
    FLAG_FOLLOW_JOB,
    FLAG_PLAN,
    FLAG_PLATFORM,
    FLAG_COMPARE_PLATFORMS,
    FLAG_SWEEP,
    FLAG_PRICE,
    FLAG_MEASURED,
    FLAG_PLOT,
    FLAG_DRILL,
    FLAG_DETACH,
    FLAG_STDIN,
    FLAG_PTY,
    FLAG_IN_SYSTEM,
    FLAG_LAUNCH,
    FLAG_EXPORT,
    FLAG_INIT_FROM,
    FLAG_MODEL_NAME,
    FLAG_STEP,
    FLAG_RANK,
    FLAG_MINE,
    FLAG_ALL_USERS,
    FLAG_OF_USERS,
    FLAG_OF_PROJECT,
    FLAG_ALL,
    FLAG_ALL_COMMANDS,
    FLAG_STATE,
    FLAG_IN_QUEUE,
    FLAG_COUNT,
    FLAG_FIRST,
    FLAG_WATCH,
    FLAG_SPEC,
    FLAG_ATTEMPTS,
    FLAG_FOLLOW,
    FLAG_TAIL,
    FLAG_ATTEMPT,
    FLAG_RAW,
    FLAG_BARE,
    FLAG_ANY,
    FLAG_FAIL_ON_HOLD,
    FLAG_PROPAGATE_EXIT,
    FLAG_REASON,
    FLAG_NOW,
    FLAG_GRACE,
    FLAG_FROM,
    FLAG_OWN_SAVE,
    FLAG_RESUME_SYSTEMS,
    FLAG_POOL,
    FLAG_DRY_RUN,
    FLAG_FOR,
    FLAG_LABEL,
    FLAG_SINCE,
    FLAG_TIMESTAMPS,
    FLAG_STREAM,
    FLAG_BEFORE,
    FLAG_SORT,
    FLAG_ORIGIN,
    FLAG_IF_VERSION,
    FLAG_FORMAT,
    FLAG_START,
    FLAG_FIX,
    FLAG_ON_SYSTEM,
    FLAG_ONLY,
    FLAG_EQUAL,
    FLAG_CONFIG,
    FLAG_BACKUP,
    FLAG_ACCEPT_LOSS,
    FLAG_PROBE,
    FLAG_RESTORE,
    FLAG_DEAD,
    FLAG_PRUNE_ALL,
    FLAG_REPLAY_SYSTEMS,
    FLAG_BACKFILL,
    FLAG_ORDER,
    FLAG_POLICIES,
    FLAG_REPLAY_PER_GPU,
    FLAG_REPLAY_QUOTAS,
    FLAG_REPLAY_PRIORITIES,
    FLAG_ESTIMATES,
    FLAG_TIES,
    FLAG_SCHEDULE,
    FLAG_PICTURE,
    FLAG_STRICT,
    FLAG_FAILURES,
    FLAG_SEED,
    FLAG_CHECKPOINTS,
    FLAG_SIMULATED_POOL,
    FLAG_SIMULATED_FALLBACK,
    FLAG_SIMULATED_POLICIES,
    FLAG_VARY,
    FLAG_SITE,
    FLAG_FAULTS,
    FLAG_SIMULATED_FAILURES,
    FLAG_INJECT,
    FLAG_SEEDS,
    FLAG_FIRST_SEED,
    FLAG_SIMULATED_REPORT,
    FLAG_SIMULATED_TRACE,
    FLAG_TRACE_SINCE,
    FLAG_TRACE_UNTIL,
    FLAG_RESERVATION,
    FLAG_WINDOW_START,
    FLAG_WINDOW,
    FLAG_ZONE,
    FLAG_EVERY,
    FLAG_ON,
    FLAG_UNTIL,
    FLAG_OF_SYSTEMS,
    FLAG_HOSTS,
    FLAG_GROUPS,
    FLAG_OF_POOL,
    FLAG_USERS,
    FLAG_PROJECTS,
    FLAG_REPLACE,
    FLAG_FORCE,
    FLAG_LIMITS,
    FLAG_RESET,
    FLAG_DATA,
    FLAG_CLASS,
    FLAG_CATEGORY,
    FLAG_DATA_ZONE,
    FLAG_DATA_PROJECT,
    FLAG_DATA_PATH,
    FLAG_DATA_GROUP,
    FLAG_CLOSED,
    FLAG_READERS,
    FLAG_FOR_USER,
    FLAG_OF_USER,
    FLAG_BY_USER,
    FLAG_BY_TOKEN,
    FLAG_IN_PROJECT,
    FLAG_SIGNER,
    FLAG_EXPIRES,
    FLAG_READ_ONLY,
    FLAG_NO_WAIT,
    FLAG_PILOT_FORMAT,
    FLAG_MLFLOW,
    FLAG_RUN_FILTER,
    FLAG_MAP,
    FLAG_BY,
    FLAG_FIRST_DAY,
    FLAG_LAST_DAY,
    FLAG_USAGE_FORMAT,
    FLAG_JSON,
    FLAG_CHECKPOINT_FORMAT,
    FLAG_OUTPUT_DIR,
    FLAG_FRAMEWORK,
    FLAG_SAVES,
    FLAG_SAVE_EVERY,
    FLAG_MAX_FAILS,
    FLAG_MAX_IDLE,
    FLAG_MAIL_TYPE,
    FLAG_MAIL_USER,
    FLAG_WAIT_BACKGROUND,
    FLAG_DOTENV,
    FLAG_RESUME_ARGS,
    FLAG_RANKS_PER_SYSTEM,
    FLAG_GPUS,
    FLAG_ON_HOST,
    FLAG_MEM,
    FLAG_CPUS_PER_TASK,
    FLAG_FALLBACK,
    FLAG_IMAGE,
    FLAG_MOUNT,
    FLAG_FALLBACK_IMAGE,
    FLAG_FALLBACK_GPUS,
    FLAG_FALLBACK_WHEN,
    FLAG_ENV,
    FLAG_SECRET,
    FLAG_SNAPSHOT,
    FLAG_SYNC,
    FLAG_LINK,
    FLAG_MODEL,
    FLAG_UPDATE,
    FLAG_CODE,
    FLAG_REPLICAS,
    FLAG_SLOTS,
    FLAG_STANDBY,
    FLAG_READY_TIMEOUT,
    FLAG_STALL_TIMEOUT,
    FLAG_MAX_BODY,
    FLAG_PER_USER,
    FLAG_CALLERS,
    FLAG_API_MODEL,
    FLAG_RATE,
    FLAG_TRACE,
    FLAG_PEAK,
    FLAG_CLIENTS,
    FLAG_TOKENS,
    FLAG_SLO,
    FLAG_DURATION,
    FLAG_NO_STREAM,
    FLAG_SERVE,
    FLAG_DEVICES,
    FLAG_FP8,
    FLAG_SERVICE,
    FLAG_UPLOAD,
    FLAG_LOAD,
    FLAG_FOR_PILOT,
    FLAG_CONFIRM_CLOCK,
    FLAG_ADD_HOST,
    FLAG_REMOVE_HOST,
    FLAG_KEEP_SLURM_JOBS,
    FLAG_MIG,
    FLAG_AMD_GPUS,
    FLAG_ADOPT,
    FLAG_SLURM_HOST,
    FLAG_SLURM_PARTITION,
    FLAG_SLURM_ACCOUNT,
    FLAG_SLURM_SETUP,
    FLAG_SLURM_NATIVE,
    FLAG_NAMED,
    FLAG_OLDER_THAN,
    FLAG_OVERWRITE,
    FLAG_ALL_TASKS,
    FLAG_ALL_OWN,
    FLAG_ARM,
    FLAGS,
};
#define FLAG_LIST(...) ((const enum flag_id[]){ __VA_ARGS__, FLAGS })

enum flag_repeats {
    REPEATS_NEVER, /* the last value counts */
    REPEATS,
    REPEATS_WITH_COMMAS, /* --flag a,b is the same as --flag a --flag b */
    REPEATS_WITH_WARNING, /* the last list counts, although a user may expect them to add up */
};

struct flag {
    const char *name;
    char letter;            /* 0: none */
    const char *argument;   /* NULL: takes none */
    bool argument_optional; /* only as --name=VALUE */
    const char *summary;
    enum flag_repeats repeats;
    const char *key; /* the key of the job file that the flag sets, or NULL */
    bool is_text;    /* the key gets the value as a string, not as YAML; a list if it repeats */
};
extern const struct flag flags[FLAGS];

enum format {
    FORMAT_TABLE,
    FORMAT_WIDE,
    FORMAT_JSON,
    FORMAT_NDJSON,
    FORMAT_YAML,
    FORMAT_NAME,
    FORMAT_PLAIN,
    FORMAT_COLUMNS, /* cols=... */
    FORMATS,
};

struct command;

enum verb_trait {
    VERB_IS_PAGED = 1 << 0,       /* its output may be longer than a screen */
    VERB_IS_HELP = 1 << 1,        /* it must work whatever the settings say */
    VERB_IS_PROXY = 1 << 2,       /* a client on another machine runs it */
    VERB_TAKES_PATTERNS = 1 << 3, /* a target such as 'train*' means all jobs that match */
};

struct verb {
    const char *group; /* NULL: none */
    const char *name;
    const char *targets; /* of the synopsis; NULL: none */
    size_t targets_min, targets_max;
    const enum flag_id *flags; /* a FLAG_LIST() besides the global flags, or NULL */
    const char *summary;
    const char *text; /* more help, or NULL */
    int (*run)(const struct command *command);
    unsigned traits; /* enum verb_trait */
};

struct group {
    const char *name;
    const char *summary;
};

extern const struct verb verbs[];
extern const size_t verbs_count;
extern const struct group groups[];
extern const size_t groups_count;

struct flag_values {
    char **items;
    size_t count;
};

struct command {
    const char *slurm_name;    /* such as "sbatch", if wafer was called by that name */
    bool is_bound_to_job;      /* its job ends when it does, as with srun */
    const struct verb *verb;   /* NULL: no verb was given */
    const struct group *group; /* of the verb, or a bare one */
    const char *values[FLAGS]; /* NULL: not given; "" given without a value */
    struct flag_values repeated[FLAGS];
    const char **targets;
    size_t target_count;
    size_t after_dashes;  /* how many of the targets came after "--" */
    const char *job_text; /* a job file to read in place of the first target, or NULL */
    char **sbatch_words;  /* up to a NULL, or NULL; see sbatch_words.h */
    size_t sbatch_word_count;

    struct settings settings;
    enum format format;
    const char *columns;           /* of cols= */
    const struct setting *address; /* which of the two names the controller */
    const char *socket_path;       /* NULL: it is reached through `ssh_host` */
    const char *ssh_host;          /* what stood after ssh:// */
    const char *servers[8];        /* every socket path or ssh host of a list; the first is above */
    size_t server_count;
    int64_t timeout_us;            /* 0: not given */
    bool utc;
    struct screen out, err;
};

static inline bool command_has(const struct command *command, enum flag_id flag)
{
    return command->values[flag] != NULL;
}

static inline const struct setting *command_setting(const struct command *command,
                                                    enum setting_id id)
{
    return &command->settings.items[id];
}

/* Does a program read the output, in JSON? Errors are JSON then too. */
static inline bool command_is_json(const struct command *command)
{
    return command->format == FORMAT_JSON || command->format == FORMAT_NDJSON;
}

/* Do people read it, as a table or a page? */
static inline bool command_is_for_people(const struct command *command)
{
    return command->format == FORMAT_TABLE || command->format == FORMAT_WIDE;
}

/* Does the verb's list name this flag? Without a verb: is it a global flag? */
bool verb_has(const struct verb *verb, enum flag_id flag);

/* Are the targets a program and its arguments? */
static inline bool command_runs_program(const struct command *command)
{
    return verb_has(command->verb, FLAG_DETACH);
}

/* May this verb take that flag? */
static inline bool verb_takes(const struct verb *verb, enum flag_id flag)
{
    return flag < FLAGS_EVERYWHERE || (verb && verb_has(verb, flag));
}

/* Read a command line; also sets what the environment says. The command borrows `argv`. */
int command_parse(int argc, char *const *argv, struct command *ret);
void command_done(struct command *command);

/* Before a controller is asked: who names two at once means one of them, and a verb may change
 * things there. */
int command_check_address(const struct command *command);

/* What the process exits with: errors of the tool itself may have been given a code of their own,
 * to tell them from outcomes. */
int command_exit(struct command *command, int exit);

/* "submit", "ckpt ls", or "" before a verb is known: for messages. */
const char *command_name(const struct command *command, char *room, size_t size);

/* All values of a flag that repeats, in order. They belong to the command. */
static inline struct flag_values command_values(const struct command *command, enum flag_id flag)
{
    return command->repeated[flag];
}

/* A whole number from a flag, at most `maximum`; 0 and `ret` untouched when the flag is absent. */
int command_number(const struct command *command, enum flag_id flag, uint64_t maximum,
                   uint64_t *ret);
/* A duration from a flag, likewise. */
int command_duration(const struct command *command, enum flag_id flag, int64_t *ret_us);

#endif
