/* remote_hosts — who may connect over TCP, and what such a host may do.
 *
 * An agent on the Unix socket is trusted like the controller. A remote one acts only under its
 * enrolled name, offers systems only in its enrolled pools, and touches only its own attempts. */
#ifndef WAFERD_SERVICES_REMOTE_HOSTS_H
#define WAFERD_SERVICES_REMOTE_HOSTS_H

#include "agent.pb-c.h"
#include "remote/tls.h"

struct daemon;
struct slurm_pools;
struct remote_hosts;
struct remote_host; /* one connection of an enrolled host */

/* Takes `tls` and `host`. Without a host, the connection is to be refused with `refusal`. */
typedef void (*remote_connected_fn)(void *userdata, struct tls *tls, struct remote_host *host,
                                    const char *refusal);

int remote_hosts_new(struct daemon *daemon, struct slurm_pools *slurm,
                     remote_connected_fn connected, void *userdata, struct remote_hosts **ret,
                     struct diag *diag);
struct remote_hosts *
remote_hosts_free(struct remote_hosts *hosts);                  /* after each host; always NULL */
struct remote_host *remote_host_free(struct remote_host *host); /* always NULL */

/* Check a message before the core sees it, and complete a registration from the enrolment.
 * -EPERM: close the link, with the reason in `diag`; -ESTALE: ignore this message */
int remote_host_receive(struct remote_host *host, Wafer__ToController *message, struct diag *diag);
void remote_host_sent(struct remote_host *host, const Wafer__ToAgent *message);

/* Add what only a remote host needs to a start order, such as the secret of its gang. */
void remote_host_complete_start(const struct remote_host *host, Wafer__StartJob *start);

/* Its identity if it is an agent inside a Slurm job, else NULL. */
const struct tls_peer *remote_host_in_slurm(const struct remote_host *host);

/* Its enrolment was edited or removed, so it must connect again. */
bool remote_host_is_outdated(const struct remote_host *host);

#endif
