#include "replica/health.h"

#include "base/duration.h"
#include "base/minmax.h"

/* A short --stall-timeout shortens the first three. */
#define QUIET_US   (15 * SECOND_US) /* without progress until a test, and again until TESTING */
#define ANSWER_US  MINUTE_US        /* for a test that waits behind no request */
#define FAILING_US (10 * SECOND_US) /* until BROKEN */
#define HOLD_US    (2 * SECOND_US)  /* after a failed request, until TESTING */
#define RETEST_US  (SECOND_US / 2)

static int64_t quiet_us(const struct health *self)
{
    return min_i64(QUIET_US, self->stall_us / 4);
}

static bool is_broken(const struct health *self)
{
    return self->failing_us &&
           self->failed_us - self->failing_us >= min_i64(FAILING_US, self->stall_us);
}

void health_reset(struct health *self, int64_t now_us)
{
    self->progress_us = now_us;
    self->suspect_us = self->test_us = self->failing_us = self->failed_us = 0;
    self->tested = self->cleared = self->failures;
}

void health_fail_request(struct health *self, int64_t now_us)
{
    self->failures++;
    if (!self->suspect_us)
        self->suspect_us = now_us;
}

bool health_needs_test(const struct health *self, int64_t now_us)
{
    if (self->failing_us)
        return now_us - self->failed_us >= RETEST_US;
    return self->suspect_us || now_us - self->progress_us >= quiet_us(self);
}

void health_begin_test(struct health *self, int64_t now_us)
{
    self->test_us = now_us;
    self->tested = self->failures;
}

/* A test may wait behind an open request, and that may be silent until the stall timeout: llama.cpp
 * sends nothing during a long prompt, and no server does before the end of a whole response. */
bool health_test_has_expired(const struct health *self, int64_t now_us)
{
    int64_t silent_since_us = max_i64(self->test_us, self->progress_us);
    int64_t answer_us = min_i64(ANSWER_US, self->stall_us);

    if (now_us - silent_since_us >= self->stall_us + answer_us)
        return true;
    return !self->open && now_us - max_i64(silent_since_us, self->request_end_us) >= answer_us;
}

void health_end_test(struct health *self, bool has_passed, int64_t now_us)
{
    if (has_passed) {
        self->cleared = self->tested;
        self->suspect_us = self->failures > self->cleared ? now_us : 0;
        self->progress_us = now_us;
        self->failing_us = 0;
    } else {
        self->failing_us = self->failing_us ? self->failing_us : self->test_us;
        self->failed_us = now_us;
    }
    self->test_us = 0;
}

Wafer__ReplicaEndpoint__Health health_state(const struct health *self, int64_t now_us)
{
    bool is_suspect = self->suspect_us && now_us - self->suspect_us >= HOLD_US;
    bool is_silent =
        self->test_us && now_us - max_i64(self->test_us, self->progress_us) >= quiet_us(self);

    if (self->failing_us)
        return is_broken(self) ? HEALTH(BROKEN) : HEALTH(FAILING);
    return is_suspect || is_silent ? HEALTH(TESTING) : HEALTH(WORKING);
}

bool health_holds(const struct health *self, uint64_t failures, int64_t now_us)
{
    return self->cleared < failures && !self->failing_us && now_us - self->suspect_us < HOLD_US;
}

int64_t health_patience_us(const struct health *self)
{
    return is_broken(self) ? quiet_us(self) : self->stall_us;
}
