#include "cli/view/reports/pilot_numbers.h"

#include <math.h>
#include <stdio.h>

static struct unit_text fixed(double value, int decimals, const char *suffix)
{
    struct unit_text out = { "n/a" };

    if (value != 0 && (fabs(value) < pow(10, -decimals) || fabs(value) > 1e15))
        (void)snprintf(out.text, sizeof(out.text), "%.2g%s", value, suffix);
    else if (!isnan(value))
        (void)snprintf(out.text, sizeof(out.text), "%.*f%s", decimals, value, suffix);
    return out;
}

struct unit_text number(double value, enum unit unit)
{
    switch (unit) {
    case WHOLE:
        return value >= 1 && value < 1e15 ? units_grouped((uint64_t)llround(value))
                                          : fixed(value, 0, "");
    case PLAIN: return fixed(value, 1, "");
    case RATIO: return fixed(value, 3, "");
    case LOSS: return fixed(value, 4, "");
    case MONEY: return fixed(value, 2, "");
    case PERCENT: return fixed(value * 100, 1, "%");
    case SECONDS: break;
    }
    if (value >= 2 * 3600)
        return fixed(value / 3600, 2, " h");
    return value >= 120 ? fixed(value / 60, 1, " min") : fixed(value, 1, " s");
}

void number_cell(struct document *document, double value, enum unit unit)
{
    document_cell(document, STYLE_NONE, number(value, unit).text);
}

void pair_row(struct document *document, enum style style, const char *name, double candidate,
              double baseline, enum unit unit)
{
    document_cell(document, style, name);
    document_cell(document, style, number(candidate, unit).text);
    document_cell(document, style, number(baseline, unit).text);
}

void result_cell(struct document *document, Wafer__PilotCheck__Result result)
{
    static const char *const names[] = { "PASS", "FAIL", "UNDECIDED", "not tested" };
    static const enum style styles[] = { STYLE_GOOD, STYLE_BAD, STYLE_ACTIVE, STYLE_ACTIVE };

    document_cell(document, styles[result], names[result]);
}
