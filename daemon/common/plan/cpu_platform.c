#include "plan/cpu_platform.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/bind/bind.h"

#define INSTANT "{min: 1s, max: 1s}"

Wafer__Platform *cpu_platform_new(const char *currency)
{
    owned(free) char *text = text_format(
        "{apiVersion: wafer/v1, kind: Platform, name: " CPU_PLATFORM ", title: One CPU, "
        "target: cpu, price_per_hour: 0 %s, faults: {mtbf: 3650d}, "
        "rate: {peak_pflops: 0.0001, realised_fraction: 1, per_layer_ms: 0, weights_gb_per_s: 0, "
        "scaling_efficiency: 1}, "
        "phases: {compile: " INSTANT ", compile_cached: " INSTANT ", start: " INSTANT ", "
        "program: " INSTANT ", weights_floor: 1s, weights_s_per_1e9: 0, save_s_per_1e9: 0, "
        "evaluate_fraction: 0, cleanup: 1s}}",
        currency);
    struct bind_errors errors = { .count = 0 };
    ProtobufCMessage *message = NULL;

    int r = bind_yaml(&wafer__platform__descriptor, text, strlen(text), strlen(text), &message,
                      NULL, &errors);
    assert(r == 0);
    bind_errors_done(&errors);
    return (Wafer__Platform *)message;
}
