/* devices — the variables that select a process's GPUs, and their values, such as "0,2". */
#ifndef WAFERD_GPU_DEVICES_H
#define WAFERD_GPU_DEVICES_H

#include <stdbool.h>

#include "run.pb-c.h"

/* Those of all vendors, which Slurm sets for a job. The list ends with NULL. */
extern const char *const device_variables[];
/* Most variables of this kind match it, including those that Waferd does not know. */
#define DEVICE_PATTERN "*_VISIBLE_DEVICES"

/* Whether `list` has only indices and UUIDs of whole GPUs, and at least one. */
bool devices_are_valid(const char *list);
uint32_t devices_count(const char *list);
/* Whether `list` names the GPU, by index or by the beginning of its UUID. */
bool devices_include(const char *list, const Wafer__Gpu *gpu);

#endif
