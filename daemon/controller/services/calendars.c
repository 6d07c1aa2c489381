#include "services/calendars.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "async/workers.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "io/zone_file.h"
#include "log/log.h"
#include "model/message.h"
#include "model/relative_time.h"
#include "runtime/daemon.h"

int calendars_expand(const Wafer__Calendar *calendar, int64_t now_us, struct calendar_windows *ret,
                     struct diag *diag)
{
    owned(zone_free) struct zone *zone = NULL;
    int r = calendar->zone ? zone_file_read(calendar->zone, &zone, diag) : 0;

    return r < 0 ? r : calendar_expand(calendar, zone, now_us, ret, diag);
}

void calendars_resolve_now(const struct daemon *daemon, Wafer__Calendar *calendar)
{
    owned(zone_free) struct zone *zone = NULL;
    int64_t now_s = daemon_time_us(daemon) / SECOND_US;
    char text[TIMESTAMP_TEXT_SIZE];
    struct diag diag;

    /* calendars_facts() reports an unknown zone. */
    if (strcasecmp(calendar->start, "now") != 0 ||
        (calendar->zone && zone_file_read(calendar->zone, &zone, &diag) < 0))
        return;
    /* Clocks show some local times twice, and a single window needs no zone. */
    if (calendar->every == WAFER__CALENDAR__EVERY__once)
        free(TAKE(calendar->zone));
    timestamp_format((now_s + (calendar->zone ? zone_offset_s(zone, now_s) : 0)) * SECOND_US, text);
    free(calendar->start);
    calendar->start = text_copy_length(text, strlen(text) - (calendar->zone ? strlen("Z") : 0));
}

void calendars_facts(const struct daemon *daemon, const Wafer__Calendar *calendar,
                     struct fact_calendar *ret, struct diag *diag)
{
    struct calendar_windows windows = { .items = NULL };

    *ret = (struct fact_calendar){ .other_zones =
                                       memory_new(LIMIT_RESERVATIONS * sizeof(struct zone *)) };
    int r = calendar->zone ? zone_file_read(calendar->zone, &ret->zone, diag) : 0;
    if (r == 0)
        r = calendar_expand(calendar, ret->zone, daemon_time_us(daemon), &windows, diag);
    for (size_t i = 0; i < LIMIT_RESERVATIONS && r == 0; i++) {
        const char *name = core_reservation_zone(daemon->core, i);
        r = name ? zone_file_read(name, &ret->other_zones[i], diag) : 0;
    }
    ret->refusal = r < 0 ? diag->text : NULL;
    ret->windows = windows.items;
    ret->count = windows.count;
    ret->known_until_us = windows.known_until_us;
}

void calendars_facts_done(struct fact_calendar *facts)
{
    for (size_t i = 0; i < LIMIT_RESERVATIONS; i++)
        zone_free(facts->other_zones[i]);
    free(facts->other_zones);
    zone_free(facts->zone);
    free(facts->windows);
}

static int settle(Wafer__ZonedTime *time, const char *field, struct diag *diag)
{
    owned(zone_free) struct zone *zone = NULL;
    int64_t utc_s;

    if (!time || !time->zone)
        return 0;
    int r = zone_file_read(time->zone, &zone, diag);
    if (r == 0)
        r = zone_utc_sure_s(zone, time->zone, time->us / SECOND_US, &utc_s, diag);
    if (r == 0 && __builtin_mul_overflow(utc_s, SECOND_US, &time->us))
        r = diag_fail(diag, -EINVAL, "invalid calendar time");
    if (r < 0)
        return diag_prefix(diag, r, "%s", field);
    free(time->zone);
    time->zone = NULL;
    return 0;
}

int calendars_settle(Wafer__JobSpec *spec, struct diag *diag)
{
    int r = settle(spec->begin, "begin", diag);

    return r < 0 ? r : settle(spec->deadline, "deadline", diag);
}

int calendars_settle_pilot(Wafer__PilotSpec *spec, int64_t now_us, struct diag *diag)
{
    if (time_is_relative(spec->end) && spec->end->us > INT64_MAX - now_us)
        return diag_fail(diag, -EINVAL, "end: too far in the future");
    time_resolve(spec->end, now_us);
    return settle(spec->end, "end", diag);
}

/* ---- renewal ---- */

struct renewal {
    struct task task;
    struct daemon *daemon;
    Wafer__ReservationState *reservation;
    int64_t now_us;
    struct calendar_windows windows;
    int error;
    struct diag diag;
};

static struct renewal *of_task(struct task *task)
{
    return CONTAINER_OF(task, struct renewal, task);
}

static void run(struct task *task)
{
    struct renewal *renewal = of_task(task);

    renewal->error = calendars_expand(renewal->reservation->calendar, renewal->now_us,
                                      &renewal->windows, &renewal->diag);
}

static void drop(struct task *task)
{
    struct renewal *renewal = of_task(task);

    calendar_windows_done(&renewal->windows);
    wafer__reservation_state__free_unpacked(renewal->reservation, NULL);
    free(renewal);
}

static void finish(struct task *task)
{
    struct renewal *renewal = of_task(task);
    struct input input = {
        .type = INPUT_CALENDAR,
        .calendar = { .reservation = renewal->reservation->number,
                      .facts = { .windows = renewal->windows.items,
                                 .count = renewal->windows.count,
                                 .known_until_us = renewal->windows.known_until_us,
                                 .refusal = renewal->error < 0 ? renewal->diag.text : NULL } },
    };

    if (renewal->error < 0)
        log_error("reservation %s: cannot calculate its next windows: %s",
                  renewal->reservation->name, renewal->diag.text);
    daemon_step(renewal->daemon, &input);
    drop(task);
}

void calendars_renew(struct daemon *daemon, const struct effect *effect)
{
    struct renewal *renewal = NEW(struct renewal);

    renewal->task = (struct task){ .run = run, .finish = finish, .drop = drop, .kind = TASK_CORE };
    renewal->daemon = daemon;
    renewal->reservation = MESSAGE_COPY(effect->reservation);
    renewal->now_us = daemon_time_us(daemon);
    workers_add(daemon->workers, &renewal->task);
}
