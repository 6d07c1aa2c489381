/* host_identity — which agent may speak for a host's attempts.
 *
 * A host is only a name, and two machines may use the same one. Programs also outlive their agent.
 * So a new agent process that lacks an attempt proves its end only if it has the same spool, or
 * runs on a later boot of the same machine or of the same local disk. Any other agent is refused
 * until the attempts have ended by the lease or by a fence. The identity in HostState therefore
 * never changes under an attempt. */
#ifndef WAFERD_CORE_HOST_IDENTITY_H
#define WAFERD_CORE_HOST_IDENTITY_H

#include "core/state/state.h"

/* Returns true if the registration must be refused, keeps the reason for views of the host, and
 * records it once an hour. */
bool host_identity_refuses(struct core *core, const Wafer__Report *report);

#endif
