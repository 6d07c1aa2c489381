/* Which mails a job has asked for, who may get one, and how many. See deliveries.h. */
#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/duration.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "batch/mail_types.h"
#include "core/attempt/attempts.h"
#include "core/job/deliveries.h"
#include "core/job/holds.h"
#include "model/program_resources.h"

#define EVENT(name) WAFER__NOTIFY_SPEC__EVENT__##name

enum { RECIPIENTS_MAX = 8 };

/* ---- recipients ---- */

int core_mail_address(const struct core_mail *mail, const char *text, char **ret, struct diag *diag)
{
    if (!mail)
        return diag_fail(diag, -ENOENT, "the site file has no key 'mail'; see waferd.yaml(5)");
    int r = mail_address_check(text, diag);
    if (r < 0)
        return r;
    const char *at = strchr(text, '@'), *domain = at ? at + 1 : mail->domain;
    for (size_t i = 0; i < mail->domain_count; i++)
        if (strcasecmp(domain, mail->domains[i]) == 0) {
            *ret = text_format("%.*s@%s", (int)strcspn(text, "@"), text, mail->domains[i]);
            return 0;
        }
    return diag_fail(diag, -EACCES,
                     "the site sends no mail to the domain %s; see mail.domains in waferd.yaml(5)",
                     domain);
}

static const char *variable_of(const Wafer__JobSpec *spec, const char *name)
{
    return spec && spec->program ? program_variable(spec->program, name) : NULL;
}

static const char *login_name(const struct core *core, uid_t id)
{
    const Wafer__UserState *user = core_user(core, id);

    if (user)
        return user->is_former ? NULL : user->name;
    return id == 0 ? "root" : id == core->config.operator_uid ? core->config.mail->own_user : NULL;
}

/* Append the mailto: address of each recipient, and a sentence for each that is refused. */
static void find_recipients(const struct core *core, const struct job *job, struct strings *ret,
                            struct strings *ret_refusals)
{
    const char *given = variable_of(job->spec->message, MAIL_USER_VARIABLE);
    owned(free) char *words = text_copy(given ?: login_name(core, job->state.uid));
    size_t count = 0;

    for (char *rest = words, *word; (word = strsep(&rest, ", "));) {
        owned(free) char *address = NULL;
        struct diag diag;
        if (!*word)
            continue;
        if (++count > RECIPIENTS_MAX) {
            strings_add(ret_refusals,
                        text_format("only the first %d addresses get mail", RECIPIENTS_MAX));
            return;
        }
        if (core_mail_address(core->config.mail, word, &address, &diag) < 0)
            strings_add(ret_refusals, text_format("no mail is sent to %.80s: %s", word, diag.text));
        else
            strings_add(ret, text_format(MAILTO "%s", address));
    }
    if (!count)
        strings_add(ret_refusals, text_copy("no mail is sent without --mail-user"));
}

/* ---- --mail-type ---- */

/* A drill is a copy of the job that asked for mail. */
static unsigned types_of(const struct job *job)
{
    const Wafer__JobSpec *spec = job->spec->message;
    const char *list = variable_of(spec, MAIL_TYPE_VARIABLE);

    return list && !(spec->fallback && spec->fallback->drill) ? mail_types_parse(list, NULL) : 0;
}

/* In a native pool, the real sbatch has got the options. */
static bool is_left_to_slurm(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);

    return pool && pool->is_native && batch_may_be_native(job->spec->message);
}

bool mail_is_for_array(const struct job *job)
{
    unsigned types = job->array ? types_of(job) : 0;

    return types && !(types & MAIL_ARRAY_TASKS);
}

/* The types that an event fulfils. As in Slurm, a cancellation is an END but not a FAIL. A hold
 * that no person has requested is a FAIL, because the job needs a person. */
static unsigned types_of_event(int event, const Wafer__JobState *next)
{
    bool lost_dependency = next->cause == WAFER__CAUSE__DEPENDENCY_NEVER_SATISFIED;

    switch (event) {
    case EVENT(STARTED): return MAIL_BEGIN;
    case EVENT(REQUEUED): return MAIL_REQUEUE;
    case EVENT(HELD): return hold_of_draft(next) == WAFER__HOLD__BY_PERSON ? 0 : MAIL_FAIL;
    case EVENT(SUCCEEDED): return MAIL_END;
    case EVENT(CANCELLED): return MAIL_END | (lost_dependency ? MAIL_INVALID_DEPEND : 0);
    case EVENT(TIMEOUT): return MAIL_END | MAIL_FAIL | MAIL_TIME_LIMIT;
    case EVENT(FAILED):
    case EVENT(LOST): return MAIL_END | MAIL_FAIL;
    default: return 0;
    }
}

/* Tasks mostly end in the order of their IDs, so the search begins with the last. */
static bool is_last_active_task(const struct job *job)
{
    const struct list *elements = &job->array->elements;

    for (const struct list *link = elements->previous; link != elements; link = link->previous) {
        const struct job *task = CONTAINER_OF(link, struct job, array_link);
        if (task != job && !job_state_is_terminal(task->state.state))
            return false;
    }
    return true;
}

static bool array_had(const struct job *job, int event)
{
    return job->array->events >> event & 1;
}

/* A hold for lost access has its own limit. It may end, so it must not hide a later hold. */
bool mail_array_must_remember(const struct job *job, int event, const Wafer__JobState *next)
{
    bool is_lasting_hold = event == EVENT(HELD) && types_of_event(event, next) &&
                           hold_of_draft(next) != WAFER__HOLD__FOR_ACCESS;

    return (is_lasting_hold || event == EVENT(REQUEUED)) && mail_is_for_array(job) &&
           !array_had(job, event);
}

/* An array begins with its first task, and ends with its last. As in Slurm, its end is also a FAIL
 * or a REQUEUE if any task had one. Only its first hold sends mail. */
static unsigned types_of_array(const struct job *job, int event, unsigned of_task)
{
    if (event == EVENT(STARTED))
        return job->array->has_started ? 0 : of_task;
    if (event == EVENT(HELD))
        return array_had(job, event) ? 0 : of_task;
    if (!(of_task & MAIL_END) || !is_last_active_task(job))
        return 0;
    return of_task | (job->array->failures ? MAIL_FAIL : 0) |
           (array_had(job, EVENT(REQUEUED)) ? MAIL_REQUEUE : 0);
}

void mail_find_due(const struct core *core, const struct job *job, int event,
                   const Wafer__JobState *next, struct strings *ret)
{
    owned(strings_done) struct strings refusals = { NULL, 0 };
    unsigned wanted = core->config.mail ? types_of(job) : 0;

    /* Slurm does not know of Waferd's holds. */
    if (!wanted || (is_left_to_slurm(core, job) && event != EVENT(HELD)))
        return;
    unsigned fulfilled = types_of_event(event, next);
    if (wanted & (mail_is_for_array(job) ? types_of_array(job, event, fulfilled) : fulfilled))
        find_recipients(core, job, ret, &refusals);
}

char *mail_note(const struct core *core, const struct job *job)
{
    owned(strings_done) struct strings notes = { NULL, 0 }, unsupported = { NULL, 0 };
    owned(strings_done) struct strings recipients = { NULL, 0 };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const char *list = variable_of(job->spec->message, MAIL_TYPE_VARIABLE);
    unsigned types = mail_types_parse(list, &unsupported);

    if (!list)
        return NULL;
    if (!types && !unsupported.count)
        return text_copy("");
    if (is_left_to_slurm(core, job))
        return text_copy("Slurm sends the job's mail, and reports a cancellation whenever Waferd "
                         "withdraws the job from its queue");
    if (!core->config.mail)
        return text_copy("no mail is sent, because the site file has no key 'mail'; see "
                         "waferd.yaml(5)");
    for (size_t i = 0; i < unsupported.count && i < RECIPIENTS_MAX; i++)
        strings_add(&notes, text_format("the mail type %.40s is not supported, and sends no mail",
                                        unsupported.items[i]));
    find_recipients(core, job, &recipients, &notes);
    for (size_t i = 0; i < notes.count; i++)
        buffer_format(&text, "%s%s", i ? "\n" : "", notes.items[i]);
    return buffer_text(&text);
}

/* ---- the limit per hour ---- */

/* It begins with a mail, and lasts for an hour. */
struct mail_window {
    int64_t end_us;
    uint32_t count;
};

bool mail_take_allowance(struct core *core, uint64_t key, uint32_t limit)
{
    struct mail_window *window = map_get(&core->mail_windows, key);

    if (!window)
        map_put(&core->mail_windows, key, window = NEW(struct mail_window));
    if (core->mono_us >= window->end_us)
        *window = (struct mail_window){ .end_us = core->mono_us + HOUR_US };
    if (window->count >= limit)
        return false;
    window->count++;
    return true;
}

void mail_windows_free(struct core *core)
{
    size_t cursor = 0;

    for (struct mail_window *window; (window = map_next(&core->mail_windows, &cursor));)
        free(window);
    map_done(&core->mail_windows);
}
