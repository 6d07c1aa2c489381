/* identity — the machine, boot and spool of this agent, as the controller compares them. */
#ifndef WAFERD_HOST_SETUP_IDENTITY_H
#define WAFERD_HOST_SETUP_IDENTITY_H

#include "record.pb-c.h"

/* `attempts` is the locked directory of the spool, or -1 without one. The caller frees the result.
 */
Wafer__HostIdentity *identity_read(int attempts);

#endif
