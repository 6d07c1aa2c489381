#include "notify/mail_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/timestamp.h"
#include "model/view.h"

#define EVENT(name) WAFER__NOTIFY_SPEC__EVENT__##name

enum { SUBJECT_BYTES = 300, ENCODED_LINE_BYTES = 72 };

struct draft {
    struct buffer subject, body;
};

static const char *event_name(const Wafer__DeliveryState *delivery)
{
    return protobuf_c_enum_descriptor_get_value(&wafer__notify_spec__event__descriptor,
                                                (int)delivery->event)
        ->name;
}

/* ---- the contents ---- */

static void add_field(struct draft *draft, const char *label, const char *value)
{
    if (value)
        buffer_format(&draft->body, "%-12s %s\n", label, value);
}

static void add_time(struct draft *draft, const char *label, int64_t us)
{
    char text[TIMESTAMP_TEXT_SIZE];

    timestamp_format(us - us % SECOND_US, text);
    add_field(draft, label, us ? text : NULL);
}

static void add_count(struct draft *draft, const char *label, uint64_t count)
{
    buffer_format(&draft->body, "%-12s %" PRIu64 "\n", label, count);
}

static int64_t us_of(const Wafer__Time *time)
{
    return time ? time->us : 0;
}

/* The start of the subject, and the fields that a job and an array share. */
static void add_identity(struct draft *draft, const char *noun, const char *id,
                         const Wafer__Job *job)
{
    const char *name = results_are_classified(job->class_) || job->n_categories ? NULL : job->name;

    buffer_format(&draft->subject, "%s %s%s%s: ", noun, id, name ? " " : "", name ?: "");
    add_field(draft, "ID:", id);
    add_field(draft, "Name:", name);
    add_field(draft, "Pool:", job->pool ?: job->queue);
}

static void describe_job(struct draft *draft, const struct mail_facts *facts)
{
    const Wafer__Job *job = facts->job;
    owned(free) char *id =
        job->has_array_id ? text_format("%" PRIu64 "_%" PRIu32, job->array_id, job->array_index)
                          : text_format("%" PRIu64, job->id);
    char run_time[DURATION_TEXT_SIZE];

    add_identity(draft, "job", id, job);
    buffer_append_text(&draft->subject, event_name(facts->delivery));
    add_field(draft, "State:", job_state_name(job->state));
    const ProtobufCEnumValue *cause =
        protobuf_c_enum_descriptor_get_value(&wafer__cause__descriptor, (int)job->cause);
    bool has_failed = job_state_exit(job->state) > 0;
    add_field(draft, "Cause:", has_failed && job->has_cause && cause ? cause->name : NULL);
    if (job->state == WAFER__JOB__STATE__HELD && job->reason)
        add_field(draft, "Reason:", job_reason_name(job->reason->code));
    if (job->attempt)
        add_count(draft, "Attempt:", job->attempt);
    if (job->exit && job->exit->has_signal && job->exit->signal)
        buffer_format(&draft->body, "%-12s signal %" PRId32 "\n",
                      "Exit status:", job->exit->signal);
    else if (job->exit && job->exit->has_code)
        buffer_format(&draft->body, "%-12s %" PRId32 "\n", "Exit status:", job->exit->code);
    add_time(draft, "Submitted:", us_of(job->submitted_at));
    add_time(draft, "Started:", us_of(job->started_at));
    add_time(draft, "Ended:", us_of(job->ended_at));
    duration_format_clock(job->total_run_s * SECOND_US, run_time);
    add_field(draft, "Run time:", job->started_at ? run_time : NULL);
    add_count(draft, "Warnings:", job->warning_count);
    if (job->warning_count)
        buffer_format(&draft->subject, ", %" PRIu32 " warning%s", job->warning_count,
                      job->warning_count == 1 ? "" : "s");
    buffer_format(&draft->body, "\nFor details, run: wafer show %s\n", id);
    if (facts->delivery->event == EVENT(HELD))
        buffer_append_text(&draft->body, "Other jobs may be held too. To list them, run: "
                                         "wafer ls --state HELD\n");
    if (facts->delivery->event == EVENT(APPROVAL_NEEDED))
        buffer_append_text(&draft->body, "To list the open requests, run: wafer approval ls\n");
}

static void describe_array(struct draft *draft, const struct mail_facts *facts)
{
    const Wafer__Job *job = facts->job;
    const struct task_counts *tasks = facts->tasks;
    owned(free) char *id = text_format("%" PRIu64, job->array_id);
    owned(buffer_done) struct buffer states = BUFFER_EMPTY;

    add_identity(draft, "array", id, job);
    for (Wafer__Job__State state = 0; tasks && state < JOB_STATES; state++)
        if (tasks->of_state[state])
            buffer_format(&states, "%s%" PRIu64 " %s", states.length ? ", " : "",
                          tasks->of_state[state], job_state_name(state));
    owned(free) char *text = tasks ? buffer_text(&states) : text_copy("STARTED");
    buffer_append_text(&draft->subject, text);
    add_count(draft, "Tasks:", job->array_size);
    add_field(draft, "State:", text);
    add_time(draft, "Submitted:", us_of(job->submitted_at));
    add_time(draft, "Started:", tasks ? tasks->first_start_us : facts->delivery->at_us);
    if (tasks) {
        add_time(draft, "Ended:", facts->delivery->at_us);
        add_count(draft, "Warnings:", tasks->warnings);
    }
    buffer_format(&draft->body, "\nFor details, run: wafer show %s\n", id);
}

static void describe_system(struct draft *draft, const Wafer__DeliveryState *delivery)
{
    buffer_format(&draft->subject, "system %s: %s", delivery->system, event_name(delivery));
    add_field(draft, "System:", delivery->system);
    add_time(draft, "Time:", delivery->at_us);
    add_field(draft, "Reason:", delivery->reason);
    buffer_format(&draft->body, "\nFor details, run: wafer system show %s\n", delivery->system);
}

static void describe_approval(struct draft *draft, const Wafer__DeliveryState *delivery)
{
    buffer_format(&draft->subject, "request %" PRIu64 ": %s", delivery->approval,
                  event_name(delivery));
    add_count(draft, "Request:", delivery->approval);
    add_time(draft, "Time:", delivery->at_us);
    buffer_format(&draft->body, "\nFor details, run: wafer approval show %" PRIu64 "\n",
                  delivery->approval);
}

/* ---- the format ---- */

/* Without "=", no text is an encoded word of RFC 2047. */
static void add_subject(struct buffer *message, const struct buffer *subject)
{
    buffer_append_text(message, "Subject: [waferd] ");
    for (size_t i = 0; i < subject->length && i < SUBJECT_BYTES; i++) {
        uint8_t byte = buffer_data(subject)[i];
        buffer_format(message, "%c", isascii(byte) && isprint(byte) && byte != '=' ? byte : '?');
    }
    buffer_append_text(message, "\r\n");
}

/* Quoted-printable, as in RFC 2045. */
static void add_body(struct buffer *message, const struct buffer *body)
{
    size_t line_start = message->length;

    for (size_t i = 0; i < body->length; i++) {
        uint8_t byte = buffer_data(body)[i];
        if (byte == '\n' || message->length - line_start >= ENCODED_LINE_BYTES) {
            buffer_append_text(message, byte == '\n' ? "\r\n" : "=\r\n");
            line_start = message->length;
        }
        bool is_plain = isascii(byte) && isprint(byte) && byte != '=';
        if (byte != '\n')
            buffer_format(message, is_plain ? "%c" : "=%02X", byte);
    }
}

char *mail_text(const struct mail_facts *facts)
{
    owned(buffer_done) struct buffer message = BUFFER_EMPTY;
    struct draft draft = { BUFFER_EMPTY, BUFFER_EMPTY };
    const time_t now = facts->now_s;
    struct tm parts;
    char date[64];

    if (facts->delivery->system)
        describe_system(&draft, facts->delivery);
    else if (!facts->job)
        describe_approval(&draft, facts->delivery);
    else if (facts->delivery->is_for_array && facts->delivery->event != EVENT(HELD))
        describe_array(&draft, facts);
    else
        describe_job(&draft, facts);
    /* The controller sets no locale, so the names are English. */
    strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&now, &parts));
    buffer_format(&message, "Date: %s\r\nFrom: Waferd <%s>\r\nTo: <%s>\r\nMessage-ID: <%s%s>\r\n",
                  date, facts->from, facts->to, facts->id, strchr(facts->from, '@'));
    add_subject(&message, &draft.subject);
    buffer_append_text(&message, "Auto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n"
                                 "Content-Type: text/plain; charset=utf-8\r\n"
                                 "Content-Transfer-Encoding: quoted-printable\r\n\r\n");
    add_body(&message, &draft.body);
    buffer_done(&draft.subject);
    buffer_done(&draft.body);
    return buffer_text(&message);
}
