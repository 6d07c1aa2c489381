#include "io/tcp_port.h"

#include <arpa/inet.h>

#include "base/cleanup.h"

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

static int bound_socket(const char *text, uint16_t port)
{
    union address address = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) } };

    if (inet_pton(AF_INET, text, &address.v4.sin_addr) == 1)
        address.v4.sin_family = AF_INET;
    owned(fd_close) int fd = socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) < 0 ||
        bind(fd, &address.any, sizeof(address)) < 0)
        return -1;
    return fd_take(&fd);
}

uint16_t tcp_port_of(int fd)
{
    union address address = { .v6 = { .sin6_port = 0 } };
    socklen_t size = sizeof(address);

    return getsockname(fd, &address.any, &size) < 0 ? 0 : ntohs(address.v4.sin_port);
}

int tcp_port_bind(const char *address)
{
    /* A socket keeps its port through shutdown() only if it was bound to that number. */
    owned(fd_close) int chooser = bound_socket(address, 0);

    return chooser < 0 ? -1 : bound_socket(address, tcp_port_of(chooser));
}
