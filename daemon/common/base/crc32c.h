/* crc32c — the checksum of iSCSI, for a fast comparison of bytes that a digest also protects. */
#ifndef WAFERD_BASE_CRC32C_H
#define WAFERD_BASE_CRC32C_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Whether the processor computes it. Software would gain little over the digest. */
bool crc32c_is_available(void);
/* The checksum of the bytes that gave `crc`, followed by these. That of no bytes is 0. */
uint32_t crc32c_add(uint32_t crc, const void *bytes, size_t length);

#endif
