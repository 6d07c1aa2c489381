/* pilot_page — a pilot's report and an imported baseline, for people. */
#ifndef WAFERD_CLI_PILOT_PAGE_H
#define WAFERD_CLI_PILOT_PAGE_H

#include "cli/view/reports/document.h"
#include "pilot_report.pb-c.h"

void pilot_page_print(struct document *document, const Wafer__PilotReport *report);
void pilot_page_print_plain(const Wafer__PilotReport *report);
void baseline_page_print(const struct command *command, const Wafer__Baseline *baseline);

/* ---- pilot_serving.c: the report must have a serving part ---- */

/* The sentences for the decision. */
void pilot_serving_print_summary(struct document *document, const Wafer__PilotReport *report);
void pilot_serving_print(struct document *document, const Wafer__PilotReport *report);

/* ---- pilot_charts.c: each adds nothing if it has no data ---- */

void pilot_chart_quality(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_times(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_run_length(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_recovery(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_costs(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_break_even(struct document *document, const Wafer__PilotReport *report);
void pilot_chart_serving(struct document *document, const Wafer__PilotReport *report);

#endif
