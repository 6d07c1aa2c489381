#include "step/enter.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <fts.h>
#include <glob.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/minmax.h"
#include "base/ssh_command.h"
#include "gpu/devices.h"
#include "io/files.h"
#include "io/process.h"
#include "io/python.h"
#include "model/file_index.h"
#include "model/image/image.h"
#include "model/message.h"
#include "spool/gate.h"
#include "spool/mpi.h"
#include "step/allocation.h"
#include "step/environments.h"
#include "step/variables.h"

#define HOST_SOFTWARE                                                                              \
    "@(PATH|LD_LIBRARY_PATH|LD_PRELOAD|PYTHON@(HOME|USERBASE|NOUSERSITE)|VIRTUAL_ENV|CONDA_*|"     \
    "CUDA_HOME|BASH_"                                                                              \
    "ENV)"
#define JOB_VARIABLES                                                                              \
    "@(WAFER_*|SLURM*|PET_*|MASTER_*|?(LOCAL_|NODE_|GROUP_)RANK|?(LOCAL_)WORLD_SIZE|"              \
    "CUDA_DEVICE_ORDER|MLFLOW_RUN_ID|MLFLOW_TRACKING_URI|@(LLAMA|VLLM)_API_KEY|HOME|USER|TMPDIR)"
#define IMAGE_USER_BASE "WAFER_IMAGE_USER_BASE"
enum { FIRST_WAIT_S = 10, LONGEST_WAIT_S = 300, PATIENCE_S = 3600, COMPARED_BYTES = 256 << 20 };

static bool reports_refusal;
static const Wafer__Container *joined;

static void on_process_exit(int status, void *unused)
{
    if (status && reports_refusal)
        CONTAINER_CALL(
            NULL, .warning = (char *)"srun could not start a step; the job's log has the reason");
}

void enter_report_refusal(bool reports)
{
    reports_refusal = reports;
    if (reports)
        on_exit(on_process_exit, NULL);
}

bool enter_drops(const Wafer__ContainerSpec *spec, const char *name)
{
    return fnmatch(HOST_SOFTWARE, name, FNM_EXTMATCH) == 0 &&
           !image_list_has(spec->kept, spec->n_kept, name);
}

static void append_directory(const char *name, const char *directory)
{
    const char *list = variable_text(name);

    if (!strstr(list, directory))
        variables_set(name, "%s%s%s", list, *list ? ":" : "", directory);
}

static void merge_variables(const Wafer__Container *container, const Wafer__ContainerSpec *spec)
{
    struct strings merged = { NULL, 0 };

    for (size_t i = 0; i < container->n_env; i++) {
        char *entry = container->env[i], *name = text_copy_length(entry, strcspn(entry, "="));
        bool is_kept = image_list_has(spec->kept, spec->n_kept, name) ||
                       fnmatch(JOB_VARIABLES, name, FNM_EXTMATCH) == 0;
        if (strchr(entry, '=') && !devices_is_known(name) &&
            !((is_kept || devices_is_variable(name)) && getenv(name)))
            strings_add(&merged, entry);
    }
    for (size_t i = 0; i < merged.count; i++)
        putenv(merged.items[i]);
    append_directory("PATH", CONTAINER_TOOLS "/bin");
    append_directory("LD_LIBRARY_PATH", CONTAINER_DRIVERS);
    if (access(variable_text("SHELL"), X_OK) < 0)
        setenv("SHELL", "/bin/sh", true);
}

/* The project is the Git repository around the submitted directory, or else that directory. A
 * repository of the whole home directory is no project. */
static char *project_root(const Wafer__ImageHost *host)
{
    char *root = text_copy(host->project_dir ?: "/nonexistent");

    for (char *above = text_copy(root), *slash;
         !path_is_within(host->home, above) && (slash = strrchr(above, '/')); *slash = '\0')
        if (access(text_format("%s/.git", above), F_OK) == 0)
            return above;
    return root;
}

/* The entries of PYTHONPATH that are the project's source, and not packages for the host. */
static char *project_source(const Wafer__ImageHost *host, const char *list)
{
    struct buffer kept = BUFFER_EMPTY;
    const char *root = project_root(host);

    for (char *rest = text_copy(list), *entry; *list && (entry = strsep(&rest, ":"));) {
        const char *real = realpath(entry, NULL) ?: entry;
        bool is_own = *entry != '/' ||
                      (path_is_within(real, root) && !is_in_python_environment(root, real)) ||
                      (host->snapshot_dir && path_is_within(real, host->snapshot_dir));
        if (is_own && fnmatch("*@(site-packages|dist-packages|" IMPORT_HOOK_DIRECTORY ")*", real,
                              FNM_EXTMATCH) != 0)
            buffer_format(&kept, "%s%s", kept.length ? ":" : "", *entry ? entry : ".");
    }
    return buffer_text(&kept);
}

static bool have_same_contents(const char *one, const char *other)
{
    owned(buffer_done) struct buffer first = BUFFER_EMPTY, second = BUFFER_EMPTY;

    return files_read_path(AT_FDCWD, one, COMPARED_BYTES, &first) == 0 &&
           files_read_path(AT_FDCWD, other, COMPARED_BYTES, &second) == 0 &&
           first.length == second.length &&
           (!first.length || memcmp(buffer_data(&first), buffer_data(&second), first.length) == 0);
}

/* Whether the installed package has a module that the source lacks, such as a compiled one. */
static bool is_built(const FTSENT *installed, const char *source)
{
    return fnmatch("*.@(so|py)", installed->fts_name, FNM_EXTMATCH) == 0 &&
           access(source, F_OK) < 0;
}

/* An install leaves out some of a package's other files, such as its C sources. */
static bool is_edited(const FTSENT *source, const char *installed)
{
    bool counts = fnmatch("*.py", source->fts_name, 0) == 0 ||
                  (fnmatch("*.@(pyc|so)", source->fts_name, FNM_EXTMATCH) != 0 &&
                   access(installed, F_OK) == 0);

    return counts && !have_same_contents(source->fts_path, installed);
}

/* Whether `test` holds for a file of `root`, and the same path in `other`. */
static bool has_file(char *root, const char *other, bool (*test)(const FTSENT *, const char *))
{
    FTS *walk =
        fts_open((char *[]){ root, NULL }, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    bool found = false;

    for (const FTSENT *file; walk && !found && (file = fts_read(walk));) {
        owned(free) char *twin = text_format("%s%s", other, file->fts_path + strlen(root));
        found = (file->fts_info == FTS_F || file->fts_info == FTS_SL) && test(file, twin);
    }
    if (walk)
        fts_close(walk);
    return found;
}

struct comparison {
    const char *built; /* the name of a package that would hide a built one of the image, or NULL */
    const char *edited; /* that of a package or module whose copy in the image differs, or NULL */
};

/* The image's packages are on its PYTHONPATH, or beside a directory of its PATH. */
static struct comparison compare_with_image(const char *directory)
{
    glob_t places = { .gl_pathc = 0 }, sources = { .gl_pathc = 0 };
    struct comparison result = { NULL, NULL };

    if (glob(text_format("%s/*/__init__.py", directory), 0, NULL, &sources) != 0)
        return result;
    for (size_t i = 0; i < sources.gl_pathc; i++)
        *strrchr(sources.gl_pathv[i], '/') = '\0';
    glob(text_format("%s/*.py", directory), GLOB_APPEND, NULL, &sources);
    glob("/usr/{,local/}lib*/python3*/*-packages", GLOB_BRACE, NULL, &places);
    for (char *rest = text_copy(variable_text("PATH")), *bin; (bin = strsep(&rest, ":"));)
        glob(text_format("%s/../lib*/python3*/*-packages", bin), GLOB_APPEND, NULL, &places);
    for (char *rest = text_copy(variable_text("PYTHONPATH")), *each; (each = strsep(&rest, ":"));)
        glob(each, GLOB_APPEND, NULL, &places);
    for (size_t i = 0; i < sources.gl_pathc; i++)
        for (size_t j = 0; j < places.gl_pathc; j++) {
            char *source = sources.gl_pathv[i];
            owned(free) char *copy = text_format("%s/%s", places.gl_pathv[j], basename(source));
            if (access(copy, F_OK) < 0)
                continue;
            if (!result.built && has_file(copy, source, is_built))
                result.built = text_copy(basename(source));
            if (!result.edited && has_file(source, copy, is_edited))
                result.edited = text_copy(basename(source));
        }
    globfree(&places);
    globfree(&sources);
    return result;
}

/* `list` without the entries from which the image was built, and which lack its built modules. An
 * entry with an edit stays, as in a plain run. Call this in the container. */
static char *without_unbuilt(const Wafer__ImageHost *host, const char *list)
{
    struct buffer kept = BUFFER_EMPTY;

    for (char *rest = text_copy(list), *entry; *list && (entry = strsep(&rest, ":"));) {
        bool has_copy = host->original_dir && host->snapshot_dir && *entry == '/' &&
                        path_is_within(entry, host->original_dir);
        struct comparison found = compare_with_image(
            has_copy ? text_format("%s%s", host->snapshot_dir, entry + strlen(host->original_dir))
                     : entry);
        if (found.built && found.edited)
            CONTAINER_CALL(NULL, .warning = text_format(
                                     "the image's package %s has modules that the one in %s lacks, "
                                     "and the job imports the latter, because %s differs from the "
                                     "image's copy; if an import fails, rebuild the image",
                                     found.built, entry, found.edited));
        else if (found.built)
            CONTAINER_CALL(NULL,
                           .warning = text_format(
                               "the image's package %s has modules that the project's lacks, "
                               "so PYTHONPATH omits %s; 'wafer run --env PYTHONPATH' keeps it",
                               found.built, entry));
        if (!found.built || found.edited)
            buffer_format(&kept, "%s%s", kept.length ? ":" : "", entry);
    }
    return buffer_text(&kept);
}

/* ~/.local has packages for the host, so pip's --user gets a directory of the attempt. */
static void set_python_variables(const Wafer__ImageHost *host, const char *source, const char *own)
{
    const char *merged = variable_text("PYTHONPATH");

    if (host->is_approved)
        setenv("PYTHONNOUSERSITE", "1", false);
    else if (!getenv("PYTHONNOUSERSITE"))
        setenv("PYTHONUSERBASE", text_format("%s/python-user", host->attempt_dir), false);
    if (*source && strcmp(merged, own) != 0)
        variables_set("PYTHONPATH", "%s%s%s", source, *merged ? ":" : "", merged);
}

/* Python imports usercustomize after all other directories are in its path, and only if it enables
 * user packages. The image's packages thus hide no module. */
static const char user_customization[] =
    "import os, site, sys\n"
    "here = os.path.dirname(__file__)\n"
    "base = os.environ.get('" IMAGE_USER_BASE "')\n"
    "if base:\n"
    "    site.addsitedir(os.path.join(base, os.path.relpath(here, site.USER_BASE)))\n"
    "for path in [os.path.join(each, 'usercustomize.py') for each in sys.path if each != here]:\n"
    "    if os.path.exists(path):\n"
    "        exec(open(path).read(), {'__file__': path, '__name__': __name__})\n"
    "        break\n";

void enter_write_module(const char *path, const char *text)
{
    int r = files_make_parents(AT_FDCWD, path);

    if (r == 0)
        r = files_replace(AT_FDCWD, path, text, strlen(text), NULL);
    if (error_is_shortage(-r))
        errx(EXIT_FAILURE, "cannot write %s: %s", path, strerror(-r));
}

/* Add what `pip install --user` has put into the image, unless the host's home covers it. */
static void add_user_packages(const Wafer__ImageHost *host, const Wafer__Container *container)
{
    const char *own = variable_text("PYTHONUSERBASE"), *base = "/nonexistent";
    glob_t found = { .gl_pathc = 0 };

    unsetenv(IMAGE_USER_BASE);
    for (size_t i = 0; i < container->n_env; i++)
        if (strncmp(container->env[i], "HOME=", strlen("HOME=")) == 0)
            base = text_format("%s/.local", container->env[i] + strlen("HOME="));
    if (!path_is_within(own, host->attempt_dir) || path_is_within(base, host->home))
        return;
    glob(text_format("%s/lib/python3*/site-packages", base), 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        char *path = text_format("%s%s/usercustomize.py", own, found.gl_pathv[i] + strlen(base));
        enter_write_module(path, user_customization);
        setenv(IMAGE_USER_BASE, base, true);
    }
    globfree(&found);
}

/* `submitted` is the job's own PYTHONPATH. A script may have set another. */
static void join(const Wafer__Container *container, const Wafer__ContainerSpec *spec,
                 const int *fds, const char *directory, const char *submitted)
{
    const Wafer__ImageHost *host = CONTAINER_CALL(NULL, .find = NULL)->host;
    const char *own = text_copy(variable_text("PYTHONPATH")), *hook = variables_import_hook();
    bool is_kept = image_list_has(spec->kept, spec->n_kept, "PYTHONPATH");
    struct stat outside = { .st_ino = 0 };

    stat(".", &outside);
    if (!host)
        errx(EXIT_FAILURE, "cannot reach the job's supervisor");
    const char *source = host->is_approved || is_kept ? "" : project_source(host, own);
    if (!is_kept && strcmp(own, submitted) == 0)
        unsetenv("PYTHONPATH");
    if (setns(fds[CONTAINER_USERS], CLONE_NEWUSER) < 0 ||
        setns(fds[CONTAINER_MOUNTS], CLONE_NEWNS) < 0 || fchdir(fds[CONTAINER_ROOT]) < 0 ||
        chroot(".") < 0)
        err(EXIT_FAILURE, "cannot join the container");
    if (chdir(directory) < 0) {
        gate_leave(); /* a mount of the user may hide it */
        err(EXIT_FAILURE, "cannot enter %s in the container", directory);
    }
    merge_variables(container, spec);
    environments_cover(host, container->spec, &outside);
    if (*variable_text("PYTHONPATH") && strcmp(variable_text("PYTHONPATH"), own) != 0)
        unsetenv(OWNS_PYTHON_PATH); /* the image has set it too */
    if (strcmp(variable_text("PYTHONPATH"), own) != 0)
        source = without_unbuilt(host, source);
    set_python_variables(host, source, own);
    add_user_packages(host, container);
    if (*source) /* it leads the project's original paths into a snapshot */
        variables_add_import_hook(hook);
    joined = container;
    setenv("PWD", directory, true);
}

static Wafer__StepReply *checked(Wafer__StepReply *reply)
{
    if (reply->error)
        errx(EXIT_FAILURE, "error: %s", reply->error);
    return reply;
}

const Wafer__Container *enter_job(void)
{
    int fds[CONTAINER_FDS];
    const Wafer__Container *container =
        checked(CONTAINER_CALL(fds, .find = (char *)CONTAINER_OF_JOB))->container;
    owned(free) char *directory = getcwd(NULL, 0), *hook = variables_import_hook();

    if (!container || !directory)
        errx(EXIT_FAILURE, "the job's container or working directory is gone");
    for (size_t i = 0; environ[i];) {
        owned(free) char *name = text_copy_length(environ[i], strcspn(environ[i], "="));
        if (!enter_drops(container->spec, name) || unsetenv(name) < 0)
            i++;
    }
    join(container, container->spec, fds, directory, text_copy(variable_text("PYTHONPATH")));
    variables_add_import_hook(hook);
    return container;
}

/* Whether the top package of a Python module, or its file, is in `directory`. */
static bool has_module(const char *directory, const char *module)
{
    owned(free) char *package =
        text_format("%s/%.*s", directory, (int)strcspn(module, "."), module);
    owned(free) char *file = text_format("%s.py", package);

    return access(package, F_OK) == 0 || access(file, F_OK) == 0;
}

void enter_warn(char *const *command, size_t word_count, bool uses_entrypoint)
{
    const char *rank = getenv("RANK") ?: variable_text("WAFER_HOST_RANK");
    char *warning = mpi_warning(command, word_count, variable_text("PATH"),
                                variable_number(getenv("RANK") ? "WORLD_SIZE" : "WAFER_HOSTS"));

    if (strcmp(rank, "0") != 0)
        return;
    if (warning)
        CONTAINER_CALL(NULL, .warning = warning);
    if (uses_entrypoint && *enter_unused_settings(true) && strcmp(joined->workdir, "/") != 0) {
        owned(free) char *directory = shell_word(joined->workdir),
                         *script = text_format("cd %s && COMMAND", directory),
                         *word = shell_word(script);
        CONTAINER_CALL(
            NULL,
            .warning = text_format(
                "the image's command runs in the job's directory, so its relative paths do not "
                "lead into its WORKDIR %.100s; to run it there, write sh -c %.200s",
                joined->workdir, word));
    }
    for (size_t i = 1; i < word_count && joined && *joined->workdir; i++)
        if (fnmatch("[!/]*.@(py|sh)", command[i], FNM_EXTMATCH) == 0 &&
            access(command[i], F_OK) < 0 &&
            access(text_format("%s/%s", joined->workdir, command[i]), F_OK) == 0)
            warnx("warning: %s is not in the job's directory; for the image's file, write %s/%s%s",
                  command[i], joined->workdir, command[i], enter_unused_settings(uses_entrypoint));
    bool runs_own_module = !uses_entrypoint && word_count > 2 && strcmp(command[1], "-m") == 0;
    if (runs_own_module && joined && has_module(joined->workdir, command[2]) &&
        !has_module(".", command[2]))
        warnx("warning: %s is in the image's WORKDIR; if Python does not find it, use wafer run "
              "--env PYTHONPATH=%s",
              command[2], *joined->workdir ? joined->workdir : "/");
}

const char *enter_unused_settings(bool uses_entrypoint)
{
    int error = errno;
    struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; joined && !uses_entrypoint && i < joined->n_entrypoint; i++)
        buffer_format(&text, "%s %s", i ? "" : "; the image's unused ENTRYPOINT is",
                      joined->entrypoint[i]);
    if (joined && *joined->workdir && strcmp(joined->workdir, variable_text("PWD")) != 0)
        buffer_format(&text, "; the image's unused WORKDIR is %s", joined->workdir);
    const char *result = buffer_text(&text);
    errno = error;
    return result;
}

/* A step keeps the job's nodes, and waits there for the end of a registry's outage. */
static void run_helper(const char *verb, char *image, int input)
{
    struct strings variables = { NULL, 0 };

    container_helper_environment(environ, &variables);
    const struct process_options process = { .arguments = (char *[]){ container_helper_path(),
                                                                      (char *)verb, image, NULL },
                                             .environment = variables.items,
                                             .input = input,
                                             .output = STDERR_FILENO };
    for (int64_t waited_s = 0, wait_s = FIRST_WAIT_S;;
         wait_s = min_i64(2 * wait_s, LONGEST_WAIT_S)) {
        pid_t pid = process_start(&process);
        int status = pid < 0 ? pid : process_wait(pid);
        if (status == 0)
            return;
        if (status != W_EXITCODE(EX_TEMPFAIL, 0) || waited_s >= PATIENCE_S)
            errx(EXIT_FAILURE, "error: cannot use the step's image");
        warnx("trying the registry again in %" PRId64 " s", wait_s);
        sleep((unsigned)wait_s);
        waited_s += wait_s;
    }
}

static int lock(const char *key)
{
    int fd = allocation_open_file(text_format("lock-%" PRIx64, hash64(key, strlen(key))),
                                  O_RDWR | O_CREAT);

    flock(fd, LOCK_EX);
    return fd;
}

char *enter_pin(char *image)
{
    int held = lock(image);

    if (!checked(CONTAINER_CALL(NULL, .pin = image))->pinned)
        run_helper("pin", image, PROCESS_DEV_NULL);
    close(held);
    return checked(CONTAINER_CALL(NULL, .pin = image))->pinned;
}

/* Enroot has a hook that does this, and scripts for NVIDIA's images rely on it. */
static void set_pytorch_variables(void)
{
    static const char *const sources[][2] = {
        { "RANK", "SLURM_PROCID" },
        { "LOCAL_RANK", "SLURM_LOCALID" },
        { "WORLD_SIZE", "SLURM_STEP_NUM_TASKS" },
        { "MASTER_ADDR", "WAFER_STEP_ADDR" },
        { "MASTER_PORT", "WAFER_STEP_PORT" },
    };

    for (size_t i = 0; getenv("PYTORCH_VERSION") && i < ELEMENTS(sources); i++)
        setenv(sources[i][0], variable_text(sources[i][1]), false);
}

/* A named container keeps its image and its changed files. A step that only names it joins it as it
 * is. A step with other mounts gets new namespaces. */
void enter_step(Wafer__ContainerSpec *spec, const char *submitted_path)
{
    sigset_t none;
    int fds[CONTAINER_FDS];

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL); /* a stop must end the wait for an image */
    enter_report_refusal(true);
    int held = lock(spec->name);
    const Wafer__Container *container = checked(CONTAINER_CALL(fds, .find = spec->name))->container;
    Wafer__ContainerSpec wanted = *spec;
    wanted.workdir = NULL;
    wanted.n_kept = 0;
    wanted.image = container ? container->spec->image : spec->image;
    if (!wanted.image)
        errx(EXIT_FAILURE, "error: this host has no container of that name; add --container-image");
    bool has_settings = spec->n_mounts || spec->has_is_writable || spec->has_hides_home;
    if (!container || (has_settings && !message_is_equal(&wanted.base, &container->spec->base))) {
        run_helper("start", NULL, container_helper_input(&wanted));
        container = checked(CONTAINER_CALL(fds, .find = spec->name))->container;
    }
    close(held);
    if (!container)
        errx(EXIT_FAILURE, "error: the step's container is gone");
    join(container, spec, fds, spec->workdir ?: (*container->workdir ? container->workdir : "/"),
         submitted_path);
    set_pytorch_variables();
    enter_report_refusal(false);
}
