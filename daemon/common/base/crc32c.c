#include "base/crc32c.h"

#include <stdlib.h>
#include <string.h>

#ifdef __x86_64__

#include <nmmintrin.h>

bool crc32c_is_available(void)
{
    return __builtin_cpu_supports("sse4.2");
}

__attribute__((target("sse4.2"))) uint32_t crc32c_add(uint32_t crc, const void *bytes,
                                                      size_t length)
{
    const uint8_t *next = bytes;
    uint64_t state = ~crc, word;

    for (; length >= sizeof(word); next += sizeof(word), length -= sizeof(word)) {
        memcpy(&word, next, sizeof(word));
        state = _mm_crc32_u64(state, word);
    }
    while (length--)
        state = _mm_crc32_u8((uint32_t)state, *next++);
    return ~(uint32_t)state;
}

#else

bool crc32c_is_available(void)
{
    return false;
}

uint32_t crc32c_add(uint32_t crc, const void *bytes, size_t length)
{
    abort();
}

#endif
