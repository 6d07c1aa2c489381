#include "main/missing_policies.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "model/message.h"

/* An older record has only the names of the files. Serial 0 then stands for unknown rules. */
#define UNKNOWN_RULES(type, name)                                                                  \
    (&(type){ PROTOBUF_C_MESSAGE_INIT(&wafer__##name##__descriptor), .apiversion = (char *)"",     \
              .kind = (char *)"" })

static bool has_one_open_zone(const Wafer__Labels *file)
{
    const Wafer__Zone *zone = file->n_zones == 1 ? file->zones[0] : NULL;

    return zone && !zone->outside && !zone->has_max_class && !zone->n_categories;
}

/* One zone that accepts all data only keeps out new pools, which a personal site adds itself. */
static bool labels_protect(const Wafer__Labels *file, bool is_personal)
{
    if (!file)
        return false;
    bool has_zones = file->n_zones && !(is_personal && has_one_open_zone(file));
    bool has_others = file->n_confine || file->require_datasets || file->has_stop_on_lost_contact;
    return !file->serial || has_zones || has_others;
}

static bool approvals_protect(const Wafer__Approvals *file)
{
    return file && (!file->serial || file->n_rules);
}

static bool retention_protects(const Wafer__Retention *file)
{
    return file && (!file->serial || file->n_rules || file->history);
}

void missing_policies_restore(struct settings *settings, const struct core *core)
{
    const Wafer__SettingsState *stored = core_stored_settings(core);

    if (!stored || !settings->site || !settings->site->policies_dir)
        return;
    const char *names = stored->text;
    const Wafer__PolicySet unknown = {
        .labels = strstr(names, "labels.yaml") ? UNKNOWN_RULES(Wafer__Labels, labels) : NULL,
        .approvals =
            strstr(names, "approvals.yaml") ? UNKNOWN_RULES(Wafer__Approvals, approvals) : NULL,
        .retention =
            strstr(names, "retention.yaml") ? UNKNOWN_RULES(Wafer__Retention, retention) : NULL,
    };
    const Wafer__PolicySet *set = stored->policies ? stored->policies : &unknown;
    if (!settings->labels && labels_protect(set->labels, settings->single_user)) {
        settings->labels = MESSAGE_COPY(set->labels);
        settings->missing_policies |= POLICY_LABELS;
    }
    if (!settings->approvals && approvals_protect(set->approvals)) {
        settings->approvals = MESSAGE_COPY(set->approvals);
        settings->missing_policies |= POLICY_APPROVALS;
    }
    if (!settings->retention && retention_protects(set->retention)) {
        settings->retention = MESSAGE_COPY(set->retention);
        settings->missing_policies |= POLICY_RETENTION;
    }
}

static void add_file(struct buffer *text, const char *name, uint64_t serial)
{
    buffer_format(text, "%s (serial %" PRIu64 ") is missing; ", name, serial);
}

char *missing_policies_text(const struct settings *settings)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    if (!settings->missing_policies)
        return NULL;
    if (settings->missing_policies & POLICY_LABELS)
        add_file(&text, "labels.yaml", settings->labels->serial);
    if (settings->missing_policies & POLICY_APPROVALS)
        add_file(&text, "approvals.yaml", settings->approvals->serial);
    if (settings->missing_policies & POLICY_RETENTION)
        add_file(&text, "retention.yaml", settings->retention->serial);
    buffer_append_text(&text, "the rules stay in force until a file with no rules and a higher "
                              "serial ends them");
    return buffer_text(&text);
}
