/* wafer-image — does the work on container images that needs a registry or Apptainer.
 *
 *   resolve IMAGE   print a ResolvedImage, for the client
 *   pin IMAGE       pin the image for the job, for srun
 *   start           start the container that standard input describes
 *   check           say whether this host can start containers, for `wafer doctor --probe`
 *
 * All but the first run inside a job. Errors go to standard output. */
#include <fnmatch.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "image/helper.h"
#include "io/files.h"
#include "io/process.h"
#include "spool/spool.h"

static bool serves_supervisor; /* the failure becomes the detail of the attempt */
const char *missing_path, *changed_image;
bool login_refused;

/* NOLINTBEGIN: the name is LeakSanitizer's */
int __lsan_is_turned_off(void);
int __lsan_is_turned_off(void)
{
    return 1; /* see helper.h */
}
/* NOLINTEND */

void fail(int status, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    char *text = text_vformat(format, arguments);
    va_end(arguments);
    bool is_reported = serves_supervisor &&
                       !CONTAINER_CALL(NULL, .failure = text, .missing_path = (char *)missing_path,
                                       .changed_image = (char *)changed_image,
                                       .has_login_refused = login_refused, .login_refused = true)
                            ->error;
    if (!is_reported || strlen(text) >= DIAG_TEXT_MAX) /* the detail is cut there */
        puts(text);
    exit(status);
}

struct strings apptainer_environment(const Wafer__ImageHost *host, const char *temporary)
{
    struct strings variables = { NULL, 0 };
    int length = (int)(basename(host->apptainer) - host->apptainer);

    strings_add(&variables, text_format("PATH=%.*s:/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin",
                                        length, host->apptainer));
    strings_add(&variables, text_format("HOME=%s", host->attempt_dir));
    strings_add(&variables, text_format("APPTAINER_CONFIGDIR=%s/apptainer", temporary));
    strings_add(&variables, text_format("APPTAINER_TMPDIR=%s", temporary));
    for (char **each = environ; *each; each++)
        if (fnmatch(CONTAINER_NETWORK_VARIABLES, *each, FNM_EXTMATCH) == 0)
            strings_add(&variables, *each);
    return variables;
}

const char *apptainer_error(char *output)
{
    char *fatal = strstr(output, "FATAL:");
    char *text = fatal ? fatal + strlen("FATAL:") : output;

    for (char *at; (at = strchr(text, '\n'));)
        *at = at[1] ? ' ' : '\0';
    for (char *at; (at = strchr(text, '?'));) /* the query of a storage URL is a credential */
        memmove(at, at + strcspn(at, " \""), strlen(at + strcspn(at, " \"")) + 1);
    return text + strspn(text, " ");
}

static const Wafer__ImageHost *ask_host(void)
{
    const Wafer__StepReply *reply = CONTAINER_CALL(NULL, .find = NULL);

    if (!reply->host)
        fail(EX_UNAVAILABLE, "%s", reply->error ?: "the job's supervisor does not answer");
    return reply->host;
}

static void check_host(const Wafer__ImageHost *host)
{
    if (!host->apptainer || access(host->apptainer, X_OK) < 0)
        fail(EX_UNAVAILABLE, "images need Apptainer, which this host lacks; install it, or set "
                             "WAFER_RUN_APPTAINER to its path");
    pid_t child = fork();
    if (child == 0)
        _exit(unshare(CLONE_NEWUSER) < 0);
    if (child > 0 && process_wait(child) != 0)
        fail(EX_UNAVAILABLE,
             "images need user namespaces, which this host forbids; " NAMESPACES_REMEDY);
}

static char *resolve(char *text, const Wafer__ImageHost *host)
{
    struct image image;
    struct diag diag;

    if (image_parse(text, &image, &diag) < 0)
        fail(EX_DATAERR, "%s", diag.text);
    if (image.digest)
        return text;
    if (host && host->is_approved)
        fail(EX_NOPERM, "an approved job must name its image by digest, as %s@sha256:DIGEST", text);
    return text_format("%s@%s", text,
                       image.is_file ? cache_file_digest(text, host ? cache_directory(host) : NULL)
                                     : registry_read(&image, host, false).digest);
}

static char *pin(char *text, const Wafer__ImageHost *host)
{
    char *pinned = resolve(text, host);
    const char *error = CONTAINER_CALL(NULL, .pin = pinned)->error;

    if (error)
        fail(EX_UNAVAILABLE, "%s", error);
    return pinned;
}

static void start(void)
{
    Wafer__ContainerSpec *spec = spool_read_last(STDIN_FILENO, &wafer__container_spec__descriptor);

    if (!spec || !spec->name || !spec->image)
        fail(EX_USAGE, "wafer-image got no request");
    serves_supervisor = strcmp(spec->name, CONTAINER_OF_JOB) == 0;
    const Wafer__ImageHost *host = ask_host();
    check_host(host);
    if (!strstr(spec->image, "@sha256:"))
        spec->image = pin(spec->image, host);
    start_container(host, spec);
}

int main(int argc, char **argv)
{
    Wafer__ResolvedImage resolved = WAFER__RESOLVED_IMAGE__INIT;
    struct buffer output = BUFFER_EMPTY;

    if (argc == 3 && strcmp(argv[1], "resolve") == 0) {
        resolved.image = resolve(argv[2], NULL);
        message_pack(&resolved.base, &output);
    } else if (argc == 3 && strcmp(argv[1], "pin") == 0) {
        pin(argv[2], ask_host());
    } else if (argc == 2 && strcmp(argv[1], "start") == 0) {
        start();
    } else if (argc == 2 && strcmp(argv[1], "check") == 0) {
        const Wafer__ImageHost *host = ask_host();
        if (!host->apptainer)
            fail(EX_OK, "the host has no Apptainer in the default PATH, so only a job with it in "
                        "its own PATH can run images");
        check_host(host);
        buffer_format(&output, "%s unpacks images in %s\n", host->apptainer, cache_directory(host));
    } else {
        fail(EX_USAGE, "Waferd starts this program; see wafer-run(8)");
    }
    return files_write_all(STDOUT_FILENO, buffer_data(&output), output.length) < 0;
}
