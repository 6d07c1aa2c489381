/* platforms — platform files, read for the pools of one process. */
#ifndef WAFERD_SIM_PLATFORMS_H
#define WAFERD_SIM_PLATFORMS_H

#include "base/buffer.h"
#include "base/diag.h"
#include "platform.pb-c.h"
#include "run.pb-c.h"
#include "site.pb-c.h"

/* Read <directory>/<name>.yaml. Free with wafer__platform__free_unpacked().
 * -EINVAL and others, with one line for each thing that is wrong in `errors` */
int platform_read(const char *directory, const char *name, Wafer__Platform **ret,
                  struct buffer *errors);

/* A site file, for the faults of its pools; free with wafer__site__free_unpacked(). Likewise. */
int site_read(const char *path, Wafer__Site **ret, struct buffer *errors);

/* Read NAME.yaml from the directory `formats` beside `platforms`. */
int checkpoint_format_read(const char *platforms, const char *name, Wafer__CheckpointFormat **ret,
                           struct buffer *errors);

struct format_cache { /* zeroed: empty */
    uint64_t hash;
    Wafer__CheckpointFormat **formats;
    size_t count;
};
void format_cache_donep(struct format_cache *cache);

/* Add every valid format of that directory to `launch`, in the order of their names. The files are
 * read again only when one of them has changed. */
void checkpoint_formats_read(const char *platforms, struct format_cache *cache,
                             Wafer__RunLaunch *launch);

#endif
