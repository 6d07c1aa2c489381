/* request_trace — a CSV file of inference requests: time, input tokens, output tokens.
 *
 * The columns are found by their names. Without a header, or with unknown names, they are in
 * that order. */
#ifndef WAFERD_IMPORT_REQUEST_TRACE_H
#define WAFERD_IMPORT_REQUEST_TRACE_H

#include <stddef.h>

#include "base/diag.h"

enum { REQUEST_TRACE_BYTES = 64 << 20, REQUEST_TOKENS_MAX = 1000000 };

struct traced_request {
    double at_s; /* after the first request */
    unsigned tokens_in, tokens_out;
};

/* The result is sorted by time and is not empty; the caller frees it. On success, `diag` has a
 * warning or is empty. -EINVAL */
int request_trace_parse(const char *bytes, size_t length, struct traced_request **ret,
                        size_t *ret_count, struct diag *diag);

#endif
