#include "runtime/clock_watch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/timex.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/memory.h"
#include "log/log.h"
#include "vault/anchor.h"

#define LOOK_US (2 * SECOND_US)
/* An idle site records the time this often, so that a reboot does not look like a jump. */
#define ANCHOR_US (15 * MINUTE_US)

static bool is_watched(const struct daemon *daemon)
{
    return !daemon->settings->dev && daemon->settings->speed == 1;
}

int64_t clock_watch_date_us(const struct daemon *daemon)
{
    int64_t wall_us = daemon_real_us(), cluster_us = daemon_time_us(daemon);

    return is_watched(daemon) && llabs(wall_us - cluster_us) > CLOCK_JUMP_US ? cluster_us : wall_us;
}

/* Setting the clock by hand clears this state, and only an NTP client sets it again. */
static bool is_synchronised(void)
{
    int state = adjtimex(&(struct timex){ .modes = 0 });

    return state >= 0 && state != TIME_ERROR;
}

static bool take_confirmation(const struct daemon *daemon)
{
    owned(free) char *path = text_format("%s/" CLOCK_CONFIRMED_NAME, daemon->settings->state_dir);

    return unlink(path) == 0;
}

static void journal(struct daemon *daemon, int64_t step_us)
{
    Wafer__ClockState state;

    clock_anchor(&daemon->clock, daemon_boottime_us());
    clock_state(&daemon->clock, &state);
    state.has_step_us = step_us != 0;
    state.step_us = step_us;
    daemon_step(daemon, &(struct input){ .type = INPUT_CLOCK, .clock = &state });
}

/* Only a later restore needs this copy, so a failure is a warning. */
static void save_anchor(struct daemon *daemon)
{
    Wafer__ClockState state;
    struct diag diag;

    clock_state(&daemon->clock, &state);
    if (vault_anchor_write(daemon->vault, &state, &diag) < 0)
        log_warning("%s", diag.text);
}

/* Returns true if it has journaled a change. */
static bool look(struct daemon *daemon, bool is_confirmed)
{
    struct clock *clock = &daemon->clock;
    int64_t before_us = clock->doubted_us;
    size_t jumps_before = clock->jump_count;
    /* Before the reading and after it: the clock may be set in between. */
    bool was_synchronised = is_synchronised();
    int64_t boottime_us = daemon_boottime_us(), wall_us = daemon_real_us();
    int64_t step_us = clock_follow(clock, boottime_us, wall_us,
                                   is_confirmed || (was_synchronised && is_synchronised()));

    if (!step_us && clock->jump_count == jumps_before &&
        llabs(clock->doubted_us - before_us) <= CLOCK_SLACK_US) {
        clock->doubted_us = before_us;
        return false;
    }
    if (step_us)
        log_notice("cluster time moves by %+" PRId64 " s to match the system clock",
                   step_us / SECOND_US);
    else if (clock->doubted_us)
        log_warning("the system clock is %lld s behind cluster time and is not synchronised, so it "
                    "is not followed and retention waits; correct it, or run 'wafer doctor "
                    "--confirm-clock'",
                    llabs(clock->doubted_us) / SECOND_US);
    else
        log_notice("the system clock and cluster time agree");
    journal(daemon, step_us);
    save_anchor(daemon);
    return true;
}

static int on_timer(sd_event_source *source, uint64_t usec, void *userdata)
{
    struct daemon *daemon = userdata;

    if (!daemon->stopping && !daemon->journal_full && !daemon->journal_locked &&
        !look(daemon, take_confirmation(daemon)) &&
        daemon_boottime_us() - daemon->clock.boottime_us > ANCHOR_US)
        journal(daemon, 0);
    sd_event_source_set_time_relative(source, LOOK_US);
    return sd_event_source_set_enabled(source, SD_EVENT_ONESHOT);
}

int clock_watch_start(struct daemon *daemon, struct diag *diag)
{
    take_confirmation(daemon); /* it may be of another boot */
    if (!is_watched(daemon) || !look(daemon, false))
        daemon_clock_changed(daemon);
    save_anchor(daemon);
    if (!is_watched(daemon))
        return 0;
    int r = sd_event_add_time_relative(daemon->event, NULL, CLOCK_MONOTONIC, LOOK_US, 0, on_timer,
                                       daemon);
    return r < 0 ? diag_fail(diag, r, "cannot create the timer that watches the clock") : 0;
}
