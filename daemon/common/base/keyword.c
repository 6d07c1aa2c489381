#include "base/keyword.h"

#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "base/memory.h"

static const struct {
    const char *keyword, *synonyms;
} synonyms[] = {
    { "true", "yes y on 1" },
    { "false", "no n off 0" },
    { "unlimited", "infinite infinity inf never" },
    { "bf16", "bfloat16 torch.bfloat16 bf16-mixed" },
    { "fp16", "float16 torch.float16 half 16-mixed" },
    { "fp32", "float32 torch.float32" },
    { "cb16", "cbfloat16" },
    { "fcfs", "fifo" },
    { "policy", "multifactor fairshare" },
    { "hf", "huggingface" },
    { "per_host", "per_node" },
    { "SIGTERM", "TERM 15" },
    { "SIGINT", "INT 2" },
    { "SIGHUP", "HUP 1" },
    { "SIGUSR1", "USR1" },
    { "SIGUSR2", "USR2" },
    { "PENDING", "PD queued" },
    { "RUNNING", "R" },
    { "STARTING", "CF configuring" },
    { "STOPPING", "CG completing" },
    { "SUSPENDED", "S" },
    { "SUCCEEDED", "CD completed complete" },
    { "FAILED", "F" },
    { "CANCELLED", "CA canceled" },
    { "TIMEOUT", "TO" },
    { "mon", "monday" },
    { "tue", "tuesday" },
    { "wed", "wednesday" },
    { "thu", "thursday" },
    { "fri", "friday" },
    { "sat", "saturday" },
    { "sun", "sunday" },
};

/* Unlike tolower(), independent of the locale. */
static int lower(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static bool matches(const char *text, const char *keyword, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (i > 0 && strchr("-_ ", keyword[i]))
            continue;
        if (i > 0)
            text += strspn(text, "-_ ");
        if (lower(*text++) != lower(keyword[i]))
            return false;
    }
    return !*text;
}

bool keyword_equal(const char *a, const char *b)
{
    return matches(a, b, strlen(b));
}

bool keyword_in(const char *text, const char *keywords)
{
    while (*keywords) {
        size_t length = strcspn(keywords, " ");
        if (matches(text, keywords, length))
            return true;
        keywords += length + (keywords[length] == ' ');
    }
    return false;
}

size_t keyword_find(const char *text, char *const *keywords, size_t count)
{
    size_t similar = count, similar_count = 0;

    for (size_t i = 0; i < count; i++) {
        if (keyword_equal(text, keywords[i]))
            return i;
        if (strncasecmp(text, keywords[i], strlen(text)) == 0)
            similar = similar_count++ ? count : i;
    }
    return similar;
}

bool keyword_means(const char *text, const char *keyword)
{
    for (size_t i = 0; i < ELEMENTS(synonyms); i++)
        if (strcmp(synonyms[i].keyword, keyword) == 0 && keyword_in(text, synonyms[i].synonyms))
            return true;
    return keyword_equal(text, keyword);
}
