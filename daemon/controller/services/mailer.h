/* mailer — sends the notifications that go by mail, and tells the core what became of each.
 *
 * One thread sends them in order, so a slow server delays only other mails. */
#ifndef WAFERD_SERVICES_MAILER_H
#define WAFERD_SERVICES_MAILER_H

#include "core/core.h"

struct daemon;
struct smtp_server;

/* Carry out an EFFECT_NOTIFY whose destination is `url`, a mailto: address. `id` is the same for
 * each try. A mail that is under way at the controller's end is tried again at its next start. */
void mailer_send(struct daemon *daemon, const struct effect *effect, const char *url,
                 const char *id);

/* What became of the newest try since start-up, if that went to this server. Any thread may ask. */
enum mail_outcome { MAIL_UNTRIED, MAIL_ACCEPTED, MAIL_NOT_ACCEPTED };
enum mail_outcome mailer_newest_outcome(const struct smtp_server *server, struct diag *ret_failure);

/* For a mail or a webhook: the view of a job that has left memory, with its current label. The
 * caller frees `*ret`. */
int notification_recall_job(struct daemon *daemon, uint64_t id, Wafer__Job **ret,
                            struct diag *diag);

#endif
