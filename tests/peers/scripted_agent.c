/* scripted_agent ADDRESS CONTROLLER_KEY NAME KEY_FILE STEP... — sends the test's controller what a
 * correct agent never sends. A step is one of:
 *
 *     {...}          a ToController in YAML
 *     vault {...}    a VaultRequest in YAML; the data of a write is zeros
 *     start          after a registration: wait for a start order, and print its term and epoch
 *
 * Data and lengths from the vault go to standard output. At the first refusal, the program prints
 * the reason and exits with status 1. */
#include <endian.h>
#include <err.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent.pb-c.h"
#include "base/memory.h"
#include "model/bind/bind.h"
#include "model/limits.h"
#include "net/frame.h"
#include "net/unpack.h"
#include "remote/tls.h"
#include "vault.pb-c.h"

enum { REFUSED = 1, BROKEN = 2, PATIENCE_S = 300 };

static struct tls_target target;
static struct tls *agent_link;
static bool has_start;

static void *parse(const ProtobufCMessageDescriptor *type, const char *text)
{
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message = NULL;

    if (bind_yaml(type, text, strlen(text), strlen(text), &message, NULL, &errors) < 0)
        errx(BROKEN, "not a valid %s: %s", type->short_name, text);
    bind_errors_done(&errors);
    return message;
}

static struct tls *connect_to(enum tls_service service)
{
    struct tls *tls = NULL;
    struct diag diag;

    for (int tries = 1; tls_connect(&target, service, &tls, &diag) < 0; tries++)
        if (tries == PATIENCE_S / TLS_CONNECT_S)
            errx(BROKEN, "%s", diag.text);
    tls_block(tls, PATIENCE_S);
    return tls;
}

static int use_vault(const char *text)
{
    Wafer__VaultRequest *request = parse(&wafer__vault_request__descriptor, text);
    owned(free) void *zeros = memory_new(request->bytes + 1);
    owned(tls_free) struct tls *tls = connect_to(TLS_VAULT);
    Wafer__VaultReply *reply;

    tls_send(tls, &request->base);
    while ((reply = tls_receive(tls, &wafer__vault_reply__descriptor)) && !reply->has_error) {
        if (reply->data.len)
            fwrite(reply->data.data, 1, reply->data.len, stdout);
        else
            tls_write(tls, zeros, request->bytes);
        wafer__vault_reply__free_unpacked(reply, NULL);
    }
    int status = !reply || reply->error ? REFUSED : 0;
    if (status)
        warnx("%s", reply ? reply->detail : "the vault closed the connection");
    else if (reply->has_length)
        printf("%" PRIu64 "\n", reply->length);
    wafer__vault_reply__free_unpacked(reply, NULL);
    wafer__vault_request__free_unpacked(request, NULL);
    return status;
}

/* The caller frees it. NULL: the connection was closed. */
static uint8_t *read_frame(uint32_t *ret_length)
{
    if (tls_read(agent_link, ret_length, sizeof(*ret_length)) < 0)
        return NULL;
    *ret_length = le32toh(*ret_length);
    owned(free) uint8_t *bytes = memory_new(*ret_length);
    return tls_read(agent_link, bytes, *ret_length) < 0 ? NULL : TAKE(bytes);
}

static int receive(bool *ret_is_answer)
{
    uint32_t length = 0;
    owned(free) uint8_t *bytes = read_frame(&length);
    struct diag diag;

    if (!bytes) {
        warnx("the controller closed the connection");
        return REFUSED;
    }
    Wafer__ToAgent *order = (void *)net_unpack(&wafer__to_agent__descriptor, bytes, length, &diag);
    if (!order) {
        Wafer__Response *refusal = wafer__response__unpack(NULL, length, bytes);
        warnx("%s", refusal && refusal->error ? refusal->error->message : diag.text);
        wafer__response__free_unpacked(refusal, NULL);
        return REFUSED;
    }
    if (order->start && !has_start)
        printf("term: %" PRIu64 ", epoch: %" PRIu64 "\n", order->start->fence->term,
               order->start->fence->epoch);
    has_start |= order->start != NULL;
    *ret_is_answer = order->kept != NULL;
    wafer__to_agent__free_unpacked(order, NULL);
    return 0;
}

/* A question follows the message. Its answer shows that the controller has handled the message.
 * Everything goes in one write, because a second would fail after a refusal and hide its reason. */
static int tell(const char *text)
{
    Wafer__ToController *message = parse(&wafer__to_controller__descriptor, text);
    Wafer__ToController question = WAFER__TO_CONTROLLER__INIT;
    Wafer__KeptFiles kept = WAFER__KEPT_FILES__INIT;
    owned(buffer_done) struct buffer frames = BUFFER_EMPTY;
    bool is_first = !agent_link;
    int status = 0;

    if (is_first) {
        agent_link = connect_to(TLS_AGENT);
        hello_append(&frames, "scripted_agent", NULL);
    }
    question.kept = &kept;
    frame_append(&frames, &message->base, LIMIT_AGENT_BYTES);
    frame_append(&frames, &question.base, LIMIT_AGENT_BYTES);
    wafer__to_controller__free_unpacked(message, NULL);
    tls_write(agent_link, buffer_data(&frames), frames.length);
    if (is_first)
        free(read_frame(&(uint32_t){ 0 })); /* the controller's Hello */
    for (bool is_answered = false; !status && !is_answered;)
        status = receive(&is_answered);
    return status;
}

static int await_start(void)
{
    int status = 0;

    while (!status && !has_start)
        status = receive(&(bool){ false });
    return status;
}

int main(int argc, char **argv)
{
    static const char vault[] = "vault ";
    uint8_t seed[TLS_SEED_BYTES];
    int status = 0;

    if (argc < 6 || tls_seed_read(argv[4], true, seed, NULL) < 0)
        errx(BROKEN, "usage: scripted_agent ADDRESS CONTROLLER_KEY NAME KEY_FILE STEP...");
    signal(SIGPIPE, SIG_IGN);
    target = (struct tls_target){ tls_identity_new(seed, argv[3]), argv[1], argv[2] };
    for (int i = 5; !status && i < argc; i++)
        if (strncmp(argv[i], vault, strlen(vault)) == 0)
            status = use_vault(argv[i] + strlen(vault));
        else
            status = strcmp(argv[i], "start") == 0 ? await_start() : tell(argv[i]);
    tls_free(agent_link);
    tls_identity_free(target.identity);
    return status;
}
