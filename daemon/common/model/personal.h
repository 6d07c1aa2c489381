/* personal — names on which `wafer up` and the controller that it starts agree. */
#ifndef WAFERD_MODEL_PERSONAL_H
#define WAFERD_MODEL_PERSONAL_H

#define LOCAL_HOST "local" /* the agent of a site's agent_options */

/* Why a host of ssh_hosts has no agent. The arguments are the state directory and the host. */
#define SSH_ERROR_FORMAT "%s/ssh-%s.error"
#define SSH_SPOOL_DIR    ".local/state/waferd-agents" /* below the home directory on that host */
#define AGENT_REFUSED    " was refused: "             /* in the reason of a system */

#define FORWARDING_REFUSED "sshd did not forward a socket" /* in the error of wafer-relay */
#define SLURM_JOB_LEFT     "Slurm may still have a job" /* in the log of a controller that stops */

#endif
