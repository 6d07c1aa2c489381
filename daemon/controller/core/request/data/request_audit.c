/* Reads that leave a record: classified content, and the audit log itself. */
#include <sysexits.h>

#include "base/memory.h"
#include "core/request/data/request_data.h"

static struct data_label label_of(const struct request *request, const struct job *job)
{
    return job ? job_data_label(request->core, job)
               : ended_data_label(request->core, request->input->request.facts);
}

bool content_is_classified(const struct request *request, const struct job *job)
{
    const struct data_label label = label_of(request, job);

    return label.level >= WAFER__LABEL__LEVEL__confidential || label.categories;
}

bool read_can_be_recorded(struct request *request)
{
    if (request->core->journal_full)
        refuse(request, 0, "E_FULL", EX_TEMPFAIL, NULL,
               text_copy("the controller's disk is full, so this read cannot be audited"));
    return !request->core->journal_full;
}

bool log_read_begins(struct request *request, const struct job *job)
{
    const struct facts *facts = request->input->request.facts;
    const Wafer__JobState *state = job ? &job->state : facts->state;
    Wafer__Record record = WAFER__RECORD__INIT;

    if (!job && facts->deleted & DATA_LOGS) {
        /* This is no refusal to audit: `wafer show` asks for the log of every failed job. */
        answer_error(request, "E_DELETED", EXIT_STATE, NULL,
                     text_format("the logs of job %s have been deleted", job_label(state).text));
        return false;
    }
    if (!content_is_classified(request, job))
        return true;
    if (!read_can_be_recorded(request))
        return false;
    owned(free) char *text = data_label_text(label_of(request, job));
    record.kind = WAFER__RECORD_KIND__LOG_READ;
    SET(&record, job, state->id);
    SET(&record, uid, request->uid);
    record.text = text;
    core_record(request->core, &record);
    return true;
}

bool audit_may_be_listed(struct request *request)
{
    bool allowed = rights_permit(request->rights, WAFER__ROLE__ACTION__audit, NULL);

    request->action = WAFER__ROLE__ACTION__audit;
    if (!allowed)
        refuse_site_action(request, request->action,
                           "reading the audit log requires the audit permission");
    return allowed;
}

void on_audit_export(struct request *request)
{
    Wafer__Record record = WAFER__RECORD__INIT;

    record.kind = WAFER__RECORD_KIND__AUDIT_EXPORTED;
    SET(&record, uid, request->uid);
    if (!request->message->audit_export->seal && !request->core->journal_full)
        core_record(request->core, &record);
    hand_on(request, EFFECT_HISTORY, 0);
}
