#include "api/disposal/hold_survey.h"

#include <stdlib.h>

#include "api/history_walk.h"
#include "base/memory.h"
#include "log/log.h"
#include "runtime/daemon.h"

struct survey {
    struct daemon *daemon;
    uint64_t number;
};

/* A change of the holds begins another survey. */
static bool is_current(const struct survey *survey)
{
    return core_hold_survey(survey->daemon->core) == survey->number;
}

static bool selects(const void *userdata, ProtobufCBinaryData state, ProtobufCBinaryData spec)
{
    const struct survey *survey = userdata;
    Wafer__JobState *job = wafer__job_state__unpack(NULL, state.len, state.data);
    const struct facts facts = { .state = job, .spec = spec };
    bool is_selected = job && core_holds_other_snapshot(survey->daemon->core, &facts);

    wafer__job_state__free_unpacked(job, NULL);
    return is_selected;
}

static bool visit(void *userdata, const struct facts *facts)
{
    const struct survey *survey = userdata;

    core_note_held_snapshot(survey->daemon->core, facts);
    return is_current(survey);
}

static void finish(void *userdata, const char *error)
{
    const struct survey *survey = userdata;

    if (error)
        log_error("cannot find the jobs under legal holds, so no code snapshot is deleted until "
                  "the controller restarts: %s",
                  error);
    else if (is_current(survey))
        core_end_hold_survey(survey->daemon->core, survey->number);
}

void hold_survey_begin(struct daemon *daemon)
{
    static const struct history_walk_ops ops = { visit, finish, free, selects };
    const struct survey survey = { daemon, core_hold_survey(daemon->core) };

    if (survey.number)
        history_walk(daemon, NULL, &ops, memory_copy(&survey, sizeof(survey)));
}
