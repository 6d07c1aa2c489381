#include "core/governance/stored_policy.h"

#include "base/memory.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/disposal.h"
#include "model/message.h"
#include "policy/data_rules.h"
#include "policy/review.h"

enum { CHANGES_MAX = 200 };

Wafer__PolicySet policies_in_force(const struct core *core)
{
    Wafer__PolicySet set = WAFER__POLICY_SET__INIT;

    set.roles = (Wafer__Roles *)access_file(core->access);
    set.labels = core->governance.labels;
    set.approvals = core->governance.approval_rules;
    set.retention = core->governance.retention;
    return set;
}

static void record_changes(struct core *core, const Wafer__Record *cause,
                           const Wafer__PolicyReport *changes)
{
    for (size_t i = 0; i < changes->n_lines && i <= CHANGES_MAX; i++) {
        Wafer__Record record = WAFER__RECORD__INIT;
        record.kind = WAFER__RECORD_KIND__POLICY_CHANGED;
        record.has_uid = cause->has_uid;
        record.uid = cause->uid;
        record.text = i < CHANGES_MAX ? changes->lines[i] : changes->summary;
        core_record(core, &record);
    }
}

void stored_policy_record(struct core *core, Wafer__Record *record, const char *settings)
{
    const Wafer__PolicySet *before = core->settings ? core->settings->policies : NULL;
    Wafer__PolicySet after = policies_in_force(core);
    Wafer__SettingsState state = WAFER__SETTINGS_STATE__INIT;

    if (before && !message_is_equal(&before->base, &after.base)) {
        Wafer__PolicyReport *changes = policy_diff(before, &after, core->now_us);
        record_changes(core, record, changes);
        wafer__policy_report__free_unpacked(changes, NULL);
    }
    state.text = (char *)settings;
    state.policies = &after;
    record->settings = &state;
    core_record(core, record);
    record->settings = NULL;
}

const Wafer__SettingsState *core_stored_settings(const struct core *core)
{
    return core->settings;
}

void core_set_lost_policies(struct core *core, unsigned files)
{
    core->governance.review_all |= files != core->governance.lost_policies;
    core->governance.lost_policies = files;
}

const char *job_lost_policy(const struct core *core, const struct job *job)
{
    const struct governance *rules = &core->governance;

    if (!rules->lost_policies)
        return NULL;
    const struct data_label label = job_data_label(core, job);
    bool is_sensitive =
        results_are_classified(label.level) || label.categories || label.barred_zones;
    if (rules->lost_policies & POLICY_LABELS && (is_sensitive || job_confinement(core, job)))
        return "labels.yaml";
    if (rules->lost_policies & POLICY_APPROVALS &&
        (rules->approval_rules->serial ? job_approvers_needed(core, job) > 0 : is_sensitive))
        return "approvals.yaml";
    if (rules->lost_policies & POLICY_RETENTION &&
        (rules->retention->serial ? retention_has_rule(core, label) : is_sensitive))
        return "retention.yaml";
    return NULL;
}
