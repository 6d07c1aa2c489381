#include "cli/spec/typed_command.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/options/message.h"
#include "io/system.h"
#include "model/job/program.h"

static bool is_assignment(const char *word)
{
    size_t length = strcspn(word, "=");

    return word[length] && variable_name_is_valid(word, length);
}

/* A path with a space may name a file that only the job's host has. */
static bool is_command_line(const char *word)
{
    owned(free) char *first = text_copy_length(word, strcspn(word, " \t\n"));
    struct stat status;
    bool starts_with_file = stat(first, &status) == 0 && S_ISREG(status.st_mode);

    return *first && strlen(first) < strlen(word) && access(word, F_OK) < 0 &&
           (!strchr(first, '/') || starts_with_file || is_assignment(first));
}

void typed_command_words(const struct command *command, struct strings *ret)
{
    const char *first = command->targets[0] ?: ""; /* an image needs no command */
    bool is_line = command->target_count == 1 && is_command_line(first);
    owned(free) char *line = text_copy(first);

    if (is_line && strpbrk(line, "\n\"'\\$`&|;<>()*?[]{}#~")) {
        strings_add_all(ret, "sh", "-c", line, NULL);
        return;
    }
    if (is_assignment(first) && (is_line || command->target_count > 1))
        strings_add_all(ret, "env", NULL);
    for (char *rest = line, *word; is_line && (word = strsep(&rest, " \t"));)
        if (*word)
            strings_add_all(ret, word, NULL);
    for (size_t i = 0; !is_line && i < command->target_count; i++)
        strings_add_all(ret, command->targets[i], NULL);
}

int typed_command_locate(const struct command *command, const char *path, const char *workdir,
                         char **program)
{
    owned(free) char *file = text_format("%s/%s", workdir, *program);
    struct stat status;

    if (!path || strchr(*program, '/') || stat(file, &status) < 0 || !S_ISREG(status.st_mode))
        return 0;
    owned(free) char *found = executable_find(path, *program);
    if (found)
        return 0;
    owned(free) char *word = shell_word(*program);
    if (access(file, X_OK) < 0)
        return message_fail(command, EXIT_USAGE,
                            "%s is not executable" HINT "name its interpreter: wafer run %s %s",
                            *program, fnmatch("*.py", *program, 0) == 0 ? "python" : "bash", word);
    owned(free) char *name = TAKE(*program);
    *program = text_format("./%s", name);
    return 0;
}
