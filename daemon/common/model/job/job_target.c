#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/number.h"
#include "model/job/job.h"
#include "model/job_name.h"
#include "model/limits.h"

#define ID_MAX ((uint64_t)INT64_MAX)

/* A whole number of at least `min` at the start of `text`; returns what follows, or NULL. */
static const char *scan(const char *text, uint64_t min, uint64_t max, uint64_t *ret)
{
    char digits[20];
    size_t length = text ? strspn(text, "0123456789") : 0;

    if (length == 0 || length >= sizeof(digits))
        return NULL;
    memcpy(digits, text, length);
    digits[length] = '\0';
    if (number_parse_whole(digits, max, ret) < 0 || *ret < min)
        return NULL;
    return text + length;
}

/* What has digits, dots and underscores alone is an id: "17_" is a mistake and not a name. */
static int parse_id(const char *text, Wafer__Target *target)
{
    uint64_t number;
    const char *p = scan(text, 1, ID_MAX, &number);

    if (!p)
        return -EINVAL;
    target->has_job = true;
    target->job = number;
    if (*p == '_') {
        p = scan(p + 1, 0, UINT32_MAX, &number);
        target->has_index = true;
        target->index = (uint32_t)number;
    }
    if (p && *p == '.') {
        p = scan(p + 1, 1, UINT32_MAX, &number);
        target->has_attempt = true;
        target->attempt = (uint32_t)number;
    }
    return p && !*p ? 0 : -EINVAL;
}

int job_target_parse(const char *text, Wafer__Target *ret)
{
    Wafer__Target target = WAFER__TARGET__INIT;

    if (text[strspn(text, "0123456789._")] == '\0') {
        int r = parse_id(text, &target);
        if (r < 0)
            return r;
    } else {
        if (!job_name_is_valid(text))
            return -EINVAL;
        target.name = (char *)text;
    }
    *ret = target;
    return 0;
}

int job_id_parse(const char *text, uint64_t *ret)
{
    uint64_t id;
    const char *end = text ? scan(text, 1, ID_MAX, &id) : NULL;

    if (!end || *end)
        return -EINVAL;
    *ret = id;
    return 0;
}

int checkpoint_target_parse(const char *text, uint64_t *ret_job, uint64_t *ret_step,
                            uint64_t *ret_epoch)
{
    uint64_t job, step, epoch = 0;
    const char *p = scan(text, 1, ID_MAX, &job);

    p = p && *p == '@' ? scan(p + 1, 0, ID_MAX, &step) : NULL;
    if (p && *p == '.')
        p = scan(p + 1, 1, ID_MAX, &epoch);
    if (!p || *p)
        return -EINVAL;
    *ret_job = job;
    *ret_step = step;
    *ret_epoch = epoch;
    return 0;
}

struct array {
    uint64_t first, last, count, parallel;
    bool is_unordered;
};

/* Slurm's syntax: 1,3,8-15:2%4. `indices` may be NULL, and gets them in the order of the text. */
static int scan_ranges(const char *p, struct array *array, uint32_t *indices)
{
    for (;; p += 1 + strspn(p + 1, " ")) {
        uint64_t first = 0, step = 1;
        p = scan(p, 0, UINT32_MAX - 1, &first);
        uint64_t last = first;
        if (p && *p == '-') {
            p = scan(p + 1, first, UINT32_MAX - 1, &last);
            if (p && *p == ':')
                p = scan(p + 1, 1, UINT32_MAX, &step);
        }
        if (!p)
            return -EINVAL;
        uint64_t count = (last - first) / step + 1;
        if (array->count + count > LIMIT_ARRAY_ELEMENTS)
            return -EINVAL;
        for (uint64_t i = 0; indices && i < count; i++)
            *indices++ = (uint32_t)(first + i * step);
        array->is_unordered |= array->count && first <= array->last;
        if (!array->count)
            array->first = first;
        array->last = first + (count - 1) * step;
        array->count += count;
        if (*p != ',')
            break;
    }
    if (*p == '%')
        p = scan(p + 1, 1, UINT32_MAX, &array->parallel);
    return p && !*p ? 0 : -EINVAL;
}

static int ascending(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;

    return (left > right) - (left < right);
}

/* The same, with the indices in ascending order. An index may appear only once. */
static int scan_array(const char *text, struct array *array, uint32_t *indices)
{
    int r = scan_ranges(text, array, indices);

    if (r < 0 || !array->is_unordered)
        return r;
    owned(free) uint32_t *sorted = memory_new(array->count * sizeof(*sorted));
    scan_ranges(text, &(struct array){ .count = 0 }, sorted);
    qsort(sorted, array->count, sizeof(*sorted), ascending);
    for (size_t i = 1; i < array->count; i++)
        if (sorted[i] == sorted[i - 1])
            return -EINVAL;
    array->first = sorted[0];
    array->last = sorted[array->count - 1];
    if (indices)
        memcpy(indices, sorted, array->count * sizeof(*sorted));
    return 0;
}

int job_array_parse(const char *text, uint32_t *ret_first, uint32_t *ret_last,
                    uint32_t *ret_parallel)
{
    struct array array = { .count = 0 };

    if (scan_array(text, &array, NULL) < 0)
        return -EINVAL;
    *ret_first = (uint32_t)array.first;
    *ret_last = (uint32_t)array.last;
    *ret_parallel = (uint32_t)array.parallel;
    return 0;
}

uint32_t job_array_indices(const char *text, uint32_t *ret)
{
    struct array array = { .count = 0 };

    return scan_array(text, &array, ret) < 0 ? 0 : (uint32_t)array.count;
}
