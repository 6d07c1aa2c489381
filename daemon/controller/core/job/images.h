/* images — what the core knows of container images: their digests and mounts. */
#ifndef WAFERD_CORE_JOB_IMAGES_H
#define WAFERD_CORE_JOB_IMAGES_H

#include "core/state/state.h"

/* Why a job with these images and mounts cannot be submitted, or NULL. The caller frees it. */
char *images_refusal(const Wafer__JobSpec *spec, bool is_confined, bool needs_approval);
/* Record the images that an attempt has pinned, also for the other tasks of its array. */
void images_reported(struct core *core, struct job *job, const Wafer__Progress *report);

#endif
