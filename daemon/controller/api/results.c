#include "api/results.h"

#include "api/sight.h"
#include "core/core.h"
#include "model/message.h"
#include "model/view.h"
#include "policy/access.h"
#include "policy/login_secrets.h"
#include "runtime/daemon.h"

struct search {
    struct daemon *daemon;
    const struct subject *reader;
    struct rights rights;
    bool has_rights, removes;
};

static bool visit_job(struct search *search, Wafer__Job *job)
{
    core_relabel(search->daemon->core, job);
    if (!job->n_command && !job->n_images && !job->code_copies &&
        !results_are_classified(job->class_))
        return false;
    if (!search->has_rights)
        core_session_rights(search->daemon->core, search->reader, daemon_time_us(search->daemon),
                            &search->rights);
    search->has_rights = true;
    if (sight_reads(search->daemon, &search->rights, job))
        return false;
    if (search->removes)
        view_withhold(job, job->class_);
    return true;
}

/* By reflection, so that a new kind of response is covered too. True: a job must be changed. */
static bool visit(struct search *search, const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    bool found = false;

    if (type == &wafer__job__descriptor)
        return visit_job(search, (Wafer__Job *)message);
    for (const ProtobufCFieldDescriptor *field = type->fields;
         field < type->fields + type->n_fields; field++) {
        const void *value = (const char *)message + field->offset,
                   *quantifier = (const char *)message + field->quantifier_offset;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE || (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF &&
                                                       *(const uint32_t *)quantifier != field->id))
            continue;
        bool is_list = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage *const *items = is_list ? *(void *const *)value : value;
        for (size_t i = 0; i < (is_list ? *(const size_t *)quantifier : 1); i++)
            found |= items[i] && visit(search, items[i]);
    }
    return found;
}

Wafer__Response *results_withhold(struct daemon *daemon, const struct subject *reader,
                                  const Wafer__Response *response)
{
    struct search search = { .daemon = daemon, .reader = reader };

    if (!visit(&search, &response->base) && !login_secrets_found(&response->base, reader->uid))
        return NULL;
    Wafer__Response *copy = MESSAGE_COPY(response);
    search.removes = true;
    visit(&search, &copy->base);
    login_secrets_mask(&copy->base, reader->uid);
    return copy;
}
