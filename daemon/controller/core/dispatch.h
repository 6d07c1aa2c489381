/* dispatch — chooses the handler of a request, and makes the checks that all requests share. */
#ifndef WAFERD_CORE_DISPATCH_H
#define WAFERD_CORE_DISPATCH_H

#include "core/state/state.h"

void request_handle(struct core *core, const struct input *input);

#endif
