/* Fills the cache that io/image_cache.h describes. The process that fills an entry locks
 * sha256-DIGEST.pull.
 *
 * An entry keeps its compressed layers as Apptainer's own cache. A pull starts with hard links to
 * those that other entries have, so a layer lasts as long as any image that contains it. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <glob.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>

#include "base/cleanup.h"
#include "base/digest.h"
#include "image/helper.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/image_cache.h"
#include "io/process.h"
#include "io/system.h"

#define CACHE_REMEDY "set WAFER_RUN_IMAGE_DIR to a writable directory with enough space"
/* Apptainer exits with 255 after every failure, so only its message tells them apart. */
#define NO_SPACE "*@(no space left|quota exceeded)*"
#define OUTAGE                                                                                     \
    "*@(toomanyrequests|status code @(429|5)|unavailable|unknown error|connection re|dial "        \
    "tcp|timeout|timed out| EOF|stream error)*"
#define LAYERS "layers/cache/blob/blobs/sha256"
enum { DEFAULT_PERCENT = 20, RECOUNT_S = 3600, OUTPUT_BYTES = 16 << 20 };

char *cache_directory(const Wafer__ImageHost *host)
{
    struct stat status;

    files_make_parents(AT_FDCWD, text_format("%s/.", host->cache_dir));
    if (lstat(host->cache_dir, &status) < 0 || status.st_uid != geteuid())
        fail(EX_CANTCREAT, "cannot create the image cache %s; " CACHE_REMEDY, host->cache_dir);
    return host->cache_dir;
}

/* It changes whenever the file does. */
static char *file_version(const char *path)
{
    struct stat status;

    if (stat(path, &status) < 0 || !S_ISREG(status.st_mode)) {
        missing_path = path;
        fail(EX_NOINPUT, "cannot find the image file %s; check its path on this host", path);
    }
    return text_format("file-%jx-%jx-%jx-%" PRIx64, (uintmax_t)status.st_dev,
                       (uintmax_t)status.st_ino, (uintmax_t)status.st_size,
                       timespec_ns(status.st_ctim));
}

char *cache_file_digest(const char *path, const char *directory)
{
    static uint8_t bytes[1 << 20];
    char *note = text_format("%s/%s", directory ?: "", file_version(path)),
         hex[DIGEST_HEX_SIZE] = "";

    if (directory && readlink(note, hex, sizeof(hex) - 1) > 0)
        return text_format("sha256:%s", hex);
    owned(fd_close) int fd = open(path, O_RDONLY | O_CLOEXEC);
    EVP_MD_CTX *state = EVP_MD_CTX_new();
    struct digest digest;
    ssize_t count = -1;
    EVP_DigestInit(state, EVP_sha256());
    while (fd >= 0 && (count = files_read_up_to(fd, bytes, sizeof(bytes))) > 0)
        EVP_DigestUpdate(state, bytes, (size_t)count);
    if (count < 0 || !EVP_DigestFinal(state, digest.bytes, NULL))
        fail(EX_NOINPUT, "cannot read the image file %s: %s", path, strerror(errno));
    digest_hex(&digest, hex);
    if (directory && symlink(hex, note) < 0 && errno != EEXIST)
        fail(EX_CANTCREAT, "cannot write to %s: %s; " CACHE_REMEDY, directory, strerror(errno));
    return text_format("sha256:%s", hex);
}

/* Returns -1 if the operation has LOCK_NB and the lock is taken. */
static int lock(const char *entry, const char *suffix, int operation)
{
    owned(fd_close) int fd =
        open(text_format("%s.%s", entry, suffix), O_RDWR | O_CREAT | O_CLOEXEC, 0600);

    if (fd >= 0 && flock(fd, operation) == 0)
        return fd_take(&fd);
    if (errno != EWOULDBLOCK)
        fail(EX_CANTCREAT, "cannot lock %s: %s; " CACHE_REMEDY, entry, strerror(errno));
    return -1;
}

static uint64_t entry_bytes(const char *entry)
{
    return strtoull(text_of_file("%s/size", entry), NULL, 10);
}

/* Remove unused entries until the rest fit, and those of interrupted pulls. True if any went. */
static bool evict(const char *directory, uint64_t limit_bytes)
{
    struct image_cache cache = image_cache_list(directory);
    bool has_removed = false;

    for (const struct cached_image *each = cache.items; each && each < cache.items + cache.count;
         each++)
        if ((!each->bytes || cache.bytes > limit_bytes) && image_cache_remove(each->path)) {
            has_removed = true;
            cache.bytes -= each->bytes;
        }
    return has_removed;
}

static uint64_t file_count;

static int count_file(const char *path, const struct stat *status, int type, struct FTW *place)
{
    file_count++;
    return 0;
}

static uint64_t count_files(const char *entry)
{
    file_count = 0;
    nftw(text_format("%s/root", entry), count_file, 16, FTW_PHYS);
    return file_count;
}

/* A site's scratch cleaner deletes the files that no job has read for some time. */
static bool has_lost_files(const char *entry)
{
    char *path = text_format("%s/files", entry);
    struct stat status;

    /* An older entry has no count. */
    if (stat(path, &status) < 0 || time(NULL) - status.st_mtime < RECOUNT_S)
        return false;
    if (count_files(entry) < strtoull(text_of_file("%s", path), NULL, 10))
        return true;
    utimensat(AT_FDCWD, path, NULL, 0);
    return false;
}

static void link_layers(const char *directory, const char *entry, const struct strings *digests)
{
    for (size_t i = 0; i < digests->count; i++) {
        const char *hex = strchr(digests->items[i], ':');
        glob_t found;
        if (fnmatch("sha256:+([0-9a-f])", digests->items[i], FNM_EXTMATCH) != 0 ||
            glob(text_format("%s/sha256-*/" LAYERS "/%s", directory, hex + 1), 0, NULL, &found) !=
                0)
            continue;
        char *own = text_format("%s/" LAYERS "/%s", entry, hex + 1);
        files_make_parents(AT_FDCWD, own);
        if (strcmp(cache_file_digest(found.gl_pathv[0], NULL), digests->items[i]) == 0 &&
            link(found.gl_pathv[0], own) < 0)
            fprintf(stderr, "cannot reuse a layer: %s\n", strerror(errno));
    }
}

static void write_part(const char *entry, const char *name, const char *text)
{
    int r = files_replace(AT_FDCWD, text_format("%s/%s", entry, name), text, strlen(text), NULL);

    if (r < 0)
        fail(EX_CANTCREAT, "cannot write to %s: %s; " CACHE_REMEDY, entry, strerror(-r));
}

/* Returns Apptainer's error, or NULL. */
static const char *unpack(const Wafer__ImageHost *host, const struct image *image,
                          const char *entry)
{
    struct strings words = { NULL, 0 };
    struct buffer output = BUFFER_EMPTY;
    const char *source = image->name, *version = image->is_file ? file_version(source) : NULL;

    files_remove_tree(AT_FDCWD, entry);
    mkdir(entry, 0700);
    struct strings variables = apptainer_environment(host, entry);
    strings_add(&variables, text_format("APPTAINER_CACHEDIR=%s/layers", entry));
    strings_add_all(&words, host->apptainer, "build", "--fix-perms", "--sandbox",
                    image->is_file || host->is_approved ? "--disable-cache" : NULL, NULL);
    if (!image->is_file) {
        struct registry_image remote = registry_read(image, host, true);
        int logins = memfd_create("logins", MFD_CLOEXEC); /* so that they reach no disk */
        files_write_all(logins, remote.logins, strlen(remote.logins));
        char *place = text_format("%s/apptainer/docker-config.json", entry);
        files_make_parents(AT_FDCWD, place); /* Apptainer 1.3 has no --authfile */
        if (symlink(text_format("/proc/%d/fd/%d", getpid(), logins), place) < 0)
            return strerror(errno);
        strings_add_all(&words, remote.is_plain_http ? "--no-https" : NULL, NULL);
        if (!host->is_approved)
            link_layers(host->cache_dir, entry, &remote.layers);
        write_part(entry, "config", remote.config);
        source =
            text_format("docker://%s/%s@%s", image->registry, image->repository, image->digest);
    } else if (strcmp(cache_file_digest(source, host->cache_dir), image->digest) != 0) {
        changed_image = source;
        fail(EX_DATAERR,
             "the image file %s has changed since the job recorded its digest; restore it, "
             "or run 'wafer rerun --image FILE'",
             source);
    }
    fprintf(stderr, "%s the image %s@%s\n", image->is_file ? "unpacking" : "pulling", image->name,
            image->digest);
    strings_add_all(&words, text_format("%s/root", entry), source, NULL);
    const struct process_options process = { .arguments = words.items,
                                             .environment = variables.items,
                                             .input = PROCESS_DEV_NULL,
                                             .errors = STDOUT_FILENO };
    if (process_run(&process, -1, OUTPUT_BYTES, &output) != 0)
        return apptainer_error(buffer_text(&output));
    return version && strcmp(version, file_version(source)) != 0 ? "the file changed meanwhile"
                                                                 : NULL;
}

static void fill(const Wafer__ImageHost *host, const struct image *image, const char *entry,
                 int held)
{
    struct statvfs disk = { .f_blocks = 0 };

    for (const char *error; (error = unpack(host, image, entry));) {
        bool is_outage =
            !image->is_file && fnmatch(OUTAGE, error, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
        files_remove_tree(AT_FDCWD, entry);
        if (fnmatch(NO_SPACE, error, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
            fail(is_outage ? EX_TEMPFAIL : EX_DATAERR, "cannot unpack the image %s: %s",
                 image->name, error);
        if (!evict(host->cache_dir, 0))
            fail(EX_CANTCREAT, "the image does not fit in %s; " CACHE_REMEDY, host->cache_dir);
    }
    files_remove_tree(AT_FDCWD, text_format("%s/apptainer", entry));
    write_part(entry, "files", text_format("%" PRIu64, count_files(entry)));
    if (!host->is_approved) /* the entry must be whole after a power failure */
        syncfs(held);
    write_part(entry, "size", text_format("%" PRIu64, disk_usage_bytes(entry, "") ?: 1));
    statvfs(entry, &disk);
    uint64_t share_bytes =
        disk.f_blocks / 100 * disk.f_frsize * (host->cache_percent ?: DEFAULT_PERCENT);
    evict(host->cache_dir, host->cache_bytes ?: share_bytes);
}

/* Those who free space look for a moved cache through this link. */
static void note_place(const Wafer__ImageHost *host)
{
    char *link = text_format("%s/../" IMAGE_CACHE_LINK, host->job_dir);

    if (host->is_approved ||
        strcmp(realpath(link, NULL) ?: "", realpath(host->cache_dir, NULL) ?: "") == 0)
        return;
    unlink(link);
    if (strcmp(basename(host->cache_dir), IMAGE_CACHE_DEFAULT) != 0 &&
        symlink(host->cache_dir, link) < 0 && errno != EEXIST)
        fprintf(stderr, "cannot create %s: %s\n", link, strerror(errno));
}

char *cache_get(const Wafer__ImageHost *host, const struct image *image, int *ret_lock)
{
    char *entry =
        text_format("%s/sha256-%s", cache_directory(host), image->digest + strlen("sha256:"));
    char *link = text_format("%s/job-%s", entry, basename(host->job_dir));

    if (entry_bytes(entry) && has_lost_files(entry) && image_cache_remove(entry))
        fprintf(stderr, "the cached copy of %s has lost files, and is replaced\n", image->name);
    *ret_lock = lock(entry, "use", LOCK_SH);
    owned(fd_close) int pulling = lock(entry, "pull", LOCK_EX);
    if (!entry_bytes(entry))
        fill(host, image, entry, pulling);
    utimensat(AT_FDCWD, text_format("%s/size", entry), NULL, 0);
    if (symlink(host->job_dir, link) < 0 && errno != EEXIST)
        fprintf(stderr, "cannot create %s: %s\n", link, strerror(errno));
    note_place(host);
    return entry;
}
