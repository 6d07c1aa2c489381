#include "ssh/shell.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <systemd/sd-id128.h>

#include "base/cleanup.h"
#include "base/list.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "io/process.h"

enum { READ_BYTES = 64 << 10, OUTPUT_BYTES = 16 << 20 };

struct script {
    struct list link;
    struct buffer unsent;
    bool has_begun;
    shell_done_fn *done;
    void *userdata;
};

struct shell {
    sd_event *event;
    sd_event_source *io, *timer;
    int64_t timeout_us;
    pid_t pid;
    int fd;
    char mark[SD_ID128_STRING_MAX]; /* follows a script's output, with the exit status */
    struct list scripts;            /* the first is running */
    struct buffer output;
};

static struct script *first_script(const struct shell *shell)
{
    return list_is_empty(&shell->scripts) ? NULL
                                          : CONTAINER_OF(shell->scripts.next, struct script, link);
}

static void finish(struct script *script, int status, const struct buffer *output, size_t length)
{
    owned(free) char *text = text_copy_length((const char *)buffer_data(output), length);

    list_remove(&script->link);
    if (script->done)
        script->done(script->userdata, status, text);
    buffer_done(&script->unsent);
    free(script);
}

void shell_close(struct shell *shell)
{
    if (!shell_is_open(shell))
        return;
    shell->io = sd_event_source_disable_unref(shell->io);
    shell->timer = sd_event_source_disable_unref(shell->timer);
    close(fd_take(&shell->fd));
    kill(-shell->pid, SIGKILL);
    waitpid(shell->pid, NULL, 0);
    list_foreach_safe (&shell->scripts, link) {
        struct script *script = CONTAINER_OF(link, struct script, link);
        finish(script, script->has_begun ? SHELL_LOST : SHELL_NOT_SENT, &shell->output,
               shell->output.length);
    }
}

static void send_script(struct shell *shell)
{
    struct script *script = first_script(shell);

    sd_event_source_set_enabled(shell->timer, script ? SD_EVENT_ONESHOT : SD_EVENT_OFF);
    if (script && script->unsent.length > 0) {
        ssize_t sent = send(shell->fd, buffer_data(&script->unsent), script->unsent.length,
                            MSG_DONTWAIT | MSG_NOSIGNAL);
        buffer_take(&script->unsent, sent > 0 ? (size_t)sent : 0);
        script->has_begun = true;
        sd_event_source_set_time_relative(shell->timer, (uint64_t)shell->timeout_us);
    }
    sd_event_source_set_io_events(shell->io,
                                  EPOLLIN | (script && script->unsent.length ? EPOLLOUT : 0));
}

static void take_result(struct shell *shell)
{
    const char *text = (const char *)buffer_data(&shell->output);
    const char *mark = memmem(text, shell->output.length, shell->mark, strlen(shell->mark));
    struct script *script = first_script(shell);

    if (!script || !mark || !memchr(mark, '\n', shell->output.length - (size_t)(mark - text)))
        return;
    finish(script, (int)strtol(mark + strlen(shell->mark), NULL, 10), &shell->output,
           (size_t)(mark - text));
    buffer_clear(&shell->output);
}

static int on_io(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    struct shell *shell = userdata;
    ssize_t length = recv(fd, buffer_reserve(&shell->output, READ_BYTES), READ_BYTES, MSG_DONTWAIT);

    if (length == 0 || (length < 0 && errno != EAGAIN) || shell->output.length > OUTPUT_BYTES) {
        shell_close(shell);
    } else if (length > 0) {
        buffer_grow(&shell->output, (size_t)length);
        take_result(shell);
    }
    if (shell_is_open(shell))
        send_script(shell);
    return 0;
}

static int on_timeout(sd_event_source *source, uint64_t now_us, void *userdata)
{
    struct shell *shell = userdata;

    buffer_format(&shell->output, "\nno response within %" PRId64 " s",
                  shell->timeout_us / 1000000);
    shell_close(shell);
    return 0;
}

static int spawn(const char *command, int fd, pid_t *ret)
{
    owned(free) char *line = text_format("exec %s", command);
    char *arguments[] = { (char *)"sh", (char *)"-c", line, NULL };
    pid_t pid = process_start(&(struct process_options){
        .arguments = arguments,
        .path = "/bin/sh",
        .input = fd,
        .output = fd,
        .errors = fd,
        .group = PROCESS_OWN_SESSION,
    });

    if (pid < 0)
        return pid;
    *ret = pid;
    return 0;
}

void shell_open(struct shell *shell, const char *command)
{
    int pair[2] = { -1, -1 };
    int r = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0 ? -errno : 0;
    owned(fd_close) int ours = pair[0], theirs = pair[1];
    sd_id128_t mark;

    buffer_clear(&shell->output);
    if (r < 0 || (r = sd_id128_randomize(&mark)) < 0 ||
        (r = spawn(command, theirs, &shell->pid)) < 0) {
        buffer_format(&shell->output, "cannot start a shell: %s", strerror(-r));
        return;
    }
    sd_id128_to_string(mark, shell->mark);
    shell->fd = fd_take(&ours);
    if (sd_event_add_io(shell->event, &shell->io, shell->fd, EPOLLIN, on_io, shell) < 0 ||
        sd_event_add_time(shell->event, &shell->timer, CLOCK_MONOTONIC, UINT64_MAX, 0, on_timeout,
                          shell) < 0)
        shell_close(shell);
}

bool shell_is_open(const struct shell *shell)
{
    return shell->fd >= 0;
}

void shell_run(struct shell *shell, const char *text, shell_done_fn *done, void *userdata)
{
    struct script *script = NEW(struct script);

    *script = (struct script){ .done = done, .userdata = userdata };
    /* Because of the braces, no part of a script runs unless all of it has arrived. */
    buffer_format(&script->unsent, "{ %s%s\n} 3<&0 </dev/null 2>&1; echo \"%s $?\"\n",
                  SSH_SCRIPT_START, text, shell->mark);
    list_push_tail(&shell->scripts, &script->link);
    if (shell_is_open(shell))
        send_script(shell);
    else
        finish(script, SHELL_NOT_SENT, &shell->output, shell->output.length);
}

struct shell *shell_new(sd_event *event, int64_t timeout_us)
{
    struct shell *shell = NEW(struct shell);

    *shell = (struct shell){ .event = event, .timeout_us = timeout_us, .fd = -1 };
    list_init(&shell->scripts);
    return shell;
}

struct shell *shell_free(struct shell *shell)
{
    if (!shell)
        return NULL;
    list_foreach (&shell->scripts, link)
        CONTAINER_OF(link, struct script, link)->done = NULL;
    shell_close(shell);
    buffer_done(&shell->output);
    free(shell);
    return NULL;
}
