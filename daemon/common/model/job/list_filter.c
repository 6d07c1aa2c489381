#include "model/job/list_filter.h"

#include <string.h>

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
