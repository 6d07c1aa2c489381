#include "http/routes.h"

#include <string.h>

#include "base/keyword.h"
#include "base/memory.h"

#define ASKS(name)        .request = WAFER__REQUEST__BODY_##name
#define GIVES(name, type) .schema = "wafer." name "/v1", .document = &wafer__##type##__descriptor

const struct route routes[] = {
    { "POST", "/jobs", "submitJob", "Submit a job file", ASKS(SUBMIT), GIVES("job", job_item),
      "hold" },
    { "GET", "/jobs", "listJobs", "List the newest jobs; the Link header names the next page",
      ASKS(LIST), GIVES("job.list", job_list),
      "all_users ended name states queue labels submitted_since submitted_within limit before" },
    { "GET", "/jobs/{job}", "showJob", "Show a job", ASKS(SHOW), GIVES("job", job_item) },
    { "GET", "/jobs/{job}/explain", "explainJob", "Explain why a job is pending or has ended",
      ASKS(EXPLAIN), GIVES("explain", explanation_item), "system" },
    { "GET", "/jobs/{job}/report", "reportJob", "Show the attempts of a job and their cost",
      ASKS(REPORT), GIVES("report", report_list) },
    { "GET", "/jobs/{job}/logs", "readLog", "Read or follow the log of a job", ASKS(LOGS),
      .parameters = "follow tail from_attempt from_offset" },
    { "GET", "/jobs/{job}/metrics", "readMetrics", "Read the loss and throughput of a job",
      ASKS(SERIES), GIVES("series", series) },
    { "GET", "/jobs/{job}/load", "readLoad", "Read a job's use of GPUs, CPUs and memory over time",
      ASKS(SERIES), GIVES("load", load_series), .fixed = { "load", "true" } },
    { "GET", "/jobs/{job}/checkpoints", "listCheckpoints", "List the checkpoints of a job",
      ASKS(CHECKPOINT_LIST), GIVES("checkpoint.list", checkpoint_list) },
    { "GET", "/jobs/{job}/events", "listJobEvents", "List or follow the events of a job",
      ASKS(EVENTS), GIVES("event.list", event_list), "follow limit before" },
    { "POST", "/jobs/{job}/cancel", "cancelJob", "Cancel a job", ASKS(CANCEL),
      GIVES("job.list", job_list), "reason now grace dry_run" },
    { "POST", "/jobs/{job}/hold", "holdJob", "Hold a job", ASKS(HOLD), GIVES("job.list", job_list),
      "reason" },
    { "POST", "/jobs/{job}/release", "releaseJob", "Release a held job", ASKS(RELEASE),
      GIVES("job.list", job_list), "reason save" },
    { "POST", "/jobs/{job}/fallback", "fallBack", "Move a job to its fallback pool", ASKS(RESUME),
      GIVES("job", job_item), "reason pool systems", .fixed = { "move", "fallback" } },
    { "POST", "/jobs/{job}/return", "returnJob", "Move a job back to its own pool", ASKS(RESUME),
      GIVES("job", job_item), "reason systems", .fixed = { "move", "back" } },
    { "GET", "/events", "listEvents", "List or follow events", ASKS(EVENTS),
      GIVES("event.list", event_list), "follow limit before" },
    { "GET", "/audit", "listAudit", "List entries of the audit log", ASKS(EVENTS),
      GIVES("event.list", event_list), "uids token limit before", .fixed = { "audit", "true" } },
    { "GET", "/cluster", "showCluster", "Show queues, pending reasons and recent allocation",
      ASKS(QUEUE_LIST), GIVES("cluster", cluster) },
    { "GET", "/services", "listServices", "List inference services", ASKS(SERVICE_LIST),
      GIVES("service.list", service_list) },
    { "GET", "/services/{name}/callers", "listCallers",
      "Sum the requests of a service by user and token", ASKS(SERVICE_CALLERS),
      GIVES("service.callers", service_callers), "since until" },
    { "GET", "/systems", "listSystems", "List systems", ASKS(SYSTEM_LIST),
      GIVES("system.list", system_list) },
    { "GET", "/systems/{name}", "showSystem", "Show a system", ASKS(SYSTEM_SHOW),
      GIVES("system", system_item) },
    { "GET", "/reservations", "listReservations", "List reservations", ASKS(RESERVATION_LIST),
      GIVES("reservation.list", reservation_list) },
    { "GET", "/quotas", "listQuotas", "List quotas and how much of them is used", ASKS(QUOTA_SHOW),
      GIVES("quota.list", quota_list), "uid project queue" },
    { "GET", "/usage", "listUsage", "Sum system-hours and cost over a period", ASKS(USAGE),
      GIVES("usage.list", usage_list), "by_project by_user by_pool by_priority since until" },
    { "GET", "/approvals", "listApprovals", "List approval requests", ASKS(APPROVAL_LIST),
      GIVES("approval.list", approval_list), "all" },
    { "GET", "/approvals/{id}", "showApproval", "Show a request and its job file",
      ASKS(APPROVAL_LIST), GIVES("approval", approval_item) },
    { "POST", "/approvals/{id}/grant", "grantApproval", "Approve a request", ASKS(APPROVAL_DECIDE),
      GIVES("approval", approval_item), "reason", .fixed = { "kind", "grant" } },
    { "POST", "/approvals/{id}/deny", "denyApproval", "Reject a request", ASKS(APPROVAL_DECIDE),
      GIVES("approval", approval_item), "reason", .fixed = { "kind", "deny" } },
    { "POST", "/approvals/{id}/revoke", "revokeApproval", "Take an approval back",
      ASKS(APPROVAL_DECIDE), GIVES("approval", approval_item), "reason",
      .fixed = { "kind", "revoke" } },
    { "GET", "/whoami", "whoami", "Show the user and roles of the token", ASKS(WHOAMI),
      GIVES("whoami", whoami_item) },
    { "GET", "/users/{uid}", "showUser", "Look up the name of a user", ASKS(ACCOUNTS),
      .document = &wafer__accounts__descriptor },
    { "POST", "/login", "logIn", "Exchange the token of a login link for a dashboard session",
      ASKS(TOKEN_CREATE), GIVES("token", token_item) },
    { "POST", "/logout", "logOut", "Revoke the token of this request", ASKS(TOKEN_REVOKE),
      GIVES("token", token_item) },
    { .method = NULL },
};

bool route_matches(const struct route *route, const char *path, char **ret_variable)
{
    const char *variable = NULL;

    for (const char *pattern = route->path; *pattern; pattern++) {
        if (*pattern == '{' && *path && *path != '/') {
            variable = path;
            path += strcspn(path, "/");
            pattern = strchr(pattern, '}');
        } else if (*pattern != *path++) {
            return false;
        }
    }
    if (*path && strcmp(path, "/") != 0)
        return false;
    *ret_variable = variable ? text_copy_length(variable, strcspn(variable, "/")) : NULL;
    return true;
}

const ProtobufCFieldDescriptor *route_request_field(const struct route *route)
{
    return protobuf_c_message_descriptor_get_field(&wafer__request__descriptor, route->request);
}

bool route_has_parameter(const struct route *route, const char *name)
{
    return route->parameters && keyword_in(name, route->parameters);
}

bool route_is_write(const struct route *route)
{
    return strcmp(route->method, "GET") != 0;
}

bool route_takes_key(const struct route *route)
{
    return protobuf_c_message_descriptor_get_field_by_name(route_request_field(route)->descriptor,
                                                           "key");
}

unsigned route_status(const struct route *route)
{
    return route->request == WAFER__REQUEST__BODY_SUBMIT ? 201 : 200;
}

bool route_allows(const struct route *route, Wafer__Token__Scope scope)
{
    if (route->request == WAFER__REQUEST__BODY_TOKEN_CREATE)
        return scope == WAFER__TOKEN__SCOPE__login;
    switch (scope) {
    case WAFER__TOKEN__SCOPE__full: return true;
    case WAFER__TOKEN__SCOPE__dashboard: return route->request != WAFER__REQUEST__BODY_SUBMIT;
    case WAFER__TOKEN__SCOPE__read:
        return !route_is_write(route) || route->request == WAFER__REQUEST__BODY_TOKEN_REVOKE;
    default: return false;
    }
}
