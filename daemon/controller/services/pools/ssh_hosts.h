/* ssh_hosts — keeps an agent running on each host of the site's ssh_hosts.
 *
 * The controller copies the agent there and holds one ssh session, in which wafer-relay and the
 * agent run. The agent ends with that session; its programs do not. After a failure the controller
 * tries again, at growing intervals.
 *
 * The last failure is in the file SSH_ERROR_FORMAT. `wafer up` reads it, and deletes it to ask for
 * a new try at once. */
#ifndef WAFERD_SERVICES_SSH_HOSTS_H
#define WAFERD_SERVICES_SSH_HOSTS_H

#include "agent.pb-c.h"
#include "remote/tls.h"
#include "site.pb-c.h"

struct daemon;
struct ssh_hosts;

/* `seed` is the controller's key. `*ret` stays NULL if the site has no such host; the other
 * functions accept that. */
int ssh_hosts_new(struct daemon *daemon, const uint8_t seed[static TLS_SEED_BYTES],
                  struct ssh_hosts **ret, struct diag *diag);
struct ssh_hosts *ssh_hosts_free(struct ssh_hosts *hosts); /* always NULL */

/* Whether the peer is an agent that was started here. `*ret_address` borrows the address at which
 * ssh reached its host, or is NULL. */
bool ssh_hosts_vouch(const struct ssh_hosts *hosts, const struct tls_peer *peer,
                     const char **ret_address);

/* If the host is one of these, add to its registration what only the site file knows. */
void ssh_hosts_on_registration(const struct ssh_hosts *hosts, Wafer__Report *report);

/* If the host is one of these, give the start order the uid of the account there, and the owner's
 * private files. */
void ssh_hosts_adapt(const struct ssh_hosts *hosts, const char *name, Wafer__StartJob *start);

#endif
