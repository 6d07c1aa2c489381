#include "cli/cmd/plan/offers.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/decimal.h"
#include "base/memory.h"
#include "base/number.h"
#include "cli/options/message.h"
#include "model/limits.h"
#include "model/pilot/pilot.h"
#include "plan/figure.h"
#include "plan/layout.h"
#include "plan/price.h"

static int read_price(const struct command *command, char *text, Wafer__Platform *platform,
                      struct offer *offer)
{
    Wafer__Money *price = platform->price_per_hour;
    char currency[CURRENCY_TEXT_SIZE];

    if (price_parse(text, price->currency, &price->micro, currency) < 0 || price->micro <= 0)
        return message_fail(command, EXIT_USAGE,
                            "--price: '%s' is not a positive price such as 90EUR", text);
    if (price_is_of_one_device(platform, price->micro))
        message_note(command,
                     "warning: --price %s=%s looks like the price of one GPU; it must be for all "
                     "%u of a system",
                     platform->name, text, platform->hardware->devices);
    free(price->currency);
    price->currency = text_copy(currency);
    offer->basis = PRICE_BASIS(quote);
    return 0;
}

/* The rate at the hardware's peak FLOP/s, which is twice as high in FP8. Attention is left out,
 * because masks and short documents let a kernel skip most of it. */
static double peak_tokens_per_s(const struct setup *setup)
{
    double flops_per_s = setup->machine.peak_flops * setup->systems *
                         (setup->precision == WAFER__WORKLOAD__PRECISION__fp8 ? 2 : 1);

    return flops_per_s * setup->model.seq /
           ((setup->frozen_bits ? 2 : 3) * setup->model.weight_flops);
}

/* "52000", or "52k@4" for a run on four systems. */
static int read_measured(const struct command *command, const Wafer__JobSpec *spec, char *text,
                         const Wafer__Platform *platform, struct offer *offer)
{
    const char *rate = strsep(&text, "@");
    uint64_t systems = spec->systems ? spec->systems->count : 1, count = 0;
    int64_t micro = 0;
    struct setup setup;
    struct layout layout;
    struct diag diag;
    double tokens_per_s = count_parse(rate, &count, NULL) == 0     ? (double)count
                          : decimal_parse(rate, &micro, NULL) == 0 ? (double)micro / 1e6
                                                                   : 0;

    if (tokens_per_s <= 0 || (text && number_parse_whole(text, LIMIT_SYSTEMS, &systems) < 0) ||
        !systems)
        return message_fail(command, EXIT_USAGE,
                            "--measured: give the job's tokens per second, such as 52000, or "
                            "52000@4 on four systems");
    setup_read(spec, platform, (uint32_t)systems, &setup);
    setup_adapt_precision(&setup);
    if (layout_check(&setup, &diag) != WAFER__CAUSE__NO_CAUSE)
        return message_fail(command, EXIT_DATA,
                            "--measured: %s; give the run's system count, as in %s@4", diag.text,
                            rate);
    if (tokens_per_s > peak_tokens_per_s(&setup))
        return message_fail(command, EXIT_DATA,
                            "--measured: %s exceeds the hardware's peak of %s tokens per second "
                            "for this model on %u x %s; check the rate, or give the run's system "
                            "count as RATE@SYSTEMS",
                            rate, figure_number(peak_tokens_per_s(&setup)).text, setup.systems,
                            platform->name);
    layout_choose(&setup, &layout);
    offer->measured_systems = setup.systems;
    offer->time_scale = setup.batch * setup.model.seq / tokens_per_s / layout.time.device_s;
    if (offer->time_scale > 4 || offer->time_scale < 0.25)
        message_note(command,
                     "warning: --measured is far from the model; it must be the total for all "
                     "devices of %u x %s",
                     setup.systems, platform->name);
    return 0;
}

static int read_flag(const struct command *command, enum flag_id flag, const Wafer__JobSpec *spec,
                     struct platform_files *files, struct offer *offers)
{
    struct flag_values values = command_values(command, flag);
    int exit = 0;

    for (size_t i = 0; i < values.count && !exit; i++) {
        owned(free) char *copy = text_copy(values.items[i]);
        char *value = copy;
        size_t at = platform_files_find(files, strsep(&value, "="));

        if (!value)
            return message_fail(command, EXIT_USAGE,
                                "--%s: '%s' is not %s; write numbers without commas",
                                flags[flag].name, copy, flags[flag].argument);
        if (at == files->n_items)
            return message_fail(command, EXIT_USAGE,
                                "--%s: '%s' is not one of the compared platforms", flags[flag].name,
                                copy);
        exit = flag == FLAG_PRICE
                   ? read_price(command, value, files->items[at], &offers[at])
                   : read_measured(command, spec, value, files->items[at], &offers[at]);
    }
    return exit;
}

int offers_read(const struct command *command, const Wafer__JobSpec *spec,
                struct platform_files *files, struct offer *offers)
{
    int exit = read_flag(command, FLAG_PRICE, spec, files, offers);
    const Wafer__Platform *quoted = NULL;
    bool has_owned = false;

    for (size_t i = 0; i < files->n_items; i++) {
        int64_t micro = price_of_ownership_micro(files->items[i]);
        if (micro && files->installed[i] && offers[i].basis == PRICE_BASIS(platform_file)) {
            files->items[i]->price_per_hour->micro = micro;
            offers[i].basis = PRICE_BASIS(ownership);
            has_owned = true;
        }
        if (offers[i].basis == PRICE_BASIS(quote))
            quoted = files->items[i];
    }
    for (size_t i = 0; i < files->n_items && !exit; i++) /* first, so that the error names them */
        if (quoted && offers[i].basis == PRICE_BASIS(quote))
            exit = platform_files_check_currency(command, quoted, files->items[i]);
    for (size_t i = 0; i < files->n_items && !exit; i++) {
        /* The user's prices are not ranked against ours, whose currency then does not matter. */
        if (quoted && files->installed[i] && offers[i].basis != PRICE_BASIS(quote)) {
            Wafer__Money *price = files->items[i]->price_per_hour;
            offers[i].basis = PRICE_BASIS(unknown);
            free(price->currency);
            price->currency = text_copy(quoted->price_per_hour->currency);
        }
        if (has_owned && files->installed[i] && offers[i].basis == PRICE_BASIS(platform_file))
            offers[i].basis = PRICE_BASIS(unknown);
        exit = platform_files_check_currency(command, files->items[0], files->items[i]);
    }
    return exit ? exit : read_flag(command, FLAG_MEASURED, spec, files, offers);
}
