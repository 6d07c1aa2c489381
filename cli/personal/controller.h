/* controller — starts, stops and queries the process of a personal controller.
 * An int result is 0, or an exit status after a message. */
#ifndef WAFERD_CLI_CONTROLLER_H
#define WAFERD_CLI_CONTROLLER_H

#include <sys/types.h>

#include "cli/client/connection.h"
#include "cli/options/personal.h"

#define DOWN_REASON "wafer down" /* marks the queues that `wafer up` starts again */

/* Find the user's controller, as personal_init() does. */
int controller_locate(const struct command *command, struct personal *ret);
/* Wait for any other `wafer up` or `wafer down`. The lock lasts until `*ret_fd` is closed. */
int controller_lock(const struct command *command, const struct personal *personal, int *ret_fd);
/* A copy of `command` that addresses this controller, whatever the settings say. */
struct command controller_command(const struct command *command, const Wafer__Site *site);

pid_t controller_pid(const Wafer__Site *site); /* 0: it is not running */
/* As controller_pid(), but first wait a few seconds if systemd is restarting it after a crash. */
pid_t controller_await_restart(const struct command *command, const Wafer__Site *site);
/* Whether it is running, but one of its sockets has been deleted. */
bool controller_has_lost_socket(const Wafer__Site *site);
/* Why it serves no request, such as "does not respond", or NULL if it does. */
const char *controller_obstacle(const Wafer__Site *site);
/* Start it in the background unless it runs, and wait until it listens. Restart it first if it has
 * lost a socket, or if the site file or the executable has changed since it started. Replace it if
 * it ends before it answers: after `kill -9`, it holds its lock until its last thread has ended. */
int controller_start(const struct command *command, const struct personal *personal,
                     const Wafer__Site *site);
/* Stop it and its agent, and wait. It first cancels its unused Slurm jobs. Programs keep running.
 * If it crashes meanwhile, the controller that systemd restarts is stopped too. */
int controller_stop(const struct command *command, const Wafer__Site *site);
/* The same, but the next agent keeps the faults that `wafer system fault` has injected. */
int controller_stop_for_restart(const struct command *command, const Wafer__Site *site);
/* Warn if the end of the user's last session would stop it. */
void controller_warn_of_logout(const struct command *command, const Wafer__Site *site);
/* Print the last lines of a log in the state directory as errors. */
void controller_print_log(const struct command *command, const Wafer__Site *site, const char *name);

int controller_count_jobs(struct connection *connection, int64_t *ret_unfinished);
/* Stop the open queues with DOWN_REASON, except for the Slurm pools of `kept`, which may be NULL.
 */
int controller_stop_queues(struct connection *connection, const Wafer__Site *kept);
/* Start the queues that have DOWN_REASON. */
int controller_start_queues(struct connection *connection);

/* In the portable archive and the wheel: execute this command again from the copy that
 * packaging/private-copy.sh makes. Returns in that copy, in other builds, and after a warning. */
void controller_use_private_copy(const struct command *command, bool prunes, char **argv);

/* Make the next controller_start() restart the controller. It would otherwise keep the cluster's
 * error for some minutes after the user has removed the cause. */
void controller_note_failed_check(const Wafer__Site *site);

#endif
