/* parallel — one loop on a few threads, for reading, hashing and sending pieces.
 *
 * The call returns when all threads have ended. An event loop uses async/workers.h instead. */
#ifndef WAFERD_IO_PARALLEL_H
#define WAFERD_IO_PARALLEL_H

#include "base/buffer.h"
#include "base/diag.h"

enum { PARALLEL_THREADS = 4 }; /* each may hold one piece in memory */
/* For loops that hold no piece. Each thread gets an ssh channel, which carries at most 2 MiB per
 * round trip. */
enum { PARALLEL_STREAMS = 8 };

/* Call `each` for 0 to `count` - 1, until one call fails. `room` is a buffer of the calling thread.
 * Returns the first error. */
int parallel_for_each(size_t count,
                      int (*each)(void *userdata, size_t i, struct buffer *room, struct diag *diag),
                      void *userdata, struct diag *diag);
/* The same, on PARALLEL_STREAMS threads. */
int parallel_stream_each(size_t count,
                         int (*each)(void *userdata, size_t i, struct buffer *room,
                                     struct diag *diag),
                         void *userdata, struct diag *diag);
/* As parallel_for_each(), on threads that together get less CPU time than one thread of a running
 * job. */
int parallel_in_background(size_t count,
                           int (*each)(void *userdata, size_t i, struct buffer *room,
                                       struct diag *diag),
                           void *userdata, struct diag *diag);

#endif
