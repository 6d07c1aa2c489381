/* smtp — hands one mail to the site's mail server.
 *
 * A mail blocks for up to 20 minutes, and a probe for 30 seconds. libcurl also blocks on SMTP in
 * its multi interface, so these run on a thread, and never in the event loop.
 *
 * The connection needs TLS with a verified certificate if there is a password or a `ca_file`, or
 * if the server is smtps://. Otherwise it uses STARTTLS if the server offers it, as between mail
 * servers, and accepts any certificate.
 *
 * Errors  0, or a negative errno with a sentence that never has the password */
#ifndef WAFERD_NOTIFY_SMTP_H
#define WAFERD_NOTIFY_SMTP_H

#include "base/cleanup.h"
#include "base/diag.h"
#include "site.pb-c.h"

/* A copy of the settings, which a thread can use during a reload. */
struct smtp_server;

struct smtp_server *smtp_server_new(const Wafer__Mail *settings, const char *password);
struct smtp_server *smtp_server_copy(const struct smtp_server *server); /* NULL for NULL */
struct smtp_server *smtp_server_free(struct smtp_server *server);       /* always NULL */
OWNED_DEFINE(smtp_server_free, struct smtp_server *);
const char *smtp_server_address(const struct smtp_server *server); /* mail.server */

/* `message` has its headers, and CRLF after each line.
 * -EIDRM  the server has refused this mail permanently */
int smtp_send(const struct smtp_server *server, const char *to, const char *message,
              struct diag *diag);
/* Connect and log in, but send no mail. `diag` has a sentence after a success too.
 * -EAGAIN  mail may work: the server was slow, refused only the test command, or offers no login */
int smtp_probe(const struct smtp_server *server, struct diag *diag);

#endif
