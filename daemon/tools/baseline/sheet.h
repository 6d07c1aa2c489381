/* sheet — reads runs from a CSV file with a header row, as any spreadsheet may have saved it.
 *
 * A row is one run, unless it is part of a history: the rows of one run, with a step in each. */
#ifndef WAFERD_BASELINE_SHEET_H
#define WAFERD_BASELINE_SHEET_H

#include "baseline/fields.h"

#define LIMIT_SHEET_BYTES (8 << 20)

/* Append the runs to `baseline`. A ModelZoo log is recognised, and gives one run. -EINVAL */
int sheet_read(const struct import *import, const char *bytes, size_t length,
               Wafer__Baseline *baseline, struct diag *diag);

#endif
