#include "model/job/list_filter.h"

#include <fnmatch.h>
#include <string.h>

#include "base/minmax.h"

bool list_has_user(const Wafer__ListRequest *request, uint32_t uid)
{
    for (size_t i = 0; i < request->n_uids; i++)
        if (request->uids[i] == uid)
            return true;
    return !request->n_uids;
}

bool list_has_project(const Wafer__ListRequest *request, const char *project)
{
    return !request->project || (project && strcmp(request->project, project) == 0);
}

size_t list_name_prefix(const char *pattern)
{
    return strcspn(pattern, "*?[\\");
}

bool list_name_matches(const char *pattern, const char *name)
{
    return !pattern || (name && fnmatch(pattern, name, 0) == 0);
}

bool list_shows(const Wafer__ListRequest *request, const Wafer__Job *view)
{
    bool state_fits = request->n_states == 0;

    for (size_t i = 0; i < request->n_states; i++)
        state_fits |= view->has_state && request->states[i] == view->state;
    return state_fits && list_has_user(request, view->uid) &&
           list_has_project(request, view->project) &&
           (!request->queue || (view->queue && strcmp(request->queue, view->queue) == 0));
}

bool list_matches_labels(const Wafer__ListRequest *request, Wafer__KeyValue *const *labels,
                         size_t count)
{
    for (size_t i = 0; i < request->n_labels; i++) {
        const Wafer__KeyValue *wanted = request->labels[i];
        size_t k = 0;
        while (k < count && strcmp(labels[k]->key, wanted->key) != 0)
            k++;
        if (k == count || strcmp(labels[k]->value, wanted->value) != 0)
            return false;
    }
    return true;
}

int64_t list_since_us(const Wafer__ListRequest *request, int64_t now_us)
{
    int64_t since_us = request->submitted_since ? request->submitted_since->us : 0;
    const Wafer__Duration *within = request->submitted_within;

    return within && within->us >= 0 && now_us - within->us > since_us ? now_us - within->us
                                                                       : since_us;
}

int64_t list_ended_before_us(const Wafer__ListRequest *request, int64_t now_us)
{
    int64_t before_us = request->ended_before ? request->ended_before->us : INT64_MAX;
    const Wafer__Duration *ago = request->ended_ago;

    return ago && ago->us >= 0 ? min_i64(before_us, now_us - ago->us) : before_us;
}

bool list_matches_rest(const Wafer__ListRequest *request, const Wafer__Job *view, int64_t now_us)
{
    int64_t ended_before_us = list_ended_before_us(request, now_us);

    return list_name_matches(request->name, view->name) && view->id >= request->first &&
           (view->submitted_at ? view->submitted_at->us : 0) >= list_since_us(request, now_us) &&
           (ended_before_us == INT64_MAX ||
            (view->ended_at && view->ended_at->us < ended_before_us)) &&
           (!request->awaits_fetch || view->has_awaits_fetch_of);
}
