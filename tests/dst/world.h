/* world — one controller, some hosts, a network, a disk and a clock, all of them modelled, in one
 * process; every choice comes from one seed.
 *
 * The core and the agents are the real ones. What the shells around them do in real life is
 * modelled here: the journal and the history (controller.c), the disk under it (disk.c) and what is
 * left on that after a crash (recovery.c); links, leases and the processes that host systems
 * (hosts.c); the vault (vault.c); people (clients.c); what goes wrong (faults.c). After each step
 * the invariants are checked (help.c lists them); what does not hold ends the run with its seed and
 * the newest events.
 *
 * Time       `now_us` passes for all, from START_US on. Monotonic time of the controller counts
 *            from when its machine started. Cluster time may leap ahead of both, which a host
 *            learns when it is told
 * Ownership  all belongs to the world
 */
#ifndef WAFERD_TESTS_DST_WORLD_H
#define WAFERD_TESTS_DST_WORLD_H

#include "base/buffer.h"
#include "base/duration.h"
#include "base/random.h"
#include "core/core.h"
#include "core/holders.h"
#include "disk.h"
#include "engine/agent.h"
#include "engine/lease.h"
#include "guards.h"
#include "ledger.h"
#include "rule_macros.h"
#include "scratch.h"
#include "story.h"
#include "virtual/vault.h"

#define MS_US    1000ll
#define START_US (1769932800ll * SECOND_US) /* 2026-02-01 08:00 UTC */

/* Of a message on a bad day; on a worse one (FAULT_DELAY), longer than any lease. */
#define DELAY_MAX_US (SECOND_US / 2)

#define SET_FIELD(message, field, value) ((message)->has_##field = true, (message)->field = (value))

#define ENDLESS_STEPS 1000000000000ull

/* Of each group, where systems are in groups: enough for any one job. */
#define GROUP_MEMORY_BYTES (8ll << 30)
#define GROUP_WORKERS      6

#define HOSTS_MAX   3
#define CLIENTS     3
#define TRACE_LINES 48
#define TRACE_WIDTH 200

#define COMMAND_SIZE 600 /* of options */

enum event_kind {
    TO_CONTROLLER, /* bytes arrive on link `number` */
    TO_AGENT,
    LINK_CLOSED,      /* the controller learns that link `number` is gone */
    AGENT_CLOSED,     /* so does the agent */
    CONNECT,          /* the agent tries to make a link */
    HEARTBEAT,        /* of the agent, on link `number` */
    IO_DONE,          /* a write or read of the agent has ended */
    PROGRAM_TICK,     /* the supervisor of job `number` reports */
    SYNCED,           /* the journal is durable up to `number` records */
    WORK_DONE,        /* a worker of the controller is done in the vault */
    BEAT,             /* of the controller, to all whom it has heard */
    CLIENT_ACTS,      /* client `number` */
    ASKED,            /* a request of client `number` that the controller did not read at once */
    FAULT,            /* something goes wrong */
    FAULT_ENDS,       /* number: enum fault */
    CONTROLLER_START, /* after a crash */
    HOST_START,
    WEBHOOK_ANSWERS, /* about notification `number` */
};

struct event {
    enum event_kind kind;
    unsigned host;
    uint64_t number;
    uint64_t life;          /* of the host or controller: after a crash it is void */
    struct buffer bytes;    /* TO_CONTROLLER, TO_AGENT, ASKED */
    struct agent_effect io; /* IO_DONE */
    struct effect work;     /* WORK_DONE */
    struct event *next;     /* of those that are spare */
};

struct due {
    int64_t us;
    uint64_t order; /* of equals: first come, first served */
    struct event *event;
};

/* Two kinds of world, of the same parts and under the same rules. */
struct pace {
    const char *name;
    int64_t lease_us;    /* a heartbeat comes each quarter of it */
    int64_t slow;        /* jobs and people take so many times as long as in a dense world */
    int64_t calm_us;     /* so long after the last fault every job has ended */
    unsigned long steps; /* of the world under faults, unless somebody says otherwise */
    unsigned wafers;     /* on each host; 0: as the seed says */
    uint64_t job_steps;  /* the most that a job has */
    unsigned jobs;       /* no more come while so many have not ended */
    uint64_t replays;    /* one start in so many reads the whole journal */
    bool by_rate;        /* each kind of fault has its own rate: faults.c */
};
enum { PACE_DENSE, PACE_SPARSE, PACES };
extern const struct pace paces[PACES];

enum fault {
    /* strike at some moment */
    FAULT_CONTROLLER_CRASH,
    FAULT_CONTROLLER_FREEZE,
    FAULT_HOST_CRASH,
    FAULT_HOST_FREEZE,
    FAULT_SYSTEM_CRASH,
    FAULT_SYSTEM_ILL,
    FAULT_LINK_RESET,
    FAULT_PARTITION,
    FAULT_ONE_WAY,
    FAULT_CORRUPT,
    FAULT_JOURNAL_FULL,
    FAULT_CLOCK_JUMP,
    FAULT_NAMESAKE,
    FAULT_WIPED_SPOOL,
    STRIKES,
    /* happen where something is done */
    FAULT_DUPLICATE = STRIKES,
    FAULT_REORDER,
    FAULT_DELAY,
    FAULT_TORN_WRITE,
    FAULT_WRITE_ERROR,
    FAULT_MANIFEST_ERROR,
    FAULT_DELETE_ERROR,
    FAULT_LOST_REPLY,
    FAULT_UNREADABLE,
    FAULT_WEBHOOK,
    FAULT_WRONG_VAULT,
    FAULTS,
};

/* What is asked of a world, beside its seed. */
struct settings {
    const struct pace *pace;
    unsigned long steps; /* under faults, then calm; 0: as its pace says */
    enum guard without;  /* GUARDS: none is taken away */
    unsigned no_faults;  /* bits: kinds that it does not have, whatever the seed says */
    unsigned hosts;      /* at most; 0: as the seed says */
    bool has_programs;   /* half of the jobs are programs: programs.c */
    bool has_teams;      /* users work in projects: teams.h */
    bool has_fallbacks;  /* every job has one */
    bool verbose;
};

enum direction { TO_THE_CONTROLLER, TO_THE_AGENT };

struct link {
    unsigned host;
    bool agent_up, controller_up; /* whether that side believes in it */
    bool cut[2];                  /* nothing arrives that way any more, and neither side knows */
    bool registered, heard_from;
    int64_t sent_us;              /* the newest report that was heard, as it says */
    int64_t first_us, last_us[2]; /* of what is under way in either direction */
};

struct host {
    char name[16];
    struct agent *agent; /* NULL: its process is dead */
    uint64_t life;       /* of the process */
    uint64_t link;       /* 0: none */
    bool welcomed;
    bool frozen; /* stopped until thaw_us, while the world goes on */
    int64_t thaw_us, partition_end_us;
    int64_t ahead_us; /* of now_us: its cluster time, as it was told */
    struct lease lease;
    unsigned wafers, gpus;
    char prefixes[2][8];
    struct agent_job running[64]; /* as the agent says */
    size_t running_count;
    size_t open_count; /* ends and checkpoints that were not acknowledged */
    unsigned boot, spool; /* each change gives a new identity */
    struct agent_job orphans[64]; /* of a wiped spool: they run until its lease ends, as programs do */
    size_t orphan_count;
    int64_t orphans_until_us;
    struct map programs; /* by job */
};

struct entry {                   /* of the journal */
    const Wafer__Record *record; /* as it was read back */
    uint64_t sums[CORE_SUMS];    /* of the core once it was applied */
    bool damaged;                /* it can no longer be read */
    uint64_t job;
};

struct element { /* effects that wait for their records */
    size_t records;
    struct effects effects;
};

struct snapshot {
    uint64_t sequence;
    uint8_t **items;
    size_t *lengths;
    size_t count, capacity;
};

struct controller {
    struct core *core; /* NULL: dead */
    struct core *shadow;
    uint64_t life;
    int64_t boot_us; /* of its machine */
    bool frozen;
    int64_t thaw_us, timers_from_us; /* then it reads what came first, or looks at the time first */
    bool watched;
    struct entry *journal;
    size_t count, capacity, durable;
    struct disk disk;
    struct arena records; /* all of the journal */
    struct buffer row;    /* the records that are not written yet */
    size_t written;       /* so many are */
    bool syncing, full;
    bool relaxed;             /* the rules of good days hold */
    bool lost;                /* records that the ledger has and the journal no longer */
    struct element *elements; /* oldest first */
    size_t element_count, element_capacity;
    struct snapshot snapshot; /* the newest whose records are durable counts */
    struct ledger ledger;     /* of all records */
    struct holders holders;   /* likewise */
    struct ledger history;    /* of the durable ones */
};

struct client {
    uid_t uid;
    uint8_t *request; /* packed: the one it waits for; NULL: none */
    size_t length;
    uint64_t id, life; /* life of the controller that it was sent to */
    int64_t asked_us;
    uint64_t answer; /* the job of the newest answer; 0: none */
};

struct seen { /* of a job, by a watcher */
    uint64_t job;
    uint32_t attempt;
    uint64_t version, step;
    bool started, stopping, gone;
};

struct watcher { /* one that watches the list of all jobs */
    bool on;
    struct seen *seen;
    size_t count, capacity;
};

struct world {
    struct settings settings;
    const struct pace *pace;
    uint64_t seed;
    unsigned long step_limit; /* then calm */
    bool calm;                /* no more faults and no new work */
    bool spiked; /* a system put a loss off: jobs may stop by other losses than alone */
    bool spoilt; /* a system gave wrong gradients: some jobs end in another state */
    struct random random;
    int64_t now_us, calm_us;
    int64_t ahead_us; /* of now_us: cluster time */
    unsigned long events, steps, crashes;
    bool has_recalled_job;          /* as in struct audit */
    unsigned long recalled_crashes; /* of the controller, while that was so */
    bool faults[FAULTS]; /* which kinds this seed has */
    unsigned long fault_counts[FAULTS];
    uint64_t fault_rates[STRIKES]; /* what share of those that strike each kind has */
    int64_t fault_every_us;
    uint64_t rarity; /* of those that happen where something is done */

    struct due *heap;
    size_t heap_count, heap_capacity;
    uint64_t order;
    struct event *spare;
    struct arena message; /* the one that is being read */
    struct story *story;  /* where it is told what the core is told; NULL: nowhere */

    Wafer__Platform *platforms[2];
    struct agent_group groups; /* of the wafers of each host, in some worlds */
    struct host hosts[HOSTS_MAX];
    unsigned host_count;
    struct link *links;
    size_t link_count, link_capacity;
    uint64_t first_link; /* the controller has given up all before it */
    struct controller controller;
    struct vault_model vault;
    struct map received; /* notifications, by number: webhooks.c */
    struct client clients[CLIENTS];
    struct watcher watcher;
    struct {
        unsigned absences; /* a bit for each user and project: the user is not a member */
        bool is_strict;    /* the quotas are lowered */
        enum { DIRECTORY_UP, DIRECTORY_LACKS_USERS, DIRECTORY_LACKS_ALL, DIRECTORY_LACKS_GROUPS } directory;
        size_t lookup_count;  /* the controller's records after the last lookup */
        bool is_stored;       /* the last lookup before this outage was durable */
        bool is_open;         /* the only binding of project c is deleted */
        uint64_t lookup_life; /* of the controller, at the last lookup that it was told of */
        bool has_new_gids; /* each project's group has been replaced */
        unsigned typo;     /* 1 + the project whose binding names a wrong group; or 0 */
        bool lacks_lookup; /* the roles were reloaded, and the groups are not looked up yet */
    } teams;
    uint64_t next_request, next_key;
    struct promise *promises; /* clients.c: what was acknowledged */
    size_t promise_count, promise_capacity;

    struct {
        int64_t us;
        char text[TRACE_WIDTH];
    } trace[TRACE_LINES];
    unsigned long trace_count;
    uint64_t digest; /* of the whole trace, and of when what came: also of what leaves none */
};

/* world.c */
void world_init(struct world *world, const struct settings *settings, uint64_t seed);
void world_done(struct world *world);
void world_run(struct world *world);  /* then heal, and wait for all jobs */
void world_step(struct world *world); /* the next thing that happens */
int64_t world_cluster_us(const struct world *world);
struct event *world_add(struct world *world, enum event_kind kind, int64_t delay_us);
void world_trace(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Whom it is for is frozen: it comes when that one goes on. */
void world_put_off(struct world *world, struct event *event, int64_t until_us);
void world_dump(const struct world *world); /* the newest events, to stderr */
void world_fail(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3), noreturn));
uint64_t world_below(struct world *world, uint64_t bound);
int64_t world_between(struct world *world, int64_t low, int64_t high); /* inclusive */
/* The same for what jobs and people take: longer in a sparse world. */
int64_t world_while(struct world *world, int64_t low, int64_t high);
bool world_one_in(struct world *world, uint64_t n);
/* This kind of fault is on, and it happens here, once in `n` times. */
bool world_faulty(struct world *world, enum fault fault, uint64_t n);
/* What came of a read, for whoever heeds what its digests say. */
int world_read_error(int error);
/* The options that make this world again. */
void world_command(const struct world *world, char *ret, size_t size);
/* When a world fails only its reason goes to stderr, and this is called instead of the rest. */
void world_report_to(void (*report)(void));

/* controller.c */
void controller_start(struct world *world);
void controller_crash(struct world *world);
void controller_reload(struct world *world); /* the rules of now */
void controller_freeze(struct world *world, int64_t span_us);
void controller_thaw(struct world *world);
void controller_clock(struct world *world); /* it is told what its clock shows, and tells hosts */
void controller_step(struct world *world, struct input *input);
void controller_next(const struct world *world, int64_t *ret_us);
void controller_timer(struct world *world);
void controller_event(struct world *world, struct event *event);
void controller_snapshot(struct world *world);
/* What would be there if everything ended now is read as a start would read it. */
void controller_image(struct world *world);
/* The story begins with the rules of the site. */
void site_story(struct world *world);
void controller_done(struct world *world);
/* False: history is not up to date, ask again. */
bool controller_request(struct world *world, unsigned client, const Wafer__Request *request);

/* hosts.c */
void host_start(struct world *world, unsigned host);
void host_crash(struct world *world, unsigned host);
void host_wipe(struct world *world, unsigned number);
void host_namesake(struct world *world, unsigned number);
void host_freeze(struct world *world, unsigned host, int64_t span_us);
void host_thaw(struct world *world, unsigned host);
void host_event(struct world *world, struct event *event);
int64_t host_next(const struct world *world, unsigned host);
void host_time(struct world *world, unsigned host);
void host_partition(struct world *world, unsigned host, int64_t span_us);
void host_order(struct world *world, unsigned host, const Wafer__ToAgent *message);
void program_make(struct world *world, Wafer__JobSpec *spec); /* of a modelled job */
void program_order(struct world *world, unsigned host, const struct agent_effect *effect);
void program_tick(struct world *world, const struct event *event, struct agent_effects *effects);
void programs_kill(struct host *host);
void link_reset(struct world *world, uint64_t number);
/* For so long nothing arrives that way; then what was under way does, or the link is found dead. */
void link_cut_one_way(struct world *world, uint64_t number, enum direction way, int64_t span_us);
void link_to_agent(struct world *world, uint64_t number, const Wafer__ToAgent *message);
struct link *link_get(struct world *world, uint64_t number);

/* webhooks.c */
extern const struct core_webhook webhook;
void webhook_send(struct world *world, const struct effect *effect);
void webhook_answers(struct world *world, uint64_t number);
void webhook_check(struct world *world, const Wafer__Record *record);

/* clients.c */
void client_acts(struct world *world, unsigned client);
void client_reply(struct world *world, unsigned client, uint64_t request,
                  const Wafer__Response *response);
void clients_isolated(struct world *world, uint64_t job);
void clients_check(struct world *world); /* what was promised is kept */
/* And would be by a controller that knows no more than this. */
void clients_check_image(struct world *world, const struct core *core);
void clients_finish(struct world *world, bool *ret_done);
void clients_use_old_key(struct world *world); /* all jobs have ended */
void clients_done(struct world *world);

/* watch.c */
void watch_begin(struct world *world, const Wafer__JobList *jobs);
void watch_end(struct world *world); /* its controller is gone */
/* What a step decided is what watchers will be told. */
void watch_check(struct world *world, const struct records *records, const struct effects *effects);
void watch_sees(struct world *world, const struct effect *effect);
void watch_finish(struct world *world); /* all jobs have ended */
void watch_done(struct world *world);

/* faults.c */
extern const char *const fault_names[FAULTS];
void faults_init(struct world *world);
void fault_happens(struct world *world);
void fault_ends(struct world *world, const struct event *event);
/* The controller often crashes soon after a running job has got a second place. */
void faults_note_recall(struct world *world, bool has_recalled_job);
void faults_heal(struct world *world);

/* specs.c */
Wafer__Platform *platform_make(const struct pace *pace, const char *name,
                               Wafer__Platform__Target target);
Wafer__JobSpec *spec_make(struct world *world);
void spec_add_training(struct world *world, Wafer__JobSpec *spec); /* a workload and checkpoints */

/* oracle.c: how an undisturbed run of this job would have ended */
void oracle_check(struct world *world, const struct ledger_job *job);

/* Random faults rarely send a job away and then let it wait to return, so some worlds help. */
static inline bool world_provokes_returns(const struct world *world)
{
    return world->settings.has_fallbacks && world->seed % 2 == 0;
}

#endif
