#include "host/setup/platforms.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <regex.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "base/memory.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/files.h"
#include "model/bind/bind.h"
#include "model/fault.h"
#include "model/limits.h"
#include "model/message.h"
#include "plan/cpu_platform.h"
#include "plan/machine.h"

static int file_read(const char *path, struct buffer *ret, struct buffer *errors)
{
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int r = fd < 0 ? -errno : files_read_rest(fd, LIMIT_POLICY_FILE_BYTES, ret);

    if (r == 0 || r == -EFBIG) /* the parser reports a file that is too long */
        return 0;
    buffer_format(errors, "%s: %s\n", path, strerrordesc_np(-r));
    return r;
}

static void text_check(struct bind_errors *errors, const struct bind_places *places,
                       const char *field, const char *found, const char *expected)
{
    unsigned line, column;

    if (strcmp(found, expected) == 0)
        return;
    bind_place(places, field, &line, &column);
    bind_errors_add(errors, line, column, field, "'%.80s' should be '%s'", found, expected);
}

static void fault_rates_check(struct bind_errors *errors, const struct bind_places *places,
                              const char *of, Wafer__FaultRate *const *rates, size_t count)
{
    unsigned line, column;

    for (size_t i = 0; i < count; i++) {
        bool is_kind = fault_kind_name(rates[i]->kind) != NULL;
        if (is_kind && rates[i]->per_1000_days->micro >= 0)
            continue;
        owned(free) char *field =
            text_format("%s.rates[%zu].%s", of, i, is_kind ? "per_1000_days" : "kind");
        bind_place(places, field, &line, &column);
        bind_errors_add(errors, line, column, field,
                        is_kind ? "must be 0 or more" : "unknown fault kind");
    }
}

/* What the schema cannot say. */
static void platform_check(const ProtobufCMessage *message, const char *name,
                           const struct bind_places *places, struct bind_errors *errors)
{
    const Wafer__Platform *platform = (const Wafer__Platform *)message;

    text_check(errors, places, "apiVersion", platform->apiversion, "wafer/v1");
    text_check(errors, places, "kind", platform->kind, "Platform");
    text_check(errors, places, "name", platform->name, name);
    machine_check(&(struct bind_report){ places, errors }, platform);
    machine_check_phases(&(struct bind_report){ places, errors }, platform);
    fault_rates_check(errors, places, "faults", platform->faults->rates, platform->faults->n_rates);
}

static int errors_say(const struct bind_errors *errors, const char *path, struct buffer *ret)
{
    for (size_t i = 0; i < errors->count; i++) {
        owned(free) char *line = bind_error_format(&errors->items[i], path);
        buffer_format(ret, "%s\n", line);
    }
    return -EINVAL;
}

/* The rest of the file is the controller's, which checks it. */
static void site_check(const ProtobufCMessage *message, const char *name,
                       const struct bind_places *places, struct bind_errors *errors)
{
    const Wafer__Site *site = (const Wafer__Site *)message;

    (void)name;
    for (size_t i = 0; i < site->n_pools; i++) {
        const Wafer__PoolFaults *faults = site->pools[i]->faults;
        owned(free) char *field = text_format("pools[%zu].faults", i);
        if (faults)
            fault_rates_check(errors, places, field, faults->rates, faults->n_rates);
    }
}

static int read_as(const ProtobufCMessageDescriptor *type, const char *path, const char *name,
                   void (*check)(const ProtobufCMessage *, const char *, const struct bind_places *,
                                 struct bind_errors *),
                   ProtobufCMessage **ret, struct buffer *errors)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    struct bind_errors found = { NULL, 0, false };
    struct bind_places *places = NULL;
    ProtobufCMessage *message = NULL;

    int r = file_read(path, &text, errors);
    if (r < 0)
        return r;
    r = bind_yaml(type, (char *)buffer_data(&text), text.length, LIMIT_POLICY_FILE_BYTES, &message,
                  &places, &found);
    if (r == 0)
        check(message, name, places, &found);
    if (r < 0 || found.count > 0)
        r = errors_say(&found, path, errors);
    if (r == 0)
        *ret = TAKE(message);
    if (message)
        protobuf_c_message_free_unpacked(message, NULL);
    bind_places_free(places);
    bind_errors_done(&found);
    return r;
}

int platform_read(const char *directory, const char *name, Wafer__Platform **ret,
                  struct buffer *errors)
{
    owned(free) char *path = text_format("%s/%s.yaml", directory, name);

    if (strcmp(name, CPU_PLATFORM) == 0 && access(path, F_OK) < 0) {
        *ret = cpu_platform_new("EUR");
        return 0;
    }
    return read_as(&wafer__platform__descriptor, path, name, platform_check,
                   (ProtobufCMessage **)ret, errors);
}

int site_read(const char *path, Wafer__Site **ret, struct buffer *errors)
{
    return read_as(&wafer__site__descriptor, path, NULL, site_check, (ProtobufCMessage **)ret,
                   errors);
}

static void pattern_check(const struct bind_report *report, const char *field, const char *pattern)
{
    regex_t compiled;

    if (regcomp(&compiled, pattern, REG_EXTENDED) == 0)
        regfree(&compiled);
    else
        bind_refuse(report, field, "'%.80s' is not an extended regular expression", pattern);
}

static void format_check(const ProtobufCMessage *message, const char *name,
                         const struct bind_places *places, struct bind_errors *errors)
{
    const Wafer__CheckpointFormat *format = (const Wafer__CheckpointFormat *)message;
    const struct bind_report report = { places, errors };

    text_check(errors, places, "apiVersion", format->apiversion, "wafer/v1");
    text_check(errors, places, "kind", format->kind, "CheckpointFormat");
    text_check(errors, places, "name", format->name, name);
    for (size_t i = 0; i < format->n_checkpoints; i++)
        pattern_check(&report, "checkpoints", format->checkpoints[i]);
    for (size_t i = 0; i < format->n_progress; i++)
        pattern_check(&report, "progress", format->progress[i]->pattern);
    if (format->per_rank && !strchr(format->per_rank, '*'))
        bind_refuse(&report, "per_rank", "must contain a * for the rank");
}

int checkpoint_format_read(const char *platforms, const char *name, Wafer__CheckpointFormat **ret,
                           struct buffer *errors)
{
    owned(free) char *path = text_format("%s/../formats/%s.yaml", platforms, name);

    return read_as(&wafer__checkpoint_format__descriptor, path, name, format_check,
                   (ProtobufCMessage **)ret, errors);
}

void format_cache_donep(struct format_cache *cache)
{
    for (size_t i = 0; i < cache->count; i++)
        wafer__checkpoint_format__free_unpacked(cache->formats[i], NULL);
    free(cache->formats);
    *cache = (struct format_cache){ .count = 0 };
}

/* File times are coarse, so a second change soon after the first may leave them the same. A file
 * that has just changed therefore gets a new version each time. */
static void append_version(const char *path, struct buffer *ret)
{
    struct stat status = { .st_ino = 0 };
    int64_t now_ns = realtime_ns();

    stat(path, &status);
    int64_t changed_ns = timespec_ns(status.st_ctim);
    const int64_t version[] = { (int64_t)status.st_ino, status.st_size, timespec_ns(status.st_mtim),
                                llabs(now_ns - changed_ns) < 2 * SECOND_NS ? now_ns : changed_ns };
    buffer_append_text(ret, path);
    buffer_append(ret, version, sizeof(version));
}

/* Returns a hash of the names and versions of the format files. */
static uint64_t list_formats(const char *platforms, struct strings *ret_names)
{
    owned(free) char *directory = text_format("%s/../formats", platforms);
    owned(buffer_done) struct buffer all = BUFFER_EMPTY;
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, NULL, alphasort);

    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name, *suffix = strrchr(name, '.');
        if (suffix && strcmp(suffix, ".yaml") == 0) {
            owned(free) char *path = text_format("%s/%s", directory, name);
            append_version(path, &all);
            strings_add(ret_names, text_copy_length(name, (size_t)(suffix - name)));
        }
        free(entries[i]);
    }
    free(entries);
    return hash64(buffer_data(&all), all.length);
}

void checkpoint_formats_read(const char *platforms, struct format_cache *cache,
                             Wafer__RunLaunch *launch)
{
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY; /* a job that names it gets them */
    owned(strings_done) struct strings names = { NULL, 0 };
    uint64_t hash = list_formats(platforms, &names);

    if (hash != cache->hash) {
        format_cache_donep(cache);
        cache->hash = hash;
        cache->formats = memory_new((names.count + 1) * sizeof(Wafer__CheckpointFormat *));
        for (size_t i = 0; i < names.count; i++)
            if (checkpoint_format_read(platforms, names.items[i], &cache->formats[cache->count],
                                       &errors) == 0)
                cache->count++;
    }
    for (size_t i = 0; i < cache->count; i++)
        MESSAGE_APPEND(launch, formats, MESSAGE_COPY(cache->formats[i]));
}
