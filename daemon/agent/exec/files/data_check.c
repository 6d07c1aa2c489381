#include "exec/files/data_check.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/memory.h"
#include "io/clock.h"
#include "io/parallel.h"
#include "model/files/data_state.h"
#include "model/message.h"

#define CHECK(name) WAFER__DATA_STATE__CHECK__##name
enum { DEPTH_MAX = 32 }; /* each level holds a descriptor */

struct listing {
    char *root;
    int64_t end_us;
    Wafer__DataState__Check check;
    uint64_t sum, files, bytes; /* a sum of hashes does not depend on the order of the entries */
    atomic_bool is_done;
};

struct directory {
    const struct directory *parent;
    unsigned depth;
    uint64_t path_hash; /* of its path below the root */
    const struct stat *status;
};

static void add_file(struct listing *listing, uint64_t path_hash, const struct stat *status)
{
    const uint64_t facts[] = { htole64(path_hash), htole64((uint64_t)status->st_size),
                               htole64((uint64_t)status->st_mtim.tv_sec),
                               htole64((uint64_t)status->st_mtim.tv_nsec) };

    listing->sum += hash64(facts, sizeof(facts));
    listing->files++;
    listing->bytes += (uint64_t)status->st_size;
}

static uint64_t hash_of_child(const struct directory *directory, const char *name)
{
    const uint64_t parts[] = { htole64(directory->path_hash), htole64(hash64(name, strlen(name))) };

    return hash64(parts, sizeof(parts));
}

static bool is_loop(const struct directory *directory)
{
    for (const struct directory *above = directory->parent; above; above = above->parent)
        if (above->status->st_dev == directory->status->st_dev &&
            above->status->st_ino == directory->status->st_ino)
            return true;
    return false;
}

/* A link that leads nowhere counts as a file. */
static bool read_status(int parent, const char *name, struct stat *ret)
{
    return fstatat(parent, name, ret, 0) == 0 ||
           ((errno == ENOENT || errno == ELOOP) &&
            fstatat(parent, name, ret, AT_SYMLINK_NOFOLLOW) == 0);
}

/* Only root can list the lost+found of a dataset that has a file system to itself. */
static bool is_ignored(const struct directory *directory, const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
           (!directory->depth && strcmp(name, "lost+found") == 0);
}

/* False: the directory cannot be opened. NOLINTNEXTLINE(misc-no-recursion) */
static bool add_directory(struct listing *listing, int parent, const char *name,
                          const struct directory *directory)
{
    int fd = directory->depth < DEPTH_MAX ? openat(parent, name, O_DIRECTORY | O_CLOEXEC) : -1;
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);

    if (!entries && fd >= 0)
        close(fd);
    if (!entries)
        return false;
    while (monotonic_us() < listing->end_us) {
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry && errno)
            listing->check = CHECK(PARTIAL);
        if (!entry)
            break;
        if (is_ignored(directory, entry->d_name))
            continue;
        struct stat status;
        const struct directory child = { directory, directory->depth + 1,
                                         hash_of_child(directory, entry->d_name), &status };
        bool is_listed = read_status(fd, entry->d_name, &status);
        if (is_listed && !S_ISDIR(status.st_mode))
            add_file(listing, child.path_hash, &status);
        else if (!is_listed ||
                 (!is_loop(&child) && !add_directory(listing, fd, entry->d_name, &child)))
            listing->check = CHECK(PARTIAL);
    }
    closedir(entries);
    return true;
}

static void list_dataset(void *listings, size_t i)
{
    struct listing *listing = (struct listing *)listings + i;
    struct stat status;
    bool exists = stat(listing->root, &status) == 0;

    if (exists && !S_ISDIR(status.st_mode))
        add_file(listing, 0, &status);
    else if (!exists || !add_directory(listing, AT_FDCWD, listing->root,
                                       &(struct directory){ .status = &status }))
        listing->check = CHECK(UNREADABLE);
    listing->is_done = monotonic_us() < listing->end_us;
}

static Wafer__DataState *state_new(const char *dataset, const struct listing *listing)
{
    Wafer__DataState *state = message_create(&wafer__data_state__descriptor);

    state->dataset = text_copy(dataset);
    state->check = listing->is_done ? listing->check : CHECK(TIMED_OUT);
    if (state->check == CHECK(COMPLETE) || state->check == CHECK(PARTIAL)) {
        state->fingerprint = text_format("%0*" PRIx64, FINGERPRINT_DIGITS, listing->sum);
        SET(state, files, listing->files);
        SET(state, bytes, listing->bytes);
    }
    return state;
}

Wafer__DataState **data_check(const Wafer__StartJob *start, int64_t limit_us, size_t *ret_count)
{
    size_t count = start->n_data_names == start->n_data_paths ? start->n_data_names : 0;

    *ret_count = count = count < LIMIT_CHECKED_DATASETS ? count : LIMIT_CHECKED_DATASETS;
    if (!count)
        return NULL;
    int64_t end_us = monotonic_us() + limit_us;
    struct listing *listings = memory_new(count * sizeof(*listings));
    Wafer__DataState **states = memory_new(count * sizeof(*states));
    for (size_t i = 0; i < count; i++)
        listings[i] = (struct listing){ .root = text_copy(start->data_paths[i]), .end_us = end_us };
    bool have_ended = parallel_until(count, list_dataset, listings, end_us);
    for (size_t i = 0; i < count; i++)
        states[i] = state_new(start->data_names[i], &listings[i]);
    for (size_t i = 0; have_ended && i < count; i++)
        free(listings[i].root);
    if (have_ended)
        free(listings);
    return states;
}
