/* fuzz_baseline — any bytes are a baseline, a ModelZoo log or a request trace, or are refused. */
#include <assert.h>

#include "baseline/sheet.h"
#include "import/request_trace.h"
#include "model/pilot/pilot.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    static const struct import import = { .currency = "EUR", .metric = "eval_loss" };
    owned(baseline_free) Wafer__Baseline *baseline = baseline_new("fuzz");
    struct bind_errors errors = { .count = 0 };
    owned(free) struct traced_request *trace = NULL;
    struct diag diag;
    size_t count;

    if (request_trace_parse((const char *)bytes, size, &trace, &count, &diag) == 0)
        assert(count > 0 && trace[0].tokens_in > 0);
    if (sheet_read(&import, (const char *)bytes, size, baseline, &diag) < 0)
        return 0;
    assert(baseline->n_runs <= LIMIT_BASELINE_RUNS);
    pilot_baseline_check(&(struct bind_report){ .errors = &errors }, baseline);
    bind_errors_done(&errors);
    return 0;
}
