#include "exec/code.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/random.h"
#include "io/code_file.h"
#include "io/files.h"
#include "io/git.h"

/* Other tracked files may be data or outputs, which the job itself changes. */
#define SOURCES                                                                                    \
    "*.py", "*.sh", "*.yaml", "*.yml", "*.toml", "*.c", "*.cc", "*.cpp", "*.cu", "*.h", "*.jl",    \
        "*.R"
enum { GIT_TIMEOUT_MS = 2000, SCRIPT_BYTES = 1 << 20 };

static uint64_t fold(uint64_t hash, const char *text)
{
    while (*text)
        hash = random_mix(hash + (unsigned char)*text++);
    return hash;
}

static bool has_shebang(const char *path)
{
    owned(fd_close) int fd = open(path, O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    char head[2];

    return files_read_exactly(fd, 0, head, sizeof(head)) == 0 && memcmp(head, "#!", 2) == 0;
}

static uint64_t fold_script(uint64_t hash, const char *path, bool is_executable)
{
    static const char *const sources[] = { SOURCES };
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;
    bool is_source = false;
    struct stat status;

    for (size_t i = 0; i < ELEMENTS(sources); i++)
        is_source |= fnmatch(sources[i], path, 0) == 0;
    if (!(is_source || is_executable) || stat(path, &status) < 0 || !S_ISREG(status.st_mode) ||
        !(is_source || has_shebang(path)) ||
        files_read_path(AT_FDCWD, path, SCRIPT_BYTES, &bytes) < 0)
        return hash;
    owned(free) char *text = buffer_text(&bytes);
    return fold(hash, text);
}

static Wafer__AttemptCode *identify(const Wafer__Program *program)
{
    static const char *const head[] = { "rev-parse", "--verify", "HEAD", NULL };
    static const char *const diff[] = { "diff-index", "--patch", "--full-index", "HEAD", "--",
                                        SOURCES,      NULL };
    char *commit = git_may_track(".") ? git_output(".", head, GIT_TIMEOUT_MS) : NULL;
    owned(free) char *changes = commit ? git_output(".", diff, GIT_TIMEOUT_MS) : NULL;
    uint64_t hash = changes ? fold(0, changes) : 0;

    for (size_t i = 0; i < program->n_command; i++)
        hash = fold_script(hash, program->command[i], i == 0);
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

static bool differ(const char *a, const char *b)
{
    return a && b && strcmp(a, b) != 0;
}

void code_record(const struct attempt *attempt, struct job_log *job_log)
{
    const Wafer__StartJob *start = attempt->launch->start;
    /* As submitted: a fallback's own command is not a change of code. */
    Wafer__JobSpec *spec = wafer__job_spec__unpack(NULL, start->spec.len, start->spec.data);
    const Wafer__AttemptCode *before = start->previous_code,
                             *code = job_log->code = identify(spec->program);
    const Wafer__CodeSpec *submitted = spec->code && spec->code->has_dirty ? spec->code : NULL;
    const char *since = NULL;

    if (code && before &&
        (differ(code->commit, before->commit) || differ(code->digest, before->digest)))
        since = "the previous attempt";
    if (code && !before && submitted &&
        (differ(code->commit, submitted->commit) || (code->dirty && !submitted->dirty)))
        since = "the job was submitted";
    if (since)
        job_log_warn(job_log,
                     "the code has changed since %s; `wafer report %" PRIu64
                     "` lists the code of each attempt",
                     since, start->job);
    wafer__job_spec__free_unpacked(spec, NULL);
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
