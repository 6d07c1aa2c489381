/* gatekeeper — the supervisor's side of spool/gate.h. It knows whether a program has started. */
#ifndef WAFERD_EXEC_PROCESS_GATEKEEPER_H
#define WAFERD_EXEC_PROCESS_GATEKEEPER_H

#include <stdint.h>

#include "base/diag.h"

/* It starts as zeros. The counts are those of ranks on this host. */
struct gatekeeper {
    int own, theirs; /* the ends of the socket; valid if `wrapped` is not 0 */
    uint32_t wrapped, unwrapped;
    uint32_t ready, admitted, failed; /* of the wrapped ranks */
};

struct command;
/* Count the rank that is about to run `command`, and give its wrappers the gate. -EAGAIN */
int gatekeeper_add(struct gatekeeper *keeper, struct command *command, struct diag *diag);
/* Read the ranks' messages. With `may_open`, open the gate if all ranks are waiting there. */
void gatekeeper_serve(struct gatekeeper *keeper, bool may_open);
/* The descriptor that becomes readable when gatekeeper_serve() has work, or -1. */
int gatekeeper_fd(const struct gatekeeper *keeper);
/* Whether any rank may have run the user's code. */
bool gatekeeper_has_started(const struct gatekeeper *keeper);

#endif
