/* The hosts of a batch job find each other. Each sends its nodes to the first host, the leader,
 * which names them and returns the whole list. The script starts once each has set itself up. */
#include <err.h>
#include <netdb.h>
#include <poll.h>
#include <sched.h>
#include <string.h>

#include "base/duration.h"
#include "model/message.h"
#include "remote/tcp.h"
#include "spool/spool.h"
#include "step/allocation.h"
#include "step/wire.h"

#define JOIN_US MINUTE_US /* the leader has started before any other host tries */

static char *with_port(const char *host, unsigned port)
{
    return strchr(host, ':') ? text_format("[%s]:%u", host, port)
                             : text_format("%s:%u", host, port);
}

char *allocation_host_of(const char *address)
{
    size_t bracket = address[0] == '[';

    return text_copy_length(address + bracket,
                            (size_t)(strrchr(address, ':') - address) - 2 * bracket);
}

static bool resolves(const char *name, bool may_be_loopback)
{
    struct addrinfo *found;
    char text[NI_MAXHOST] = "";

    if (getaddrinfo(name, NULL, NULL, &found) != 0)
        return false;
    getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof(text), NULL, 0, NI_NUMERICHOST);
    freeaddrinfo(found);
    return may_be_loopback || (strncmp(text, "127.", 4) != 0 && strcmp(text, "::1") != 0);
}

/* Scripts connect to these names. They are host names if those resolve, else addresses. If all
 * nodes are on one host, those after the first are 127.0.0.2 and so on, so that `srun -w` can
 * choose. */
static void name_nodes(Wafer__Allocation *allocation)
{
    Wafer__Allocation__Node **nodes = allocation->nodes;
    owned(free) char *leader = allocation_host_of(nodes[0]->address);
    bool is_one_host = true, has_names = resolves(nodes[0]->name, true);

    for (size_t i = 1; i < allocation->n_nodes; i++) {
        owned(free) char *host = allocation_host_of(nodes[i]->address);
        if (strcmp(host, leader) == 0)
            continue;
        is_one_host = false;
        has_names = has_names && strcmp(nodes[i]->name, nodes[0]->name) != 0 &&
                    resolves(nodes[i]->name, false);
    }
    for (size_t i = 0; i < allocation->n_nodes; i++)
        if (is_one_host && i > 0)
            nodes[i]->name = text_format("127.0.%zu.%zu", (i + 1) / 256, (i + 1) % 256);
        else if (!has_names)
            nodes[i]->name = allocation_host_of(nodes[i]->address);
}

static int by_index(const void *a, const void *b)
{
    return (int)(*(Wafer__Allocation__Node *const *)a)->index -
           (int)(*(Wafer__Allocation__Node *const *)b)->index;
}

static void lead(Wafer__Allocation *allocation, const char *address, uint32_t member_count,
                 struct peers *peers)
{
    owned(free) struct wire *members = memory_new(member_count * sizeof(*members));
    owned(free) bool *will_report = memory_new(member_count);
    struct diag diag;
    owned(fd_close) int listener = member_count > 1 ? tcp_listen(address, &diag) : -1;

    if (member_count > 1 && listener < 0)
        errx(EXIT_FAILURE, "%s", diag.text);
    for (uint32_t joined = 1; joined < member_count;) {
        poll(&(struct pollfd){ .fd = listener, .events = POLLIN }, 1, -1);
        if (!wire_accept(&members[joined], accept4(listener, NULL, NULL, SOCK_CLOEXEC),
                         allocation->key))
            continue;
        owned(task_frame_free) Wafer__TaskFrame *frame = wire_receive(&members[joined]);
        if (!frame || !frame->allocation) {
            close(members[joined].fd);
            continue;
        }
        for (size_t i = 0; i < frame->allocation->n_nodes; i++)
            MESSAGE_APPEND(allocation, nodes, MESSAGE_COPY(frame->allocation->nodes[i]));
        will_report[joined++] = frame->ack; /* a host of the previous release will not */
    }
    qsort(allocation->nodes, allocation->n_nodes, sizeof(void *), by_index);
    name_nodes(allocation);
    for (uint32_t i = 1; i < member_count; i++) {
        WIRE_SEND(&members[i], .allocation = allocation);
        tcp_set_timeout(members[i].fd, 0);
        if (will_report[i])
            peers->wires[peers->count++] = members[i];
    }
}

static Wafer__Allocation *follow(Wafer__Allocation *own, const char *address, struct peers *peers)
{
    int64_t deadline_us = boottime_us() + JOIN_US;
    struct wire wire;
    struct diag diag;

    while (wire_connect(&wire, address, own->key, &diag) < 0) {
        if (boottime_us() > deadline_us)
            errx(EXIT_FAILURE, "cannot reach the job's first host: %s", diag.text);
        poll(NULL, 0, 20);
    }
    WIRE_SEND(&wire, .allocation = own, .has_ack = true, .ack = true);
    owned(task_frame_free) Wafer__TaskFrame *frame = wire_receive(&wire);
    if (!frame || !frame->allocation)
        errx(EXIT_FAILURE, "the job's first host closed the connection");
    peers->wires[peers->count++] = wire;
    return TAKE(frame->allocation);
}

static char *random_key(void)
{
    uint8_t bytes[32];

    randombytes_buf(bytes, sizeof(bytes));
    return sodium_bin2hex(memory_new(2 * sizeof(bytes) + 1), 2 * sizeof(bytes) + 1, bytes,
                          sizeof(bytes));
}

/* A node's share of the CPUs that the job was given on this host, or else of all its CPUs. */
static uint32_t count_cpus(const Wafer__BatchLaunch *batch)
{
    uint32_t size = batch->options->systems_per_node ? batch->options->systems_per_node : 1;
    uint32_t systems = batch->launch->host_systems ? batch->launch->host_systems : size;
    cpu_set_t set;
    long cpus = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);

    if (batch->launch->in_cpu_pool ||
        (batch->options->exclusive && batch->launch->start->has_cpus)) {
        cpus = batch->launch->start->cpus;
        systems = (uint32_t)batch->launch->n_systems * size; /* the launch has one for each node */
    }
    return (uint32_t)cpus * size < systems ? 1 : (uint32_t)cpus * size / systems;
}

Wafer__Allocation *allocation_join(const Wafer__BatchLaunch *batch, int *ret_listener,
                                   struct peers *ret_peers)
{
    const Wafer__Gang *gang = batch->launch->start->gang;
    Wafer__Allocation *own = message_create(&wafer__allocation__descriptor);
    const char *host = gang ? gang->address : "127.0.0.1", *bound = host;
    char name[NI_MAXHOST] = "";
    unsigned port = 0;
    struct diag diag;

    if (sodium_init() < 0 || (gang && !(gang->key && host && gang->leader_address)))
        errx(EXIT_FAILURE, "the job's hosts have no common key or no addresses");
    own->key = gang ? gang->key : random_key();
    *ret_listener = tcp_listen_on_free_port(host, &port, &diag);
    if (*ret_listener < 0 && gang) /* behind NAT */
        *ret_listener = tcp_listen_on_free_port(bound = "0.0.0.0", &port, &diag);
    if (*ret_listener < 0)
        errx(EXIT_FAILURE, "%s", diag.text);
    gethostname(name, sizeof(name) - 1);
    for (uint32_t i = 0; i < batch->launch->n_systems; i++) {
        Wafer__Allocation__Node *node = message_create(&wafer__allocation__node__descriptor);
        node->index = (gang ? gang->first_system : 0) + i;
        node->name = text_copy(name);
        node->address = with_port(host, port);
        if (batch->options->exclusive)
            SET(node, cpus, count_cpus(batch));
        MESSAGE_APPEND(own, nodes, node);
    }
    bool is_leader = !gang || gang->member == 0;
    owned(free) char *address = with_port(is_leader ? bound : gang->leader_address, batch->port);
    uint32_t member_count = gang ? gang->member_count : 1;
    *ret_peers = (struct peers){ is_leader, memory_new(member_count * sizeof(struct wire)), 0 };
    if (!is_leader)
        return follow(own, address, ret_peers);
    lead(own, address, member_count, ret_peers);
    return own;
}

void allocation_report_ready(const struct peers *peers)
{
    WIRE_SEND(peers->wires, .has_ack = true, .ack = true);
}

/* A host that has failed reports the reason, and the controller then stops this one. An earlier
 * exit could take the place of that report. */
void allocation_await_hosts(const struct peers *peers)
{
    for (size_t i = 0; peers->is_leader && i < peers->count; i++) {
        owned(task_frame_free) Wafer__TaskFrame *frame = wire_receive(&peers->wires[i]);
        if (frame && frame->ack)
            continue;
        poll(NULL, 0, JOIN_US / 1000);
        errx(EXIT_FAILURE, "another host of the job did not become ready");
    }
}
