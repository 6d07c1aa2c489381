#include "exec/output/rank_errors.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"

#define FRAME "File \""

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

/* SpeechBrain's ddp_init_group() raises its error before it calls PyTorch. */
static bool names_rank(const char *line)
{
    static const char *const names[] = { "RANK",       "LOCAL_RANK",         "WORLD_SIZE",
                                         "set_device", "init_process_group", "ddp_init_group" };

    for (size_t i = 0; i < ELEMENTS(names); i++)
        if (has_name(line, names[i]))
            return true;
    return false;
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

static void read_main_script(struct rank_errors *errors, const char *path)
{
    const char *end = strchrnul(path, '"'), *slash = memrchr(path, '/', (size_t)(end - path));
    const char *name = slash ? slash + 1 : path;

    snprintf(errors->final.main_script, sizeof(errors->final.main_script), "%.*s",
             (int)(end - name), name);
}

void rank_errors_read(struct rank_errors *errors, const char *line)
{
    errors->mentions_ranks = errors->mentions_ranks || mentions_ranks(line);
    errors->saw_group_frame |=
        strstr(line, ", in init_process_group") || strstr(line, ", in set_device");
    if (strstr(line, "Traceback (most recent call last)")) {
        errors->final.has_begun = true;
        errors->final.names_rank &= errors->final.is_chained;
        errors->final.is_chained = false;
        errors->final.main_script[0] = '\0';
    }
    if (!errors->final.has_begun)
        return;
    /* "During handling of the above exception" or "The above exception was the direct cause" */
    errors->final.is_chained |= strstr(line, "he above exception") != NULL;
    errors->final.names_rank = errors->final.names_rank || names_rank(line);
    const char *frame = errors->final.main_script[0] ? NULL : strstr(line, FRAME);
    if (frame)
        read_main_script(errors, frame + strlen(FRAME));
}
