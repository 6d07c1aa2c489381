/* policy_tools — `wafer policy check`, `test`, `diff` and `explain`. */
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/duration.h"
#include "base/hint.h"
#include "base/memory.h"
#include "base/number.h"
#include "cli/client/connection.h"
#include "cli/client/helper.h"
#include "cli/client/jobs/targets.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/text/user.h"
#include "cli/view/data_text.h"
#include "cli/view/output.h"
#include "model/bind/bind_scalar.h"
#include "model/bind/label.h"
#include "policy/access.h"
#include "policy/review.h"

static inline void set_freep(Wafer__PolicySet **set)
{
    wafer__policy_set__free_unpacked(*set, NULL);
}

/* Takes `report`. Returns 0 if it is ok, and otherwise `failure`. */
static int finish(const struct command *command, Wafer__PolicyReport *report, int failure)
{
    int exit = report->ok ? 0 : failure;

    if (!output_document(command, &report->base) && !command_has(command, FLAG_QUIET)) {
        for (size_t i = 0; i < report->n_lines; i++)
            output_line(command, "%s", report->lines[i]);
        output_line(command, "%s", report->summary);
    }
    wafer__policy_report__free_unpacked(report, NULL);
    return exit;
}

static int finish_check(const struct command *command, const char *dir, const Wafer__PolicySet *set)
{
    Wafer__PolicyReport *report = policy_report_new();

    for (size_t i = 0; i < set->n_errors; i++)
        policy_report_add(report, "%s", set->errors[i]);
    for (size_t i = 0; i < set->n_warnings; i++)
        policy_report_add(report, "warning: %s", set->warnings[i]);
    report->ok = !set->n_errors;
    report->summary = text_format("%s is %s", dir, report->ok ? "valid" : "not valid");
    return finish(command, report, EXIT_CONFIG);
}

static int read_set(const struct command *command, const char *dir, Wafer__PolicySet **ret)
{
    ProtobufCMessage *message = NULL;
    int exit = output_check_document(command);
    struct stat status;

    if (!exit && stat(dir, &status) == 0 && !S_ISDIR(status.st_mode))
        exit = message_fail(command, EXIT_CONFIG,
                            "%s is a file" HINT "name its directory, because the policy files "
                            "refer to each other",
                            dir);
    if (!exit)
        exit = helper_run(command, "waferd-policy", (const char *const[]){ dir, NULL },
                          &wafer__policy_set__descriptor, &message);
    *ret = (Wafer__PolicySet *)message;
    return !exit && (*ret)->n_errors ? finish_check(command, dir, *ret) : exit;
}

int run_policy_check(const struct command *command)
{
    owned(set_free) Wafer__PolicySet *set = NULL;
    int exit = read_set(command, command->targets[0], &set);

    return exit ? exit : finish_check(command, command->targets[0], set);
}

int run_policy_test(const struct command *command)
{
    owned(set_free) Wafer__PolicySet *set = NULL;
    int exit = read_set(command, command->targets[0], &set);

    return exit ? exit : finish(command, policy_test(set, time(NULL) * SECOND_US), EXIT_DIFFERENT);
}

/* The policy in force, and what `draft` would delete or hold. */
static int fetch_set(const struct command *command, const Wafer__PolicySet *draft,
                     Wafer__PolicySet **ret)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PolicyShowRequest body = WAFER__POLICY_SHOW_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_POLICY_SHOW;
    request.policy_show = &body;
    body.retention = draft->retention;
    body.roles = draft->roles;
    int exit = connection_ask(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_POLICY), &response);
    if (exit)
        return exit;
    *ret = TAKE(response->policy);
    if ((*ret)->all_roles) { /* from a controller of the previous release */
        wafer__roles__free_unpacked((*ret)->roles, NULL);
        (*ret)->roles = TAKE((*ret)->all_roles);
    }
    return (*ret)->roles ? 0 : message_fail(command, EXIT_PROTOCOL, "the controller sent no roles");
}

int run_policy_diff(const struct command *command)
{
    owned(set_free) Wafer__PolicySet *before = NULL;
    owned(set_free) Wafer__PolicySet *after = NULL;
    int exit = read_set(command, command->targets[command->target_count - 1], &after);

    if (!exit)
        exit = command->target_count == 2 ? read_set(command, command->targets[0], &before)
                                          : fetch_set(command, after, &before);
    if (exit)
        return exit;
    Wafer__PolicyReport *report = policy_diff(before, after, time(NULL) * SECOND_US);
    owned(free) char *due = before->due ? due_data_text(before->due) : NULL;
    for (size_t i = 0; i < after->n_warnings; i++)
        message_note(command, "warning: %s", after->warnings[i]);
    for (size_t i = 0; i < before->n_quota_overrides; i++)
        if (before->scheduling_serial != after->scheduling_serial)
            message_note(command, "warning: the new scheduling.yaml ends the quota override of %s",
                         before->quota_overrides[i]);
    owned(free) char *opening = access_opening_warning(before->roles, after->roles);
    if (opening)
        message_note(command, "warning: %s", opening);
    if (due)
        policy_report_add(report, "%s", due);
    if (before->lost_access)
        policy_report_add(report, "would be held for lost access: %s", before->lost_access);
    if (before->regained_access)
        policy_report_add(report, "would be released, because access is restored: %s",
                          before->regained_access);
    return finish(command, report, EXIT_DIFFERENT);
}

/* ---- explain ---- */

static int read_action(const struct command *command, Wafer__Role__Action *ret)
{
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
        &wafer__policy_explain_request__descriptor, "action");
    struct diag diag;

    return scalar_read(command->targets[0], field, ret, &diag) < 0
               ? message_fail(command, EXIT_USAGE, "%s", diag.text)
               : 0;
}

/* The caller frees body->gids. */
static int read_user(const struct command *command, Wafer__PolicyExplainRequest *body)
{
    const char *name = command->values[FLAG_FOR_USER];
    uint64_t uid = 0;

    if (!name)
        return 0;
    if (command->ssh_host)
        return message_fail(
            command, EXIT_USAGE,
            "--user works only on the controller's host, which knows the user's groups");
    bool is_number = number_parse_whole(name, UINT32_MAX - 1, &uid) == 0;
    const struct passwd *account = is_number ? getpwuid((uid_t)uid) : getpwnam(name);
    if (!account && !is_number)
        return message_fail(command, EXIT_USAGE, "--user: unknown user '%s'", name);
    body->has_uid = true;
    body->uid = account ? account->pw_uid : (uid_t)uid;
    if (account)
        body->gids = user_groups(account->pw_name, account->pw_gid, &body->n_gids);
    return 0;
}

static int read_object(const struct command *command, Wafer__PolicyExplainRequest *body,
                       Wafer__Target *target, Wafer__Label *label)
{
    const char *text = command->target_count > 1 ? command->targets[1] : "site";
    bool is_job = strncmp(text, "job:", strlen("job:")) == 0;

    if (strcmp(text, "site") == 0)
        return action_is_site_wide(body->action)
                   ? 0
                   : message_fail(command, EXIT_USAGE,
                                  "%s requires an object" HINT
                                  "name a job id, a dataset or a label",
                                  command->targets[0]);
    if (is_job || !text[strspn(text, "0123456789_")]) {
        body->target = target;
        return target_read(command, is_job ? text + strlen("job:") : text, target);
    }
    if (strncmp(text, "dataset:", strlen("dataset:")) == 0)
        body->dataset = (char *)text + strlen("dataset:");
    else if (label_parse(text, label, NULL) == 0)
        body->label = label;
    else
        body->dataset = (char *)text;
    return 0;
}

int run_policy_explain(const struct command *command)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__PolicyExplainRequest body = WAFER__POLICY_EXPLAIN_REQUEST__INIT;
    Wafer__Target target = WAFER__TARGET__INIT;
    Wafer__Label label = WAFER__LABEL__INIT;
    int exit = output_check_document(command);

    body.project = (char *)command->values[FLAG_IN_PROJECT];
    request.body_case = WAFER__REQUEST__BODY_POLICY_EXPLAIN;
    request.policy_explain = &body;
    if (!exit)
        exit = read_action(command, &body.action);
    if (!exit)
        exit = read_object(command, &body, &target, &label);
    if (!exit)
        exit = read_user(command, &body);
    if (!exit)
        exit = connection_ask(command, &request, BODY_BIT(WAFER__RESPONSE__BODY_POLICY_REPORT),
                              &response);
    free(body.gids);
    free(label.categories);
    return exit ? exit : finish(command, TAKE(response->policy_report), EXIT_DIFFERENT);
}
