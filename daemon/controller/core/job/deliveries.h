/* deliveries — what webhooks and the recipients of mail are owed, until they have it.
 *
 * A notification is queued in the step of what it is about, and leaves durable state with the
 * record of its acknowledgement, or of giving up. In between it is tried, with longer and longer
 * waits, in real time: whoever listens does not live at the speed of the cluster. A restart tries
 * all again at once. */
#ifndef WAFERD_CORE_DELIVERIES_H
#define WAFERD_CORE_DELIVERIES_H

#include "base/strings.h"
#include "core/state/state.h"

/* Queue what webhooks are owed once `draft` is applied. This may set its `array_event`. */
void deliveries_owe(struct core *core, Wafer__Record *draft);
/* The same for what no record says of a job; `event` is of now. */
void deliveries_owe_event(struct core *core, const struct job *job, Wafer__NotifySpec__Event event);
/* Notify the site webhooks of an approval request that has no job. */
void deliveries_owe_approval(struct core *core, uint64_t approval, uid_t uid);
void deliveries_send(struct core *core);    /* the end of the step */
void deliveries_recover(struct core *core); /* all that are there */
void deliveries_due(struct core *core);     /* by the clock: the next tries */
void delivery_verdict(struct core *core, const struct input *input);
/* How many notifications of the same user are queued for the same endpoint. */
unsigned delivery_backlog(const struct core *core, const Wafer__DeliveryState *state);
void delivery_count(struct core *core, const Wafer__DeliveryState *state, bool added);
/* NULL, or why the site does not send what this rule of the job asks for; the caller frees. */
char *delivery_refusal(const struct core *core, const Wafer__JobSpec *spec,
                       const Wafer__NotifySpec *rule);

/* ---- mail.c ---- */

/* Append the mailto: addresses that the job's --mail-type makes due for this event. The record
 * with the state `next` has not been applied yet. */
void mail_find_due(const struct core *core, const struct job *job, int event,
                   const Wafer__JobState *next, struct strings *ret);
/* Whether the job is a task, and its --mail-type applies to the array as a whole. */
bool mail_is_for_array(const struct job *job);
/* Whether the event changes which mails the task's array sends later. */
bool mail_array_must_remember(const struct job *job, int event, const Wafer__JobState *next);
/* Lines for the submitter about mail that will not come; NULL without --mail-type. */
char *mail_note(const struct core *core, const struct job *job);
/* Count a mail under `key`, unless that has reached `limit` in this hour. The counts are not
 * durable, so a restart begins a new hour. */
bool mail_take_allowance(struct core *core, uint64_t key, uint32_t limit);
void mail_windows_free(struct core *core);

#endif
