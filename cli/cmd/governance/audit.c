/* audit — `wafer audit export` and `verify`. `audit ls` is in events.c. */
#include "model/data/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/view/output.h"
#include "io/durable.h"

#define WINDOW_BYTES (8 << 20) /* more than any line or certificate */

static void report(const struct command *command, const char *what, const struct audit_chain *chain)
{
    Wafer__AuditSummary summary = WAFER__AUDIT_SUMMARY__INIT;

    summary.schema = (char *)"wafer.audit/v1";
    summary.entries = chain->entries;
    summary.key = (char *)chain->key;
    if (output_document(command, &summary.base) || command_has(command, FLAG_QUIET))
        return;
    if (chain->entries)
        output_line(command, "%s: %" PRIu64 " entries %s", command->targets[0], chain->entries,
                    what);
    else
        output_line(command, "%s: certificate %s", command->targets[0], what);
    output_line(command, "signed by %s", chain->key);
}

/* ---- export ---- */

static int fail_write(const struct command *command)
{
    return message_fail(command, EX_IOERR, "cannot write %s: %s", command->targets[0],
                        strerror(errno));
}

static int download(const struct command *command, FILE *file, struct audit_chain *chain)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__AuditExportRequest body = WAFER__AUDIT_EXPORT_REQUEST__INIT;
    owned(connection_close) struct connection *connection = NULL;
    owned(free) char *seal = NULL;
    int exit = connection_open(command, &connection);

    request.body_case = WAFER__REQUEST__BODY_AUDIT_EXPORT;
    request.audit_export = &body;
    while (!exit && !chain->is_complete) {
        owned(response_free) Wafer__Response *response = NULL;
        exit = connection_call(connection, &request, BODY_BIT(WAFER__RESPONSE__BODY_AUDIT_PAGE),
                               &response);
        if (exit)
            break;
        const ProtobufCBinaryData entries = response->audit_page->entries;
        free(seal);
        body.seal = seal = text_copy(response->audit_page->seal);
        if (!audit_resume(chain, seal))
            return message_fail(command, EX_PROTOCOL, "the controller sent an invalid seal");
        if ((entries.len && fwrite(entries.data, entries.len, 1, file) != 1) ||
            fprintf(file, "%s\n", seal) < 0 || fflush(file) != 0)
            return fail_write(command);
    }
    return exit;
}

/* An earlier export is evidence, so it is never overwritten. */
int run_audit_export(const struct command *command)
{
    const char *path = command->targets[0];
    struct audit_chain chain = { .entries = 0 };
    int exit = output_check_document(command);

    if (exit || strcmp(path, "-") == 0)
        return exit ? exit : download(command, stdout, &chain);
    umask(077);
    owned(fclose) FILE *file = fopen(path, "wxe");
    if (!file)
        return message_fail(command, EX_CANTCREAT, "cannot create %s: %s", path, strerror(errno));
    exit = download(command, file, &chain);
    if (!exit && (fsync(fileno(file)) < 0 || durable_sync_name(AT_FDCWD, path) < 0))
        exit = fail_write(command);
    if (exit)
        unlink(path);
    else
        report(command, "exported", &chain);
    return exit;
}

/* ---- verify ---- */

static int fail_check(const struct command *command, const char *path, uint64_t line,
                      enum audit_verdict verdict)
{
    static const char *const texts[] = {
        [AUDIT_ALTERED] = "this line or the entry before it was altered",
        [AUDIT_GAP] = "entries are missing or out of order",
        [AUDIT_TRUNCATED] = "the log is truncated",
        [AUDIT_BAD_SIGNATURE] = "the signature is invalid, or made with another key",
        [AUDIT_UNSEALED] = "the last entries have no seal",
        [AUDIT_DAMAGED] = "the controller found missing or altered records in its journal",
    };

    return verdict ? message_fail(command, (int)verdict, "%s:%" PRIu64 ": %s", path, line,
                                  texts[verdict])
                   : 0;
}

static void fill(struct buffer *window, FILE *file)
{
    size_t room = WINDOW_BYTES - window->length;

    if (room > WINDOW_BYTES / 2 && !feof(file) && !ferror(file))
        buffer_grow(window, fread(buffer_reserve(window, room), 1, room, file));
}

/* The file must continue `earlier`, which may be empty. */
static int verify(const struct command *command, const char *path,
                  const struct audit_chain *earlier, struct audit_chain *chain)
{
    owned(fclose) FILE *file = fopen(strcmp(path, "-") == 0 ? "/dev/stdin" : path, "re");
    owned(buffer_done) struct buffer window = BUFFER_EMPTY;
    enum audit_verdict verdict = AUDIT_INTACT;
    uint64_t number = 0, damaged = 0;

    if (file)
        fill(&window, file);
    if (certificate_check((const char *)buffer_data(&window), window.length, chain->key, &verdict))
        return fail_check(command, path, 1, verdict);
    for (; !verdict && window.length; fill(&window, file)) {
        const char *line = (const char *)buffer_data(&window),
                   *end = memchr(line, '\n', window.length);
        size_t length = end ? (size_t)(end - line) : window.length;
        verdict = audit_check(chain, line, length - (length && line[length - 1] == '\r'));
        buffer_take(&window, length + (end != NULL));
        number++;
        if (chain->has_damage && !damaged)
            damaged = number;
        if (!verdict && chain->entries == earlier->entries &&
            strcmp(chain->hash, earlier->hash) != 0)
            return message_fail(command, AUDIT_ALTERED,
                                "%s: its first %" PRIu64 " entries differ from the earlier export",
                                path, chain->entries);
    }
    if (!file || ferror(file))
        return message_fail(command, EX_NOINPUT, "cannot read %s: %s", path, strerror(errno));
    if (!verdict)
        verdict = chain->entries < earlier->entries ? AUDIT_TRUNCATED : audit_check_end(chain);
    return !verdict && damaged ? fail_check(command, path, damaged, AUDIT_DAMAGED)
                               : fail_check(command, path, number, verdict);
}

int run_audit_verify(const struct command *command)
{
    const char *key = command->values[FLAG_SIGNER];
    struct audit_chain earlier = { .entries = 0 }, chain = earlier;
    int exit = output_check_document(command);

    if (key && (strlen(key) != SIGNER_KEY_SIZE - 1 || key[strspn(key, "0123456789abcdefABCDEF")]))
        return message_fail(command, EXIT_USAGE, "--key requires 64 hexadecimal digits");
    if (key)
        memcpy(earlier.key, key, SIGNER_KEY_SIZE);
    if (!exit && command->target_count > 1)
        exit = verify(command, command->targets[1], &chain, &earlier);
    memcpy(chain.key, earlier.key, SIGNER_KEY_SIZE);
    if (!exit || exit == AUDIT_DAMAGED)
        exit = verify(command, command->targets[0], &earlier, &chain);
    if (!exit)
        report(command, "intact", &chain);
    return exit;
}
