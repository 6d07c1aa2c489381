/* Passes the frames of `wafer exec` between the controller and the process that serves the task. */
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>

#include "host/programs/state.h"
#include "model/message.h"
#include "net/channel.h"

enum { TASKS_PER_JOB = 16 };

struct relayed_task {
    struct programs *programs;
    uint64_t id, job;
    int fd;
    sd_event_source *source;
};

static bool tell(const struct relayed_task *task, Wafer__TaskFrame *frame, const char *error)
{
    Wafer__TaskMessage message = WAFER__TASK_MESSAGE__INIT;

    message.id = task->id;
    message.job = task->job;
    message.frame = frame;
    message.error = (char *)error;
    return task->programs->ops->on_task(task->programs->userdata, &message);
}

/* The controller gets `error`, unless that is NULL. */
static void end(struct relayed_task *task, const char *error)
{
    if (error)
        tell(task, NULL, error);
    map_remove(&task->programs->tasks, task->id);
    sd_event_source_disable_unref(task->source);
    fd_closep(&task->fd);
    free(task);
}

static int on_frame(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    Wafer__TaskFrame *frame = NULL;

    if (channel_receive(fd, &wafer__task_frame__descriptor, &frame, NULL, 0) == -EAGAIN)
        return 0;
    if (frame)
        message_forget_unknown(&frame->base);
    /* The sender is the user's process, and invalid text would make the controller close our link.
     */
    if (!frame || frame->start || frame->allocation)
        end(userdata, "the job's program has ended, or has not started yet");
    else if (!tell(userdata, frame, NULL))
        end(userdata, "the agent's connection to the controller is overloaded");
    wafer__task_frame__free_unpacked(frame, NULL);
    return 0;
}

/* Returns why it cannot start, or NULL. */
static const char *begin(struct relayed_task *task, const Wafer__TaskFrame__Start *start)
{
    struct programs *programs = task->programs;
    struct hosted *attempt = map_get(&programs->newest, task->job);
    Wafer__RunOrder order = WAFER__RUN_ORDER__INIT;
    size_t cursor = 0, count = 0;
    int pair[2];

    for (const struct relayed_task *each; (each = map_next(&programs->tasks, &cursor));)
        count += each->job == task->job;
    if (count > TASKS_PER_JOB)
        return "the job already runs 16 commands on this host";
    if (!attempt)
        return "the job's program has ended";
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
        return "the agent has too many open files";
    owned(fd_close) int theirs = pair[1];
    task->fd = pair[0];
    fcntl(task->fd, F_SETFL, O_NONBLOCK);
    if (sd_event_add_io(programs->event, &task->source, task->fd, EPOLLIN, on_frame, task) < 0)
        return "the agent has too many open files";
    SET(&order, task,
        start->n_command ? WAFER__RUN_ORDER__TASK__exec : WAFER__RUN_ORDER__TASK__attach);
    hosted_send(attempt, &order, &theirs);
    return NULL;
}

void programs_on_task(struct programs *programs, const Wafer__TaskMessage *message)
{
    struct relayed_task *task = map_get(&programs->tasks, message->id);
    const char *error = NULL;

    if (!task && message->frame && message->frame->start) {
        task = NEW(struct relayed_task);
        *task = (struct relayed_task){ programs, message->id, message->job, .fd = -1 };
        map_put(&programs->tasks, task->id, task);
        error = begin(task, message->frame->start);
    }
    if (task && (error || !message->frame))
        end(task, error);
    else if (task && channel_send(task->fd, &message->frame->base, NULL, 0) == -EAGAIN)
        end(task, "the task does not read its input");
}

void programs_end_tasks(struct programs *programs)
{
    size_t cursor = 0;

    for (struct relayed_task *task; (task = map_next(&programs->tasks, &cursor)); cursor = 0)
        end(task, NULL);
}
