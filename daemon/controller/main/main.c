/* waferd — controller of a pool of simulated wafer-scale systems. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/buffer.h"
#include "base/memory.h"
#include "config/http_settings.h"
#include "config/options.h"
#include "io/shell_state.h"
#include "log/log.h"
#include "main/dev.h"
#include "main/loop.h"
#include "main/reload.h"
#include "main/self_check.h"
#include "model/limits.h"
#include "runtime/daemon.h"
#include "store/store.h"

enum { ANSWER_MS = 5000 };

/* Whether --http needs TLS depends on the configuration file. */
static int check_http(const Wafer__Site *site, const char *option, struct diag *diag)
{
    const Wafer__HttpSettings http = http_settings_merge(site ? site->http : NULL, option);

    return option ? http_settings_check(&http, diag) : 0;
}

/* Whether the running controller, if there is one, would accept the serials in a reload. */
static int check_serials(const struct settings *settings, struct buffer *errors)
{
    Wafer__Doctor *answer = NULL;
    int r = 0;

    if (self_check_ask(settings->state_dir, ANSWER_MS, &answer) < 0)
        return 0;
    for (size_t i = 0; i < answer->n_items; i++)
        if (strcmp(answer->items[i]->check, SELF_CHECK_SETTINGS) == 0)
            r = settings_may_follow(answer->items[i]->text, settings, errors);
    wafer__doctor__free_unpacked(answer, NULL);
    return r;
}

static int run_with(int r, struct settings *settings, const struct buffer *errors,
                    const struct options *options)
{
    int status = EX_CONFIG;
    struct diag diag;

    if (r < 0)
        fprintf(stderr, "waferd: %.*s", (int)errors->length, buffer_data(errors));
    else if (check_http(settings->site, options->http, &diag) < 0)
        fprintf(stderr, "waferd: --http: %s\n", diag.text);
    else if (options->action == OPTIONS_CHECK_START &&
             store_check_format(settings->state_dir, &diag) < 0)
        fprintf(stderr, "waferd: %s\n", diag.text);
    else if (options->action != OPTIONS_RUN)
        status = EX_OK;
    else
        status = daemon_run(settings, options);
    settings_free(settings);
    return status;
}

static int run_site(const struct options *options)
{
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    struct settings *settings = NULL;
    const char *path =
        options->config_path ? options->config_path : SYSCONFDIR "/waferd/waferd.yaml";
    const struct leniency leniency = { .is_start = true };
    int r = settings_read(path, &settings, &errors,
                          options->action == OPTIONS_CHECK_CONFIG ? NULL : &leniency);

    for (char *rest = settings ? settings->warnings : NULL, *line;
         (line = strsep(&rest, "\n")) && *line;)
        log_warning("%s", line);
    if (r == 0 && options->action == OPTIONS_CHECK_CONFIG)
        r = check_serials(settings, &errors);
    return run_with(r, settings, &errors, options);
}

static int run_dev(const struct options *options)
{
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    owned(free) char *platforms = NULL;
    struct settings *settings = NULL;
    struct diag diag;

    if (dev_find_platforms(&platforms, &diag) < 0) {
        fprintf(stderr, "waferd: %s\n", diag.text);
        return EX_CONFIG;
    }
    int r = settings_dev(options, platforms, &settings, &errors);
    if (r >= 0 && dev_prepare(options->dev_dir, &diag) < 0) {
        fprintf(stderr, "waferd: %s\n", diag.text);
        settings_free(settings);
        return EX_CANTCREAT;
    }
    return run_with(r, settings, &errors, options);
}

int main(int argc, char **argv)
{
    struct options options;
    struct diag diag;

    log_open("waferd");
    if (options_parse(argc, argv, &options, &diag) < 0) {
        fprintf(stderr, "waferd: %s\n", diag.text);
        return EX_USAGE;
    }
    switch (options.action) {
    case OPTIONS_HELP: fputs(options_help, stdout); return EX_OK;
    case OPTIONS_VERSION: puts(DAEMON_PROGRAM); return EX_OK;
    case OPTIONS_CHECK_CONFIG:
    case OPTIONS_CHECK_START:
    case OPTIONS_RUN: break;
    }
    owned(free) char *files = text_format("nofile=%d,captured=1", LIMIT_DESCRIPTORS);
    shell_state_set_limits(files, true); /* each waiting client needs a descriptor */
    int status;
    do
        status = options.dev_dir ? run_dev(&options) : run_site(&options);
    while (status == DAEMON_RUN_AGAIN);
    return status;
}
