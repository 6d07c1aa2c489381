#include "vault/keyring.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/memory.h"
#include "io/credential.h"
#include "io/files.h"
#include "vault/directory.h"

enum { LINE_BYTES = 2 * KEYRING_KEY_BYTES + 1, TEXT_BYTES = 2 * LINE_BYTES * KEYRING_KEYS_MAX };

void keyring_wipep(struct keyring *ring)
{
    sodium_memzero(ring, sizeof(*ring));
}

bool keyring_exists(const char *path)
{
    struct stat status;

    return lstat(path, &status) == 0 || errno != ENOENT;
}

char *keyring_credential(void)
{
    owned(free) char *path = credential_path(KEYRING_NAME);

    return path && keyring_exists(path) ? TAKE(path) : NULL;
}

char *keyring_path(const char *site_file, const char *dev_dir)
{
    owned(free) char *copy = text_copy(site_file);
    const char *dir = copy ? dirname(copy) : dev_dir;
    owned(free) char *absolute = realpath(dir, NULL);
    char *credential = keyring_credential();

    return credential ? credential : text_format("%s/" KEYRING_NAME, absolute ? absolute : dir);
}

int keyring_read(const char *path, struct keyring *ret, struct diag *diag)
{
    owned(fd_close) int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    char text[TEXT_BYTES];
    ssize_t length = fd < 0 ? -1 : files_read_up_to(fd, text, sizeof(text));
    size_t bytes = 0;

    if (length < 0)
        return diag_fail(diag, -ENOKEY, "cannot read the master key %s: %s", path,
                         strerrordesc_np(errno));
    int r = sodium_hex2bin((uint8_t *)ret->keys, sizeof(ret->keys), text, (size_t)length, " \t\r\n",
                           &bytes, NULL);
    sodium_memzero(text, sizeof(text));
    if (r < 0 || length == TEXT_BYTES || bytes == 0 || bytes % KEYRING_KEY_BYTES != 0)
        return diag_fail(diag, -ENOKEY,
                         "the master key %s must have 1 to %d lines of 64 hexadecimal digits", path,
                         KEYRING_KEYS_MAX);
    ret->count = bytes / KEYRING_KEY_BYTES;
    return 0;
}

int keyring_add(struct keyring *ring, struct diag *diag)
{
    if (ring->count == KEYRING_KEYS_MAX)
        return diag_fail(diag, -E2BIG, "the key file is full: run 'wafer-key retire' first");
    memmove(ring->keys + 1, ring->keys, ring->count++ * KEYRING_KEY_BYTES);
    randombytes_buf(ring->keys[0], KEYRING_KEY_BYTES);
    return 0;
}

static int store(const char *path, const struct keyring *ring, const struct stat *like,
                 bool keep_existing, struct diag *diag)
{
    const struct replace_options options = {
        .mode = like ? like->st_mode & 0660 : 0,
        .owner = like,
        .keep_existing = keep_existing,
    };
    char lines[KEYRING_KEYS_MAX][LINE_BYTES];

    for (size_t i = 0; i < ring->count; i++) {
        sodium_bin2hex(lines[i], LINE_BYTES, ring->keys[i], KEYRING_KEY_BYTES);
        lines[i][LINE_BYTES - 1] = '\n';
    }
    int r = files_replace(AT_FDCWD, path, lines, ring->count * LINE_BYTES, &options);
    sodium_memzero(lines, sizeof(lines));
    return r < 0
               ? diag_fail(diag, r, "cannot write the master key %s: %s", path, strerrordesc_np(-r))
               : 0;
}

int keyring_write(const char *path, const struct keyring *ring, const struct stat *like,
                  struct diag *diag)
{
    owned(free) char *target = realpath(path, NULL);

    return store(target ? target : path, ring, like, false, diag);
}

/* An older temporary file has only six random characters. An operator's copy, such as
 * vault.key.backup or vault.key.Dec-25, does not mix its cases like that. */
static bool is_temporary(const char *suffix)
{
    return fnmatch(FILES_TEMPORARY "??????", suffix, 0) == 0 ||
           (strlen(suffix) == 7 && fnmatch(".+([[:alnum:]])", suffix, FNM_EXTMATCH) == 0 &&
            fnmatch(".?*[[:upper:]]*", suffix, 0) == 0 && fnmatch("*[[:lower:]]*", suffix, 0) == 0);
}

int keyring_remove_copies(const char *path, void (*on_kept)(const char *copy), struct diag *diag)
{
    owned(free) char *target = realpath(path, NULL);
    const char *name = target ? strrchr(target, '/') + 1 : NULL;
    owned(free) char *parent = target ? text_copy_length(target, (size_t)(name - target)) : NULL;
    DIR *list = parent ? opendir(parent) : NULL;
    int r = 0;

    if (!list)
        return diag_fail(diag, -EIO, "cannot list the directory of %s: %s", path,
                         strerrordesc_np(errno));
    for (const struct dirent *entry; (entry = readdir(list));) {
        if (strncmp(entry->d_name, name, strlen(name)) != 0 || strcmp(entry->d_name, name) == 0)
            continue;
        owned(free) char *copy = text_format("%s%s", parent, entry->d_name);
        if (!is_temporary(entry->d_name + strlen(name)))
            on_kept(copy);
        else if (unlink(copy) < 0)
            r = diag_fail(diag, -EIO, "cannot remove %s: %s", copy, strerrordesc_np(errno));
    }
    directory_sync(dirfd(list));
    closedir(list);
    return r;
}

int keyring_create(const char *path, const struct stat *like, struct diag *diag)
{
    owned(keyring_wipe) struct keyring ring = { .count = 0 };
    int r = keyring_add(&ring, diag);

    return r < 0 ? r : store(path, &ring, like, true, diag);
}
