#include "gpu/devices.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/number.h"
#include "gpu/vendor.h"

const char *const device_variables[] = { "CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES",
                                         "ZE_AFFINITY_MASK", NULL };

const char *const device_selectors[] = { "CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES",
                                         "ZE_AFFINITY_MASK", "HIP_VISIBLE_DEVICES", NULL };

bool devices_is_known(const char *name)
{
    for (const char *const *known = device_variables; *known; known++)
        if (strcmp(name, *known) == 0)
            return true;
    return false;
}

bool devices_is_variable(const char *name)
{
    static const char suffix[] = "_VISIBLE_DEVICES";
    size_t length = strlen(name);

    return devices_is_known(name) ||
           (length >= strlen(suffix) && strcmp(name + length - strlen(suffix), suffix) == 0);
}

bool devices_describe_host(const char *name)
{
    owned(free) char *pattern = text_format("@(*VISIBLE_DEVICES|%s_*)", gpu_vendor.name);

    return devices_is_known(name) || fnmatch(pattern, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool devices_are_valid(const char *list)
{
    owned(free) char *copy = text_copy(list);
    bool has_any = false;
    uint64_t index;

    for (char *rest = copy, *each; (each = strsep(&rest, ", "));) {
        bool is_uuid = strncmp(each, "GPU-", 4) == 0 && each[4];
        if (*each && !is_uuid && number_parse_whole(each, UINT8_MAX, &index) < 0)
            return false;
        has_any |= *each != '\0';
    }
    return has_any;
}

uint32_t devices_count(const char *list)
{
    uint32_t count = *list != '\0';

    for (; *list; list++)
        count += *list == ',';
    return count;
}

bool devices_include(const char *list, const Wafer__Gpu *gpu)
{
    owned(free) char *copy = text_copy(list);
    uint64_t index;

    for (char *rest = copy, *each; (each = strsep(&rest, ", "));)
        if (number_parse_whole(each, UINT32_MAX - 1, &index) == 0
                ? index == gpu->index
                : *each && strncmp(gpu->uuid, each, strlen(each)) == 0)
            return true;
    return false;
}

/* Whether `text` assigns a literal list other than `held`, outside a comment. A list that is
 * computed, as from $LOCAL_RANK, may be right. */
static bool assigns_other_list(const char *text, const char *name, const char *held)
{
    owned(free) char *key = text_format("%s=", name);

    for (const char *found = text; (found = strstr(found, key)); found++) {
        const char *line = memrchr(text, '\n', (size_t)(found - text));
        const char *value = found + strlen(key);
        line = line ? line + 1 : text;
        value += strspn(value, "\"'");
        owned(free) char *list = text_copy_length(value, strcspn(value, "\"'; \t\r\n"));
        if (line[strspn(line, " \t")] != '#' && devices_are_valid(list) && strcmp(list, held) != 0)
            return true;
    }
    return false;
}

bool devices_are_overridden(const Wafer__Program *program, const char *name, const char *held)
{
    for (size_t i = 0; i < program->n_command; i++)
        if (assigns_other_list(program->command[i], name, held))
            return true;
    return program->script && assigns_other_list(program->script, name, held);
}
