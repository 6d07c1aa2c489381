#include "config/policy_files.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "config/data_files.h"
#include "config/fallback_file.h"
#include "config/quota_file.h"
#include "config/recovery_file.h"
#include "config/roles.h"
#include "config/scheduling_file.h"
#include "model/pilot/pilot.h"

#define SWAP(a, b)                                                                                 \
    do {                                                                                           \
        typeof(a) swapped = (a);                                                                   \
        (a) = (b);                                                                                 \
        (b) = swapped;                                                                             \
    } while (0)

/* ---- roles.yaml ---- */

static const ProtobufCMessage *roles_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->roles;
}

static void read_roles(struct settings *settings, struct findings *findings)
{
    roles_read(findings, &settings->roles);
}

static void free_roles(struct settings *settings)
{
    wafer__roles__free_unpacked(settings->roles, NULL);
}

static void swap_roles(struct settings *a, struct settings *b)
{
    SWAP(a->roles, b->roles);
}

static void install_roles(struct settings *settings, struct core *core)
{
    if (settings->roles)
        core_set_access(core, access_new(settings->roles));
}

/* ---- scheduling.yaml ---- */

static const ProtobufCMessage *scheduling_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->scheduling;
}

/* The first role that lets its holders submit without a project, or NULL. */
static const char *role_without_project(const Wafer__Roles *file)
{
    for (size_t i = 0; file && !file->require_project && i < file->n_bindings; i++)
        for (size_t n = 0; n < file->n_roles && !file->bindings[i]->n_projects; n++)
            for (size_t k = 0; k < file->roles[n]->n_own; k++)
                if (file->roles[n]->own[k] == WAFER__ROLE__ACTION__submit &&
                    strcmp(file->roles[n]->name, file->bindings[i]->role) == 0)
                    return file->roles[n]->name;
    return NULL;
}

static void warn_of_avoidable_quota(const struct settings *settings, struct findings *findings)
{
    const char *role = role_without_project(settings->roles);

    for (size_t i = 0; role && i < settings->scheduling->n_quotas; i++) {
        const Wafer__QuotaRule *rule = settings->scheduling->quotas[i];
        if (!rule->project && !(rule->only && rule->only->n_projects) &&
            !(rule->has_every && rule->every == WAFER__QUOTA_PARTY__KIND__project))
            continue;
        owned(free) char *field = text_format("quotas[%zu]", i);
        owned(free) char *text =
            text_format("role %s can avoid this quota by naming another project or none; set "
                        "'require_project: true' in roles.yaml",
                        role);
        findings_warn(findings, field, text);
        return;
    }
}

static void read_scheduling(struct settings *settings, struct findings *findings)
{
    scheduling_file_read(findings, &settings->scheduling);
    if (!settings->scheduling)
        return;
    warn_of_avoidable_quota(settings, findings);
    settings->schedule = scheduling_file_rules(settings->scheduling);
    settings->preempt = scheduling_file_preempt(settings->scheduling);
    quota_file_read(findings, settings->scheduling, settings->pool_count ? settings->pools : NULL,
                    settings->pool_count, &settings->quotas);
}

static void free_scheduling(struct settings *settings)
{
    wafer__scheduling__free_unpacked(settings->scheduling, NULL);
    free((void *)settings->quotas.items);
}

static void swap_scheduling(struct settings *a, struct settings *b)
{
    SWAP(a->scheduling, b->scheduling);
    SWAP(a->schedule, b->schedule);
    SWAP(a->preempt, b->preempt);
    SWAP(a->quotas, b->quotas);
}

static void install_scheduling(struct settings *settings, struct core *core)
{
    const struct score_rules scores = scheduling_file_scores(settings->scheduling);
    size_t share_count;
    owned(free) struct score_share *shares =
        scheduling_file_shares(settings->scheduling, &share_count);

    core_set_schedule(core, &settings->schedule);
    core_set_preempt(core, &settings->preempt);
    core_set_qos(core, settings->scheduling);
    core_set_scores(core, &scores, shares, share_count);
    core_set_quotas(core, &settings->quotas);
}

/* ---- recovery.yaml ---- */

static const ProtobufCMessage *recovery_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->recovery;
}

static void read_recovery(struct settings *settings, struct findings *findings)
{
    recovery_file_read(findings, &settings->recovery);
    if (settings->recovery && settings->pool_count)
        recovery_file_check_pools(findings, settings->recovery, settings->pools,
                                  settings->pool_count);
}

static void free_recovery(struct settings *settings)
{
    wafer__recovery__free_unpacked(settings->recovery, NULL);
}

static void swap_recovery(struct settings *a, struct settings *b)
{
    SWAP(a->recovery, b->recovery);
}

static void install_recovery(struct settings *settings, struct core *core)
{
    const struct recovery_rules rules = recovery_file_rules(settings->recovery);

    for (size_t i = 0; i < settings->pool_count; i++)
        core_set_spares(core, i, recovery_file_spares(settings->recovery, settings->pools[i].name));
    core_set_recovery(core, &rules);
}

/* ---- labels.yaml ---- */

static const ProtobufCMessage *labels_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->labels;
}

static void read_labels(struct settings *settings, struct findings *findings)
{
    settings->labels = labels_file_read(findings);
    labels_file_check_pools(findings, settings->labels, settings->pools, settings->pool_count);
}

static void free_labels(struct settings *settings)
{
    wafer__labels__free_unpacked(settings->labels, NULL);
}

static void swap_labels(struct settings *a, struct settings *b)
{
    SWAP(a->labels, b->labels);
}

static void install_labels(struct settings *settings, struct core *core)
{
    core_set_labels(core, settings->labels);
}

/* ---- approvals.yaml ---- */

static const ProtobufCMessage *approvals_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->approvals;
}

static void read_approvals(struct settings *settings, struct findings *findings)
{
    settings->approvals = approvals_file_read(findings);
    approvals_file_check_pools(findings, settings->approvals, settings->pools,
                               settings->pool_count);
}

static void free_approvals(struct settings *settings)
{
    wafer__approvals__free_unpacked(settings->approvals, NULL);
}

static void swap_approvals(struct settings *a, struct settings *b)
{
    SWAP(a->approvals, b->approvals);
}

static void install_approvals(struct settings *settings, struct core *core)
{
    core_set_approvals(core, settings->approvals);
}

/* ---- retention.yaml ---- */

static const ProtobufCMessage *retention_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->retention;
}

static void read_retention(struct settings *settings, struct findings *findings)
{
    settings->retention = retention_file_read(findings);
}

static void free_retention(struct settings *settings)
{
    wafer__retention__free_unpacked(settings->retention, NULL);
}

static void swap_retention(struct settings *a, struct settings *b)
{
    SWAP(a->retention, b->retention);
}

static void install_retention(struct settings *settings, struct core *core)
{
    core_set_retention(core, settings->retention);
}

/* ---- fallback.yaml ---- */

static const ProtobufCMessage *fallback_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->fallback;
}

static void read_fallback(struct settings *settings, struct findings *findings)
{
    settings->fallback = fallback_file_read(findings);
}

static void free_fallback(struct settings *settings)
{
    wafer__fallback__free_unpacked(settings->fallback, NULL);
}

static void swap_fallback(struct settings *a, struct settings *b)
{
    SWAP(a->fallback, b->fallback);
}

static void install_fallback(struct settings *settings, struct core *core)
{
    core_set_fallback(core, settings->fallback);
}

/* ---- costs.yaml ---- */

static const ProtobufCMessage *costs_message(const struct settings *settings)
{
    return (const ProtobufCMessage *)settings->costs;
}

static void check_costs(struct findings *findings, ProtobufCMessage *file)
{
    pilot_costs_check(&(struct bind_report){ findings->places, &findings->errors },
                      (const Wafer__Costs *)file);
}

static void read_costs(struct settings *settings, struct findings *findings)
{
    ProtobufCMessage *file;

    findings_read_policy(findings, &wafer__costs__descriptor, check_costs, &file);
    settings->costs = (Wafer__Costs *)file;
}

static void free_costs(struct settings *settings)
{
    wafer__costs__free_unpacked(settings->costs, NULL);
}

static void swap_costs(struct settings *a, struct settings *b)
{
    SWAP(a->costs, b->costs);
}

static void install_costs(struct settings *settings, struct core *core)
{
    core_set_costs(core, settings->costs);
}

/* ---- the table ---- */

const struct policy_file policy_files[] = {
    { "roles.yaml", roles_message, read_roles, free_roles, swap_roles, install_roles },
    { "scheduling.yaml", scheduling_message, read_scheduling, free_scheduling, swap_scheduling,
      install_scheduling },
    { "recovery.yaml", recovery_message, read_recovery, free_recovery, swap_recovery,
      install_recovery },
    { "labels.yaml", labels_message, read_labels, free_labels, swap_labels, install_labels },
    { "approvals.yaml", approvals_message, read_approvals, free_approvals, swap_approvals,
      install_approvals },
    { "retention.yaml", retention_message, read_retention, free_retention, swap_retention,
      install_retention },
    { "fallback.yaml", fallback_message, read_fallback, free_fallback, swap_fallback,
      install_fallback },
    { "costs.yaml", costs_message, read_costs, free_costs, swap_costs, install_costs },
    { .name = NULL },
};

void policy_files_install(struct settings *settings, struct core *core)
{
    for (const struct policy_file *file = policy_files; file->name; file++)
        file->install(settings, core);
}

void policy_files_init(struct settings *settings)
{
    settings->schedule = scheduling_file_default();
}
