#include "cli/view/data_text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/text/units.h"
#include "cli/text/user.h"
#include "cli/view/page.h"
#include "model/data/data_label.h"
#include "model/job/job.h"

char *classification_text(Wafer__Label__Level level, const Wafer__Label__Category *categories,
                          size_t count)
{
    return data_label_text(
        (struct data_label){ .level = level, .categories = category_bits(categories, count) });
}

char *label_text(const Wafer__Label *label)
{
    return data_label_text(data_label_of(label));
}

char *zones_text(char *const *zones, size_t count)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < count; i++)
        buffer_format(&text, "%s%s", i ? "," : "", zones[i]);
    return count ? buffer_text(&text) : text_copy("any");
}

char *suspension_text(const struct command *command, const Wafer__Suspension *suspension)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    buffer_format(&text, "by %s since %s", user_name(suspension->uid),
                  units_time(suspension->at->us, command->utc).text);
    if (suspension->has_approval)
        buffer_format(&text, ", until approval %" PRIu64 " is granted", suspension->approval);
    if (suspension->reason)
        buffer_format(&text, ": %s", suspension->reason);
    return buffer_text(&text);
}

char *suspension_end_text(const char *user, const char *dataset)
{
    if (!user)
        return text_format("dataset %s is no longer suspended, and its jobs continue", dataset);
    return text_format(
        "user %s is no longer suspended; the user's tokens are revoked, and the jobs "
        "stay held until they are released ('wafer ls --user %s')",
        user, user);
}

char *dataset_change_text(const Wafer__DatasetChange *change)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    owned(free) char *label =
        classification_text(change->class_, change->categories, change->n_categories);
    owned(free) char *zones = zones_text(change->zones, change->n_zones);
    owned(free) char *projects = zones_text(change->projects, change->n_projects);
    const char *categories = strchr(label, '+');

    buffer_format(&text, "classify %s", change->name);
    if (change->has_class_)
        buffer_format(&text, " --class %s", level_name(change->class_));
    if (change->sets_categories)
        buffer_format(&text, " --category %s", categories ? categories + 1 : "none");
    if (change->sets_zones)
        buffer_format(&text, " --zone %s", zones);
    if (change->sets_projects)
        buffer_format(&text, " --project %s", projects);
    shell_quote(&text, " --group ", change->group);
    shell_add_word(&text, " --path ", change->path);
    return buffer_text(&text);
}

static void print_retention(const struct command *command, const char *name, const char *what,
                            bool is_limited, int64_t seconds)
{
    char period[DURATION_TEXT_SIZE];

    duration_format(seconds * SECOND_US, period);
    if (seconds && seconds * SECOND_US % DAY_US == 0)
        snprintf(period, sizeof(period), "%lldd", (long long)(seconds * SECOND_US / DAY_US));
    if (is_limited)
        page_format(command, name, "%s: %s after the job ends", what, period);
    else
        page_format(command, name, "%s: no limit", what);
}

static void print_confinement(const struct command *command, const Wafer__DataPlan *plan)
{
    const Wafer__Confinement *rule = plan->confinement;

    if (!rule) {
        page_field(command, "confined",
                   "no: the program can write and connect wherever its owner can");
        return;
    }
    page_field(command, "confined", "yes: the program can write only to its private directories");
    page_field(command, "",
               plan->excludes_owner
                   ? "its owner's other processes cannot open them"
                   : "its owner can still copy its files on the host, with no audit entry");
    page_field(command, "network",
               rule->network == WAFER__CONFINEMENT__NETWORK__any ? "not restricted"
               : plan->shares_loopback ? "the job's hosts, including their other services"
                                       : "none, except between the job's ranks");
    if (rule->serve)
        page_field(command, "", "a service's replica also accepts the gateway's requests");
    for (size_t i = 0; i < rule->n_allow; i++)
        page_field(command, "", rule->allow[i]);
}

void data_plan_print(const struct command *command, const Wafer__DataPlan *plan)
{
    static const char *const uses[] = { "pool ", "fallback pool ", "exports", "MLflow" };
    owned(free) char *label = label_text(plan->label);

    const Wafer__Confinement *rule = plan->confinement;
    bool is_closed = rule && !rule->n_allow && rule->network != WAFER__CONFINEMENT__NETWORK__any;
    bool is_enforced = !plan->has_confined || (is_closed && plan->excludes_owner);
    page_format(command, "label", "%s; %s the organisation", label,
                plan->leaves_organisation ? "the data may leave"
                : is_enforced             ? "the data stays inside"
                                          : "Waferd's own copies stay inside");
    if (plan->has_confined)
        print_confinement(command, plan);
    for (size_t i = 0; i < plan->n_placements; i++) {
        const Wafer__DataPlan__Placement *place = plan->placements[i];
        page_format(command, i ? "" : "zones", "%s%s: %s (%s)%s", uses[place->use],
                    place->pool ? place->pool : "", place->zone,
                    place->outside ? "outside" : "inside", place->allowed ? "" : ", forbidden");
    }
    if (plan->store_zone)
        page_format(command, "", "checkpoint store: %s", plan->store_zone);
    for (size_t i = 0; i < plan->n_readers; i++)
        page_field(command, i ? "" : "readers", plan->readers[i]);
    print_retention(command, "retention", "checkpoints", plan->has_checkpoints_kept_s,
                    plan->checkpoints_kept_s);
    print_retention(command, "", "logs", plan->has_logs_kept_s, plan->logs_kept_s);
    if (plan->approvals_needed)
        page_format(command, "approvals", "%u needed", plan->approvals_needed);
    else
        page_field(command, "approvals", "none needed");
}

char *due_data_text(const Wafer__DueData *due)
{
    return text_format("the new retention periods delete the results of %s%" PRIu64
                       " ended job%s (%s) within a day",
                       due->truncated ? "at least " : "", due->jobs, due->jobs == 1 ? "" : "s",
                       units_bytes((int64_t)due->bytes).text);
}
