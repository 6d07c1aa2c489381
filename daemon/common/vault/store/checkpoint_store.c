#include "vault/store/checkpoint_store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <string.h>
#include <time.h>

#include "io/files.h"
#include "model/message.h"
#include "vault/directory.h"
#include "vault/inside.h"
#include "vault/piece_store.h"
#include "vault/store/direct.h"
#include "vault/store/folder.h"
#include "vault/store/metadata.h"

/* ---- pieces ---- */

/* Fill in where a host finds the piece. `access` has the job's key already, if there is one. */
static int grant(const struct folder *folder, const struct piece *piece, struct piece_use use,
                 Wafer__PieceAccess *access, struct diag *diag)
{
    size_t bytes = piece->bytes + (access->has_key ? DIRECT_SEAL_BYTES : 0);
    char name[PIECE_NAME_SIZE];

    piece_format(name, piece);
    owned(free) char *path = text_format("%s/%s", folder->path, name);
    if (folder->is_s3)
        return bucket_sign(folder->config, path, use.writes ? bytes : 0, use.crc32, access, diag);
    access->path = TAKE(path);
    return 0;
}

/* The folder may exist already, if the vault was replaced by an older copy. */
static int begin_folder(struct vault *vault, uint64_t job, struct folder *folder, struct diag *diag)
{
    int r = checkpoint_store_check(vault->store, diag);

    if (r == 0)
        r = folder_create(vault, job, !vault->store->directory, folder, diag);
    return r < 0 ? r : metadata_save_sources(vault, job, folder, diag);
}

static int prepare_write(struct vault *vault, uint64_t job, struct folder *folder,
                         Wafer__PieceAccess *access, struct diag *diag)
{
    int r = folder->path ? 0 : begin_folder(vault, job, folder, diag);

    if (r < 0)
        return r;
    utimensat(folder->pieces, FOLDER_FILE, NULL, 0);
    if (!encryption_covers(vault, job))
        return 0;
    r = metadata_fetch_key(vault, job, folder, diag);
    return r < 0 ? r : folder_load_key(vault, folder, true, &access->key, diag);
}

static int locate(struct vault *vault, const struct vault_place *place, const struct piece *piece,
                  struct piece_use use, Wafer__PieceAccess **ret, struct diag *diag)
{
    owned(folder_done) struct folder folder = FOLDER_NONE;
    const Wafer__CheckpointStore *config = vault->store;
    char name[PIECE_NAME_SIZE];
    int r = folder_open(vault, place->job, &folder, diag);

    piece_format(name, piece);
    if (faccessat(folder.pieces, name, F_OK, 0) == 0)
        return 0;
    bool can_write = folder.is_s3 ? config->s3 != NULL : config->s3 || config->directory;
    if (r < 0 || !(use.writes ? can_write : folder.path != NULL))
        return r;
    Wafer__PieceAccess *access = message_create(&wafer__piece_access__descriptor);
    r = use.writes ? prepare_write(vault, place->job, &folder, access, diag)
                   : folder_load_key(vault, &folder, false, &access->key, diag);
    access->has_key = access->key.len > 0;
    if (r == 0)
        r = grant(&folder, piece, use, access, diag);
    if (r == 0)
        *ret = TAKE(access);
    wafer__piece_access__free_unpacked(access, NULL);
    return r;
}

/* What passes through the controller stays in the vault. */
static int put(struct vault *vault, uint64_t job, const struct piece *piece,
               const struct vault_io *io, struct diag *diag)
{
    return piece_directory_ops.put(vault, job, piece, io, diag);
}

static int get(struct vault *vault, const struct vault_place *place, const struct piece *piece,
               const struct vault_io *io, struct diag *diag)
{
    int r = direct_get(vault, place, piece, io, diag);

    return r == -EXDEV ? piece_directory_ops.get(vault, place, piece, io, diag) : r;
}

static void add_piece(void *list, const char *name)
{
    piece_list_add(list, name);
}

static int list(struct vault *vault, uint64_t job, struct piece_list *ret, struct diag *diag)
{
    owned(folder_done) struct folder folder = FOLDER_NONE;
    int r = piece_directory_ops.list(vault, job, ret, diag);

    if (r == 0)
        r = folder_open(vault, job, &folder, diag);
    return r < 0 || !folder.path ? r : folder_list(&folder, "", add_piece, ret, diag);
}

static int remove_pieces(struct vault *vault, uint64_t job, const struct piece *pieces,
                         size_t count, struct diag *diag)
{
    owned(folder_done) struct folder folder = FOLDER_NONE;
    owned(names_done) struct names names = { .count = 0 };
    int r = piece_directory_ops.remove(vault, job, pieces, count, diag);
    char name[PIECE_NAME_SIZE];

    if (r == 0)
        r = folder_open(vault, job, &folder, diag);
    if (r < 0 || !folder.path)
        return r;
    for (size_t i = 0; i < count; i++) {
        piece_format(name, &pieces[i]);
        names_add(&names, name);
    }
    return folder_remove(&folder, names.items, names.count, diag);
}

/* A URL cannot be revoked, so the folder counts as empty only once the last has expired. */
static int close_job(struct vault *vault, uint64_t job, struct diag *diag)
{
    owned(folder_done) struct folder folder = FOLDER_NONE;
    int r = folder_open(vault, job, &folder, diag);
    struct stat granted;

    if (r < 0 || !folder.path || (r = metadata_purge(&folder, diag)) < 0)
        return r;
    if (folder.is_s3 && fstatat(folder.pieces, FOLDER_FILE, &granted, 0) == 0 &&
        time(NULL) - granted.st_mtime <= 2 * (time_t)bucket_url_lifetime_s(vault->store))
        return diag_fail(diag, -EAGAIN, "waiting for the job's upload URLs to expire");
    if (folder.is_s3 && (r = bucket_check(vault->store, folder.path, diag)) < 0)
        return r;
    r = file_remove(folder.pieces, FOLDER_FILE);
    if (r == 0 && !folder.is_s3)
        r = files_remove_tree(AT_FDCWD, folder.path);
    return r < 0 ? folder_cannot("delete the job's folder", r, diag) : 0;
}

void vault_use_store(struct vault *vault, const Wafer__CheckpointStore *config)
{
    static const struct piece_store_ops ops = { put, get, list, remove_pieces, locate, close_job };
    static const Wafer__CheckpointStore none = WAFER__CHECKPOINT_STORE__INIT;

    vault->store = config ? config : &none;
    vault->pieces = &ops;
}

void vault_set_site_id(struct vault *vault, uint64_t site_id)
{
    vault->site_id = site_id;
}

/* ---- checks ---- */

int checkpoint_store_check(const Wafer__CheckpointStore *config, struct diag *diag)
{
    owned(free) char *root = config->directory ? NULL : bucket_root(config);

    if (!config->directory)
        return bucket_check(config, root, diag);
    return access(config->directory, W_OK) < 0
               ? folder_cannot("write to its directory", -errno, diag)
               : 0;
}

static int locate_probe(struct vault *vault, const struct vault_place *place,
                        const struct piece *piece, struct piece_use use, Wafer__PieceAccess **ret,
                        struct diag *diag)
{
    *ret = message_create(&wafer__piece_access__descriptor);
    return grant(vault->userdata, piece, use, *ret, diag);
}

static int fill_probe(void *userdata, void *bytes, size_t length)
{
    memset(bytes, 'w', length);
    return 0;
}

static int probe_folder(struct folder *folder, bool has_leftover, struct diag *diag)
{
    static const struct piece_store_ops ops = { .locate = locate_probe };
    struct vault host = { -1, -1, -1, .userdata = folder, .pieces = &ops };
    owned(names_done) struct names before = { .count = 0 }, after = { .count = 0 };
    owned(buffer_done) struct buffer copy = BUFFER_EMPTY;
    const struct piece piece = { .bytes = 64 };
    char name[PIECE_NAME_SIZE];

    piece_format(name, &piece);
    /* A leftover of an earlier probe would pass for an upload whose reply was lost. */
    if (has_leftover)
        folder_remove(folder, &(char *){ name }, 1, NULL);
    int r = direct_put(&host, 0, &piece, &(struct vault_io){ fill_probe, NULL }, diag);
    if (r < 0)
        return diag_prefix(diag, r, "cannot put an object");
    const char *step = "get";
    r = direct_get(&host, &(struct vault_place){ .job = 0 }, &piece,
                   &(struct vault_io){ vault_to_buffer, &copy }, diag);
    if (r == 0) {
        step = "list";
        r = folder_list(folder, name, names_add, &before, diag);
    }
    if (r == 0 && before.count != 1)
        r = diag_fail(diag, -EIO, "the listing lacks it");
    if (r < 0) {
        folder_remove(folder, &(char *){ name }, 1, NULL);
        return diag_prefix(diag, r, "cannot %s an object", step);
    }
    r = folder_remove(folder, before.items, 1, diag);
    if (r == 0)
        r = folder_list(folder, name, names_add, &after, diag);
    if (r == 0 && after.count > 0)
        r = diag_fail(diag, -EIO, "it is still listed");
    return r < 0 ? diag_prefix(diag, r, "cannot delete an object") : 0;
}

static int probe_root(struct vault *vault, bool is_s3, struct diag *diag)
{
    static _Atomic uint32_t id; /* one for the process, so that failed deletions do not pile up */
    static _Atomic bool has_failed;
    owned(folder_done) struct folder folder = folder_root(vault->store, is_s3);
    owned(free) char *root = TAKE(folder.path);

    if (!root)
        return 0;
    if (!id)
        id = randombytes_random();
    folder.path = text_format("%s/check-%08" PRIx32, root, (uint32_t)id);
    int r = is_s3 ? bucket_check(vault->store, root, diag)
                  : folder_check_mounted(vault->root, root, diag);
    if (r == 0 && !is_s3 && mkdir(folder.path, 0700) < 0 && errno != EEXIST)
        r = diag_fail(diag, -errno, "cannot write to %s: %s", root, vault_reason(-errno));
    if (r == 0) {
        r = probe_folder(&folder, has_failed, diag);
        has_failed |= r < 0;
    }
    if (!is_s3)
        rmdir(folder.path);
    return r;
}

int checkpoint_store_probe(struct vault *vault, struct diag *diag)
{
    int r = probe_root(vault, false, diag);

    return r < 0 ? r : probe_root(vault, true, diag);
}

struct survey {
    struct vault *vault;
    struct diag *diag;
};

static int check_checkpoint(void *userdata, const struct vault_place *place)
{
    const struct survey *survey = userdata;
    int r = vault_pieces_exist(survey->vault, place, survey->diag);

    return r == -ENOENT || !place_is_committed(survey->vault, place) ? 0 : r;
}

static int check_folders(struct vault *vault, bool asks_server, struct diag *diag)
{
    owned(names_done) struct names present = { .count = 0 };
    owned(folder_done) struct folder root = folder_root(vault->store, true);
    owned(closedir) DIR *jobs = NULL;
    int r = directory_list(vault->checkpoints, &jobs);

    if (r < 0)
        return folder_cannot("list the jobs", r, diag);
    if (asks_server && root.path)
        r = folder_list(&root, "", names_add, &present, diag);
    names_sort(&present);
    for (struct dirent *entry; r == 0 && (entry = readdir(jobs));) {
        owned(folder_done) struct folder folder = FOLDER_NONE;
        uint64_t job = strtoull(entry->d_name, NULL, 10);
        r = folder_read(vault, job, &folder, diag);
        if (r < 0 || !folder.path)
            continue;
        if (folder.is_s3 ? !root.path : access(folder.path, F_OK) < 0)
            return diag_fail(
                diag, -ENOENT, "job %s has files in %s, but %s", entry->d_name, folder.path,
                folder.is_s3 ? "checkpoint_store.s3 is not set" : "that directory is missing");
        if (asks_server && folder.is_s3 && !names_has(&present, basename(folder.path)))
            r = vault_walk_job(vault, job, check_checkpoint, &(struct survey){ vault, diag }, diag);
        if (r < 0)
            diag_prefix(diag, r, "the objects of job %s are not in %s", entry->d_name, folder.path);
    }
    return r;
}

int checkpoint_store_check_folders(struct vault *vault, struct diag *diag)
{
    return check_folders(vault, false, diag);
}

int checkpoint_store_check_objects(struct vault *vault, struct diag *diag)
{
    return check_folders(vault, true, diag);
}
