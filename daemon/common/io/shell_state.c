#include "io/shell_state.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"

#define UNLIMITED "unlimited"
#define CAPTURED  ",captured=1"

/* The names and units are those of prlimit(1). */
static const struct {
    const char *name;
    int resource;
} limits[] = {
    { "as", RLIMIT_AS },         { "core", RLIMIT_CORE },   { "cpu", RLIMIT_CPU },
    { "data", RLIMIT_DATA },     { "fsize", RLIMIT_FSIZE }, { "memlock", RLIMIT_MEMLOCK },
    { "nofile", RLIMIT_NOFILE }, { "nproc", RLIMIT_NPROC }, { "stack", RLIMIT_STACK },
};

static void append_value(struct buffer *text, int resource)
{
    struct rlimit limit = { RLIM_INFINITY, RLIM_INFINITY };

    getrlimit(resource, &limit);
    if (limit.rlim_cur == RLIM_INFINITY)
        buffer_append_text(text, "=" UNLIMITED);
    else
        buffer_format(text, "=%llu", (unsigned long long)limit.rlim_cur);
}

static char *describe_limits(void)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(limits); i++) {
        buffer_format(&text, "%s%s", i ? "," : LIMITS_VARIABLE "=", limits[i].name);
        append_value(&text, limits[i].resource);
    }
    buffer_append_text(&text, CAPTURED);
    return buffer_text(&text);
}

char *shell_state_fill_limits(const char *text)
{
    owned(buffer_done) struct buffer filled = BUFFER_EMPTY;
    owned(free) char *copy = text_copy(text);

    for (char *rest = copy, *entry; (entry = strsep(&rest, ","));) {
        buffer_format(&filled, "%s%s", entry == copy ? "" : ",", entry);
        for (size_t i = 0; i < ELEMENTS(limits); i++)
            if (strcmp(entry, limits[i].name) == 0)
                append_value(&filled, limits[i].resource);
    }
    return buffer_text(&filled);
}

void shell_state_read(struct strings *ret)
{
    /* The TMPDIR of a job is deleted when that job ends. */
    const char *temporary = getenv(getenv("WAFER_JOB_ID") ? TMPDIR_VARIABLE : "TMPDIR");
    mode_t mask = umask(S_IRWXG | S_IRWXO);

    umask(mask);
    strings_add(ret, text_format(UMASK_VARIABLE "=%04o", mask));
    strings_add(ret, describe_limits());
    if (!temporary || !*temporary)
        return;
    strings_add(ret, text_format(TMPDIR_VARIABLE "=%s", temporary));
    strings_add(ret, text_copy(KEEPS_TMPDIR_VARIABLE "=1"));
}

void shell_state_set_umask(const char *text)
{
    if (text && *text && !text[strspn(text, "01234567")])
        umask((mode_t)strtoul(text, NULL, 8) & (S_IRWXG | S_IRWXO));
}

static void set_limit(int resource, const char *value, bool may_lower)
{
    bool is_unlimited = strncmp(value, UNLIMITED, strlen(UNLIMITED)) == 0;
    rlim_t wanted = is_unlimited ? RLIM_INFINITY : strtoull(value, NULL, 10);
    struct rlimit limit;

    if ((!is_unlimited && !isdigit((unsigned char)*value)) || getrlimit(resource, &limit) < 0)
        return;
    /* RDMA fails with the small default of a login shell. */
    if ((!may_lower || resource == RLIMIT_MEMLOCK) && wanted < limit.rlim_cur)
        return;
    /* A limit of 1 keeps a confined job from dumping core, even into a pipe. 0 does not. */
    if (resource == RLIMIT_CORE && limit.rlim_max == 1)
        return;
    limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
    setrlimit(resource, &limit);
}

void shell_state_set_limits(const char *text, bool keeps_higher)
{
    bool may_lower = !(keeps_higher && text && strstr(text, CAPTURED));

    for (; text && *(text += strspn(text, ",")); text += strcspn(text, ","))
        for (size_t i = 0; i < ELEMENTS(limits); i++) {
            size_t length = strlen(limits[i].name);
            if (strncmp(text, limits[i].name, length) == 0 && text[length] == '=')
                set_limit(limits[i].resource, text + length + 1, may_lower);
        }
}
