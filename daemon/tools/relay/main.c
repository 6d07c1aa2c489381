/* wafer-relay SOCKET FILE [HOST] — on a login node, connects compute nodes to the controller.
 *
 * It listens on a free TCP port, writes HOST:PORT to FILE, prints its process id and continues in
 * the background until its standard input hangs up. Each connection is joined to SOCKET, which ssh
 * forwards. The relay holds no key and sees only TLS records. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/resource.h>
#include <sysexits.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "io/files.h"
#include "model/personal.h"
#include "net/address.h"
#include "remote/tcp.h"

enum { ENDS_MAX = 4000, BLOCK_BYTES = 128 << 10 };

/* Ends 2n and 2n+1 are joined. */
static struct end {
    int fd;
    struct buffer unsent; /* to `fd` */
} ends[ENDS_MAX];
static size_t end_count;

static void accept_node(int listener, const struct sockaddr_un *target)
{
    owned(fd_close) int node = accept(listener, NULL, NULL), ssh = socket(AF_UNIX, SOCK_STREAM, 0);

    if (node < 0)
        poll(NULL, 0, 10); /* out of descriptors */
    if (node < 0 || ssh < 0 || end_count == ENDS_MAX ||
        connect(ssh, (const struct sockaddr *)target, sizeof(*target)) < 0)
        return;
    tcp_tune(node);
    ends[end_count++] = (struct end){ .fd = fd_take(&node) };
    ends[end_count++] = (struct end){ .fd = fd_take(&ssh) };
}

/* Returns false once the connection has ended. */
static bool copy(const struct end *from, struct end *to)
{
    if (to->unsent.length == 0) {
        ssize_t length =
            recv(from->fd, buffer_reserve(&to->unsent, BLOCK_BYTES), BLOCK_BYTES, MSG_DONTWAIT);
        if (length <= 0)
            return length < 0 && errno == EAGAIN;
        buffer_grow(&to->unsent, (size_t)length);
    }
    ssize_t sent =
        send(to->fd, buffer_data(&to->unsent), to->unsent.length, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0)
        buffer_take(&to->unsent, (size_t)sent);
    return sent >= 0 || errno == EAGAIN;
}

static void remove_end(size_t index)
{
    close(ends[index].fd);
    buffer_done(&ends[index].unsent);
    ends[index] = ends[--end_count];
}

static void serve(int listener, const struct sockaddr_un *target)
{
    static struct pollfd fds[ENDS_MAX + 2];

    for (;;) {
        size_t count = end_count;
        for (size_t i = 0; i < count; i++) {
            int events =
                (ends[i].unsent.length ? POLLOUT : 0) | (ends[i ^ 1].unsent.length ? 0 : POLLIN);
            fds[i] = (struct pollfd){ .fd = events ? ends[i].fd : -1, .events = (short)events };
        }
        fds[count] = (struct pollfd){ .fd = listener, .events = POLLIN };
        fds[count + 1] = (struct pollfd){ .fd = STDIN_FILENO, .events = POLLRDHUP };
        if ((poll(fds, count + 2, -1) < 0 && errno != EINTR) || fds[count + 1].revents)
            return;
        for (size_t i = count; i > 0; i -= 2)
            if ((fds[i - 1].revents || fds[i - 2].revents) &&
                !(copy(&ends[i - 1], &ends[i - 2]) && copy(&ends[i - 2], &ends[i - 1]))) {
                remove_end(i - 1);
                remove_end(i - 2);
            }
        if (fds[count].revents)
            accept_node(listener, target);
    }
}

static int publish(const char *path, const char *host, unsigned port, struct diag *diag)
{
    char own[NI_MAXHOST] = "";

    gethostname(own, sizeof(own) - 1);
    owned(free) char *text = text_format("%s:%u", host ? host : own, port);
    int r = files_replace(AT_FDCWD, path, text, strlen(text),
                          &(struct replace_options){ .no_sync = true });
    return r < 0 ? diag_fail(diag, r, "cannot write %s: %s", path, strerror(-r)) : 0;
}

int main(int argc, char **argv)
{
    struct diag diag = { FORWARDING_REFUSED "; see AllowTcpForwarding, DisableForwarding and "
                                            "AllowStreamLocalForwarding in sshd_config(5)" };
    struct sockaddr_un target;
    struct rlimit files;
    unsigned port = 0;
    int listener = -1;

    if (argc < 3 || argc > 4) {
        fputs("Usage: wafer-relay SOCKET FILE [HOST]\nThe controller starts this program.\n",
              stderr);
        return EX_USAGE;
    }
    if (access(argv[1], W_OK) < 0 || address_unix(argv[1], &target, &diag) < 0 ||
        (listener = tcp_listen_on_free_port(argv[3] ? argv[3] : "0.0.0.0", &port, &diag)) < 0 ||
        publish(argv[2], argv[3], port, &diag) < 0) {
        fprintf(stderr, "wafer-relay: %s\n", diag.text);
        return EX_UNAVAILABLE;
    }
    pid_t pid = fork();
    if (pid != 0)
        return pid < 0 || printf("%d\n", pid) < 0 ? EX_OSERR : EX_OK;
    owned(fd_close) int null = open("/dev/null", O_WRONLY);
    dup2(null, STDOUT_FILENO);
    dup2(null, STDERR_FILENO);
    if (getrlimit(RLIMIT_NOFILE, &files) == 0)
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){ files.rlim_max, files.rlim_max });
    serve(listener, &target);
    unlink(argv[1]); /* sshd leaves it behind */
    return EX_OK;
}
