#include "api/job_table.h"

#include "api/sight.h"
#include "model/limits.h"
#include "model/message.h"
#include "store/store.h"

/* Other clients wait while a page is read. */
enum { PAGE_JOBS = 2000, PAGE_BYTES = LIMIT_RESPONSE_BYTES / 4 };

struct page {
    struct daemon *daemon;
    const Wafer__JobTableRequest *asked;
    Wafer__JobTable *table;
    struct rights rights;
    const Wafer__Target *target; /* that is being read, or NULL */
    int64_t since_us;
    Wafer__JobCursor cursor;
    size_t job_count, bytes;
    Wafer__JobSpec *spec; /* of the last row; the tasks of an array share it */
    uint64_t spec_array;
};

static bool is_full(const struct page *page)
{
    return page->job_count >= PAGE_JOBS || page->bytes >= PAGE_BYTES;
}

/* A job whose spec cannot be read is listed without what only the spec says. */
static const Wafer__JobSpec *spec_of(struct page *page, const Wafer__JobState *state)
{
    ProtobufCBinaryData packed = { 0, NULL };
    struct diag diag;

    if (state->has_array_id && state->array_id == page->spec_array)
        return page->spec;
    wafer__job_spec__free_unpacked(TAKE(page->spec), NULL);
    if (store_history_spec(page->daemon->store, state->id, &packed, &diag) >= 0)
        page->spec = wafer__job_spec__unpack(NULL, packed.len, packed.data);
    free(packed.data);
    page->spec_array = state->array_id;
    return page->spec;
}

static bool add_job(void *userdata, int64_t recorded_us, const Wafer__JobState *state,
                    const Wafer__Job *view)
{
    struct page *page = userdata;
    Wafer__JobRow *row = NULL;

    page->cursor.job = state->id;
    page->cursor.ended_us = recorded_us;
    page->job_count++;
    if ((!page->target || state->ended_us >= page->since_us) &&
        job_table_selects(page->asked, page->rights.uid, page->target, state) &&
        sight_job(&page->rights, WAFER__ROLE__ACTION__show, view)) {
        const struct job_source source = { state, view, spec_of(page, state),
                                           sight_reads(page->daemon, &page->rights, view) };
        row = core_job_row(page->daemon->core, page->asked, &source);
    }
    if (row) {
        page->table->rows[page->table->n_rows++] = row;
        page->bytes += wafer__job_row__get_packed_size(row);
    }
    return !is_full(page);
}

static int read_named(struct page *page, struct diag *diag)
{
    Wafer__JobCursor *cursor = &page->cursor;

    for (; cursor->target < page->asked->n_jobs; cursor->target++, cursor->job = 0) {
        page->target = page->asked->jobs[cursor->target];
        int r = store_history_of_submission(page->daemon->store, page->target->job, cursor->job,
                                            add_job, page, diag);
        if (r < 0 || is_full(page))
            return r;
    }
    return 0;
}

int job_table_add_ended(struct daemon *daemon, const struct effect *effect, struct diag *diag)
{
    const Wafer__JobTableRequest *asked = effect->message->job_table;
    Wafer__JobTable *table = effect->response->job_table;
    struct page page = {
        .daemon = daemon, .asked = asked, .table = table, .cursor = WAFER__JOB_CURSOR__INIT
    };

    if (!sight_rights(daemon, effect->client, &page.rights))
        return 0;
    page.since_us = asked->ended_since             ? asked->ended_since->us
                    : asked->ended_within->us >= 0 ? table->now_us - asked->ended_within->us
                                                   : table->now_us;
    page.cursor.has_target = page.cursor.has_ended_us = true;
    page.cursor.ended_us = page.since_us;
    if (asked->after && asked->after->has_ended_us) {
        page.cursor.job = asked->after->job;
        page.cursor.ended_us = asked->after->ended_us;
        page.cursor.target = asked->after->target;
    }
    table->rows = memory_resize(table->rows, table->n_rows + PAGE_JOBS, sizeof(*table->rows));
    int r = asked->n_jobs
                ? read_named(&page, diag)
                : store_history_ended_since(daemon->store, page.cursor.ended_us, page.cursor.job,
                                            asked->names, asked->n_names, add_job, &page, diag);
    if (is_full(&page))
        table->next = MESSAGE_COPY(&page.cursor);
    wafer__job_spec__free_unpacked(page.spec, NULL);
    return r;
}
