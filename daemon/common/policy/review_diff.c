/* Compares two policy sets by asking both the same questions. */
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "model/job/job.h"
#include "model/message.h"
#include "policy/access.h"
#include "policy/data_rules.h"
#include "policy/review.h"

#define UNBOUND_UID 65534 /* no binding may name it */
#define DENIED      (-1)  /* as the highest permitted class */
#define RUN_CLASSES wafer__job_spec__run_class__descriptor

enum { BEFORE, AFTER, SIDES };

struct comparison {
    const Wafer__PolicySet *sets[SIDES];
    struct access *access[SIDES];
    struct rights everyone[SIDES];
    int64_t now_us;
    Wafer__PolicyReport *report;
};

/* A name may occur in both sets and in several bindings. Takes `line`. */
static void add_once(const struct comparison *comparison, char *line)
{
    Wafer__PolicyReport *report = comparison->report;
    size_t i = report->n_lines;

    while (i && strcmp(report->lines[i - 1], line) != 0)
        i--;
    if (!i)
        policy_report_add(report, "%s", line);
    free(line);
}

/* ---- roles ---- */

struct question {
    Wafer__Role__Action action;
    bool own;
    const char *project;
};

struct answers {
    int level[SIDES]; /* the highest permitted class or DENIED, or a number of approvers */
};

static struct answers ask(const struct rights rights[static SIDES], struct question question)
{
    struct answers answers = { { DENIED, DENIED } };

    for (int side = 0; side < SIDES; side++) {
        struct object object = { .owner = question.own ? rights[side].uid : (uid_t)-1,
                                 .project = question.project };
        for (; object.level <= WAFER__LABEL__LEVEL__restricted; object.level++)
            if (rights_permit(&rights[side], question.action, &object))
                answers.level[side] = (int)object.level;
    }
    return answers;
}

static bool are_equal(struct answers a, struct answers b)
{
    return a.level[BEFORE] == b.level[BEFORE] && a.level[AFTER] == b.level[AFTER];
}

/* Whether a more general line already reports this change. */
static bool is_implied(const struct comparison *comparison, const struct rights *rights,
                       struct question question, struct answers answers)
{
    const struct question any_owner = { question.action, false, question.project };
    const struct question any_project = { question.action, question.own, NULL };
    const struct question read = { WAFER__ROLE__ACTION__read, question.own, question.project };

    if (question.action == WAFER__ROLE__ACTION__call && are_equal(answers, ask(rights, read)))
        return true;
    return (rights != comparison->everyone &&
            are_equal(answers, ask(comparison->everyone, question))) ||
           (question.own && are_equal(answers, ask(rights, any_owner))) ||
           (question.project && are_equal(answers, ask(rights, any_project)));
}

static void compare_answer(const struct comparison *comparison, const char *who,
                           const struct rights *rights, struct question question)
{
    const struct answers answers = ask(rights, question);
    int before = answers.level[BEFORE], after = answers.level[AFTER];
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;

    if (before == after || is_implied(comparison, rights, question, answers))
        return;
    int lowest = (before < after ? before : after) + 1, highest = before < after ? after : before;
    buffer_format(&line, "%s %s %s", who, after > before ? "gains" : "loses",
                  action_name(question.action));
    if (question.project || !action_is_site_wide(question.action))
        buffer_format(&line, " on %s jobs", question.own ? "own" : "all");
    if (question.project)
        buffer_format(&line, " of project %s", question.project);
    for (int level = lowest; action_needs_clearance(question.action) && level <= highest; level++)
        buffer_format(&line, "%s %s", level == lowest ? ":" : ",",
                      level_name((Wafer__Label__Level)level));
    add_once(comparison, buffer_text(&line));
}

static void compare_project(const struct comparison *comparison, const char *who,
                            const struct rights *rights, const char *project)
{
    for (unsigned i = 0; i < wafer__role__action__descriptor.n_values; i++) {
        Wafer__Role__Action action =
            (Wafer__Role__Action)wafer__role__action__descriptor.values[i].value;
        if (project && !action_applies_to_jobs(action))
            continue;
        compare_answer(comparison, who, rights, (struct question){ action, false, project });
        compare_answer(comparison, who, rights, (struct question){ action, true, project });
    }
}

/* `name` may be NULL. */
static void compare_principal(const struct comparison *comparison, const Wafer__Binding *binding,
                              bool is_group, uint32_t id, const char *name)
{
    const struct subject subject = { .uid = is_group ? UNBOUND_UID : id,
                                     .gid = is_group ? id : (gid_t)-1 };
    owned(free) char *who = name ? text_format("%s %s", is_group ? "group" : "user", name)
                                 : text_format("%s %u", is_group ? "gid" : "uid", id);
    struct rights rights[SIDES];

    for (int side = 0; side < SIDES; side++)
        access_rights(comparison->access[side], &subject, comparison->now_us, &rights[side]);
    compare_project(comparison, who, rights, NULL);
    for (size_t i = 0; i < binding->n_projects; i++)
        compare_project(comparison, who, rights, binding->projects[i]);
}

/* Resolved names are the last of a binding's numbers. */
static const char *name_at(char *const *names, size_t name_count, size_t i, size_t count)
{
    return i + name_count >= count ? names[i + name_count - count] : NULL;
}

static bool has_binding(const Wafer__Roles *file, const Wafer__Binding *binding)
{
    for (size_t i = 0; i < file->n_bindings; i++)
        if (message_is_equal(&file->bindings[i]->base, &binding->base))
            return true;
    return false;
}

static void compare_binding(const struct comparison *comparison, int side,
                            const Wafer__Binding *binding)
{
    for (size_t i = 0; i < binding->n_projects; i++)
        compare_project(comparison, "everyone", comparison->everyone, binding->projects[i]);
    for (size_t i = 0; i < binding->n_uids; i++)
        compare_principal(comparison, binding, false, binding->uids[i],
                          name_at(binding->users, binding->n_users, i, binding->n_uids));
    for (size_t i = 0; i < binding->n_gids; i++)
        compare_principal(comparison, binding, true, binding->gids[i],
                          name_at(binding->groups, binding->n_groups, i, binding->n_gids));
    /* The questions are about the present, and this may matter only later. */
    if ((binding->not_before || binding->not_after) &&
        !has_binding(comparison->sets[!side]->roles, binding))
        add_once(comparison, text_format("a time-limited binding of role %s is %s", binding->role,
                                         side == AFTER ? "added" : "removed"));
}

/* ---- zones and approvals ---- */

/* `pool` NULL: exports. */
static char *zone_text(const Wafer__Labels *file, const char *pool)
{
    int number = pool ? zone_of_pool(file, pool) : zone_of_exports(file);
    const Wafer__Zone *zone = zone_at(file, number);
    struct data_label ceiling = zone_ceiling(zone);
    bool has_all = !zone->outside && !zone->n_categories;

    if (number == ZONE_NONE)
        return text_copy("no zone");
    if (has_all)
        ceiling.categories = 0;
    owned(free) char *label = data_label_text(ceiling);
    return text_format("zone %s (%s, up to %s%s)", zone->name, zone->outside ? "outside" : "inside",
                       label, has_all ? ", any category" : "");
}

static void compare_zone(const struct comparison *comparison, const char *pool)
{
    owned(free) char *before = zone_text(comparison->sets[BEFORE]->labels, pool);
    owned(free) char *after = zone_text(comparison->sets[AFTER]->labels, pool);

    if (strcmp(before, after) != 0)
        add_once(comparison, text_format("%s%s: %s -> %s", pool ? "pool " : "exports",
                                         pool ? pool : "", before, after));
}

static struct answers ask_approvers(const struct comparison *comparison, struct approval_case job)
{
    struct answers answers;

    for (int side = 0; side < SIDES; side++)
        answers.level[side] =
            (int)approval_terms_of(comparison->sets[side]->approvals, job).approvers;
    return answers;
}

/* Whether the line for any category or for any pool already reports this change. */
static bool approvers_are_implied(const struct comparison *comparison, struct approval_case job)
{
    const struct answers answers = ask_approvers(comparison, job);
    struct approval_case any_category = job, any_pool = job;

    any_category.label.categories = 0;
    any_pool.pool = NULL;
    return (job.label.categories && are_equal(answers, ask_approvers(comparison, any_category))) ||
           (job.pool && are_equal(answers, ask_approvers(comparison, any_pool)));
}

static bool run_class_matters(const struct comparison *comparison, struct approval_case job)
{
    const struct answers answers = ask_approvers(comparison, job);

    for (job.run_class = 0; job.run_class < RUN_CLASSES.n_values; job.run_class++)
        if (!are_equal(answers, ask_approvers(comparison, job)))
            return true;
    return false;
}

static void compare_approvers(const struct comparison *comparison, struct approval_case job)
{
    const struct answers answers = ask_approvers(comparison, job);
    owned(buffer_done) struct buffer line = BUFFER_EMPTY;

    if (answers.level[BEFORE] == answers.level[AFTER] || approvers_are_implied(comparison, job))
        return;
    owned(free) char *label = data_label_text(job.label);
    buffer_format(&line, "approvers for %s", label);
    if (run_class_matters(comparison, job))
        buffer_format(&line, " %s jobs", RUN_CLASSES.values[job.run_class].name);
    if (job.pool)
        buffer_format(&line, " in pool %s", job.pool);
    buffer_format(&line, ": %d -> %d", answers.level[BEFORE], answers.level[AFTER]);
    add_once(comparison, buffer_text(&line));
}

/* `pool` NULL: any pool that no rule names. */
static void compare_pool_approvers(const struct comparison *comparison, const char *pool)
{
    struct approval_case job = { .pool = pool };

    for (; job.label.level <= WAFER__LABEL__LEVEL__restricted; job.label.level++)
        for (unsigned i = 0; i <= wafer__label__category__descriptor.n_values; i++) {
            job.label.categories = 1U << i >> 1; /* no category, then one at a time */
            for (job.run_class = 0; job.run_class < RUN_CLASSES.n_values; job.run_class++)
                compare_approvers(comparison, job);
        }
}

/* The keys that the questions above do not cover. */
static void on_setting(void *userdata, const char *key, const char *from, const char *to)
{
    static const char *const keys[] = {
        "separate",  "require_project", "renamed", "require_datasets",    "decide_within",
        "valid_for", "same_person",     "confine", "stop_on_lost_contact"
    };

    for (size_t i = 0; i < ELEMENTS(keys); i++)
        if (strcmp(key, keys[i]) == 0)
            add_once(userdata, from && to ? text_format("%s: %s -> %s", key, from, to)
                                          : text_format("%s: changed", key));
}

static char *periods_text(const Wafer__RetentionRule *rule)
{
    char checkpoints[DURATION_TEXT_SIZE] = "unlimited", logs[DURATION_TEXT_SIZE] = "unlimited";

    if (rule->checkpoints)
        duration_format(rule->checkpoints->us, checkpoints);
    if (rule->logs)
        duration_format(rule->logs->us, logs);
    return text_format("checkpoints %s, logs %s", checkpoints, logs);
}

static void compare_retention(struct comparison *comparison)
{
    static const Wafer__Retention none = WAFER__RETENTION__INIT;
    const Wafer__PolicySet *const *sets = comparison->sets;
    const Wafer__Retention *before = sets[BEFORE]->retention ? sets[BEFORE]->retention : &none;
    const Wafer__Retention *after = sets[AFTER]->retention ? sets[AFTER]->retention : &none;
    char history[DURATION_TEXT_SIZE] = "unlimited";

    for (size_t i = 0; i < after->n_rules; i++) {
        owned(free) char *periods = periods_text(after->rules[i]);
        if (i >= before->n_rules ||
            !message_is_equal(&before->rules[i]->base, &after->rules[i]->base))
            add_once(comparison,
                     text_format("retention rule %zu: %s; it also covers ended jobs (%s)", i + 1,
                                 i < before->n_rules ? "changed" : "added", periods));
    }
    for (size_t i = after->n_rules; i < before->n_rules; i++)
        add_once(comparison, text_format("retention rule %zu: removed", i + 1));
    if (after->history)
        duration_format(after->history->us, history);
    if ((before->history ? before->history->us : 0) != (after->history ? after->history->us : 0))
        add_once(comparison, text_format("retention history: now %s", history));
}

static bool counts_in_projects(const Wafer__Roles *file, const char *role)
{
    for (size_t i = 0; i < file->n_roles; i++)
        if (strcmp(file->roles[i]->name, role) == 0)
            return file->roles[i]->in_projects;
    return false;
}

/* The questions miss this, because it takes two bindings of one user. */
static void compare_in_projects(struct comparison *comparison)
{
    const Wafer__Roles *after = comparison->sets[AFTER]->roles;

    for (size_t i = 0; i < after->n_roles; i++) {
        const Wafer__Role *role = after->roles[i];
        if (!role->in_projects != !counts_in_projects(comparison->sets[BEFORE]->roles, role->name))
            add_once(comparison, text_format("role %s %s submit in the projects of its holders",
                                             role->name, role->in_projects ? "gains" : "loses"));
    }
}

static void compare_settings(struct comparison *comparison)
{
    Wafer__Labels labels[SIDES] = { WAFER__LABELS__INIT, WAFER__LABELS__INIT };
    Wafer__Approvals approvals[SIDES] = { WAFER__APPROVALS__INIT, WAFER__APPROVALS__INIT };

    for (int side = 0; side < SIDES; side++) {
        const Wafer__PolicySet *set = comparison->sets[side];
        if (set->labels)
            labels[side] = *set->labels;
        if (set->approvals)
            approvals[side] = *set->approvals;
        labels[side].apiversion = labels[side].kind = (char *)"";
        approvals[side].apiversion = approvals[side].kind = (char *)"";
    }
    bind_differ(&comparison->sets[BEFORE]->roles->base, &comparison->sets[AFTER]->roles->base,
                on_setting, comparison);
    bind_differ(&labels[BEFORE].base, &labels[AFTER].base, on_setting, comparison);
    bind_differ(&approvals[BEFORE].base, &approvals[AFTER].base, on_setting, comparison);
    compare_in_projects(comparison);
    compare_retention(comparison);
}

static void compare_data_rules(const struct comparison *comparison)
{
    for (int side = 0; side < SIDES; side++) {
        const Wafer__Labels *file = comparison->sets[side]->labels;
        for (size_t i = 0; file && i < file->n_zones; i++)
            for (size_t n = 0; n < file->zones[i]->n_pools; n++)
                compare_zone(comparison, file->zones[i]->pools[n]);
    }
    compare_zone(comparison, NULL);
    compare_pool_approvers(comparison, NULL);
    for (int side = 0; side < SIDES; side++) {
        const Wafer__Approvals *file = comparison->sets[side]->approvals;
        for (size_t i = 0; file && i < file->n_rules; i++)
            for (size_t n = 0; n < file->rules[i]->n_pools; n++)
                compare_pool_approvers(comparison, file->rules[i]->pools[n]);
    }
}

Wafer__PolicyReport *policy_diff(const Wafer__PolicySet *before, const Wafer__PolicySet *after,
                                 int64_t now_us)
{
    const struct subject anyone = { .uid = UNBOUND_UID, .gid = (gid_t)-1 };
    Wafer__PolicyReport *report = policy_report_new();
    struct comparison comparison = { .sets = { before, after },
                                     .now_us = now_us,
                                     .report = report };

    for (int side = 0; side < SIDES; side++) {
        comparison.access[side] = access_new(comparison.sets[side]->roles);
        access_rights(comparison.access[side], &anyone, now_us, &comparison.everyone[side]);
    }
    compare_project(&comparison, "everyone", comparison.everyone, NULL);
    for (int side = 0; side < SIDES; side++)
        for (size_t i = 0; i < comparison.sets[side]->roles->n_bindings; i++)
            compare_binding(&comparison, side, comparison.sets[side]->roles->bindings[i]);
    compare_data_rules(&comparison);
    compare_settings(&comparison);
    for (int side = 0; side < SIDES; side++)
        access_free(comparison.access[side]);
    report->ok = !report->n_lines;
    report->summary = text_format("%zu change%s to the access and data rules", report->n_lines,
                                  report->n_lines == 1 ? "" : "s");
    return report;
}
