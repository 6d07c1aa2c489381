/* request_pilot — the handlers of `wafer pilot`, `wafer baseline` and `wafer usage`. */
#ifndef WAFERD_CORE_REQUEST_PILOT_H
#define WAFERD_CORE_REQUEST_PILOT_H

#include "core/request/request.h"

/* Whether the caller may see the pilot that a job names. False: refused. */
bool pilot_may_be_cited(struct request *request, const char *name);

void on_pilot_new(struct request *request);
void on_pilot_list(struct request *request);
void on_pilot_launch(struct request *request);
void on_pilot_import(struct request *request);
void on_pilot_bench(struct request *request);
void on_pilot_close(struct request *request);
void on_usage(struct request *request);

#endif
