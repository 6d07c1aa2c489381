#include "async/workers.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/memory.h"
#include "io/clock.h"

#define STOP_S 1 /* jobs live only as long as their lease: the next controller must not be late */

struct queue {
    struct workers *workers;
    pthread_cond_t wanted; /* a task, or the end */
    struct list tasks;     /* not begun */
};

struct workers {
    struct queue *queues;
    pthread_t *threads;
    unsigned queue_count, thread_count;
    pthread_mutex_t lock; /* of all below, and of the queues */
    struct list ended;
    size_t unfinished;  /* tasks that were added and not yet passed to finish() */
    unsigned running;   /* tasks */
    pthread_cond_t ran; /* a task was added to `ended` */
    bool stop;
    int ended_fd; /* readable while `ended` may hold something */
    sd_event_source *source;
};

static void *work(void *userdata)
{
    struct queue *queue = userdata;
    struct workers *workers = queue->workers;

    pthread_mutex_lock(&workers->lock);
    while (!workers->stop) {
        if (list_is_empty(&queue->tasks)) {
            pthread_cond_wait(&queue->wanted, &workers->lock);
            continue;
        }
        struct task *task = CONTAINER_OF(queue->tasks.next, struct task, link);
        list_remove(&task->link);
        workers->running++;
        pthread_mutex_unlock(&workers->lock);
        task->run(task);
        pthread_mutex_lock(&workers->lock);
        workers->running--;
        if (list_is_empty(&workers->ended)) {
            int r = eventfd_write(workers->ended_fd, 1);
            assert(r == 0); /* the counter cannot fill up, because the loop resets it */
        }
        list_push_tail(&workers->ended, &task->link);
        pthread_cond_signal(&workers->ran);
    }
    pthread_mutex_unlock(&workers->lock);
    return NULL;
}

/* The next task that has run, or NULL. With `may_wait`, NULL means that no task is left. */
static struct task *take_ended(struct workers *workers, bool may_wait)
{
    struct task *task = NULL;

    pthread_mutex_lock(&workers->lock);
    while (may_wait && workers->unfinished > 0 && list_is_empty(&workers->ended))
        pthread_cond_wait(&workers->ran, &workers->lock);
    if (!list_is_empty(&workers->ended)) {
        task = CONTAINER_OF(workers->ended.next, struct task, link);
        list_remove(&task->link);
        workers->unfinished--;
    }
    pthread_mutex_unlock(&workers->lock);
    return task;
}

static int on_ended(sd_event_source *source, int fd, uint32_t events, void *userdata)
{
    eventfd_t count;

    if (eventfd_read(fd, &count) < 0)
        return 0; /* EAGAIN: taken already */
    for (struct task *task; (task = take_ended(userdata, false));)
        task->finish(task);
    return 0;
}

void workers_finish(struct workers *workers)
{
    for (struct task *task; workers && (task = take_ended(workers, true));)
        task->finish(task);
}

/* Workers block the signals that the loop handles. A blocked SIGBUS would kill the process. */
static int start_thread(struct workers *workers, struct queue *queue)
{
    sigset_t all, before;

    sigfillset(&all);
    sigdelset(&all, SIGBUS);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int r = -pthread_create(&workers->threads[workers->thread_count], NULL, work, queue);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (r == 0)
        workers->thread_count++;
    return r;
}

int workers_new(sd_event *event, unsigned queue_count, unsigned thread_count, struct workers **ret,
                struct diag *diag)
{
    owned(workers_free) struct workers *workers = NEW(struct workers);

    pthread_mutex_init(&workers->lock, NULL);
    pthread_cond_init(&workers->ran, NULL);
    list_init(&workers->ended);
    workers->threads = memory_resize(NULL, (size_t)queue_count * thread_count, sizeof(pthread_t));
    workers->queues = memory_resize(NULL, queue_count, sizeof(struct queue));
    workers->queue_count = queue_count;
    for (unsigned i = 0; i < queue_count; i++) {
        workers->queues[i].workers = workers;
        pthread_cond_init(&workers->queues[i].wanted, NULL);
        list_init(&workers->queues[i].tasks);
    }
    workers->ended_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (workers->ended_fd < 0)
        return diag_fail(diag, -errno, "cannot create an eventfd: %s", strerror(errno));
    int r = sd_event_add_io(event, &workers->source, workers->ended_fd, EPOLLIN, on_ended, workers);
    if (r < 0)
        return diag_fail(diag, r, "cannot watch the workers: %s", strerror(-r));
    for (unsigned i = 0; i < queue_count * thread_count; i++) {
        r = start_thread(workers, &workers->queues[i % queue_count]);
        if (r < 0)
            return diag_fail(diag, r, "cannot start a worker thread: %s", strerror(-r));
    }
    *ret = TAKE(workers);
    return 0;
}

static void drop_all(struct list *tasks)
{
    list_foreach_safe (tasks, link) {
        struct task *task = CONTAINER_OF(link, struct task, link);
        list_remove(link);
        task->drop(task);
    }
}

/* False: a task is still running. */
static bool stop(struct workers *workers)
{
    const struct timespec until = monotonic_after(STOP_S * SECOND_US);
    int r = 0;

    pthread_mutex_lock(&workers->lock);
    workers->stop = true;
    for (unsigned i = 0; i < workers->queue_count; i++)
        pthread_cond_broadcast(&workers->queues[i].wanted);
    while (workers->running > 0 && r == 0)
        r = pthread_cond_clockwait(&workers->ran, &workers->lock, CLOCK_MONOTONIC, &until);
    bool has_stopped = workers->running == 0;
    pthread_mutex_unlock(&workers->lock);
    return has_stopped;
}

struct workers *workers_free(struct workers *workers)
{
    if (!workers)
        return NULL;
    if (!stop(workers))
        return workers;
    for (unsigned i = 0; i < workers->thread_count; i++)
        pthread_join(workers->threads[i], NULL);
    for (unsigned i = 0; i < workers->queue_count; i++) {
        drop_all(&workers->queues[i].tasks);
        pthread_cond_destroy(&workers->queues[i].wanted);
    }
    drop_all(&workers->ended);
    sd_event_source_disable_unref(workers->source);
    fd_closep(&workers->ended_fd);
    pthread_cond_destroy(&workers->ran);
    pthread_mutex_destroy(&workers->lock);
    free(workers->queues);
    free(workers->threads);
    free(workers);
    return NULL;
}

void workers_add(struct workers *workers, struct task *task)
{
    assert(task->kind < workers->queue_count);
    struct queue *queue = &workers->queues[task->kind];

    pthread_mutex_lock(&workers->lock);
    workers->unfinished++;
    list_push_tail(&queue->tasks, &task->link);
    pthread_cond_signal(&queue->wanted);
    pthread_mutex_unlock(&workers->lock);
}
