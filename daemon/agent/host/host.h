/* host — one process of simulated systems on its event loop: link, clock, lease, disk, agent.
 *
 * It connects to the controller, and again whenever the link breaks, for ever. Between links its
 * jobs go on as long as the lease lasts; it is real time, so that a controller and a host that do
 * not hear each other come to the same conclusion. */
#ifndef WAFERD_SIM_HOST_H
#define WAFERD_SIM_HOST_H

#include <systemd/sd-event.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "engine/agent.h"
#include "host/programs/programs.h"
#include "remote/tls.h"

struct host;

struct host_config { /* borrowed for the host's life */
    const char *socket, *vault;
    const struct tls_target *remote; /* replaces both; NULL: the controller is on this host */
    const char *program;       /* "wafersim VERSION" */
    struct agent_config agent; /* boot id and times are filled in */
    int64_t linger_us;         /* end so long after the controller was seen last; 0: never */
    bool once;                 /* end when the controller refuses this agent */
    const struct programs_config *programs;
};

/* The event loop ends with this code when there is a new GPU. The caller then examines the host
 * again and creates another `struct host`. */
enum { HOST_EXIT_NEW_GPU = 75 };

/* -ENOTDIR and others: the vault cannot be used */
int host_new(sd_event *event, const struct host_config *config, struct host **ret,
             struct diag *diag);
/* Modelled jobs die unsaved, and programs keep running. Pending writes are finished. */
struct host *host_free(struct host *host); /* always NULL */
OWNED_DEFINE(host_free, struct host *);

/* End the event loop. With --once, a program first gets the time until Slurm kills it to store a
 * checkpoint, and the loop ends when the controller dismisses the agent. Before a restart by
 * `wafer up`, it saves the injected faults. */
void host_terminate(struct host *host);
/* If the attempt of a Slurm job has ended without the controller, do the last actions and return
 * true. The caller then exits without host_free(), which waits for handshakes with a silent peer. */
bool host_finish_alone(struct host *host);

#endif
