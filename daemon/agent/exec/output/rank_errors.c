#include "exec/output/rank_errors.h"

#include <ctype.h>
#include <string.h>

#include "base/memory.h"

static bool is_in_name(char letter)
{
    return isalnum((unsigned char)letter) || letter == '_';
}

static bool has_name(const char *line, const char *name)
{
    for (const char *at = line; (at = strstr(at, name)); at++)
        if ((at == line || !is_in_name(at[-1])) && !is_in_name(at[strlen(name)]))
            return true;
    return false;
}

static bool names_variable(const char *line)
{
    static const char *const names[] = { "RANK",        "LOCAL_RANK", "GROUP_RANK",
                                         "NODE_RANK",   "WORLD_SIZE", "LOCAL_WORLD_SIZE",
                                         "MASTER_ADDR", "MASTER_PORT" };

    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (has_name(line, names[i]))
            return true;
    return false;
}

/* SpeechBrain's ddp_init_group() raises its error before it calls PyTorch. */
static bool names_rank(const char *line)
{
    return names_variable(line) || has_name(line, "set_device") ||
           has_name(line, "init_process_group") || has_name(line, "ddp_init_group");
}

/* Many programs start a process group only if they find RANK, and use it in any case. */
static bool lacks_rank(const char *line, bool is_in_traceback)
{
    static const char *const words[] = { "not set", "unset", "unbound", "missing", "KeyError" };

    if (!names_variable(line))
        return strstr(line, "process group has not been initialized");
    for (size_t i = 0; i < ELEMENTS(words); i++)
        if (strcasestr(line, words[i]))
            return true;
    return is_in_traceback;
}

/* `lora_rank` is the rank of a matrix. */
static bool mentions_ranks(const char *line)
{
    for (const char *at = line; (at = strcasestr(at, "rank")); at++)
        if ((at == line || !is_in_name(at[-1])) && (!isalpha((unsigned char)at[4]) || at[4] == 's'))
            return true;
    return strcasestr(line, "local_rank") || strcasestr(line, "global_rank") ||
           strstr(line, "WORLD_SIZE") || strcasestr(line, "distributed") ||
           strcasestr(line, "process group");
}

void rank_errors_read(struct rank_errors *errors, const char *line)
{
    errors->mentions_ranks = errors->mentions_ranks || mentions_ranks(line);
    errors->saw_group_frame |=
        strstr(line, ", in init_process_group") || strstr(line, ", in set_device");
    if (strstr(line, "Traceback (most recent call last)")) {
        errors->final.has_begun = true;
        errors->final.names_rank &= errors->final.is_chained;
        errors->final.lacks_rank &= errors->final.is_chained;
        errors->final.is_chained = false;
    }
    errors->final.lacks_rank |= lacks_rank(line, errors->final.has_begun);
    if (!errors->final.has_begun)
        return;
    /* "During handling of the above exception" or "The above exception was the direct cause" */
    errors->final.is_chained |= strstr(line, "he above exception") != NULL;
    errors->final.names_rank = errors->final.names_rank || names_rank(line);
}
