/* The step that pulls program.image and starts its container. */
#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "exec/environment/full_disk.h"
#include "exec/prepare/steps.h"
#include "exec/process/command.h"
#include "model/image/image.h"

static void list_kept_variables(const struct attempt *attempt, const struct strings *exported,
                                struct strings *names)
{
    const Wafer__Program *program = attempt->spec->program;

    image_list_variables(program, exported, names);
    for (size_t i = 0; i < names->count; i++)
        *strchr(names->items[i], '=') = '\0';
    for (size_t i = 0; i < program->n_env; i++)
        if (!image_list_has(program->inherited, program->n_inherited, program->env[i]->key))
            strings_add_all(names, program->env[i]->key, NULL);
    for (size_t i = 0; i < program->n_secrets; i++)
        strings_add_all(names, program->secrets[i], NULL);
    for (size_t i = 0; attempt->launch->n_systems && i < attempt->launch->systems[0]->n_env; i++)
        strings_add_all(names, attempt->launch->systems[0]->env[i]->key, NULL);
}

static int start_helper(struct image_step *step, const struct start_facts *facts, struct diag *diag)
{
    const struct attempt *attempt = step->attempt;
    const Wafer__StartJob *start = attempt->launch->start;
    const Wafer__Program *program = attempt->spec->program;
    owned(strings_done) struct strings kept = { NULL, 0 }, exported = { NULL, 0 },
                                       all = { NULL, 0 };
    Wafer__ContainerSpec spec = WAFER__CONTAINER_SPEC__INIT;

    exports_read(attempt, &exported, NULL);
    list_kept_variables(attempt, &exported, &kept);
    spec.name = (char *)CONTAINER_OF_JOB;
    spec.image =
        (char *)image_find_pin(start->images, start->n_images, program->image) ?: program->image;
    spec.mounts = program->mounts;
    spec.n_mounts = program->n_mounts;
    spec.kept = kept.items;
    spec.n_kept = kept.count;
    owned(fd_close) int input = container_helper_input(&spec);
    owned(command_done) struct command command = { .path = container_helper_path(),
                                                   .input = input,
                                                   .wrapper_count = 1 };
    strings_add_all(&command.arguments, command.path, "start", NULL);
    environment_make(attempt, facts, &exported, (struct process_role){ program->launch, 0 },
                     &(struct strings){ NULL, 0 }, &all);
    container_helper_environment(all.items, &command.variables);
    return ranks_start_one(&step->puller, attempt, &command, diag);
}

/* Whether wafer-image has failed for a reason other than the image, the mounts or the host's
 * set-up. It reports each of those. An image that exceeds the cache leaves a disk that is not full.
 */
static bool is_own_failure(const struct image_step *step, int status)
{
    int code = WEXITSTATUS(status);
    uint64_t device;

    if (WIFSIGNALED(status) || !step->containers->failure || code == EX_OSERR)
        return true;
    owned(free) char *full = code == EX_CANTCREAT || code == EX_UNAVAILABLE
                                 ? full_disk_find(step->attempt, 0, false, &device)
                                 : NULL;
    return full;
}

struct step_result prepare_image(struct image_step *step, const struct start_facts *facts,
                                 struct diag *diag)
{
    struct ranks *puller = &step->puller;

    if (!image_of_job(step->attempt->spec, false))
        return STEP_DONE;
    if (!puller->count) {
        int r = start_helper(step, facts, diag);
        return r < 0 ? STEP_FAILED(ranks_start_cause(r)) : STEP_WAITING;
    }
    ranks_read_output(puller, step->job_log);
    ranks_reap(puller);
    if (puller->alive)
        return STEP_WAITING;
    int status = puller->items->status;
    ranks_close_output(puller, step->job_log);
    free(puller->items);
    *puller = (struct ranks){ .items = NULL };
    if (status == 0)
        return STEP_DONE;
    const Wafer__StepCall *call = step->containers->failure;
    diag_fail(diag, -EIO, "%s", call ? call->failure : "wafer-image failed; see the job's log");
    if (call && call->missing_path)
        step->fault->missing = prepare_find_path(step->attempt, call->missing_path);
    step->fault->changed_image = call ? call->changed_image : NULL;
    step->login_refused = call && call->login_refused;
    step->registry_is_down = WEXITSTATUS(status) == EX_TEMPFAIL;
    bool may_pass = step->registry_is_down || is_own_failure(step, status);
    return STEP_FAILED(may_pass ? WAFER__CAUSE__LAUNCH_REFUSED : WAFER__CAUSE__CONFIG);
}
