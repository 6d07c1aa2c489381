#include "standby/ticker.h"

#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/memory.h"

struct ticker {
    pthread_t thread;
    int stop, pause_ms;
    void (*tick)(void *userdata);
    void *userdata;
};

static void *run(void *userdata)
{
    struct ticker *ticker = userdata;

    do
        ticker->tick(ticker->userdata);
    while (poll(&(struct pollfd){ .fd = ticker->stop, .events = POLLIN }, 1, ticker->pause_ms) <=
           0);
    return NULL;
}

struct ticker *ticker_new(int pause_ms, void (*tick)(void *userdata), void *userdata)
{
    struct ticker *ticker = NEW(struct ticker);
    sigset_t all, old;

    *ticker = (struct ticker){
        .stop = eventfd(0, EFD_CLOEXEC), .pause_ms = pause_ms, .tick = tick, .userdata = userdata
    };
    sigfillset(&all);
    sigdelset(&all, SIGBUS); /* see store/files/wal_index.h */
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int r = pthread_create(&ticker->thread, NULL, run, ticker);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    assert(r == 0 && ticker->stop >= 0);
    return ticker;
}

struct ticker *ticker_free(struct ticker *ticker)
{
    if (!ticker)
        return NULL;
    eventfd_write(ticker->stop, 1);
    pthread_join(ticker->thread, NULL);
    close(ticker->stop);
    free(ticker);
    return NULL;
}
