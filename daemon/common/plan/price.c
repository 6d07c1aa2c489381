#include "plan/price.h"

#include <math.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/pilot/pilot.h"
#include "plan/machine.h"

static const double LIFE_HOURS = 4 * 8760, EUR_PER_KWH = 0.2;

double price_of_power(const Wafer__Platform *platform)
{
    return decimal_or(platform->hardware->kw, 0) * EUR_PER_KWH;
}

int64_t price_of_ownership_micro(const Wafer__Platform *platform)
{
    const Wafer__Money *purchase = platform->purchase_price;

    if (!purchase || !platform->hardware || !platform->hardware->kw ||
        strcmp(purchase->currency, "EUR") != 0 ||
        strcmp(platform->price_per_hour->currency, "EUR") != 0)
        return 0;
    double per_hour = (double)purchase->micro / 1e6 / LIFE_HOURS + price_of_power(platform);
    return llround(per_hour * 100) * 10000;
}

const char *price_basis_text(Wafer__Estimate__PriceBasis basis)
{
    switch (basis) {
    case PRICE_BASIS(ownership):
        return "assumed purchase price over 4 years of full use, plus 0.20 EUR/kWh";
    case PRICE_BASIS(quote): return "your --price";
    case PRICE_BASIS(unknown): return "no price on the same basis, so not ranked; use --price";
    default: return "price_per_hour of the platform file";
    }
}

bool price_is_of_one_device(const Wafer__Platform *platform, int64_t micro)
{
    double owned_micro = (double)price_of_ownership_micro(platform);

    return micro > 0 && owned_micro > 0 && platform->hardware->devices > 1 &&
           (double)micro < ONE_DEVICE_PRICE_SHARE * owned_micro;
}

/* The text for money_parse(), with a code in place of a symbol, and `usual` if there is neither. */
static char *with_currency(const char *text, const char *usual)
{
    static const char *const symbols[][2] = { { "$", "USD" },
                                              { "\u20ac", "EUR" },
                                              { "\u00a3", "GBP" } };

    for (size_t i = 0; i < ELEMENTS(symbols); i++) {
        const char *symbol = strstr(text, symbols[i][0]);
        if (symbol)
            return text_format("%.*s%s%s", (int)(symbol - text), text, symbols[i][1],
                               symbol + strlen(symbols[i][0]));
    }
    return text_format("%s%s", text, text[strspn(text, "0123456789. ")] ? "" : usual);
}

int price_parse(const char *text, const char *usual, int64_t *ret_micro,
                char ret_currency[static CURRENCY_TEXT_SIZE])
{
    const char *unit = strchrnul(text, '/');
    bool is_hourly = strcmp(unit, "/h") == 0 || strcmp(unit, "/hour") == 0;
    owned(free) char *amount =
        text_copy_length(text, is_hourly ? (size_t)(unit - text) : strlen(text));
    owned(free) char *money = with_currency(amount, usual);
    struct diag diag;

    return money_parse(money, ret_micro, ret_currency, &diag);
}
