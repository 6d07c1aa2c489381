/* enter — moves this process into a container; see spool/container.h. */
#ifndef WAFERD_STEP_ENTER_H
#define WAFERD_STEP_ENTER_H

#include <stdbool.h>

#include "spool/container.h"

/* Join the container of program.image, and stay in the same directory. */
void enter_job(void);
/* Join the container of a step. The step's first task on this host starts it. */
void enter_step(Wafer__ContainerSpec *spec);
/* The image with the digest that the job uses for it. */
char *enter_pin(char *image);
/* Whether a variable of the submitter selects software of the host, and must stay outside. */
bool enter_drops(const Wafer__ContainerSpec *spec, const char *name);

/* From now on, an exit with an error gives the job a warning event, or no longer does. */
void enter_report_refusal(bool reports);

#endif
