/* examples — copy the examples, LICENSE and the trainer charlm to a directory.
 *
 * All files are read before the first is written, so a damaged installation leaves nothing behind.
 * The copy does not refer to the installation, which the user may then move, upgrade or delete. */
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "io/files.h"
#include "io/system.h"

#define FILE_BYTES_MAX (64 << 20)
/* packaging/charlm.sh has the same names. No common .gitignore matches them, as `lib` or `*.so`
 * would, so a snapshot of the directory has all the files. */
#define LIBRARY_DIR "charlm.libs"
#define LOADER      LIBRARY_DIR "/loader"

struct example {
    char *name; /* relative to the user's directory */
    struct buffer contents;
    bool is_program;
};

struct examples {
    struct example *items;
    size_t count, capacity;
};

static void examples_donep(struct examples *examples)
{
    for (size_t i = 0; i < examples->count; i++) {
        free(examples->items[i].name);
        buffer_done(&examples->items[i].contents);
    }
    free(examples->items);
}

/* ---- reading the installation ---- */

static int fail_to_read(const struct command *command, const char *path, int error)
{
    return message_fail(command, EXIT_NO_INPUT, "cannot read %s: %s" HINT "install Waferd again",
                        path, strerror(error));
}

static bool starts_with(const struct buffer *contents, const char *magic)
{
    return contents->length >= strlen(magic) &&
           memcmp(buffer_data(contents), magic, strlen(magic)) == 0;
}

/* The contents decide what is a program, because `make install` gives scripts the mode of data. */
static int add_file(const struct command *command, struct examples *examples, const char *path,
                    const char *name)
{
    ARRAY_RESERVE(examples->items, examples->count, examples->capacity);
    struct example *example = &examples->items[examples->count++];

    *example = (struct example){ .name = text_copy(name), .contents = BUFFER_EMPTY };
    int r = files_read_path(AT_FDCWD, path, FILE_BYTES_MAX, &example->contents);
    if (r < 0)
        return fail_to_read(command, path, -r);
    example->is_program =
        starts_with(&example->contents, "#!") || starts_with(&example->contents, "\177ELF");
    return 0;
}

static int add_file_in(const struct command *command, struct examples *examples,
                       const char *directory, const char *file, const char *name)
{
    owned(free) char *path = text_format("%s/%s", directory, file);

    return add_file(command, examples, path, name);
}

static int compare_names(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* Add LICENSE and the tree examples/. In a build directory, the files are links. */
static int add_data(const struct command *command, struct examples *examples)
{
    owned(free) char *data = installed_path("example-files", "../share/waferd", PKGDATADIR);
    owned(free) char *root = text_format("%s/examples", data);
    FTS *tree = fts_open((char *[]){ root, NULL }, FTS_LOGICAL | FTS_NOCHDIR, compare_names);
    int exit = 0;

    if (!tree)
        return fail_to_read(command, root, errno);
    for (FTSENT *entry; !exit && (entry = fts_read(tree));) {
        const char *name = entry->fts_path + strlen(data) + 1;

        if (entry->fts_errno)
            exit = fail_to_read(command, entry->fts_path, entry->fts_errno);
        else if (entry->fts_info == FTS_D && strcmp(entry->fts_name, "__pycache__") == 0)
            fts_set(tree, entry, FTS_SKIP); /* pip compiles the scripts that it installs */
        else if (entry->fts_info != FTS_D && entry->fts_info != FTS_DP)
            exit = add_file(command, examples, entry->fts_path, name);
    }
    fts_close(tree);
    return exit ?: add_file_in(command, examples, data, "LICENSE", "LICENSE");
}

/* Add the charlm of the portable archive or the wheel, with the archive's loader and libraries.
 * scripts/portable writes the directory `parts`. */
static int add_portable_charlm(const struct command *command, struct examples *examples,
                               const char *parts)
{
    owned(free) char *bin = executable_directory();
    owned(free) char *lib = text_format("%s/../lib", bin);
    owned(free) char *list_path = text_format("%s/libraries", parts);
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    int r = files_read_path(AT_FDCWD, list_path, FILE_BYTES_MAX, &list);

    if (r < 0)
        return fail_to_read(command, list_path, -r);
    owned(free) char *libraries = buffer_text(&list);
    for (char *rest = libraries, *library; (library = strsep(&rest, "\n")) && *library;) {
        owned(free) char *name = text_format(LIBRARY_DIR "/%s", library);
        int exit = add_file_in(command, examples, lib, library, name);
        if (exit)
            return exit;
    }
    int exit = add_file_in(command, examples, bin, "ld.so", LOADER);
    exit = exit ?: add_file_in(command, examples, parts, "program", LIBRARY_DIR "/charlm");
    return exit ?: add_file_in(command, examples, parts, "launcher", "charlm");
}

static int add_charlm(const struct command *command, struct examples *examples)
{
    owned(free) char *parts = installed_path("../share/waferd/charlm", NULL, NULL);
    owned(free) char *program =
        installed_path("examples/programs/charlm", "../libexec/waferd/charlm", HELPERDIR "/charlm");

    return parts ? add_portable_charlm(command, examples, parts)
                 : add_file(command, examples, program, "charlm");
}

/* ---- writing the copy ---- */

struct copy {
    const struct command *command;
    char *path; /* absolute */
    int directory;
    size_t written_count;
};

static void copy_donep(struct copy *copy)
{
    free(copy->path);
    fd_closep(&copy->directory);
}

/* Like mkdir -p. The user named this path, so its links are followed. */
static int open_directory(struct copy *copy, const char *path)
{
    owned(free) char *prefix = text_format("%s/", path);
    int error = 0;

    for (char *slash = prefix; !error && (slash = strchr(slash + 1, '/'));) {
        *slash = '\0';
        error = mkdir(prefix, 0777) == 0 || errno == EEXIST ? 0 : errno;
        *slash = '/';
    }
    if (!error && (copy->path = realpath(path, NULL)))
        copy->directory = open(copy->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (copy->directory < 0)
        return message_fail(copy->command, EXIT_CANNOT_CREATE, "cannot create the directory %s: %s",
                            path, strerror(error ?: errno));
    return 0;
}

/* The example's name is taken. Any regular file will do there, also behind a link. */
static int keep_existing(const struct copy *copy, const struct example *example)
{
    owned(buffer_done) struct buffer found = BUFFER_EMPTY;
    const struct buffer *contents = &example->contents;
    struct stat status;

    if (fstatat(copy->directory, example->name, &status, 0) < 0 || !S_ISREG(status.st_mode))
        return message_fail(copy->command, EXIT_CANNOT_CREATE,
                            "%s/%s exists and is not a regular file" HINT
                            "move it, or name another directory",
                            copy->path, example->name);
    bool is_equal =
        files_read_path(copy->directory, example->name, contents->length, &found) == 0 &&
        found.length == contents->length &&
        (!found.length || memcmp(buffer_data(&found), buffer_data(contents), found.length) == 0);
    if (!is_equal)
        message_note(copy->command, "warning: kept %s/%s, which differs from this release's file",
                     copy->path, example->name);
    return 0;
}

/* O_EXCL neither replaces a file nor follows a link. Unlike files_replace(), it needs no hard
 * links, which FAT and the shared folders of virtual machines lack. */
static int create_file(int parent, const char *name, const struct example *example)
{
    int fd = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                    example->is_program ? 0777 : 0666);

    if (fd < 0)
        return -errno;
    int r = files_write_all(fd, buffer_data(&example->contents), example->contents.length);
    if (close(fd) < 0 && r == 0)
        r = -errno;
    if (r < 0)
        unlinkat(parent, name, 0); /* the next run would keep a partial file */
    return r;
}

static int write_example(struct copy *copy, const struct example *example)
{
    const char *slash = strrchr(example->name, '/');
    owned(fd_close) int parent = files_open_parent(copy->directory, example->name, true);

    if (parent == -ENOTDIR || parent == -ELOOP)
        return message_fail(copy->command, EXIT_CANNOT_CREATE,
                            "cannot create %s/%s: a symbolic link or a file is in the place of one "
                            "of its directories" HINT "move it, or name another directory",
                            copy->path, example->name);
    int r = parent < 0 ? parent : create_file(parent, slash ? slash + 1 : example->name, example);
    if (r == -EEXIST)
        return keep_existing(copy, example);
    if (r < 0)
        return message_fail(copy->command, EXIT_CANNOT_CREATE, "cannot create %s/%s: %s",
                            copy->path, example->name, strerror(-r));
    copy->written_count++;
    return 0;
}

/* ---- the result ---- */

static void print_path_line(const char *directory)
{
    owned(free) char *text = shell_word(directory);

    printf("export PATH=%s:$PATH\n", text);
}

static void report(const struct copy *copy)
{
    size_t count = copy->written_count;
    owned(free) char *result =
        count ? text_format("copied %zu file%s to %s", count, count == 1 ? "" : "s", copy->path)
              : text_format("%s already has every file", copy->path);

    if (strchr(copy->path, ':')) {
        message_note(copy->command, "%s", result);
        message_note(copy->command,
                     "warning: PATH cannot hold a directory with a colon; run ./charlm there");
        return;
    }
    message_note(copy->command, "%s; run the next line to put charlm in PATH", result);
    print_path_line(copy->path);
}

int run_examples(const struct command *command)
{
    owned(examples_done) struct examples examples = { .items = NULL };
    owned(copy_done) struct copy copy = { .command = command, .directory = -1 };

    if (!*command->targets[0])
        return message_fail(command, EXIT_USAGE, "the directory's name is empty");
    int exit = add_data(command, &examples);
    exit = exit ?: add_charlm(command, &examples);
    exit = exit ?: open_directory(&copy, command->targets[0]);
    for (size_t i = 0; !exit && i < examples.count; i++)
        exit = write_example(&copy, &examples.items[i]);
    if (!exit)
        report(&copy);
    return exit;
}
