/* list_filter — which jobs a ListRequest selects. */
#ifndef WAFERD_MODEL_JOB_LIST_FILTER_H
#define WAFERD_MODEL_JOB_LIST_FILTER_H

#include <stdbool.h>

#include "api.pb-c.h"

#define LIST_LABELS_MAX 256 /* in one request */
#define LIST_NAME_BYTES 256

/* By state, queue, user and project. */
bool list_shows(const Wafer__ListRequest *request, const Wafer__Job *view);
/* By name, times, `first` and `awaits_fetch`. */
bool list_matches_rest(const Wafer__ListRequest *request, const Wafer__Job *view, int64_t now_us);
bool list_has_user(const Wafer__ListRequest *request, uint32_t uid);
bool list_has_project(const Wafer__ListRequest *request, const char *project);
bool list_name_matches(const char *pattern, const char *name); /* `pattern` NULL: any */
size_t list_name_prefix(const char *pattern);                  /* its bytes before any wildcard */
bool list_matches_labels(const Wafer__ListRequest *request, Wafer__KeyValue *const *labels,
                         size_t count);
/* The earliest submission time that is selected; 0: any. */
int64_t list_since_us(const Wafer__ListRequest *request, int64_t now_us);
/* Only jobs that ended before this are selected; INT64_MAX: active jobs too. */
int64_t list_ended_before_us(const Wafer__ListRequest *request, int64_t now_us);

#endif
