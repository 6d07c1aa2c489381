/* request_token — the handlers of `wafer token` and `wafer dashboard`. */
#ifndef WAFERD_CORE_REQUEST_TOKEN_H
#define WAFERD_CORE_REQUEST_TOKEN_H

#include "core/request/request.h"

void on_token_create(struct request *request);
void on_token_list(struct request *request);
void on_token_revoke(struct request *request);

#endif
