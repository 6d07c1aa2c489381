/* tariff — the rates of one arm in each cost category, and the amounts that they leave out.
 *
 * A category takes its rate from costs.yaml, or else from the pilot file. Imported costs replace
 * the compute rate of training, and a price per token replaces that of serving. */
#ifndef WAFERD_EVALUATION_TARIFF_H
#define WAFERD_EVALUATION_TARIFF_H

#include "evaluation/arm.h"

enum { MONTH_HOURS = 730 };

enum {
    COMPUTE = WAFER__COST_RATE__CATEGORY__compute,
    IDLE = WAFER__COST_RATE__CATEGORY__idle,
};

struct rate {
    double fixed_per_hour, per_hour, per_run, per_result;
    bool is_billed;  /* imported runs state this cost */
    bool is_assumed; /* it is a platform price that its file marks as assumed */
    bool is_known;
    char *note;
};

struct tariff {
    struct rate rates[COST_CATEGORIES];
    double utilisation;
    double replaced_per_hour; /* the compute rate that imported costs replace, or 0 */
    bool is_serving;
};

/* The rates of training. The caller frees their notes. */
struct tariff tariff_of(const Wafer__Pilot *pilot, const struct arm *arm);
/* The rates of serving, which have no notes. An assumed platform price is not used, because it must
 * not decide a verdict. With a price per token, the compute rate is 0. */
struct tariff tariff_of_serving(const Wafer__Pilot *pilot, Wafer__PilotRun__Kind kind);
/* What one system costs for each hour that it serves. NAN if the compute rate is unknown. */
double tariff_per_serving_hour(const struct tariff *tariff);

/* Add each amount of the arm that its cost lacks to report->left_out. `compared` has a bit for each
 * category that the cost includes. */
void tariff_list_omissions(Wafer__PilotReport *report, const struct tariff *tariff,
                           Wafer__PilotRun__Kind kind, unsigned compared);

/* `money` times `quantity`; 0 if it is not set, and NAN if it is in another currency. */
double tariff_price(const Wafer__PilotSpec *spec, const Wafer__Money *money, double quantity);

const char *cost_category_name(Wafer__CostRate__Category category);

#endif
