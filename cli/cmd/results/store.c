/* store — `wafer ckpt store`, which submits a job that backs up a checkpoint in place. Only a job
 * can read the files on their host, with their owner's rights. */
#include "cli/cmd/results/store.h"

#include <inttypes.h>
#include <string.h>

#include "base/hint.h"
#include "base/memory.h"
#include "cli/client/jobs/follow.h"
#include "cli/client/jobs/last_backup.h"
#include "cli/client/jobs/sweep.h"
#include "cli/client/jobs/targets.h"
#include "cli/client/listing.h"
#include "cli/cmd/submit/submit.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/units.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "model/files/originals.h"
#include "model/message.h"

/* resume.init_from has compared the files, and copied them to the job's directory `init`. The
 * announcement makes WAFER_INIT_FROM name the same path in the new checkpoint. $1 is a status line
 * with the metric. */
static const char script[] =
    "set -e; from=${WAFER_CKPT_DIR%/*}/init; path=${WAFER_INIT_FROM#\"$from\"}; echo \"$1\"; "
    "cp -alf \"$from/.\" \"$WAFER_CKPT_DIR\" 2>/dev/null || cp -af \"$from/.\" "
    "\"$WAFER_CKPT_DIR\"; "
    "[ -z \"$path\" ] || wafer ckpt announce \"$WAFER_CKPT_DIR$path\" --step 1";

static char *copy_name(const Wafer__Checkpoint *checkpoint)
{
    return text_format("store-%" PRIu64, checkpoint->job);
}

static bool is_copy_of(const Wafer__JobSpec *spec, const Wafer__Checkpoint *checkpoint)
{
    const char *source = spec && spec->resume ? spec->resume->init_from : NULL;

    return source && strcmp(source, checkpoint->id) == 0;
}

bool store_has_copy(struct connection *connection, const Wafer__JobList *jobs,
                    const Wafer__Checkpoint *checkpoint)
{
    owned(free) char *name = copy_name(checkpoint);

    for (size_t i = 0; i < jobs->n_items; i++) {
        const Wafer__Job *job = jobs->items[i];
        bool has_backup = job->state == WAFER__JOB__STATE__SUCCEEDED && job->checkpoint &&
                          job->checkpoint->last_good_id;
        if (!has_backup || !job->name || strcmp(job->name, name) != 0)
            continue;
        owned(response_free) Wafer__Response *response = NULL;
        Wafer__Target target = target_of_job(job);
        if (connection_try_show(connection, &target, &response) == 0 && response &&
            is_copy_of(response->show->spec, checkpoint))
            return true;
    }
    return false;
}

static int show_job(const struct command *command, Wafer__Target *target, Wafer__Response **ret)
{
    owned(connection_close) struct connection *connection = NULL;
    int exit = connection_open(command, &connection);

    return exit ? exit : connection_show(connection, target, ret);
}

static int show_checkpoint(const struct command *command, const char *name, Wafer__Response **ret)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointShowRequest body = WAFER__CHECKPOINT_SHOW_REQUEST__INIT;
    Wafer__CheckpointTarget target;
    int exit = checkpoint_target_read(command, name, &target);

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_SHOW;
    request.checkpoint_show = &body;
    return exit ? exit
                : connection_ask(command, &request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS), ret);
}

/* A copy needs no GPU, so it runs on a CPU of the checkpoint's host if there is one. The caller
 * frees the result. */
static char *choose_queue(const struct command *command, const Wafer__Job *job, const char *host)
{
    owned(response_free) Wafer__Response *response = NULL;

    if (command_has(command, FLAG_QUEUE))
        return text_copy(command->values[FLAG_QUEUE]);
    listing_systems(command, LISTING_OPTIONAL, &response);
    for (size_t i = 0; response && i < response->systems->n_items; i++) {
        const Wafer__System *system = response->systems->items[i];
        bool is_usable = system->state == WAFER__SYSTEM__STATE__UP && !system->drained;
        bool is_there = system->host && strcmp(system->host, host) == 0;
        if (system->is_cpu && is_usable && is_there)
            return text_copy(system->pool);
    }
    return text_copy(job->queue);
}

/* The copy may still work, because another host may share the directory. */
static void warn_of_removed_host(const struct command *command, const char *host)
{
    owned(response_free) Wafer__Response *response = NULL;

    if (strcmp(host, ANY_SLURM_NODE) != 0)
        listing_systems(command, LISTING_OPTIONAL, &response);
    if (!response)
        return;
    for (size_t i = 0; i < response->systems->n_items; i++)
        if (strcmp(response->systems->items[i]->host ?: "", host) == 0)
            return;
    message_note(command,
                 "warning: host %s was removed; unless another host shares its directory, first "
                 "add it again, as with 'wafer up --host %s'",
                 host, host);
}

/* The copy keeps the quality target and the metric, which `wafer model register` checks. */
static Wafer__JobSpec *spec_new(const struct command *command, const Wafer__ShowResponse *source,
                                const Wafer__Checkpoint *checkpoint)
{
    Wafer__JobSpec *spec = message_create(&wafer__job_spec__descriptor);
    Wafer__Program *program = spec->program = message_create(&wafer__program__descriptor);
    const Wafer__QualitySpec *quality = source->spec ? source->spec->quality : NULL;
    const char *const words[] = { "/bin/sh", "-c", script, "store" };

    spec->apiversion = text_copy("wafer/v1");
    spec->kind = text_copy("Job");
    spec->name = copy_name(checkpoint);
    spec->project = text_copy(source->job->project);
    spec->queue = choose_queue(command, source->job, checkpoint->host);
    spec->quality = quality ? MESSAGE_COPY(quality) : NULL;
    spec->resume = message_create(&wafer__resume_spec__descriptor);
    spec->resume->init_from = text_copy(checkpoint->id);
    /* A host that runs only snapshots accepts no job that names a working directory. */
    bool had_snapshot = source->spec && source->spec->program && source->spec->program->snapshot;
    program->workdir = had_snapshot ? NULL : text_copy("/");
    SET(program, launch, WAFER__PROGRAM__LAUNCH__plain);
    for (size_t i = 0; i < ELEMENTS(words); i++)
        MESSAGE_APPEND(program, command, text_copy(words[i]));
    if (checkpoint->metric)
        MESSAGE_APPEND(program, command,
                       text_format("wafer: step=1 %s=%s",
                                   quality && quality->metric ? quality->metric : "eval_loss",
                                   units_decimal(checkpoint->metric->micro, 6).text));
    return spec;
}

static int print_copy(const struct command *command, Wafer__Target *target, const char *source)
{
    owned(response_free) Wafer__Response *job = NULL, *list = NULL;
    int exit = show_job(command, target, &job);

    if (exit)
        return exit;
    const Wafer__Job__LastCheckpoint *last = job->show->job->checkpoint;
    if (!last || !last->last_good_id)
        return message_fail(command, EXIT_IO, "job %" PRIu64 " has stored no files", target->job);
    exit = show_checkpoint(command, last->last_good_id, &list);
    if (exit || !list->checkpoints->n_items ||
        noun_print_item(command, &checkpoint_noun, &list->checkpoints->items[0]->base, false))
        return exit;
    if (command_has(command, FLAG_QUIET))
        output_line(command, "%s", last->last_good_id);
    else
        output_line(command, "checkpoint %s is stored as %s", source, last->last_good_id);
    return 0;
}

static void print_warnings(const struct command *command, struct connection *connection,
                           Wafer__Job *job)
{
    struct sweep one = { .tasks = &(Wafer__JobList){ .items = &job, .n_items = 1 } };

    sweep_read_warnings(connection, &one);
    for (size_t i = 0; i < one.warnings.count; i++)
        message_note(command, "warning: job %s", one.warnings.items[i]);
    strings_done(&one.warnings);
}

static int store(const struct command *command, const Wafer__ShowResponse *source,
                 const Wafer__Checkpoint *checkpoint)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__JobSpec *spec = spec_new(command, source, checkpoint);
    struct command quiet = *command;
    Wafer__Job *job = NULL;
    int exit = submit_send(command, spec, &connection, &response, &job);

    wafer__job_spec__free_unpacked(spec, NULL);
    if (exit)
        return exit;
    if (!command_has(command, FLAG_QUIET))
        message_note(command, "job %" PRIu64 " copies the files on %s", job->id, checkpoint->host);
    Wafer__Target target = target_of_job(job);
    quiet.format = FORMAT_TABLE;
    quiet.values[FLAG_QUIET] = "";
    exit =
        follow_jobs(&quiet, &connection, &(struct targets){ .items = &target, .count = 1 }, false);
    if (exit)
        return message_fail(command, exit,
                            "checkpoint %s is not stored" HINT "see 'wafer logs %" PRIu64 "'",
                            checkpoint->id, job->id);
    print_warnings(command, connection, job);
    return print_copy(command, &target, checkpoint->id);
}

int run_ckpt_store(const struct command *command)
{
    owned(response_free) Wafer__Response *job = NULL, *list = NULL;
    const char *name = command->targets[0];
    owned(free) char *job_name = text_copy_length(name, strcspn(name, "@"));
    const Wafer__Checkpoint *checkpoint = NULL;
    Wafer__Target target;
    int exit = noun_check_columns(command, &checkpoint_noun);

    if (!exit)
        exit = target_read(command, job_name, &target);
    if (!exit)
        exit = strchr(name, '@') ? show_checkpoint(command, name, &list)
                                 : last_backup_await(command, &target);
    if (exit || (exit = show_job(command, &target, &job)))
        return exit;
    const Wafer__Job *view = job->show->job;
    if (list && list->checkpoints->n_in_place)
        checkpoint = list->checkpoints->in_place[0];
    else if (!list && view->checkpoint)
        checkpoint = view->checkpoint->in_place;
    bool is_outdated = !list && checkpoint && checkpoint->has_is_result && !checkpoint->is_result;
    if (!checkpoint || is_outdated)
        return message_fail(command, EXIT_NOTHING_MATCHED,
                            "%s %s is not in place" HINT "'wafer ckpt ls %s' shows what is stored",
                            list ? "checkpoint" : "the latest state of job", name, job_name);
    warn_of_removed_host(command, checkpoint->host);
    return store(command, job->show, checkpoint);
}
