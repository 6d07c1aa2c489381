#include "exec/process/code.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "base/utf8.h"
#include "io/code_file.h"
#include "io/files.h"
#include "io/git.h"
#include "io/python.h"

enum { GIT_TIMEOUT_MS = 2000, OBSERVED_BYTES = 16 << 10 };

static Wafer__AttemptCode *identify(const Wafer__Program *program)
{
    static const char *const head[] = { "rev-parse", "--verify", "HEAD", NULL };
    char *commit = git_may_track(".") ? git_output(".", head, GIT_TIMEOUT_MS) : NULL;
    owned(free) char *changes = commit ? code_changes(".") : NULL;
    uint64_t hash = code_fingerprint(".", changes, program->command, program->n_command);

    if (!commit && !hash)
        return NULL;
    Wafer__AttemptCode *code = NEW(Wafer__AttemptCode);
    wafer__attempt_code__init(code);
    if (commit)
        commit[strspn(commit, "0123456789abcdef")] = '\0';
    code->commit = commit;
    code->has_dirty = changes != NULL;
    code->dirty = changes && *changes;
    code->digest = text_format("%016" PRIx64, hash);
    return code;
}

void code_record(const struct attempt *attempt, struct job_log *job_log)
{
    const Wafer__StartJob *start = attempt->launch->start;
    /* As submitted: a fallback's own command is not a change of code. */
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);

    job_log->code = identify(spec->program);
    wafer__job_spec__free_unpacked(spec, NULL);
}

static void report_finding(struct job_log *job_log, char kind, const char *path)
{
    if (kind == 'D') {
        job_log_note(
            job_log,
            "warning: the job read the original %s, which differs from the snapshot's copy", path);
        job_log_warn(job_log, "the job read a file that was edited after the submission, which its "
                              "log names; for the snapshot's copy, use a relative path");
        return;
    }
    if (kind == 'S') {
        job_log_warn(job_log,
                     "MLflow's local store records paths in this job's temporary copy of the code, "
                     "so its models will not load after a fetch; set MLFLOW_TRACKING_URI to a "
                     "tracking server, or submit without --snapshot");
        return;
    }
    owned(free) char *word = shell_word(path);
    if (kind == 'M')
        job_log_note(job_log, "warning: the job misses files of %s; add --link %s", path, word);
    else
        job_log_note(job_log,
                     "warning: the job misses %s, which is outside the snapshot; give the program "
                     "that absolute path",
                     path);
    job_log_warn(job_log, "the job looked for a path that a run without --snapshot would find; its "
                          "log has the path and the remedy");
}

void code_report_reads(const struct attempt *attempt, struct job_log *job_log)
{
    if (!attempt->spec->program->snapshot)
        return;
    owned(free) char *path =
        text_format("%s/" IMPORT_HOOK_DIRECTORY "/observed", attempt->scratch_dir);
    owned(fd_close) int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    char text[OBSERVED_BYTES] = "\n"; /* so that a newline precedes each line */

    if (fd < 0 || read(fd, text + 1, sizeof(text) - 2) <= 0)
        return;
    for (char *line = text + job_log->observed_bytes, *end; (end = strchr(line + 1, '\n'));
         line = end) {
        size_t length = (size_t)(end - line);
        job_log->observed_bytes += length;
        if (length < 3 || memmem(text, (size_t)(end - text), line, length + 1))
            continue; /* another process has reported it */
        owned(free) char *name = utf8_escape(line + 2, length - 2);
        report_finding(job_log, line[1], name);
    }
}

int code_verify(const struct attempt *attempt, struct diag *diag)
{
    const Wafer__CodeSpec *code = attempt->spec->code;
    char digest[DIGEST_HEX_SIZE];

    for (size_t i = 0; code && i < code->n_files; i++) {
        const Wafer__CodeFile *file = code->files[i];
        int r = code_file_digest(AT_FDCWD, file->path, digest);
        if (r < 0)
            return diag_fail(diag, -ESTALE, "cannot read %s of code.files: %s", file->path,
                             strerror(-r));
        if (!file->digest || strcmp(digest, file->digest) != 0)
            return diag_fail(diag, -ESTALE,
                             "%s differs from the code that was submitted for approval; submit the "
                             "job again, or restore the file and resume it",
                             file->path);
    }
    return 0;
}
