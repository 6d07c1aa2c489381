/* simulate — reads the job files, and gives them to wafer-simulate, which has the core. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "cli/client/helper.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/spec/spec.h"
#include "cli/view/output.h"
#include "cli/view/reports/simulation_page.h"
#include "io/files.h"
#include "model/limits.h"
#include "model/message.h"
#include "plan/machine.h"

enum { JOB_FILES_MAX = 1000 };

/* The first pool of --fallback if --set has a key of `fallback`, which is invalid without a pool.
 */
static const char *pool_for_sets(const struct command *command)
{
    const struct flag_values sets = command_values(command, FLAG_SET);
    const struct flag_values pools = command_values(command, FLAG_SIMULATED_FALLBACK);

    for (size_t i = 0; pools.count && i < sets.count; i++)
        if (strncmp(sets.items[i], "fallback.", strlen("fallback.")) == 0)
            return pools.items[0];
    return NULL;
}

/* Move each --set of a platform's key to the request. Returns the others; the caller frees `items`.
 */
static struct flag_values divide_sets(const struct command *command,
                                      Wafer__SimulationRequest *request)
{
    const struct flag_values all = command_values(command, FLAG_SET);
    struct flag_values of_jobs = { .items = memory_new((all.count + 1) * sizeof(char *)) };

    for (size_t i = 0; i < all.count; i++)
        if (platform_assignment(all.items[i]))
            MESSAGE_APPEND(request, platform_sets, text_copy(all.items[i]));
        else
            of_jobs.items[of_jobs.count++] = all.items[i];
    return of_jobs;
}

/* The errors of a file that is no job at all do not help. A pipe cannot be read again. */
static void suggest_replay(const struct command *command, const char *path)
{
    static const char key[] = "apiVersion";
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    owned(free) char *text = memory_new(LIMIT_JOB_FILE_BYTES);
    ssize_t length = fd < 0 ? -1 : pread(fd, text, LIMIT_JOB_FILE_BYTES, 0);

    if (length > 0 && !memmem(text, (size_t)length, key, strlen(key)))
        message_note(
            command,
            "%s is not a job file; for a trace of recorded jobs, use 'wafer replay' or --trace",
            path);
}

static int add_job(const struct command *command, size_t target, struct flag_values sets,
                   Wafer__SimulationRequest *request)
{
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    struct command of_file = *command;
    Wafer__JobSpec *spec;

    of_file.targets += target;
    of_file.target_count = 1;
    of_file.repeated[FLAG_SET] = sets;
    of_file.values[FLAG_FALLBACK] = pool_for_sets(command);
    int exit = spec_translate(&of_file, &spec, &notes);
    if (exit == EXIT_DATA && notes.format == IMPORT_JOB_FILE && !command_is_json(command))
        suggest_replay(command, command->targets[target]);
    if (exit)
        return exit;
    if (spec->workload)
        spec_print_notes(command, &notes, true);
    Wafer__SimulationRequest__Job *job =
        message_create(&wafer__simulation_request__job__descriptor);
    job->file = text_copy(command->targets[target]);
    job->spec = spec;
    MESSAGE_APPEND(request, jobs, job);
    return 0;
}

static int check_trace_flags(const struct command *command)
{
    static const enum flag_id of_trace[] = { FLAG_REPLAY_PER_GPU, FLAG_REPLAY_PRIORITIES,
                                             FLAG_TRACE_SINCE, FLAG_TRACE_UNTIL, FLAG_STRICT };
    static const enum flag_id of_files[] = { FLAG_SYSTEMS, FLAG_LIMIT, FLAG_ARRAY };
    bool has_trace = command_has(command, FLAG_SIMULATED_TRACE);

    if (!has_trace && !command->target_count)
        return message_fail(command, EXIT_USAGE, "simulate needs a job file, or --trace FILE");
    for (size_t i = 0; !has_trace && i < ELEMENTS(of_trace); i++)
        if (command_has(command, of_trace[i]))
            return message_fail(command, EXIT_USAGE, "--%s needs --trace", flags[of_trace[i]].name);
    for (size_t i = 0; !command->target_count && i < ELEMENTS(of_files); i++)
        if (command_has(command, of_files[i]))
            return message_fail(command, EXIT_USAGE,
                                "--%s changes only job files, and not the jobs of a trace; the "
                                "size of the pool is --pool",
                                flags[of_files[i]].name);
    return 0;
}

static Wafer__SimulationRequest__Trace *trace_new(const struct command *command,
                                                  struct flag_values sets)
{
    Wafer__SimulationRequest__Trace *trace =
        message_create(&wafer__simulation_request__trace__descriptor);

    trace->file = text_copy(command->values[FLAG_SIMULATED_TRACE]);
    SET(trace, per_gpu, command_has(command, FLAG_REPLAY_PER_GPU));
    SET(trace, strict, command_has(command, FLAG_STRICT));
    trace->priorities = text_copy(command->values[FLAG_REPLAY_PRIORITIES]);
    trace->since = text_copy(command->values[FLAG_TRACE_SINCE]);
    trace->until = text_copy(command->values[FLAG_TRACE_UNTIL]);
    trace->queue = text_copy(command->values[FLAG_QUEUE]);
    for (size_t i = 0; i < sets.count; i++)
        MESSAGE_APPEND(trace, sets, text_copy(sets.items[i]));
    return trace;
}

static char **borrow_values(const struct command *command, enum flag_id flag, size_t *ret_count)
{
    *ret_count = command_values(command, flag).count;
    return command_values(command, flag).items;
}

/* `request` is a copy that has the jobs. It borrows the flags. */
static int ask_helper(const struct command *command, Wafer__SimulationRequest request,
                      ProtobufCMessage **ret)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    request.pools = borrow_values(command, FLAG_SIMULATED_POOL, &request.n_pools);
    request.policies = borrow_values(command, FLAG_SIMULATED_POLICIES, &request.n_policies);
    request.fallbacks = borrow_values(command, FLAG_SIMULATED_FALLBACK, &request.n_fallbacks);
    request.failures = borrow_values(command, FLAG_SIMULATED_FAILURES, &request.n_failures);
    request.prices = borrow_values(command, FLAG_PRICE, &request.n_prices);
    request.injections = borrow_values(command, FLAG_INJECT, &request.n_injections);
    request.variations = borrow_values(command, FLAG_VARY, &request.n_variations);
    request.site = (char *)command->values[FLAG_SITE];
    request.faults = (char *)command->values[FLAG_FAULTS];
    request.seeds = (char *)command->values[FLAG_SEEDS];
    request.seed = (char *)command->values[FLAG_FIRST_SEED];
    request.report = (char *)command->values[FLAG_SIMULATED_REPORT];
    SET(&request, quiet, command_has(command, FLAG_QUIET));
    message_pack(&request.base, &packed);

    owned(fd_close) int fd = memfd_create("request", 0); /* the helper inherits it */
    if (fd < 0 || files_write_all(fd, buffer_data(&packed), packed.length) < 0)
        return message_fail(command, EXIT_OS, "cannot store the request: %s", strerror(errno));
    owned(free) char *descriptor = text_format("%d", fd);
    return helper_run(command, "wafer-simulate", (const char *[]){ descriptor, NULL },
                      &wafer__simulation__descriptor, ret);
}

int run_simulate(const struct command *command)
{
    Wafer__SimulationRequest *request = message_create(&wafer__simulation_request__descriptor);
    ProtobufCMessage *answer = NULL;
    const struct flag_values sets = divide_sets(command, request);
    int exit = output_check_document(command) ?: check_trace_flags(command);

    if (command_has(command, FLAG_SIMULATED_TRACE))
        request->trace = trace_new(command, sets);
    if (!exit && command->target_count > JOB_FILES_MAX)
        exit =
            message_fail(command, EXIT_USAGE,
                         "the limit is %d job files; use an array for equal jobs", JOB_FILES_MAX);
    for (size_t i = 0; !exit && i < command->target_count; i++)
        exit = add_job(command, i, sets, request);
    free(sets.items);
    if (!exit)
        exit = ask_helper(command, *request, &answer);
    wafer__simulation_request__free_unpacked(request, NULL);
    if (!answer)
        return exit;
    Wafer__Simulation *simulation = (Wafer__Simulation *)answer;
    if (!output_document(command, answer))
        simulation_print(command, simulation);
    wafer__simulation__free_unpacked(simulation, NULL);
    return 0;
}
