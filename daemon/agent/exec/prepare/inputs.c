#include "exec/prepare/inputs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "code/code_edits.h"
#include "code/code_store.h"
#include "exec/files/data_check.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/python.h"
#include "model/files/data_state.h"
#include "model/message.h"
#include "model/program_resources.h"

#define SHORTEST_PAUSE_US (SECOND_US / 2)
#define LONGEST_PAUSE_US  (10 * SECOND_US)
enum { IMPORTS_BYTES = 256 << 10, IMPORTED_NAMES_BYTES = 1024 };

static struct step_result refuse(struct path_fault *fault, Wafer__Substitute__Kind kind,
                                 char *edits)
{
    fault->substitute = substitute_new(kind);
    fault->substitute->edits = edits;
    return STEP_FAILED(WAFER__CAUSE__CONFIG);
}

/* ---- datasets ---- */

/* Takes `states`. */
static void set_datasets(struct inputs *self, Wafer__DataState **states, size_t count)
{
    for (size_t i = 0; i < self->report.n_datasets; i++)
        wafer__data_state__free_unpacked(self->report.datasets[i], NULL);
    free(self->report.datasets);
    for (size_t i = 0; i < count; i++)
        states[i]->pool = text_copy(self->attempt->launch->pool);
    self->report.datasets = states;
    self->report.n_datasets = count;
}

static const char *changed_dataset(const struct inputs *self)
{
    const Wafer__StartJob *start = self->attempt->launch->start;
    const Wafer__Inputs *last =
        start->n_earlier_inputs ? start->earlier_inputs[start->n_earlier_inputs - 1] : NULL;

    for (size_t i = 0; last && i < self->report.n_datasets; i++)
        if (data_state_changed_from(self->report.datasets[i], last->datasets, last->n_datasets))
            return self->report.datasets[i]->dataset;
    return NULL;
}

static struct step_result check_datasets(struct inputs *self, struct path_fault *fault,
                                         struct diag *diag)
{
    size_t count = 0;
    Wafer__DataState **states = data_check(self->attempt->launch->start, DATA_CHECK_US, &count);
    Wafer__DataState **copies = memory_new((count + 1) * sizeof(*copies));

    for (size_t i = 0; i < count; i++)
        copies[i] = MESSAGE_COPY(states[i]);
    set_datasets(self, copies, count);
    self->job_log->data_states = states;
    const char *changed = changed_dataset(self);
    if (changed) {
        diag_fail(diag, -ESTALE,
                  "dataset %s has changed since the previous attempt; to continue with its new "
                  "files, run 'wafer release %" PRIu64 "'; or restore its files first",
                  changed, self->attempt->launch->start->job);
        return refuse(fault, WAFER__SUBSTITUTE__KIND__DATASET, NULL);
    }
    self->job_log->data_state_count = count;
    for (size_t i = 0; i < count; i++)
        if (states[i]->check == WAFER__DATA_STATE__CHECK__TIMED_OUT)
            job_log_warn(self->job_log,
                         "dataset %s has no fingerprint, because listing its files took too long; "
                         "Waferd cannot notice a change of them",
                         states[i]->dataset);
    return STEP_DONE;
}

/* Programs such as YOLO write a cache into their dataset before their first step. */
static void settle_datasets(struct inputs *self)
{
    size_t count = 0;
    Wafer__DataState **states = data_check(self->attempt->launch->start, DATA_CHECK_US, &count);

    set_datasets(self, states, count);
    self->has_settled = true;
}

/* ---- code ---- */

static bool is_watched(const struct attempt *attempt)
{
    const Wafer__Program *program = attempt->spec->program;
    const Wafer__CodeSpec *code = attempt->spec->code;

    return !program->snapshot && !program->interactive &&
           !(code && code->on_change == WAFER__CODE_SPEC__ON_CHANGE__run);
}

/* A sweep that has turned the watch off does not pay for a search in each task. */
static bool has_copies(const struct attempt *attempt)
{
    const Wafer__StartJob *start = attempt->launch->start;
    bool is_later_task = start->array_id && start->array_id != start->job;

    return !start->replica && !attempt->spec->program->snapshot &&
           (is_watched(attempt) || !is_later_task);
}

/* The two directories of --sync have the same code. Any other fallback may have its own. */
static uint64_t place_of(const struct attempt *attempt)
{
    const char *workdir = sync_directory_of(attempt->spec) ?: attempt->spec->program->workdir ?: "";

    return hash64(workdir, strlen(workdir));
}

static const Wafer__Inputs *earlier_code(const struct inputs *self)
{
    const Wafer__StartJob *start = self->attempt->launch->start;

    for (size_t i = 0; i < start->n_earlier_inputs; i++)
        if (start->earlier_inputs[i]->place == self->report.place &&
            start->earlier_inputs[i]->n_code)
            return start->earlier_inputs[i];
    return NULL;
}

struct variables {
    const struct attempt *attempt;
    struct strings exported;
};

static const char *variable(void *userdata, const char *name)
{
    const struct variables *self = userdata;

    return program_variable(self->attempt->spec->program, name)
               ?: environment_get(&self->exported, name)
                      ?: strcmp(name, "HOME") == 0 ? self->attempt->home
                                                   : NULL;
}

static void begin_watch(struct inputs *self, const Wafer__Inputs *earlier, const char *stamps)
{
    const struct attempt *attempt = self->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    struct variables variables = { .attempt = attempt };
    struct code_project project = { attempt->spec, ".", variable, &variables,
                                    .files_max = WATCHED_FILES_MAX };
    owned(free) uint64_t *submitted = code_stamps_parse(stamps, &project.earlier_count);

    project.earlier = submitted;
    if (earlier) {
        project.earlier = earlier->code;
        project.earlier_count = earlier->n_code;
        project.known = (struct strings){ earlier->imported, earlier->n_imported };
        for (size_t i = 0; i < earlier->n_imported; i++)
            MESSAGE_APPEND(&self->report, imported, text_copy(earlier->imported[i]));
    }
    exports_read(attempt, &variables.exported, NULL);
    strings_add_all(&project.excluded, attempt->checkpoint_dir, attempt->output_dir, NULL);
    project.datasets = (struct strings){ start->data_paths, start->n_data_paths };
    code_watch_begin(&self->watch, &project);
    if (earlier && earlier->has_epoch) /* the job itself may have made the others */
        code_watch_drop_new(&self->watch);
    strings_done(&project.excluded);
    strings_done(&variables.exported);
}

static void report_code(struct inputs *self)
{
    const struct code_watch *watch = &self->watch;

    self->report.code = memory_resize(self->report.code, watch->count + 1, sizeof(uint64_t));
    self->report.n_code = watch->count;
    for (size_t i = 0; i < watch->count; i++)
        self->report.code[i] = watch->files[i].expected;
}

/* The rules for protected data do not cover the names in a job's history. */
static bool may_record_names(const struct attempt *attempt)
{
    return !attempt->launch->start->classified && !attempt->launch->start->confinement;
}

/* Protected code goes with the scratch directory, and a Slurm node has no agent to delete it later.
 */
static char *store_of(const struct inputs *self)
{
    const struct attempt *attempt = self->attempt;
    const char *scratch = attempt->scratch_dir;

    if (!may_record_names(attempt) || attempt->launch->in_slurm || attempt->launch->run_dir)
        return text_copy(self->edits_dir);
    return text_format("%.*s" CODE_STORE, (int)(basename(scratch) - scratch), scratch);
}

static bool has_lasting_store(const struct inputs *self)
{
    return self->store && strcmp(self->store, self->edits_dir) != 0;
}

static void store_copies(struct inputs *self)
{
    if (self->version)
        self->added_bytes += code_store_add(self->store, &self->watch);
    self->is_due_to_store = false;
}

/* A store of the job's own is written only once the job has lasted, because nobody shares it. */
static void name_copies(struct inputs *self)
{
    self->version = code_store_version_of(&self->watch);
    owned(free) char *place =
        self->version ? text_format("%s:%s/%016" PRIx64 "%s", self->attempt->host, self->store,
                                    self->version, self->watch.is_partial ? CODE_PARTIAL : "")
                      : text_copy("");
    free(self->report.code_copies);
    self->report.code_copies = utf8_repair(place, strlen(place));
    self->is_due_to_store = true;
    if (has_lasting_store(self))
        store_copies(self);
}

/* As under Slurm, a first attempt runs the code that it finds. The exception is a directory of
 * --sync, whose files Waferd itself has replaced. */
static struct step_result check_code(struct inputs *self, struct path_fault *fault,
                                     struct diag *diag)
{
    const struct attempt *attempt = self->attempt;
    const Wafer__Inputs *earlier = earlier_code(self);
    const char *synced = sync_directory_of(attempt->spec),
               *workdir = attempt->spec->program->workdir;
    const char *since = !earlier             ? "the job was submitted"
                        : earlier->has_epoch ? "the previous attempt"
                                             : "the first task of the array started";

    begin_watch(self, earlier, attempt->launch->start->submitted_code ?: "");
    owned(free) char *names = code_watch_edited_names(&self->watch);
    const char *shown = may_record_names(attempt) ? names : "the job's log names the files";
    if (names && !may_record_names(attempt))
        job_log_note(self->job_log, "the changed files are %s", names);
    if (names && (earlier || (synced && workdir && strcmp(synced, workdir) == 0))) {
        code_edits_write(self->edits_dir, self->store, &self->watch);
        diag_fail(diag, -ESTALE,
                  "the code has changed since %s (%s); undo the edit%s, or accept it with 'wafer "
                  "release %" PRIu64 "'",
                  since, shown, attempt->launch->in_slurm ? " and release the job" : "",
                  attempt->launch->start->array_id ?: attempt->launch->start->job);
        return refuse(fault, WAFER__SUBSTITUTE__KIND__CODE, self->edits_dir);
    }
    if (names)
        job_log_warn(self->job_log,
                     "the code has changed since %s (%s); --snapshot keeps a job's code as it was "
                     "submitted",
                     since, shown);
    code_watch_accept(&self->watch);
    report_code(self);
    return STEP_DONE;
}

/* adapters/imports.py appends a path and a NUL for each module. Returns whether one is new. */
static bool read_imports(struct inputs *self)
{
    owned(free) char *path =
        text_format("%s/" IMPORT_HOOK_DIRECTORY "/imported", self->attempt->scratch_dir);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    size_t count = self->report.n_imported, name_bytes = 0;

    if (!may_record_names(self->attempt) ||
        files_read_path(AT_FDCWD, path, IMPORTS_BYTES, &list) < 0)
        return false;
    for (size_t i = 0; i < count; i++)
        name_bytes += strlen(self->report.imported[i]);
    while (self->imports_bytes < list.length && name_bytes < IMPORTED_NAMES_BYTES) {
        const char *name = (const char *)buffer_data(&list) + self->imports_bytes;
        size_t length = strnlen(name, list.length - self->imports_bytes);
        if (self->imports_bytes + length == list.length)
            break;
        self->imports_bytes += length + 1;
        const struct watched_file *file =
            utf8_valid_length(name, length) == length ? code_watch_add(&self->watch, name) : NULL;
        if (!file)
            continue;
        name_bytes += strlen(file->path);
        MESSAGE_APPEND(&self->report, imported, text_copy(file->path));
    }
    if (self->report.n_imported == count)
        return false;
    report_code(self);
    name_copies(self);
    return true;
}

static void note_edits(struct inputs *self)
{
    owned(free) char *names = code_watch_edited_names(&self->watch);

    store_copies(self);
    code_edits_write(self->edits_dir, self->store, &self->watch);
    if (names && !self->report.edits)
        job_log_note(self->job_log,
                     "the code has changed (%s), so a restart would be held; undo the edit, or "
                     "accept it with 'wafer release %" PRIu64 "'",
                     names,
                     self->attempt->launch->start->array_id ?: self->attempt->launch->start->job);
    self->report.edits = names ? self->edits_dir : NULL;
}

/* ---- the attempt ---- */

struct step_result prepare_inputs(struct inputs *self, struct path_fault *fault, struct diag *diag)
{
    const struct attempt *attempt = self->attempt;
    bool is_replica = attempt->launch->start->replica;

    if (attempt->first_rank > 0)
        return STEP_DONE;
    wafer__inputs__init(&self->report);
    SET(&self->report, place, place_of(attempt));
    self->edits_dir = text_format("%s/" CODE_EDITS, attempt->scratch_dir);
    self->began_us = self->due_us = boottime_us();
    if (has_copies(attempt))
        self->store = store_of(self);
    struct step_result result =
        is_watched(attempt) && !is_replica ? check_code(self, fault, diag) : STEP_DONE;
    if (step_is_done(result))
        result = check_datasets(self, fault, diag);
    if (!step_is_done(result) || is_replica)
        return result;
    if (self->store && !is_watched(attempt))
        begin_watch(self, NULL, "");
    if (self->store)
        name_copies(self);
    if (self->report.n_code || self->report.n_datasets)
        self->job_log->inputs = &self->report;
    return result;
}

int64_t inputs_due_us(const struct inputs *self)
{
    bool has_work = self->report.n_code || self->is_due_to_store ||
                    (self->report.code_copies && !self->job_log->inputs);

    return has_work ? self->due_us : INT64_MAX;
}

bool inputs_tick(struct inputs *self, bool has_trained)
{
    bool settles = has_trained && self->report.n_datasets && !self->has_settled;
    int64_t now_us = boottime_us();

    if (settles)
        settle_datasets(self);
    if (now_us < inputs_due_us(self))
        return settles;
    self->due_us =
        now_us + min_i64(SHORTEST_PAUSE_US + (now_us - self->began_us) / 8, LONGEST_PAUSE_US);
    /* A report costs a record in the journal, so a short job names its copies only at its end. */
    bool has_lasted = now_us - self->began_us >= SHORTEST_PAUSE_US;
    bool is_new = has_lasted && !self->job_log->inputs;
    if (is_new)
        self->job_log->inputs = &self->report;
    if (has_lasted && self->is_due_to_store)
        store_copies(self);
    if (!self->report.n_code)
        return settles || is_new;
    bool has_imports = read_imports(self), has_edits = code_watch_refresh(&self->watch);
    if (has_edits)
        note_edits(self);
    return settles || has_imports || has_edits;
}

void inputs_describe_copies(const struct inputs *self, Wafer__RunStatus *status)
{
    if (!self->version || !has_lasting_store(self))
        return;
    SET(status, code_version, self->version);
    SET(status, code_bytes, self->added_bytes);
}

void inputs_release(struct inputs *self, bool has_succeeded)
{
    if (self->report.code_copies && self->report.n_code)
        read_imports(self);
    if (has_lasting_store(self) || !has_succeeded) /* the version may have gone meanwhile */
        store_copies(self);
    if (has_succeeded && self->edits_dir)
        files_remove_tree(AT_FDCWD, self->edits_dir);
    code_watch_done(&self->watch);
}
