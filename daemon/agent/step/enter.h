/* enter — moves this process into a container; see spool/container.h. */
#ifndef WAFERD_STEP_ENTER_H
#define WAFERD_STEP_ENTER_H

#include <stdbool.h>

#include "spool/container.h"

/* Join the container of program.image, and stay in the same directory. */
const Wafer__Container *enter_job(void);
/* Join the container of a step. The step's first task on this host starts it.
 * `submitted_path` is the job's PYTHONPATH, before its script has changed it. */
void enter_step(Wafer__ContainerSpec *spec, const char *submitted_path);
/* After enter_job(): warn if the command uses MPI, or may need the image's WORKDIR. */
void enter_warn(char *const *command, size_t word_count, bool uses_entrypoint);
/* For an error: "", or the image's unused ENTRYPOINT and WORKDIR after a semicolon. It keeps
 * errno. */
const char *enter_unused_settings(bool uses_entrypoint);
/* The image with the digest that the job uses for it. */
char *enter_pin(char *image);
/* Whether a variable of the submitter selects software of the host, and must stay outside.
 * PYTHONPATH is filtered when the process joins. */
bool enter_drops(const Wafer__ContainerSpec *spec, const char *name);

/* From now on, an exit with an error gives the job a warning event, or no longer does. */
void enter_report_refusal(bool reports);
/* Write a Python module that the program needs. The process exits if the host lacks the space. */
void enter_write_module(const char *path, const char *text);

#endif
