#include "config/store_settings.h"

#include <string.h>

#include "base/duration.h"
#include "net/s3_address.h"
#include "policy/data_rules.h"

static void check_s3(struct findings *findings, const Wafer__CheckpointStore *store)
{
    struct s3_address address;
    struct diag diag;

    if (s3_address_parse(store, &address, &diag) < 0)
        findings_add(findings, "checkpoint_store.s3", "%s", diag.text);
    if (store->region && *store->region && !s3_region_is_valid(store->region))
        findings_add(findings, "checkpoint_store.region", "must be a name such as eu-west-1");
    if (store->credentials && store->credential_process)
        findings_add(findings, "checkpoint_store",
                     "set credentials or credential_process, not both");
    if (store->proxy && strncmp(store->proxy, "http://", 7) != 0 &&
        strncmp(store->proxy, "https://", 8) != 0)
        findings_add(findings, "checkpoint_store.proxy", "write http://HOST:PORT");
}

void store_settings_check(struct findings *findings, const Wafer__Site *site)
{
    const Wafer__CheckpointStore *store = site->checkpoint_store;

    if (!store)
        return;
    if (!store->s3 && !store->directory)
        findings_add(findings, "checkpoint_store", "set s3 or directory");
    if (store->s3)
        check_s3(findings, store);
    if (store->directory && store->directory[0] != '/')
        findings_add(findings, "checkpoint_store.directory", "must be an absolute path");
    if (store->url_lifetime &&
        (store->url_lifetime->us < SECOND_US || store->url_lifetime->us > HOUR_US))
        findings_add(findings, "checkpoint_store.url_lifetime", "must be from 1s to 1h");
    for (size_t i = 0; i < store->n_relay_pools; i++) {
        size_t j = 0;
        while (j < site->n_pools && strcmp(site->pools[j]->name, store->relay_pools[i]) != 0)
            j++;
        if (j == site->n_pools)
            findings_add(findings, "checkpoint_store.relay_pools", "unknown pool \"%.80s\"",
                         store->relay_pools[i]);
    }
}

void store_settings_check_zone(const struct settings *settings, struct buffer *errors)
{
    const Wafer__CheckpointStore *store = settings->site->checkpoint_store;
    const Wafer__Labels *labels = settings->labels;

    if (store &&
        (store->zone ? zone_named(labels, store->zone) == ZONE_NONE : labels && labels->n_zones))
        buffer_format(errors, "%s: checkpoint_store.zone: must be a zone of labels.yaml\n",
                      settings->path);
}

const char *store_settings_zone(const struct settings *settings)
{
    const Wafer__CheckpointStore *store = settings->site ? settings->site->checkpoint_store : NULL;

    return !store ? NULL : store->zone ? store->zone : "";
}
