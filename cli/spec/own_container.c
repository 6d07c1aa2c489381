#include "cli/spec/own_container.h"

#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/options/message.h"
#include "model/image/engine_command.h"

static bool has_match(const struct strings *words, const char *pattern)
{
    for (size_t i = 0; i < words->count; i++)
        if (fnmatch(pattern, words->items[i], FNM_EXTMATCH) == 0)
            return true;
    return false;
}

static bool runs_ranks(const Wafer__JobSpec *spec)
{
    const Wafer__Program *program = spec->program;
    bool has_several = program->ranks_per_system > 1 || (spec->systems && spec->systems->count > 1);

    return has_several && !program->batch && program->launch == WAFER__PROGRAM__LAUNCH__per_rank;
}

static void find_problems(const Wafer__JobSpec *spec, const struct strings *words,
                          const struct engine_command *parsed, struct buffer *text)
{
    const char *image = words->items[parsed->image];
    bool drops_variables = !parsed->inherits_variables && !parsed->has_variable_file;
    bool uses_gpus = has_match(words, "@(--nv|--rocm|--gpus?(=*)|*nvidia.com/gpu*|*/dev/kfd*)");
    bool lacks_checkpoint_dir = has_match(words, "*$?({)WAFER_CKPT_DIR*") &&
                                !has_match(&parsed->mounts, "*WAFER_CKPT_DIR*");
    bool lacks_output_dir =
        spec->checkpoint && spec->checkpoint->output_dir && !parsed->mounts.count;

    if (drops_variables && runs_ranks(spec) && !has_match(words, "*RANK*"))
        buffer_append_text(text, "; it gets no RANK, so each copy trains alone");
    if (drops_variables && uses_gpus && !has_match(words, "*_VISIBLE_DEVICES*"))
        buffer_append_text(text, "; it does not learn which GPUs the job holds");
    if (!parsed->is_apptainer && (lacks_checkpoint_dir || lacks_output_dir))
        buffer_format(text, "; it does not mount %s, so files written there are lost",
                      lacks_checkpoint_dir ? "$WAFER_CKPT_DIR" : "the output directory");
    if (parsed->is_apptainer && strstr(image, "://") && !strchr(image, '@'))
        buffer_append_text(text, "; a retry runs another image if the tag has moved");
    if (parsed->engine && strcmp(words->items[parsed->engine - 1], "sudo") == 0)
        buffer_append_text(text, "; under sudo, it is not stopped with the job");
}

static void add_word(struct buffer *text, const char *prefix, const char *word, bool has_quotes)
{
    if (has_quotes)
        buffer_format(text, "%s%s", prefix, word);
    else
        shell_add_word(text, prefix, word);
}

bool own_container_warn(const struct command *command, const Wafer__JobSpec *spec,
                        const struct strings *words, bool has_quotes)
{
    owned(engine_command_done) struct engine_command parsed = { .engine = 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    bool is_batch = spec->program->batch;

    if (engine_command_parse(words->items, words->count, &parsed))
        find_problems(spec, words, &parsed, &text);
    if (!text.length)
        return false;
    add_word(&text, is_batch ? ". Use: srun --container-image=" : ". Use: wafer run --image ",
             words->items[parsed.image], has_quotes);
    const char *mount = is_batch ? " --container-mounts=" : " --mount ";
    for (size_t i = 0; i < parsed.mounts.count; i++)
        add_word(&text, is_batch && i ? "," : mount, parsed.mounts.items[i], has_quotes);
    for (size_t i = 0; !is_batch && i < parsed.variables.count; i++)
        if (strchr(parsed.variables.items[i], '='))
            add_word(&text, " --env ", parsed.variables.items[i], has_quotes);
    for (size_t i = parsed.image + 1; i < words->count; i++)
        add_word(&text, " ", words->items[i], has_quotes);
    owned(free) char *line = buffer_text(&text);
    message_note(command, "warning: the job starts its own container%s%s", line,
                 parsed.image + 1 == words->count ? " COMMAND" : "");
    return true;
}
