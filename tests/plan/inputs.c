#include "inputs.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/limits.h"

static void require_none(const struct bind_errors *errors, const char *what)
{
    if (!errors->count)
        return;
    (void)fprintf(stderr, "%s\n", bind_error_format(&errors->items[0], what));
    abort();
}

char *source_text(const char *path)
{
    const char *top = getenv("top_srcdir");
    owned(free) char *whole = text_format("%s/%s", top ? top : ".", path);
    owned(fclose) FILE *file = fopen(whole, "re");
    char *text = NULL;
    size_t size = 0;

    if (!file || getdelim(&text, &size, '\0', file) < 0) {
        perror(whole);
        abort();
    }
    return text;
}

Wafer__Platform *shipped_platform(const char *name)
{
    owned(free) char *path = text_format("policies/platforms/%s.yaml", name);
    owned(free) char *text = source_text(path);
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message = NULL;

    bind_yaml(&wafer__platform__descriptor, text, strlen(text), LIMIT_POLICY_FILE_BYTES, &message,
              NULL, &errors);
    require_none(&errors, path);
    return (Wafer__Platform *)message;
}

Wafer__JobSpec *job_with(const char *workload, const char *set)
{
    owned(free) char *text =
        text_format("{apiVersion: wafer/v1, kind: Job, name: t, workload: %s}", workload);
    const char *const sets[] = { "workload.steps=1000", set, NULL };
    struct bind_errors errors = { .count = 0 };
    Wafer__JobSpec *spec = NULL;

    job_spec_read(text, strlen(text), sets, &spec, &errors);
    require_none(&errors, workload);
    return spec;
}
