/* values — an unknown number is absent in a message and NAN in a computation, where it propagates.
 */
#ifndef WAFERD_EVALUATION_VALUES_H
#define WAFERD_EVALUATION_VALUES_H

#include <math.h>

#include "base/memory.h"
#include "model/message.h"
#include "model/pilot/pilot.h"
#include "pilot_report.pb-c.h"

#define VALUE(message, field) ((message)->has_##field ? (double)(message)->field : NAN)
#define PUT(message, field, value)                                                                 \
    ((message)->field = (value), (message)->has_##field = isfinite((message)->field) != 0)
/* The value of a Decimal or Money, which may be NULL. */
#define UNITS(amount) ((amount) ? (double)(amount)->micro / 1e6 : NAN)

#define OUTCOME(name) WAFER__RUN_RESULT__OUTCOME__##name
#define RESULT(name)  WAFER__PILOT_CHECK__RESULT__##name
#define VERDICT(name) WAFER__PILOT_REPORT__VERDICT__##name

#define ADD_REASON(report, ...)  MESSAGE_APPEND(report, reasons, text_format(__VA_ARGS__))
#define ADD_WARNING(report, ...) MESSAGE_APPEND(report, warnings, text_format(__VA_ARGS__))

static inline double known_or(double value, double otherwise)
{
    return isnan(value) ? otherwise : value;
}

#endif
