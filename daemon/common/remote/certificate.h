/* certificate — the end dates of the X.509 certificates in a PEM file. */
#ifndef WAFERD_REMOTE_CERTIFICATE_H
#define WAFERD_REMOTE_CERTIFICATE_H

#include <stdint.h>

/* The earliest and the latest notAfter, in microseconds since 1970.
 * -ENODATA  the file has no certificate */
int certificate_file_ends(const char *path, int64_t *ret_first_us, int64_t *ret_last_us);

#endif
