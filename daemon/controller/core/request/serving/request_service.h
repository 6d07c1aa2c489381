/* request_service — the handlers of `wafer serve`. */
#ifndef WAFERD_CORE_REQUEST_SERVICE_H
#define WAFERD_CORE_REQUEST_SERVICE_H

#include "core/request/request.h"

void on_service_up(struct request *request);
void on_service_list(struct request *request);
void on_service_callers(struct request *request);
void on_service_rollback(struct request *request);
void on_service_scale(struct request *request);
void on_service_down(struct request *request);
void on_model_find(struct request *request);

/* For a TokenCreateRequest of any scope. False: refused. */
bool service_token_is_allowed(struct request *request);

#endif
