/* tcp_port — binds a TCP socket to a free port. */
#ifndef WAFERD_IO_TCP_PORT_H
#define WAFERD_IO_TCP_PORT_H

#include <stdint.h>

/* `address` is an IPv4 address, or "::". The socket does not listen yet, and it keeps its port
 * through shutdown(). Returns -1 with errno set on failure. */
int tcp_port_bind(const char *address);
uint16_t tcp_port_of(int fd); /* 0 on failure */

#endif
