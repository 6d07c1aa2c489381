#include "model/attempt_files.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "model/message.h"

#define SAVED(name) WAFER__PROGRAM_EXIT__SAVED__##name

/* The released text lists these, BEHIND_LINK_TEXT and the scratch directory, in this order. */
#define IN_PLACE_TEXT "the job's output directory"
#define SEPARATOR     ", and in "

static bool skip(const char **text, const char *prefix)
{
    bool matches = *text && strncmp(*text, prefix, strlen(prefix)) == 0;

    if (matches)
        *text += strlen(prefix);
    return matches;
}

/* `field` if there is one, or else what the released sentences say. All may be NULL. */
static Wafer__ResultState result_read(const Wafer__ResultState *field, const char *unstored,
                                      const char *detail)
{
    Wafer__ResultState result = WAFER__RESULT_STATE__INIT;
    const char *rest = detail;

    if (field)
        return *field;
    SET(&result, only_in_place, skip(&unstored, IN_PLACE_TEXT));
    skip(&unstored, SEPARATOR);
    SET(&result, behind_link, skip(&unstored, BEHIND_LINK_TEXT));
    skip(&unstored, SEPARATOR);
    result.scratch = unstored && *unstored ? (char *)unstored : NULL;
    result.doubt = skip(&rest, RESULT_IN_DOUBT) ? (char *)detail : NULL;
    return result;
}

Wafer__ResultState result_of_job(const Wafer__JobState *job)
{
    const Wafer__UsedState *used = job->used;

    return result_read(used ? used->result : NULL, used ? used->unstored : NULL,
                       job->state == WAFER__JOB__STATE__SUCCEEDED ? job->detail : NULL);
}

Wafer__ResultState result_of_view(const Wafer__Job *view)
{
    return result_read(view->result_state, view->unstored_files,
                       view->state == WAFER__JOB__STATE__SUCCEEDED ? view->detail : NULL);
}

void result_merge(Wafer__ResultState *result, const Wafer__ResultState *other)
{
    if (!other)
        return;
    SET(result, behind_link, result->behind_link || other->behind_link);
    result->scratch = other->scratch ? other->scratch : result->scratch;
    result->doubt = other->doubt ? other->doubt : result->doubt;
    if (other->has_lacks)
        SET(result, lacks, other->lacks);
}

const char *result_lack_text(Wafer__ResultState__Lack lack)
{
    return lack == WAFER__RESULT_STATE__LACK__LAST_SAVE
               ? "has no checkpoint of its loop's last save, because that backup was skipped"
               : "has no checkpoint of its final files, because its output directory was gone "
                 "when it ended";
}

bool result_is_in_place(const Wafer__JobState *job, const Wafer__CheckpointState *newest)
{
    const Wafer__ProgramExit *exit = job->outcome ? job->outcome->exit : NULL;
    bool was_skipped = exit && result_read(exit->result, exit->unstored, NULL).only_in_place;

    if (result_of_job(job).has_lacks)
        return false;
    return newest && newest->in_place && (newest->originals->is_result || !was_skipped);
}

char *result_unstored_text(const Wafer__ResultState *result)
{
    const char *const places[] = { result->only_in_place ? IN_PLACE_TEXT : NULL,
                                   result->behind_link ? BEHIND_LINK_TEXT : NULL, result->scratch };
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; i < ELEMENTS(places); i++)
        if (places[i])
            buffer_format(&text, "%s%s", text.length ? SEPARATOR : "", places[i]);
    return text.length ? buffer_text(&text) : NULL;
}

void result_set_in_view(Wafer__Job *view, Wafer__ResultState result)
{
    char *unstored = result_unstored_text(&result);

    result.has_only_in_place = result.has_behind_link = true;
    bool is_notable = unstored || result.doubt || result.has_lacks;
    Wafer__ResultState *copy = is_notable ? MESSAGE_COPY(&result) : NULL;
    wafer__result_state__free_unpacked(view->result_state, NULL);
    free(view->unstored_files);
    view->result_state = copy;
    view->unstored_files = unstored;
}

const Wafer__AttemptEnd *attempt_end_translate(const Wafer__AttemptEnd *end,
                                               struct translated_end *storage)
{
    const Wafer__ProgramExit *exit = end->exit;

    if (!exit)
        return end;
    storage->end = *end;
    storage->exit = *exit;
    storage->result = result_read(exit->result, exit->unstored, end->detail);
    storage->end.exit = &storage->exit;
    storage->exit.result = &storage->result;
    if (!exit->has_saved)
        SET(&storage->exit, saved,
            exit->saved_behind_link   ? SAVED(BEHIND_LINK)
            : end->saved_in_directory ? SAVED(IN_DIRECTORY)
            : exit->saved_guess       ? SAVED(POSSIBLY)
                                      : SAVED(NOTHING));
    return &storage->end;
}

void exit_note_saved(Wafer__ProgramExit *exit, Wafer__ProgramExit__Saved saved)
{
    if (!exit->has_saved || exit->saved < saved)
        SET(exit, saved, saved);
}

bool exit_has_progress(const Wafer__ProgramExit *exit)
{
    return exit && exit->saved >= SAVED(IN_DIRECTORY);
}
