/* provenance — what a job's result came from, as text. */
#ifndef WAFERD_MODEL_DATA_PROVENANCE_H
#define WAFERD_MODEL_DATA_PROVENANCE_H

#include "provenance.pb-c.h"

/* Call `each` for every fact. The text has one line per item, and is NULL if there is none. */
void provenance_describe(const Wafer__Provenance *provenance,
                         void (*each)(void *userdata, const char *name, const char *text),
                         void *userdata);

/* Remove "user:password@" from a repository URL, in place. `url` may be NULL. */
void repository_strip_credentials(char *url);

#endif
