#include "batch/dependency_list.h"

#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"

#define DIGITS "0123456789"

/* ID[+MINUTES]. Slurm prints a whole array as 7_*. */
static bool add_dependency(const char *kind, char *id, bool is_any, struct buffer *list)
{
    char *minutes = id;

    strsep(&minutes, "+");
    size_t length = strspn(id, DIGITS "_");
    if (length > 1 && strcmp(id + length - 1, "_*") == 0)
        id[--length] = '\0';
    if (!length || id[length] || (minutes && (!*minutes || minutes[strspn(minutes, DIGITS)])))
        return false;
    bool is_start = keyword_equal(kind, "after");
    buffer_format(list, "{%s: '%s'%s", is_start ? "afterstart" : kind, id,
                  is_any ? ", any: true" : "");
    if (is_start && minutes && minutes[strspn(minutes, "0")]) /* Slurm ignores it elsewhere */
        buffer_format(list, ", delay: %sm", minutes);
    buffer_append_text(list, "},");
    return true;
}

static const char *known_kind(const char *text)
{
    static const char *const kinds[] = { "after", "afterok", "afterany", "afternotok",
                                         "aftercorr" };

    for (size_t i = 0; i < ELEMENTS(kinds); i++)
        if (strcasecmp(text, kinds[i]) == 0)
            return kinds[i];
    return NULL;
}

char *slurm_dependencies_translate(const char *text)
{
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    owned(free) char *copy = text_copy(strcmp(text, "0") == 0 ? "" : text);
    bool is_any = strchr(text, '?');

    if (is_any && strchr(text, ','))
        return NULL;
    buffer_append_text(&list, "[");
    for (char *rest = *copy ? copy : NULL, *ids; (ids = strsep(&rest, ",?"));) {
        if (strcasecmp(ids, "singleton") == 0) {
            buffer_format(&list, "{singleton: true%s},", is_any ? ", any: true" : "");
            continue;
        }
        const char *kind = strspn(ids, DIGITS) ? "afterany" : known_kind(strsep(&ids, ":"));
        if (!kind || !ids)
            return NULL;
        for (char *id; (id = strsep(&ids, ":"));)
            if (!add_dependency(kind, id, is_any, &list))
                return NULL;
    }
    buffer_append_text(&list, "]");
    return buffer_text(&list);
}
