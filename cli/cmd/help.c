#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "cli/options/arguments.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/text.h"
#include "cli/view/page.h"

static const struct {
    const char *name, *text;
} topics[] = {
    { "targets", "7         job 7\n"
                 "7_3       task 3 of array 7\n"
                 "7.2       attempt 2 of job 7\n"
                 "NAME      the newest job or array with that name\n"
                 "NAME*     in --after and rerun, all of your jobs that match\n"
                 "7@3000    the checkpoint of job 7 at step 3000\n"
                 "-         read arguments from standard input, one per line\n" },
    { "formats",
      "table   human-readable; fits the terminal, and may change between versions\n"
      "wide    a table with all columns and no truncation\n"
      "json    one document, or one per line when streaming; stable within its schema version\n"
      "ndjson  one JSON document per item, one per line\n"
      "yaml    the JSON document as YAML, with empty keys omitted\n"
      "name    only names, one per line, as input for the argument -\n"
      "plain   one tab-separated record per line, with the escapes \\t \\n \\r \\\\ and \\xNN;\n"
      "        wafer(1) lists the fields\n"
      "cols=   a table of the given JSON keys: cols=id,state,progress.step,labels.pilot\n" },
    { "exit", "  0  success; the job succeeded     66  an input file is missing\n"
              "  1  the job failed                 69  the controller cannot be reached\n"
              "  2  the object does not exist      70  internal error\n"
              "     or is in the wrong state       71  operating system error\n"
              "  3  the job was cancelled          73  a file cannot be written\n"
              "  4  the job hit its time limit     74  input or output failed\n"
              "  5  the job was lost               75  busy, or a limit was reached: retry later\n"
              "  6  the wait timed out             76  protocol version mismatch\n"
              " 64  usage error                    77  permission denied\n"
              " 65  invalid job file               78  invalid configuration\n"
              "                                   130  interrupted by Ctrl-C\n"
              "                                   141  the output pipe was closed\n"
              "An empty list exits with 0.\n" },
    { "environment", "WAFER_SERVER      default for --server\n"
                     "WAFER_SOCKET      default for --socket; if unset, /run/waferd/waferd.sock,\n"
                     "                  or else that of 'wafer up'\n"
                     "WAFER_OUTPUT      default for -o\n"
                     "WAFER_QUEUE       queue for job files that specify none\n"
                     "WAFER_PROJECT     project for job files that specify none\n"
                     "WAFER_LS_COLUMNS  columns of 'wafer ls', in the format of -o cols=\n"
                     "WAFER_SORT        default for --sort\n"
                     "WAFER_TZ          default for --tz\n"
                     "WAFER_EXIT_ERROR  exit code to use instead of 64 to 78\n"
                     "PAGER             pager for long output on a terminal (default less)\n"
                     "NO_COLOR          disables colour if not empty\n"
                     "COLUMNS           width of tables\n"
                     "Flags override the environment, which overrides the files .wafer.yaml,\n"
                     "$XDG_CONFIG_HOME/waferd/config.yaml and /etc/waferd/client.yaml.\n" },
};

#define ENTRY 30 /* where summaries begin */
#define WIDTH 80 /* of a list of flags, unless a terminal has another */

/* For the commands that submit a program. Any other flag follows under "other flags". */
static const struct {
    const char *title;
    const enum flag_id *flags;
} sections[] = {
    { "common flags", FLAG_LIST(FLAG_GPUS, FLAG_DETACH, FLAG_NAME, FLAG_FRAMEWORK, FLAG_OUTPUT_DIR,
                                FLAG_SNAPSHOT, FLAG_SYNC, FLAG_ARRAY, FLAG_AFTER, FLAG_LIMIT) },
    { "resources", FLAG_LIST(FLAG_QUEUE, FLAG_SYSTEMS, FLAG_MEM, FLAG_CPUS_PER_TASK,
                             FLAG_RANKS_PER_SYSTEM, FLAG_LAUNCH, FLAG_FALLBACK,
                             FLAG_FALLBACK_WHEN, FLAG_FALLBACK_GPUS) },
    { "checkpoints", FLAG_LIST(FLAG_SAVE_EVERY, FLAG_SAVES, FLAG_RESUME_ARGS,
                               FLAG_CHECKPOINT_FORMAT, FLAG_INIT_FROM) },
    { "environment and input",
      FLAG_LIST(FLAG_IMAGE, FLAG_MOUNT, FLAG_FALLBACK_IMAGE, FLAG_ENV, FLAG_SECRET, FLAG_EXPORT,
                FLAG_DOTENV, FLAG_LINK, FLAG_DATA, FLAG_STDIN, FLAG_PTY) },
    { "scheduling", FLAG_LIST(FLAG_PRIORITY, FLAG_QOS, FLAG_BEGIN, FLAG_DEADLINE, FLAG_HOLD, FLAG_RESERVATION,
                              FLAG_IN_PROJECT, FLAG_MAX_FAILS, FLAG_MAX_IDLE,
                              FLAG_WAIT_BACKGROUND) },
};

static void print_entry(const struct command *command, const char *left, const char *summary)
{
    unsigned used = text_width(left) + 4;

    printf("  %-26s  ", left);
    page_fold(&command->out, summary, used > ENTRY ? used : ENTRY, ENTRY);
}

/* Lines as they are written, where the terminal has room for them. */
static void print_text(const struct command *command, const char *text)
{
    unsigned width = command->out.is_terminal ? screen_width(&command->out) : 0;
    owned(free) char *joined = text_copy(text);
    size_t longest = 0;

    for (char *line = joined; *line; line += strcspn(line, "\n") + 1)
        longest = strcspn(line, "\n") > longest ? strcspn(line, "\n") : longest;
    if (!width || longest <= width) {
        fputs(text, stdout);
        return;
    }
    for (char *end = joined; (end = strchr(end, '\n'));)
        *end = end[1] ? ' ' : '\0';
    page_fold(&command->out, joined, 0, 0);
}

static void print_flag(const struct command *command, const struct flag *flag)
{
    owned(free) char *value = NULL;

    if (flag->argument)
        value = text_format(flag->argument_optional ? "[=%s]" : " %s", flag->argument);
    owned(free) char *left =
        text_format("%c%c%s--%s%s", flag->letter ? '-' : ' ', flag->letter ? flag->letter : ' ',
                    flag->letter ? ", " : "  ", flag->name, value ? value : "");
    if (command->out.is_terminal) {
        print_entry(command, left, flag->summary);
        return;
    }
    const char *rest = flag->summary;
    for (const char *label = left; *rest; label = "") {
        unsigned used = text_width(label) + 4;
        size_t length = text_fold(rest, WIDTH - (used > ENTRY ? used : ENTRY));
        printf("  %-26s  %.*s\n", label, (int)length, rest);
        rest += length + strspn(rest + length, " ");
    }
}

/* Its own; without a verb, those that work everywhere. */
static void print_flags(const struct command *command, const struct verb *verb)
{
    for (enum flag_id i = 0; i < FLAGS; i++)
        if (verb_has(verb, i))
            print_flag(command, &flags[i]);
}

static void print_sections(const struct command *command, const struct verb *verb)
{
    bool is_printed[FLAGS] = { false };

    for (size_t i = 0; i < ELEMENTS(sections); i++) {
        printf("\n%s\n", sections[i].title);
        for (const enum flag_id *id = sections[i].flags; *id != FLAGS; id++) {
            if (verb_has(verb, *id))
                print_flag(command, &flags[*id]);
            is_printed[*id] = true;
        }
    }
    printf("\nother flags\n");
    for (enum flag_id i = 0; i < FLAGS; i++)
        if (verb_has(verb, i) && !is_printed[i])
            print_flag(command, &flags[i]);
}

/* `wafer run -h`: what a first job needs. */
static void print_first_steps(const struct command *command)
{
    printf("wafer run [flags] PROGRAM [ARG...]\n%s\n\n%s\n", command->verb->summary, sections[0].title);
    for (const enum flag_id *id = sections[0].flags; *id != FLAGS; id++)
        print_flag(command, &flags[*id]);
    printf("\nexamples\n"
           "  wafer run python train.py\n"
           "  wafer run -d --gpus 2 --name tune torchrun train.py\n"
           "  wafer run --framework transformers --output-dir out python train.py\n"
           "\n'wafer run --help' lists all flags.\n");
}

static void print_verb_line(const struct command *command, const struct verb *verb)
{
    owned(free) char *left =
        text_format("%s%s%s%s%s", verb->group ? verb->group : "", verb->group ? " " : "",
                    verb->name, verb->targets ? " " : "", verb->targets ? verb->targets : "");
    print_entry(command, left, verb->summary);
}

static void print_verb(const struct command *command, const struct verb *verb)
{
    printf("wafer %s%s%s%s%s%s\n%s\n", verb->group ? verb->group : "", verb->group ? " " : "",
           verb->name, verb->targets ? " " : "", verb->targets ? verb->targets : "",
           verb->flags ? " [flags]" : "", verb->summary);
    if (verb->text) {
        putchar('\n');
        print_text(command, verb->text);
    }
    if (verb_has(verb, FLAG_SNAPSHOT) && !verb->group) {
        print_sections(command, verb);
    } else if (verb->flags) {
        printf("\nflags\n");
        print_flags(command, verb);
    }
    printf("\n'wafer help --all' lists the global flags.\n");
}

static void print_group(const struct command *command, const struct group *group)
{
    printf("wafer %s COMMAND\n%s\n\n", group->name, group->summary);
    for (size_t i = 0; i < verbs_count; i++)
        if (verbs[i].group && strcmp(verbs[i].group, group->name) == 0)
            print_verb_line(command, &verbs[i]);
    printf("\n'wafer %s COMMAND -h' lists the flags of a command.\n", group->name);
}

#define TITLE                                                                                      \
    "wafer COMMAND [ARGUMENT...] [flags]\nrun training jobs on wafer-scale systems and GPUs\n\n"

/* At most 24 lines of 80 columns. */
static void print_overview(const struct command *command)
{
    static const struct {
        const char *example, *summary;
    } examples[] = {
        { "wafer up", "start your personal controller" },
        { "wafer run python train.py", "run a program and follow its output" },
        { "wafer submit job.yaml", "queue a job from a job file" },
        { "wafer ls", "list active jobs" },
        { "wafer show 7", "show the state and progress of job 7" },
        { "wafer logs -f 7", "follow its log" },
        { "wafer explain 7", "show why it is pending, held or failed" },
        { "wafer wait 7", "wait until it has ended" },
        { "wafer cancel 7", "stop it" },
        { "wafer rerun 7", "submit it again, from the start" },
        { "wafer resume 7", "continue it from its newest checkpoint" },
        { "wafer fetch 7", "copy its outputs to this directory" },
        { "wafer plan job.yaml", "estimate memory, time and cost" },
        { "wafer top", "watch the GPUs and the jobs" },
        { "wafer system ls", "list the systems" },
        { "wafer down", "stop your controller; jobs resume later" },
    };

    fputs(TITLE, stdout);
    for (size_t i = 0; i < ELEMENTS(examples); i++)
        print_entry(command, examples[i].example, examples[i].summary);
    printf("\n");
    print_entry(command, "wafer COMMAND -h", "describe a command or a group");
    print_entry(command, "wafer help --all", "list all commands, global flags and topics");
}

static void print_everything(const struct command *command)
{
    printf(TITLE "commands\n");
    for (size_t i = 0; i < verbs_count; i++)
        if (!verbs[i].group)
            print_verb_line(command, &verbs[i]);
    for (size_t i = 0; i < groups_count; i++) {
        printf("\n%s: %s\n", groups[i].name, groups[i].summary);
        for (size_t j = 0; j < verbs_count; j++)
            if (verbs[j].group && strcmp(verbs[j].group, groups[i].name) == 0)
                print_verb_line(command, &verbs[j]);
    }
    printf("\nglobal flags\n");
    print_flags(command, NULL);
    printf("\n'wafer COMMAND --help' lists the flags of a command.\nTopics for 'wafer help':");
    for (size_t i = 0; i < ELEMENTS(topics); i++)
        printf(" %s", topics[i].name);
    printf("\n");
}

int help_print(const struct command *command)
{
    bool is_brief = command_has(command, FLAG_HELP) &&
                    strcmp(command->values[FLAG_HELP], HELP_IS_BRIEF) == 0;

    if (is_brief && command_runs_program(command))
        print_first_steps(command);
    else if (command->verb)
        print_verb(command, command->verb);
    else if (command->group)
        print_group(command, command->group);
    else if (command_has(command, FLAG_ALL_COMMANDS))
        print_everything(command);
    else
        print_overview(command);
    return 0;
}

static bool print_topic(const char *name)
{
    for (size_t i = 0; i < ELEMENTS(topics); i++) {
        if (strcmp(topics[i].name, name) == 0) {
            fputs(topics[i].text, stdout);
            return true;
        }
    }
    return false;
}

int run_help(const struct command *command)
{
    struct command about = *command;
    const char *first = command->target_count > 0 ? command->targets[0] : NULL;
    const char *second = command->target_count > 1 ? command->targets[1] : NULL;

    about.verb = NULL;
    about.group = first && (second || !verb_find(NULL, first)) ? group_find(first) : NULL;
    if (second)
        about.verb = about.group ? verb_find(first, second) : NULL;
    else if (first && !about.group)
        about.verb = verb_find(NULL, first);

    if ((!second && about.group) || about.verb || !first)
        return help_print(&about);
    if (!second && print_topic(first))
        return 0;
    owned(free) char *suggestion = verb_suggest(about.group, about.group ? second : first);
    return message_fail(command, EXIT_USAGE, "no help on '%s'" HINT "%s",
                        about.group ? second : first, suggestion);
}
