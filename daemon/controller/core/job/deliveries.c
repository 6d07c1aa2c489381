#include "core/job/deliveries.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "base/random.h"
#include "core/explain/view.h"
#include "core/job/holds.h"
#include "core/state/state.h"

#define RETRY_FIRST_US SECOND_US
#define RETRY_MOST_US  HOUR_US
#define TRIES          36 /* their waits add up to a day */

/* ---- backlogs ---- */

/* A notification counts in two backlogs. The first is that of its user at its endpoint. The second
 * bounds memory: that of all users at a site webhook, or of all URLs that its user has named. */
enum { BACKLOG_OWN, BACKLOG_SHARED, BACKLOGS };

/* Takes `text`. */
static uint64_t key_of(char *text)
{
    struct digest digest;
    uint64_t key;

    digest_of(text, strlen(text), &digest);
    memcpy(&key, digest.bytes, sizeof(key));
    free(text);
    return key >> 1;
}

static uint64_t backlog_key(const Wafer__DeliveryState *state, int backlog)
{
    const char *target = state->webhook ? state->webhook : state->url;

    return key_of(backlog == BACKLOG_OWN ? text_format("%u %s", state->uid, target)
                  : state->webhook       ? text_format("* %s", target)
                                         : text_format("%u *", state->uid));
}

static unsigned backlog_count(const struct core *core, uint64_t key)
{
    return (unsigned)(uintptr_t)map_get(&core->delivery_counts, key);
}

unsigned delivery_backlog(const struct core *core, const Wafer__DeliveryState *state)
{
    return backlog_count(core, backlog_key(state, BACKLOG_OWN));
}

void delivery_count(struct core *core, const Wafer__DeliveryState *state, bool added)
{
    for (int backlog = 0; backlog < BACKLOGS; backlog++) {
        uint64_t key = backlog_key(state, backlog);
        unsigned count = added ? backlog_count(core, key) + 1 : backlog_count(core, key) - 1;
        if (count)
            map_put(&core->delivery_counts, key, (void *)(uintptr_t)count);
        else
            map_remove(&core->delivery_counts, key);
    }
}

/* ---- what is owed ---- */

static int outcome_event(Wafer__Job__State state)
{
    switch (state) {
    case WAFER__JOB__STATE__SUCCEEDED: return WAFER__NOTIFY_SPEC__EVENT__SUCCEEDED;
    case WAFER__JOB__STATE__FAILED: return WAFER__NOTIFY_SPEC__EVENT__FAILED;
    case WAFER__JOB__STATE__CANCELLED: return WAFER__NOTIFY_SPEC__EVENT__CANCELLED;
    case WAFER__JOB__STATE__TIMEOUT: return WAFER__NOTIFY_SPEC__EVENT__TIMEOUT;
    case WAFER__JOB__STATE__LOST: return WAFER__NOTIFY_SPEC__EVENT__LOST;
    default: return -1;
    }
}

/* What the record may mean to whoever wants to be told; -1: nothing. */
static int event_of(const Wafer__Record *record)
{
    Wafer__Job__State next = record->job_state->state;

    if (record->kind == WAFER__RECORD_KIND__JOB_SUBMITTED)
        return -1;
    if (next == WAFER__JOB__STATE__HELD)
        return WAFER__NOTIFY_SPEC__EVENT__HELD;
    switch (record->kind) {
    case WAFER__RECORD_KIND__JOB_STARTED: return WAFER__NOTIFY_SPEC__EVENT__STARTED;
    case WAFER__RECORD_KIND__JOB_SUSPENDED: return WAFER__NOTIFY_SPEC__EVENT__SUSPENDED;
    case WAFER__RECORD_KIND__ATTEMPT_ENDED: return WAFER__NOTIFY_SPEC__EVENT__REQUEUED;
    case WAFER__RECORD_KIND__JOB_ENDED: return outcome_event(next);
    default: return -1;
    }
}

/* Where it waits, or will once its systems are free. */
static const char *place_of(const struct job *job, const Wafer__JobState *state)
{
    const char *queue = state->next_queue ? state->next_queue : state->queue;

    return queue ? queue : job->spec->terms.queue;
}

/* To another pool than the one that it was meant for, by itself or by `wafer fallback`. */
static bool is_fallback(const struct job *job, const Wafer__Record *record)
{
    if (record->kind != WAFER__RECORD_KIND__ATTEMPT_ENDED &&
        record->kind != WAFER__RECORD_KIND__JOB_MOVED)
        return false;
    const char *place = place_of(job, record->job_state);
    return strcmp(place, place_of(job, &job->state)) != 0 &&
           strcmp(place, job->spec->terms.queue) != 0;
}

/* When it happened: of an attempt, as its agent says. */
static int64_t event_us(const struct core *core, const Wafer__Record *record)
{
    if (record->kind == WAFER__RECORD_KIND__JOB_STARTED)
        return record->job_state->started_us;
    return record->attempt ? record->attempt->ended_us : core->now_us;
}

static const struct core_webhook *find_webhook(const struct core *core, const char *name)
{
    for (size_t i = 0; i < core->config.webhook_count; i++)
        if (strcmp(core->config.webhooks[i].name, name) == 0)
            return &core->config.webhooks[i];
    return NULL;
}

static bool is_on(const Wafer__NotifySpec *rule, int event)
{
    for (size_t i = 0; i < rule->n_on; i++)
        if ((int)rule->on[i] == event)
            return true;
    return false;
}

/* The webhook or URL that a rule of the job means. */
static const char *target_of(const Wafer__JobSpec *spec, const Wafer__NotifySpec *rule)
{
    return strcmp(rule->to, "project") == 0 && spec->project ? spec->project : rule->to;
}

static bool is_url(const char *target)
{
    return strstr(target, "://") || url_is_mailto(target);
}

/* Does the site tell this webhook of it anyway, or an earlier rule of the job? */
static bool is_told(const struct core *core, const Wafer__JobSpec *spec, size_t rule, int event)
{
    const char *target = target_of(spec, spec->notify[rule]);
    const struct core_webhook *webhook = find_webhook(core, target);

    if (webhook && webhook->on >> event & 1)
        return true;
    for (size_t i = 0; i < rule; i++)
        if (is_on(spec->notify[i], event) && strcmp(target_of(spec, spec->notify[i]), target) == 0)
            return true;
    return false;
}

/* "FAILED to ops". Of an address only where it is: its path may be a secret, and a mailbox names a
 * person. */
static char *describe(const Wafer__DeliveryState *state)
{
    const char *event =
        protobuf_c_enum_descriptor_get_value(&wafer__notify_spec__event__descriptor, state->event)
            ->name;
    struct url url;

    if (state->webhook)
        return text_format("%s to %s", event, state->webhook);
    if (url_is_mailto(state->url) && state->is_for_array)
        return text_format("the array's %s by mail",
                           state->event == WAFER__NOTIFY_SPEC__EVENT__STARTED ? "start"
                           : state->event == WAFER__NOTIFY_SPEC__EVENT__HELD  ? "first hold"
                                                                              : "end");
    if (url_is_mailto(state->url))
        return text_format("%s by mail", event);
    owned(free) char *origin = url_parse(state->url, &url, NULL) < 0 ? NULL : url_origin(&url);
    return text_format("%s to %s", event, origin ? origin : "a URL");
}

static void record_delivery(struct core *core, Wafer__RecordKind kind, Wafer__DeliveryState *state,
                            const char *text)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = kind;
    if (state->job)
        SET(&record, job, state->job);
    record.delivery = state->number ? state : NULL;
    record.text = (char *)text;
    core_record(core, &record);
}

/* Mails about failures and about holds each have a count of their own, so that the other mails of a
 * sweep cannot use it up. */
static const char *mail_topic(const struct core *core, const Wafer__DeliveryState *state)
{
    const struct job *task = state->is_for_array ? core_job(core, state->job) : NULL;

    switch (state->event) {
    case WAFER__NOTIFY_SPEC__EVENT__HELD: return "hold";
    case WAFER__NOTIFY_SPEC__EVENT__STARTED: return "other";
    case WAFER__NOTIFY_SPEC__EVENT__FAILED:
    case WAFER__NOTIFY_SPEC__EVENT__TIMEOUT:
    case WAFER__NOTIFY_SPEC__EVENT__LOST: return "failure";
    default: return task && task->array->failures ? "failure" : "other";
    }
}

/* A user's own mails about one topic count together. Each destination of the site has counts of its
 * own for that user, so that a sweep cannot use up the mails about approvals. */
static bool exceeds_mail_limit(struct core *core, const Wafer__DeliveryState *state)
{
    const struct core_webhook *webhook = state->webhook ? find_webhook(core, state->webhook) : NULL;
    bool is_mail = webhook ? webhook->is_mail : url_is_mailto(state->url);

    if (!is_mail || !core->config.mail)
        return false;
    uint64_t key =
        key_of(text_format("%u %s %s", state->uid, mail_topic(core, state), state->webhook ?: ""));
    return !mail_take_allowance(core, key, core->config.mail->per_hour);
}

/* One change of the roles can hold all jobs of a user, so each recipient gets one mail an hour. */
static bool knows_of_lost_access(struct core *core, uid_t uid, const char *recipient)
{
    return !mail_take_allowance(core, key_of(text_format("%u access %s", uid, recipient)), 1);
}

static void queue(struct core *core, Wafer__DeliveryState state, const char *target)
{
    if (is_url(target))
        state.url = (char *)target;
    else
        state.webhook = (char *)target;
    owned(free) char *what = describe(&state);
    unsigned count = delivery_backlog(core, &state);
    unsigned shared = backlog_count(core, backlog_key(&state, BACKLOG_SHARED));
    if (count >= LIMIT_DELIVERIES_PER_UID || shared >= LIMIT_DELIVERIES) {
        owned(free) char *text = text_format("%s: not sent, the backlog is full (%u queued)", what,
                                             count >= LIMIT_DELIVERIES_PER_UID ? count : shared);
        record_delivery(core, WAFER__RECORD_KIND__NOTIFY_DROPPED, &state, text);
        return;
    }
    if (exceeds_mail_limit(core, &state)) {
        owned(free) char *text = text_format("%s: not sent, the limit is %u mails per hour", what,
                                             core->config.mail->per_hour);
        record_delivery(core, WAFER__RECORD_KIND__NOTIFY_DROPPED, &state, text);
        return;
    }
    state.number = core->sequence + 1;
    record_delivery(core, WAFER__RECORD_KIND__NOTIFY_QUEUED, &state, what);
    struct delivery *delivery = map_get(&core->deliveries, core->sequence);
    list_push_tail(&core->owed, &delivery->owed_link);
}

/* To each webhook of the site that has the event in `on`. */
static void tell_site(struct core *core, Wafer__DeliveryState state)
{
    for (size_t i = 0; i < core->config.webhook_count; i++)
        if (core->config.webhooks[i].on >> state.event & 1)
            queue(core, state, core->config.webhooks[i].name);
}

/* `next` is the job's state after the event. */
static void owe(struct core *core, const struct job *job, int event, int64_t at_us,
                const Wafer__JobState *next)
{
    owned(strings_done) struct strings recipients = { NULL, 0 };
    Wafer__DeliveryState state = WAFER__DELIVERY_STATE__INIT;

    state.job = job->state.id;
    state.uid = job->state.uid;
    state.event = (Wafer__NotifySpec__Event)event;
    state.at_us = at_us;
    tell_site(core, state);
    const Wafer__JobSpec *spec = job->spec->message;
    for (size_t i = 0; i < spec->n_notify; i++)
        if (is_on(spec->notify[i], event) && !is_told(core, spec, i, event))
            queue(core, state, target_of(spec, spec->notify[i]));
    mail_find_due(core, job, event, next, &recipients);
    if (recipients.count && mail_is_for_array(job))
        SET(&state, is_for_array, true);
    bool is_for_access =
        event == WAFER__NOTIFY_SPEC__EVENT__HELD && hold_of_draft(next) == WAFER__HOLD__FOR_ACCESS;
    for (size_t i = 0; i < recipients.count; i++)
        if (!is_for_access || !knows_of_lost_access(core, state.uid, recipients.items[i]))
            queue(core, state, recipients.items[i]);
}

static bool is_down(const Wafer__SystemState *state)
{
    return state->state != WAFER__SYSTEM__STATE__UP || state->quarantined;
}

static void owe_system_event(struct core *core, const Wafer__Record *draft,
                             Wafer__NotifySpec__Event event)
{
    Wafer__DeliveryState state = WAFER__DELIVERY_STATE__INIT;

    state.event = event;
    state.at_us = core->now_us;
    state.system = draft->system->name;
    state.reason = draft->text ?: draft->system->reason;
    tell_site(core, state);
}

static void owe_for_system(struct core *core, const Wafer__Record *draft)
{
    const Wafer__SystemState *next = draft->system;
    const struct system *system = core_system(core, next->number);

    if (!system || system->state.removed || next->removed)
        return;
    const Wafer__SystemState *was = &system->state;
    if (is_down(next) && !is_down(was))
        owe_system_event(core, draft, WAFER__NOTIFY_SPEC__EVENT__SYSTEM_DOWN);
    if (next->drained && !was->drained)
        owe_system_event(core, draft, WAFER__NOTIFY_SPEC__EVENT__SYSTEM_DRAINED);
    if (!is_down(next) && !next->drained && (is_down(was) || was->drained))
        owe_system_event(core, draft, WAFER__NOTIFY_SPEC__EVENT__SYSTEM_UP);
}

void deliveries_owe(struct core *core, Wafer__Record *draft)
{
    const struct job *job = draft->job_state ? core_job(core, draft->job_state->id) : NULL;
    int event = job ? event_of(draft) : -1;

    if (draft->system)
        owe_for_system(core, draft);
    if (!job)
        return;
    /* Of one that a lost record has ended nobody was told. */
    bool was_held = job->state.state == WAFER__JOB__STATE__HELD && !job->unsure;
    if (event >= 0 && !(event == WAFER__NOTIFY_SPEC__EVENT__HELD && was_held)) {
        owe(core, job, event, event_us(core, draft), draft->job_state);
        if (mail_array_must_remember(job, event, draft->job_state))
            SET(draft, array_event, (Wafer__NotifySpec__Event)event);
    }
    if (is_fallback(job, draft))
        owe(core, job, WAFER__NOTIFY_SPEC__EVENT__FALLBACK, core->now_us, draft->job_state);
}

void deliveries_owe_event(struct core *core, const struct job *job, Wafer__NotifySpec__Event event)
{
    owe(core, job, (int)event, core->now_us, &job->state);
}

void deliveries_owe_approval(struct core *core, uint64_t approval, uid_t uid)
{
    Wafer__DeliveryState state = WAFER__DELIVERY_STATE__INIT;

    SET(&state, approval, approval);
    state.uid = uid;
    state.event = WAFER__NOTIFY_SPEC__EVENT__APPROVAL_NEEDED;
    state.at_us = core->now_us;
    tell_site(core, state);
}

/* ---- tries ---- */

static void send_one(struct core *core, const struct delivery *delivery)
{
    const struct job *job = core_job(core, delivery->state.job);
    struct effect *effect = effect_add(core, EFFECT_NOTIFY);

    effect->job = delivery->state.job;
    effect->delivery = MESSAGE_COPY(&delivery->state);
    effect->view = job ? view_job(core, job) : NULL;
}

void deliveries_send(struct core *core)
{
    list_foreach_safe (&core->owed, link) {
        send_one(core, CONTAINER_OF(link, struct delivery, owed_link));
        list_remove(link);
    }
}

static int by_number(const void *a, const void *b)
{
    const struct delivery *const *one = a, *const *other = b;

    return ((*one)->state.number > (*other)->state.number) -
           ((*one)->state.number < (*other)->state.number);
}

void deliveries_recover(struct core *core)
{
    size_t count = 0, cursor = 0;
    owned(free) struct delivery **deliveries =
        memory_new((map_count(&core->deliveries) + 1) * sizeof(struct delivery *));

    while ((deliveries[count] = map_next(&core->deliveries, &cursor)))
        count++;
    /* Who was told of one event after another is told again in that order. */
    qsort(deliveries, count, sizeof(*deliveries), by_number);
    for (size_t i = 0; i < count; i++)
        send_one(core, deliveries[i]);
}

void deliveries_due(struct core *core)
{
    for (struct timer *timer;
         (timer = timers_first(&core->retries)) && timer->due_us <= core->mono_us;) {
        timer_clear(&core->retries, timer);
        send_one(core, CONTAINER_OF(timer, struct delivery, timer));
    }
}

/* Twice as long each time, a quarter more or less: what failed together does not come back
 * together. */
static int64_t retry_wait_us(const Wafer__DeliveryState *state)
{
    int64_t wait_us = RETRY_FIRST_US;

    for (uint32_t i = 1; i < state->failures && wait_us < RETRY_MOST_US; i++)
        wait_us *= 2;
    if (wait_us > RETRY_MOST_US)
        wait_us = RETRY_MOST_US;
    uint64_t chance = random_mix(random_mix(state->number) + state->failures);
    return wait_us - wait_us / 4 + (int64_t)(chance % (uint64_t)(wait_us / 2));
}

static void failed(struct core *core, struct delivery *delivery, const char *what,
                   const struct input *input)
{
    const char *why = input->notified.text;
    Wafer__DeliveryState next = delivery->state;

    SET(&next, failures, next.failures + 1);
    if (next.failures >= TRIES || input->notified.error == -EIDRM) {
        owned(free) char *text = text_format("%s: given up after %u %s: %s", what, next.failures,
                                             next.failures == 1 ? "try" : "tries", why);
        record_delivery(core, WAFER__RECORD_KIND__NOTIFY_DROPPED, &next, text);
        return;
    }
    int64_t wait_us = retry_wait_us(&next);
    if (wait_us < input->notified.retry_after_us)
        wait_us = input->notified.retry_after_us;
    owned(free) char *text =
        text_format("%s: %s; retrying in %lld.%lld s", what, why, (long long)(wait_us / SECOND_US),
                    (long long)(wait_us % SECOND_US / (SECOND_US / 10)));
    record_delivery(core, WAFER__RECORD_KIND__NOTIFY_FAILED, &next, text);
    timer_set(&core->retries, &delivery->timer, core->mono_us + wait_us);
}

void delivery_verdict(struct core *core, const struct input *input)
{
    struct delivery *delivery = map_get(&core->deliveries, input->notified.delivery);

    if (!delivery || delivery->timer.place)
        return; /* no try of it is under way */
    owned(free) char *what = describe(&delivery->state);
    if (input->notified.error < 0)
        failed(core, delivery, what, input);
    else
        record_delivery(core, WAFER__RECORD_KIND__NOTIFY_DELIVERED, &delivery->state, what);
}

/* ---- what a job may ask for ---- */

static char *names_of_webhooks(const struct core *core)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < core->config.webhook_count; i++)
        buffer_format(&text, "%s%s", i ? ", " : "", core->config.webhooks[i].name);
    if (!text.length)
        buffer_append_text(&text, "none");
    return buffer_text(&text);
}

char *delivery_refusal(const struct core *core, const Wafer__JobSpec *spec,
                       const Wafer__NotifySpec *rule)
{
    const char *target = target_of(spec, rule);
    struct url url;
    struct diag diag;

    if (url_is_mailto(target)) {
        owned(free) char *address = NULL;
        bool is_allowed = core_mail_address(core->config.mail, target + strlen(MAILTO), &address, &diag) >= 0;
        return is_allowed ? NULL : text_copy(diag.text);
    }
    if (is_url(target)) {
        if (url_parse(target, &url, &diag) < 0)
            return text_copy(diag.text);
        if (url_is_allowed(&url, core->config.notify_allow, core->config.notify_allow_count))
            return NULL;
        owned(free) char *origin = url_origin(&url);
        return text_format("this URL on %s is not allowed; add it to notify_allow in the site file "
                           "(waferd.yaml), and reload",
                           origin);
    }
    if (find_webhook(core, target))
        return NULL;
    owned(free) char *names = names_of_webhooks(core);
    return text_format("unknown webhook '%s'%s (available: %s)", target,
                       target == rule->to ? "" : ", the job's project", names);
}
