/* state — shared by the files behind programs.h. */
#ifndef WAFERD_SIM_PROGRAMS_STATE_H
#define WAFERD_SIM_PROGRAMS_STATE_H

#include <stdatomic.h>
#include <sys/stat.h>

#include "async/workers.h"
#include "base/map.h"
#include "batch/time_limit.h"
#include "engine/slurm_run.h"
#include "host/programs/programs.h"
#include "host/setup/platforms.h"
#include "model/attempt_files.h"
#include "spool/spool.h"

struct gpu_verdict {           /* see gpu_tests.c; times are CLOCK_BOOTTIME, or 0 */
    int64_t passed_us;         /* the launch of the latest attempt whose test has passed ... */
    int64_t passed_cluster_us; /* ... and the same in cluster time */
    int64_t awake_us;          /* the first launch since the host's last suspend ... */
    int64_t slept_us;          /* ... and the length of all suspends until then */
    char fault[256];           /* empty: none */
};

struct gpu_use {
    int64_t free_by_us; /* until this CLOCK_BOOTTIME, its memory may be that of an ended attempt */
    bool is_foreign;
    uint32_t outside_use;  /* as in SystemGpu, when it last had no job */
    int64_t room_micro;    /* as in SystemGpu, ... */
    int64_t room_us;       /* ... as of this CLOCK_BOOTTIME; 0: unknown */
    uint64_t blocking_mib; /* the unowned memory that a job has lacked; 0: none, ... */
    int64_t blocked_us;    /* ... since this CLOCK_BOOTTIME */
    struct gpu_verdict verdict;
};

struct launcher { /* a resident wafer-run; see launch.c */
    int channel;  /* -1: there is none */
    bool is_ready;
    char *path;
    struct stat executable; /* as it was before the start */
};

struct inbox {                /* see inbox.c */
    uint64_t epoch;           /* of this run; 0: unknown */
    Wafer__SlurmOrder *order; /* of this run, or NULL */
};

struct code_copies {     /* see code_copies.c */
    int directory;       /* in the spool */
    struct map versions; /* by owner and name */
    int64_t asked_us;
    size_t asked_count;  /* of them, in the current pass */
    int channel, result; /* of wafer-run, while it is at work; else -1 */
    uid_t uid;           /* of its latest errand */
};

struct programs {
    const struct programs_config *config;
    const struct programs_ops *ops;
    void *userdata;
    sd_event *event;
    sd_event_source *timer;
    struct vault *vault;
    uint64_t vault_device;               /* 0: it is on another host */
    struct vault_log_writer *log_writer; /* belongs to the log thread */
    struct workers *transfer_workers, *log_workers;
    int directory, lease;      /* attempts/ and the lease file */
    sd_event_source *monitor;  /* its channel, or the timer that restarts it */
    Wafer__HostHealth *health; /* NULL: not known yet */
    Wafer__HostFacts *sample;  /* the monitor's latest; likewise */
    struct gpu_use *gpu_uses;  /* in the order of config->systems */
    int64_t created_us;        /* CLOCK_BOOTTIME */
    Wafer__HostIdentity *identity;
    int64_t cluster_us; /* as the controller last said; 0: it has not */
    struct list attempts;
    struct map newest; /* by job */
    struct map tasks;  /* of `wafer exec`, by id */
    struct format_cache formats;
    bool is_closing;
    size_t probe_bytes; /* that the probe writes to each of its files */
    char *spool_error;  /* why the host is paused, or NULL; see pause.c */
    int64_t probed_us;
    struct slurm_run run;   /* its times are CLOCK_BOOTTIME */
    struct absence absence; /* as of the last programs_slurm_tick() */
    struct inbox inbox;
    struct time_limit limit;         /* of the one attempt in Slurm; see limit.c */
    int64_t slurm_start_s;           /* of this run, by the clock of slurmctld; 0: unknown */
    Wafer__SubmittedJobs *submitted; /* by the script in this run; see submitted.c */
    char *continued_by;              /* as in RunLaunch */

    bool is_in_burst;    /* jobs are starting in quick succession */
    int64_t launched_us; /* the last one, by CLOCK_BOOTTIME */
    struct launcher launcher;
    struct list spares; /* empty directories; see directory.c */
    size_t spare_count;
    uint64_t last_spare;

    int kept;             /* the directory */
    struct map leftovers; /* by job */
    int64_t reviewed_us;
    size_t asked_count; /* of them, in the current pass */
    struct code_copies code;
};

struct slurm_attempt {     /* see slurm.c; times are CLOCK_BOOTTIME, or 0 */
    bool has_asked_slurm;  /* Slurm was asked whether it ended the program */
    bool has_exited_first; /* Slurm has answered that the job was still running */
    Wafer__Cause stop;     /* the cause of the controller's stop request */
    time_t stopped_s;      /* the wall-clock time of the first stop by Waferd or Slurm */
    int64_t exited_ns;     /* the wall-clock time at which the program was seen to have exited */
    Wafer__LastSave *last_save;    /* as in the latest RunStatus that had one, or NULL */
    bool has_seen_successor;       /* while the script ran */
    int64_t look_due_us;           /* when to look for one again */
    bool has_core_stop;            /* some stop request was not for Slurm's time limit */
    struct limit_end limit_end;    /* as far as Slurm has told it */
    bool has_prepared;             /* the supervisor has started the program */
    bool has_saved;                /* a checkpoint beyond the attempt's start was reported */
    bool takes_checkpoints;        /* some Progress message has set this flag */
    uint64_t stored_step;          /* the highest step of a reported checkpoint */
    int64_t asked_us;              /* when the supervisor last sent a vault request */
    unsigned vault_calls;          /* vault requests that have no answer yet */
    int64_t told_stop_us;          /* the last RunOrder.slurm_stop_us */
    Wafer__Progress *progress;     /* the latest, or NULL */
    Wafer__RunStatus *provisional; /* the status with a ProvisionalEnd, or NULL */
};

struct hosted { /* one attempt */
    struct programs *programs;
    struct list link;
    Wafer__RunLaunch *launch;
    char *name;
    int directory, log;
    int channel;           /* to the supervisor; -1: it has gone */
    bool awaits_gpu_check; /* wafer-run may still find that another process fills its GPUs */
    bool has_finished;     /* it needs no systems any more; see Progress.finished */
    bool is_reusable;      /* its directory may become a spare */
    sd_event_source *source;
    int64_t killed_us; /* when it was ordered to die at once; 0: not */

    struct list store_tasks;
    uint64_t room_bytes, room_device; /* as in Progress */
    uint64_t scratch_bytes;           /* as in RunStatus */
    uint64_t others_scratch_bytes;    /* as in the last RunOrder */
    uint64_t reported_step;           /* of the last checkpoint report that was passed on */
    Wafer__CheckpointReport__Kind reported_kind;
    atomic_bool is_over_quota; /* a write failed with EDQUOT since the last report */
    bool has_exited;           /* its program writes nothing any more */
    bool may_skip;             /* as in the last checkpoint report */
    enum { QUOTA_UNTESTED, QUOTA_HAS_ROOM, QUOTA_LACKS_ROOM } quota; /* for its last backup */
    Wafer__CheckpointAck *verdict;                                   /* the last one */

    uint64_t log_offset;       /* up to here the log is in the vault */
    Wafer__LogShare log_share; /* of a job on several hosts */
    bool log_is_busy, log_is_dirty, log_is_synced;
    bool log_is_adopted;     /* the vault must say what log_offset is */
    bool log_is_unreachable; /* the controller is away */
    int64_t log_retry_us;    /* the vault failed; 0: it did not */

    Wafer__RunStatus *last; /* with the end */
    bool is_reported, is_acknowledged;
    struct slurm_attempt slurm;
};

/* programs.c */
void hosted_send(struct hosted *attempt, const Wafer__RunOrder *order, const int *stream);
/* Do whatever has become possible. May free the attempt. */
void hosted_advance(struct hosted *attempt);

/* launch.c */
int launch_open_spool(struct programs *programs, struct diag *diag);
/* Complete `attempt->launch` with the format, the token and the systems' variables. */
int launch_describe(struct hosted *attempt, struct diag *diag);
/* Create the attempt's directory and start wafer-run. */
int launch_supervisor(struct hosted *attempt, struct diag *diag);
/* The launcher exits once it has served the orders that it has. */
void launcher_stop(struct launcher *launcher);
/* Have wafer-run remove a job's scratch directory. Returns a channel that it closes when it is
 * done, or a negative errno. On success it writes to the file `ret_result`. */
int launch_discard(struct programs *programs, uint64_t job, uid_t uid, int *ret_result);
/* The same for versions in the store of code/code_store.h. */
int launch_code_discard(struct programs *programs, uid_t uid, uint64_t *versions, size_t count,
                        int *ret_result);
/* The same for an errand that writes a result if the edit of a held job has been undone. */
int launch_code_check(struct programs *programs, uint64_t job, uid_t uid, int *ret_result);

/* Start a monitor. Returns its channel, or a negative errno. */
int launch_monitor(const struct programs_config *config, bool with_systems);

/* directory.c */
/* Create the attempt's directory and its files, and write the launch record. */
int hosted_create_directory(struct hosted *attempt, int *ret_launch, int *ret_state,
                            int *ret_socket);
char *hosted_socket_path(const struct hosted *attempt); /* the caller frees it */
void hosted_remove_directory(const struct hosted *attempt);
void spares_remove(struct programs *programs);

/* monitor.c */
void monitor_start(struct programs *programs);

/* pause.c */
void pause_on_end(const struct hosted *attempt); /* may set AttemptEnd.spool_error */
void pause_tick(struct programs *programs);
void pause_report(const struct programs *programs, Wafer__HostHealth *health);

/* slurm.c */
void slurm_on_message(struct programs *programs, const Wafer__ToAgent *message);
void slurm_on_status(struct hosted *attempt, Wafer__RunStatus *status);
/* See slurm_run_expects_requeue(). */
bool slurm_expects_requeue(struct programs *programs);
/* Call this before the agent exits. */
void slurm_on_exit(struct programs *programs);
/* How the attempt ends, or NULL if the supervisor has not said so yet. */
const Wafer__AttemptEnd *slurm_known_end(const struct hosted *attempt,
                                         struct translated_end *storage);
/* The terms of the next run. The attempt must have terms. */
Wafer__RetryTerms slurm_next_retry_terms(const struct hosted *attempt);
/* Say in the end what part Slurm had in it. */
void slurm_judge_end(const struct hosted *attempt, Wafer__AttemptEnd *end);

/* limit.c */
/* Decide at the start who enforces the attempt's time limit while the controller is away. */
void limit_plan(struct programs *programs, Wafer__RunLaunch *launch);
/* Ask Slurm how far its limit has come. Call this at its signal, and when the program has exited.
 */
void limit_ask(struct hosted *attempt);
/* The earliest wall-clock time at which the script may have been told to stop, or 0. */
int64_t limit_first_signal_s(const struct hosted *attempt);
enum limit_verdict limit_judge(const struct hosted *attempt, const Wafer__AttemptEnd *end,
                               bool has_saved);
/* The best verdict that the attempt can still get, while its end is not known. */
enum limit_verdict limit_judge_if_saved(const struct hosted *attempt);
/* Set the times of the next run. */
void limit_pass_on(const struct hosted *attempt, Wafer__StartJob *next);

/* submitted.c */
/* Review the jobs that the script has submitted. `signal_s` is the earliest time at which the
 * script may have been told to stop, or 0. */
void submitted_review(struct hosted *attempt, int64_t signal_s);
/* Look for a successor now and then while the script runs, and set progress->has_successor. */
void submitted_watch(struct hosted *attempt, Wafer__Progress *progress);
/* For the attempt's end and the next run's order. NULL if no job counts. The caller frees it. */
Wafer__SubmittedJobs *submitted_describe(const struct hosted *attempt);
/* Ask Slurm for the next run, unless the script has a successor. */
void submitted_requeue(const struct hosted *attempt);
/* Review the jobs of the earlier runs, which may set `continued_by`. Returns false if this run must
 * exit without an attempt. */
bool submitted_allow_run(struct programs *programs);

/* inbox.c */
/* Read the order of this run. Returns false if the run has nothing to do. */
bool inbox_open(struct programs *programs);
/* Decide whether the job may start, by the outcomes of the jobs that it depends on. */
void inbox_check_parents(struct programs *programs);
/* Call this before the attempt starts. Returns false if the order is absent or withdrawn. */
bool inbox_claim(struct programs *programs);
/* Estimate when the attempt must stop for Slurm's time limit, unless a beat has said so. */
void inbox_plan_stop(struct programs *programs);
/* Whether the controller has reduced Slurm's time limit for a maintenance. */
bool inbox_is_cut_short(const struct programs *programs);
/* Do not start the order of this run. */
void inbox_discard(struct programs *programs);
/* A descriptor of the copy that a read asks for, or -1. */
int inbox_open_file(const struct hosted *attempt, const Wafer__StoreRequest *request);
/* Write the order file of the next run, or remove it if the job has no time left. */
int inbox_write_next(struct hosted *attempt);
void inbox_remove_next(struct programs *programs);

/* outbox.c */
/* Record that the attempt is still running, in case it leaves no end. */
int outbox_write_sign(const struct hosted *attempt);
int outbox_write_end(const struct hosted *attempt);
/* Replace the outcome file, if the job has one; see batch/job_outcome.h. */
int outbox_write_outcome(enum job_outcome outcome);
enum job_outcome outbox_read_outcome(const char *path);
void outbox_remove_attempt(const struct hosted *attempt);
/* Whether every member has ended, and has no files that would be lost with its node. */
bool outbox_all_are_done(const struct hosted *attempt);
/* Tell the job's other agents that this agent is ending its supervisor. */
void outbox_write_left(const struct hosted *attempt);
bool outbox_has_peer_left(const struct hosted *attempt);

/* gpus.c */
void gpu_use_on_sample(struct programs *programs, const Wafer__HostFacts *facts);
/* Mark the systems whose GPUs wafer-run must find free, or with room for the job's fraction. */
void gpu_use_on_launch(struct hosted *attempt);
/* The attempt has no processes any more, but the driver may still be freeing their memory. */
void gpu_use_on_exit(const struct hosted *attempt);
/* If other jobs may be why wafer-run refused a GPU, this says so in the attempt's end. */
void gpu_use_on_end(struct hosted *attempt);
void gpu_use_report(const struct programs *programs, Wafer__HostHealth *health);
/* Whether the latest sample has a GPU that did not work when the host was examined. */
bool gpu_use_has_new_gpu(const struct programs *programs);

/* gpu_tests.c */
/* Whether `launch` needs a test of its own. `slept_us` is the length of all suspends so far. */
bool gpu_tests_is_due(struct gpu_verdict *verdict, const Wafer__RunLaunch *launch,
                      int64_t slept_us);
/* Mark the systems that wafer-run must test. Returns whether there are any. */
bool gpu_tests_on_launch(const struct hosted *attempt);
void gpu_tests_on_end(const struct hosted *attempt);
/* `monitor` is the channel on which `facts` have arrived. */
void gpu_tests_on_facts(struct programs *programs, const Wafer__HostFacts *facts, int monitor);
void gpu_tests_report(const struct programs *programs, Wafer__HostHealth *health);

/* store.c */
/* Takes the request and its two descriptors. */
void hosted_serve_store(struct hosted *attempt, Wafer__StoreRequest *request, int fds[2]);
void hosted_interrupt_transfers(const struct hosted *attempt);
/* Take note of the room that the attempt needs. Call this before its systems are freed. */
void hosted_follow_room(struct hosted *attempt, const Wafer__RunStatus *status);
void hosted_on_report(struct hosted *attempt, const Wafer__CheckpointReport *report);
void hosted_on_ack(struct hosted *attempt, const Wafer__CheckpointAck *ack);
/* Report again the checkpoints in the file `saved`, which only an older spool has. */
void hosted_recall_reports(struct hosted *attempt);

/* leftovers.c */
void leftovers_load(struct programs *programs);
void leftovers_on_end(const struct hosted *attempt);
void leftovers_review(struct programs *programs);
void leftovers_on_answer(struct programs *programs, const Wafer__KeptFiles *answer);
Wafer__KeptFiles *leftovers_list(const struct programs *programs); /* the caller frees it */
void leftovers_done(struct programs *programs);

/* code_copies.c */
void code_copies_load(struct code_copies *self);
void code_copies_on_status(const struct hosted *attempt, const Wafer__RunStatus *status);
void code_copies_review(struct programs *programs);
void code_copies_on_answer(struct programs *programs, const Wafer__KeptFiles *answer);
void code_copies_list(const struct code_copies *self, Wafer__KeptFiles *list); /* appends */
void code_copies_done(struct code_copies *self);

/* log.c */
void hosted_ship_log(struct hosted *attempt);
/* Send the last lines of an ended attempt to the controller, which keeps them in memory. */
void hosted_show_log_tail(const struct hosted *attempt);
/* False if the vault has all of the log. */
bool hosted_log_may_have_grown(const struct hosted *attempt);

#endif
