/* Pauses the host while its spool cannot be written, so that no job is blamed for that.
 *
 * When an attempt fails without its program being the cause, the agent tests the spool. If the test
 * fails, the attempt's end says so, and every system reports a fault until a later test passes. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "engine/verdict.h"
#include "host/programs/state.h"
#include "io/files.h"
#include "log/log.h"
#include "model/message.h"

#define PROBE_DIRECTORY ".probe"
enum { PROBE_FILES = 32, PROBE_BYTES = 4096 }; /* more than the start of a small job needs */
enum { LAUNCH_COPIES = 4 }; /* two records, the script, and the hashes of the variables */

static int write_probe_files(int parent, size_t bytes)
{
    owned(free) char *zeros = memory_new(bytes);
    owned(fd_close) int directory = programs_make_directory(parent, PROBE_DIRECTORY, 0700);
    int r = directory < 0 ? -errno : 0;

    for (int i = 0; r == 0 && i < PROBE_FILES; i++) {
        owned(free) char *name = text_format("%d", i);
        owned(fd_close) int fd = openat(directory, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        r = fd < 0 ? -errno : files_write_all(fd, zeros, bytes);
        if (r == 0 && close(fd_take(&fd)) < 0) /* NFS reports a quota only here */
            r = -errno;
    }
    return r;
}

static void probe(struct programs *programs)
{
    int r = write_probe_files(programs->directory, programs->probe_bytes);

    files_remove_tree(programs->directory, PROBE_DIRECTORY);
    programs->probed_us = boottime_us();
    if (r == 0 && programs->spool_error)
        log_notice("the spool can be written again");
    owned(free) char *before = TAKE(programs->spool_error);
    if (r < 0)
        programs->spool_error =
            text_format("cannot write to the spool %s: %s", programs->config->spool, strerror(-r));
    if (r < 0 && !before)
        log_error("%s; no job starts on this host until that works", programs->spool_error);
}

void pause_on_end(const struct hosted *attempt)
{
    struct programs *programs = attempt->programs;
    Wafer__AttemptEnd *end = attempt->last->end;
    bool may_be_spool = end->cause == WAFER__CAUSE__CHECKPOINT_UNREACHABLE ||
                        end->cause == WAFER__CAUSE__LAUNCH_REFUSED ||
                        end->cause == WAFER__CAUSE__HOST_RESTARTED;

    /* A drain would outlast a temporary agent. */
    if (!may_be_spool || end->gpu_in_use || programs->directory < 0 ||
        programs->config->is_temporary)
        return;
    size_t bytes = PROBE_BYTES + LAUNCH_COPIES *
                                     wafer__run_launch__get_packed_size(attempt->launch) /
                                     PROBE_FILES;
    if (!programs->spool_error || bytes > programs->probe_bytes)
        programs->probe_bytes = bytes;
    probe(programs);
    end->spool_error = text_copy(programs->spool_error);
    verdict_review(end, (struct ending){ .has_broken_spool = end->spool_error != NULL });
}

void pause_tick(struct programs *programs)
{
    if (programs->spool_error && boottime_us() - programs->probed_us > SECOND_US)
        probe(programs);
}

void pause_report(const struct programs *programs, Wafer__HostHealth *health)
{
    for (size_t i = 0; programs->spool_error && i < programs->config->system_count; i++) {
        Wafer__KeyValue *fault = message_create(&wafer__key_value__descriptor);
        fault->key = text_copy(programs->config->systems[i].name);
        fault->value = text_copy(programs->spool_error);
        MESSAGE_APPEND(health, faults, fault);
    }
}
