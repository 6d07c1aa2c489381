#include "batch/mail_types.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/memory.h"

static const struct {
    const char *name;
    unsigned types;
} names[] = {
    { "NONE", 0 },
    { "BEGIN", MAIL_BEGIN },
    { "END", MAIL_END },
    { "FAIL", MAIL_FAIL },
    { "REQUEUE", MAIL_REQUEUE },
    { "TIME_LIMIT", MAIL_TIME_LIMIT },
    { "INVALID_DEPEND", MAIL_INVALID_DEPEND },
    { "ARRAY_TASKS", MAIL_ARRAY_TASKS },
    { "ALL", MAIL_BEGIN | MAIL_END | MAIL_FAIL | MAIL_REQUEUE | MAIL_INVALID_DEPEND },
};

static bool has_none(const char *list)
{
    owned(free) char *words = text_copy(list);

    for (char *rest = words, *word; (word = strsep(&rest, ", "));)
        if (strcasecmp(word, "NONE") == 0)
            return true;
    return false;
}

char *mail_types_join(const char *earlier, const char *list)
{
    if (!earlier || !*earlier || has_none(earlier))
        return text_copy(list);
    return has_none(list) ? text_copy(earlier) : text_format("%s,%s", earlier, list);
}

unsigned mail_types_parse(const char *list, struct strings *ret_unsupported)
{
    owned(free) char *words = text_copy(list);
    unsigned types = 0;

    for (char *rest = words, *word; (word = strsep(&rest, ", "));) {
        size_t i = 0;
        while (i < ELEMENTS(names) && strcasecmp(word, names[i].name) != 0)
            i++;
        if (i < ELEMENTS(names))
            types |= names[i].types;
        else if (*word && ret_unsupported)
            strings_add(ret_unsupported, text_copy(word));
    }
    return has_none(list) ? 0 : types;
}
