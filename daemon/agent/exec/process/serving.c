#include "exec/process/serving.h"

#include <fcntl.h>
#include <inttypes.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/process/ranks.h"
#include "io/files.h"
#include "io/system.h"
#include "spool/processes.h"

enum { ENDPOINT_BYTES = 4096 };

static char *endpoint_path(const struct attempt *attempt)
{
    return text_format("%s/endpoint-%" PRIu64, attempt->temporary_dir,
                       attempt->launch->start->fence->epoch);
}

void serving_wrap(const struct attempt *attempt, struct strings *arguments)
{
    const Wafer__ReplicaLaunch *replica = attempt->launch->start->replica;

    if (!replica || attempt->first_rank > 0)
        return;
    owned(free) char *own = executable_directory();
    strings_add(arguments, text_format("%s/wafer-replica", own));
    strings_add(arguments, endpoint_path(attempt));
    unsigned port = 0; /* wafer-replica reports that none was free */
    ranks_reserve_port(attempt->launch, &port, NULL);
    strings_add(arguments, text_format("%u", port));
    strings_add(arguments, text_format("%" PRId64, replica->stall_timeout_us));
    strings_add(arguments, text_format("%" PRId64, replica->max_body_bytes));
    for (size_t i = 0; i < replica->n_arguments; i++)
        strings_add(arguments,
                    text_copy(i == 0 && attempt->gateway_socket ? "-" : replica->arguments[i]));
}

Wafer__ReplicaEndpoint *serving_endpoint(const struct attempt *attempt)
{
    static Wafer__ReplicaEndpoint *latest; /* one per process */
    owned(buffer_done) struct buffer bytes = BUFFER_EMPTY;

    if (!attempt->launch->start->replica || !attempt->temporary_dir)
        return NULL;
    owned(free) char *path = endpoint_path(attempt);
    Wafer__ReplicaEndpoint *endpoint =
        files_read_path(AT_FDCWD, path, ENDPOINT_BYTES, &bytes) < 0
            ? NULL
            : wafer__replica_endpoint__unpack(NULL, bytes.length, buffer_data(&bytes));
    if (endpoint) {
        wafer__replica_endpoint__free_unpacked(latest, NULL);
        latest = endpoint;
    }
    return latest;
}
