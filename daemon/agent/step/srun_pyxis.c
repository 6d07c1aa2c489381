/* The --container-* options that Pyxis adds to srun, and their variables. */
#include <err.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/keyword.h"
#include "model/image/image.h"
#include "model/message.h"
#include "spool/spool.h"
#include "step/allocation.h"
#include "step/enter.h"
#include "step/srun.h"
#include "step/variables.h"

#define FALSE_WORDS "0 n no false off"
enum { FIRST_PORT = 10000, PORTS = 10000 }; /* below those of Waferd's ranks and of the kernel */

static void add_list(Wafer__ContainerSpec *spec, enum srun_id id, const char *list)
{
    owned(free) char *directory = getcwd(NULL, 0);
    struct image_mount mount;
    struct diag diag;

    for (char *rest = text_copy(list), *item; (item = strsep(&rest, ","));) {
        if (!*item)
            continue;
        if (id == SRUN_CONTAINER_ENV)
            MESSAGE_APPEND(spec, kept, item);
        else if (image_mount_parse(item, directory, &mount, &diag) == 0)
            MESSAGE_APPEND(spec, mounts, image_mount_format(&mount));
        else
            errx(EXIT_FAILURE, "error: %s", diag.text);
    }
}

bool srun_pyxis_apply(Wafer__ContainerSpec *spec, enum srun_id id, const char *value)
{
    switch (id) {
    case SRUN_CONTAINER_IMAGE: spec->image = text_copy(value); return *value;
    case SRUN_CONTAINER_WORKDIR: spec->workdir = text_copy(value); return *value;
    case SRUN_CONTAINER_NAME: spec->name = text_format("name-%s", value); return *value;
    case SRUN_CONTAINER_ENV:
    case SRUN_CONTAINER_MOUNTS: add_list(spec, id, value); break;
    case SRUN_CONTAINER_HOME: SET(spec, hides_home, keyword_in(value, FALSE_WORDS)); break;
    case SRUN_CONTAINER_NO_HOME: SET(spec, hides_home, true); break;
    case SRUN_CONTAINER_WRITABLE: SET(spec, is_writable, !keyword_in(value, FALSE_WORDS)); break;
    default: break;
    }
    return true;
}

/* An option takes precedence over its variable. */
static void read_variables(Wafer__ContainerSpec *spec)
{
    static const char *const refused[] = { "SLURM_CONTAINER", "PYXIS_CONTAINER_SAVE",
                                           "PYXIS_CONTAINER_REMAP_ROOT",
                                           "PYXIS_CONTAINER_ENTRYPOINT" };
    const struct {
        const char *name;
        enum srun_id id;
        bool is_given;
    } variables[] = {
        { "PYXIS_CONTAINER_IMAGE", SRUN_CONTAINER_IMAGE, spec->image },
        { "PYXIS_CONTAINER_WORKDIR", SRUN_CONTAINER_WORKDIR, spec->workdir },
        { "PYXIS_CONTAINER_NAME", SRUN_CONTAINER_NAME, spec->name },
        { "PYXIS_CONTAINER_ENV", SRUN_CONTAINER_ENV, spec->n_kept > 0 },
        { "PYXIS_CONTAINER_MOUNTS", SRUN_CONTAINER_MOUNTS, spec->n_mounts > 0 },
        { "PYXIS_CONTAINER_MOUNT_HOME", SRUN_CONTAINER_HOME, spec->has_hides_home },
        { "PYXIS_CONTAINER_WRITABLE", SRUN_CONTAINER_WRITABLE, spec->has_is_writable },
    };

    for (size_t i = 0; i < ELEMENTS(variables); i++)
        if (!variables[i].is_given && *variable_text(variables[i].name))
            srun_pyxis_apply(spec, variables[i].id, variable_text(variables[i].name));
    for (size_t i = 0; i < (spec->image || spec->name ? ELEMENTS(refused) : 1); i++)
        if (*variable_text(refused[i]) && !keyword_in(variable_text(refused[i]), FALSE_WORDS))
            errx(EXIT_FAILURE, "error: %s is not supported; see wafer-batch(7)", refused[i]);
}

Wafer__ContainerSpec *srun_pyxis_complete(Wafer__ContainerSpec *spec)
{
    owned(free) char *directory = getcwd(NULL, 0);
    bool has_options = wafer__container_spec__get_packed_size(spec) > 0;
    struct image image;
    struct diag diag;

    read_variables(spec);
    if (!spec->image && !spec->name && has_options)
        warnx("warning: the container options have no effect without --container-image");
    if (!spec->image)
        return spec->name ? spec : NULL;
    if (image_parse(spec->image, &image, &diag) < 0)
        errx(EXIT_FAILURE, "error: %s", diag.text);
    bool is_relative = image.is_file && *spec->image != '/' && directory;
    spec->image =
        enter_pin(is_relative ? text_format("%s/%s", directory, spec->image) : spec->image);
    return spec;
}

void srun_pyxis_describe(Wafer__ContainerSpec *spec, const struct step *step)
{
    const char *token = variable_text(CONTROL_VARIABLE);

    if (!spec->name) /* each host numbers the steps that it starts */
        spec->name = text_format("step-%u%s", step->id, token);
    variables_set("WAFER_STEP_ADDR", "%s", allocation_host_of(step->nodes[0]->address));
    variables_set("WAFER_STEP_PORT", "%u",
                  FIRST_PORT + (unsigned)((hash64(token, strlen(token)) + step->id) % PORTS));
}
