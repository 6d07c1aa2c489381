#include "services/piece_access.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "async/workers.h"
#include "io/clock.h"
#include "model/message.h"
#include "net/channel.h"
#include "store/evidence.h"
#include "vault/store/checkpoint_store.h"
#include "vault/store/direct.h"

struct question {
    struct task task; /* first */
    struct vault *vault;
    int channel;
    Wafer__VaultRequest *request;
    bool is_direct;
};

static const Wafer__CheckpointStore *store_of(const struct daemon *daemon)
{
    return daemon->settings->site ? daemon->settings->site->checkpoint_store : NULL;
}

bool piece_access_is_direct(const struct daemon *daemon, const Wafer__VaultRequest *request,
                            char *const *pools, size_t pool_count)
{
    const Wafer__CheckpointStore *store = store_of(daemon);

    for (size_t i = 0; store && i < store->n_relay_pools; i++)
        for (size_t j = 0; j < pool_count; j++)
            if (strcmp(store->relay_pools[i], pools[j]) == 0)
                return false;
    return request->kind == WAFER__VAULT_REQUEST__KIND__PIECE_READ ||
           core_may_use_store(daemon->core, request->job & INT64_MAX);
}

static void answer(struct task *task)
{
    const struct question *question = (struct question *)task;
    const Wafer__VaultRequest *request = question->request;
    const struct piece piece = piece_from_message(request->piece);
    Wafer__VaultReply reply = WAFER__VAULT_REPLY__INIT;
    struct diag diag;

    if (question->is_direct)
        SET(&reply, error,
            vault_piece_locate(question->vault, &(struct vault_place){ .job = request->job },
                               &piece, piece_use_of(request), &reply.access, &diag));
    reply.detail = reply.error ? diag.text : NULL;
    channel_send(question->channel, &reply.base, NULL, 0);
    wafer__piece_access__free_unpacked(reply.access, NULL);
}

static void drop(struct task *task)
{
    owned(free) struct question *question = (struct question *)task;

    close(question->channel);
    wafer__vault_request__free_unpacked(question->request, NULL);
}

static int on_question(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    struct daemon *daemon = userdata;
    struct question *question = NEW(struct question);

    *question = (struct question){
        .task = { .kind = TASK_STORE, .run = answer, .finish = drop, .drop = drop },
        .vault = daemon->vault,
        .channel = fd,
    };
    sd_event_source_set_enabled(source, SD_EVENT_OFF);
    sd_event_source_set_floating(source, false);
    if (channel_receive(fd, &wafer__vault_request__descriptor, &question->request, NULL, 0) < 0 ||
        !question->request->piece) {
        drop(&question->task);
        return 0;
    }
    question->is_direct = piece_access_is_direct(daemon, question->request, NULL, 0);
    workers_add(daemon->workers, &question->task);
    return 0;
}

/* The socket needs no authentication, because only users of the vault can reach it. */
static int on_connection(sd_event_source *source, int listener, uint32_t events, void *userdata)
{
    const struct daemon *daemon = userdata;
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd >= 0 && sd_event_add_io(daemon->event, NULL, fd, EPOLLIN, on_question, userdata) < 0)
        close(fd);
    return 0;
}

/* The audit key identifies the site, because backups and standbys have it. */
void piece_access_prepare(struct daemon *daemon)
{
    owned(signer_done) struct signer signer = { .key = "" };

    vault_use_store(daemon->vault, store_of(daemon));
    if (!store_of(daemon))
        return;
    if (store_signer(daemon->settings->state_dir, &signer, NULL) < 0)
        snprintf(signer.key, sizeof(signer.key), "%" PRId64, realtime_ns());
    vault_set_site_id(daemon->vault, hash64(signer.key, strlen(signer.key)));
}

static void clear_if_listed(void *note, const char *line)
{
    if (strcmp(note, line) == 0)
        *(char *)note = '\0';
}

/* Every later erasure certificate lists the store, even after the site has stopped using it. */
static int note_unknown_versioning(const struct daemon *daemon, struct diag *diag)
{
    const Wafer__CheckpointStore *store = store_of(daemon);

    if (!store || !store->s3 || !store->allow_unknown_versioning)
        return 0;
    owned(free) char *note = text_format(
        "the checkpoint store %s, which may keep deleted objects (allow_unknown_versioning)",
        store->s3);
    int r = store_backups(daemon->settings->state_dir, clear_if_listed, note, diag);
    return r < 0 || !*note ? r : store_note_copy(daemon->settings->state_dir, note, diag);
}

/* The socket outlasts the controller, so that agents wait for it, and the setting, so that they
 * still find earlier pieces. */
int piece_access_begin(struct daemon *daemon, struct diag *diag)
{
    owned(free) char *path = vault_access_socket(daemon->vault);

    piece_access_prepare(daemon);
    int r = note_unknown_versioning(daemon, diag);
    if (r < 0 || (unlink(path) < 0 && !store_of(daemon)))
        return r;
    r = channel_listen(path);
    if (r >= 0 && chmod(path, 0600) < 0)
        r = -errno;
    if (r >= 0)
        r = sd_event_add_io(daemon->event, NULL, r, EPOLLIN, on_connection, daemon);
    return r < 0 ? diag_fail(diag, r, "cannot create access.sock in the vault: %s", strerror(-r))
                 : 0;
}
