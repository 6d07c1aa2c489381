/* mentions — job ids inside the controller's own sentences, such as "refused to start job 7". */
#ifndef WAFERD_BASE_MENTIONS_H
#define WAFERD_BASE_MENTIONS_H

#include <stdbool.h>
#include <stdint.h>

/* A copy of `text` with "another job" in place of each "job ID" that the reader may not see.
 * `is_visible` NULL: the reader may see none. The caller frees. */
char *mentions_hide(const char *text, bool (*is_visible)(void *userdata, uint64_t job),
                    void *userdata);

#endif
