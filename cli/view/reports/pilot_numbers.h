/* pilot_numbers — numbers in the sentences and tables of a pilot's report. NAN is shown as n/a. */
#ifndef WAFERD_CLI_PILOT_NUMBERS_H
#define WAFERD_CLI_PILOT_NUMBERS_H

#include "cli/text/units.h"
#include "cli/view/reports/document.h"
#include "pilot_report.pb-c.h"

enum unit { WHOLE, PLAIN, RATIO, LOSS, MONEY, PERCENT, SECONDS };

struct unit_text number(double value, enum unit unit);
void number_cell(struct document *document, double value, enum unit unit);
/* A table row with a name and the values of both arms. */
void pair_row(struct document *document, enum style style, const char *name, double candidate,
              double baseline, enum unit unit);
void result_cell(struct document *document, Wafer__PilotCheck__Result result);

#endif
