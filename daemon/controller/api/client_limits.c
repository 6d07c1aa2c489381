#include "api/client_limits.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/memory.h"
#include "model/limits.h"
#include "net/bucket.h"

/* Far more than four clients that never wait for an answer reach. */
#define REQUESTS_PER_S 500000
/* Each refusal leaves a record for ever. */
#define REFUSALS_PER_S   10
#define REFUSALS_AT_ONCE 10000
#define USERS_MAX        1024
#define QUIET_US         UINT64_C(1000000000) /* then both buckets are full again */

struct user {
    uid_t uid;
    struct bucket requests, refusals;
    uint64_t asked_us;
};

struct client_limits {
    struct map users;      /* uid -> user */
    struct map held_bytes; /* uid -> a sum, as a pointer's value */
};

struct client_limits *client_limits_new(void)
{
    return NEW(struct client_limits);
}

void client_limits_free(struct client_limits *limits)
{
    size_t cursor = 0;

    for (struct user *user; (user = map_next(&limits->users, &cursor));)
        free(user);
    map_done(&limits->users);
    map_done(&limits->held_bytes);
    free(limits);
}

/* A full bucket need not be kept. */
static void forget_users(struct client_limits *limits, uint64_t now_us)
{
    size_t cursor = 0;

    for (struct user *user; (user = map_next(&limits->users, &cursor));) {
        if (now_us - user->asked_us > QUIET_US) {
            map_remove(&limits->users, user->uid);
            free(user);
        }
    }
}

bool client_limits_ask(struct client_limits *limits, uid_t uid, int64_t mono_us)
{
    uint64_t now_us = (uint64_t)mono_us;
    struct user *user = map_get(&limits->users, uid);

    if (!user) {
        if (map_count(&limits->users) >= USERS_MAX)
            forget_users(limits, now_us);
        user = NEW(struct user);
        user->uid = uid;
        bucket_init(&user->requests, REQUESTS_PER_S, REQUESTS_PER_S, now_us);
        bucket_init(&user->refusals, REFUSALS_PER_S, REFUSALS_AT_ONCE, now_us);
        map_put(&limits->users, uid, user);
    }
    user->asked_us = now_us;
    return bucket_wait_us(&user->refusals, now_us) == 0 && bucket_take(&user->requests, now_us);
}

void client_limits_refuse(struct client_limits *limits, uid_t uid, int64_t mono_us)
{
    struct user *user = map_get(&limits->users, uid);

    if (user)
        bucket_take(&user->refusals, (uint64_t)mono_us);
}

static size_t held_by(const struct client_limits *limits, uid_t uid)
{
    return (size_t)(uintptr_t)map_get(&limits->held_bytes, uid);
}

void client_limits_hold(struct client_limits *limits, uid_t uid, size_t earlier_bytes, size_t bytes)
{
    size_t sum = held_by(limits, uid) - earlier_bytes + bytes;

    if (sum)
        map_put(&limits->held_bytes, uid, (void *)(uintptr_t)sum);
    else
        map_remove(&limits->held_bytes, uid);
}

bool client_limits_holds_too_much(const struct client_limits *limits, uid_t uid)
{
    return held_by(limits, uid) > LIMIT_HELD_BYTES_PER_UID;
}

/* Followers that read slowly should wait, and not be disconnected. */
size_t client_limits_log_bytes(const struct client_limits *limits, uid_t uid)
{
    return held_by(limits, uid) > LIMIT_HELD_BYTES_PER_UID / 8 ? 0 : LIMIT_OUTPUT_BYTES;
}
