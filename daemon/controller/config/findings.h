/* findings — what is wrong with one file of the site, on its way into the lines of all. */
#ifndef WAFERD_FINDINGS_H
#define WAFERD_FINDINGS_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/buffer.h"
#include "model/bind/bind.h"

/* The users of a trace, who need no account on this host. */
struct recorded_users {
    char *const *names;
    const uid_t *uids;
    size_t count;
};

/* Which errors are only warnings. A start must not fail on a file that worked before, and neither
 * must a reload because somebody has left. */
struct leniency {
    bool is_start; /* any name may be missing, and ambiguous retention periods are ignored */
    char **names;  /* of users and groups that may be missing */
    size_t name_count;
    bool is_simulation; /* every policy file may be missing */
    struct recorded_users recorded;
};

struct findings {
    const char *file;
    struct bind_places *places;
    struct bind_errors errors;
    struct buffer *lines;    /* "file:line:column: field: text\n", added when it is done */
    struct buffer *warnings; /* like `lines`, for what is accepted; may be NULL */
    const struct leniency *leniency; /* or NULL */
    const char *const *sets;         /* KEY=VALUE that findings_read() applies to the file; or NULL */
};

void findings_done(struct findings *findings);
static inline void findings_donep(struct findings *findings)
{
    findings_done(findings);
}

__attribute__((format(printf, 3, 4))) void findings_add(struct findings *findings,
                                                        const char *field, const char *format, ...);

/* Report something that is accepted but probably not intended. */
void findings_warn(struct findings *findings, const char *field, const char *text);

/* Read the file as a message of this type. `guarded`: only if it is no link, belongs to root or us,
 * and nobody else may write it. -EINVAL with what is wrong in the findings */
int findings_read(struct findings *findings, const ProtobufCMessageDescriptor *type, bool guarded,
                  ProtobufCMessage **ret);

/* Read a file of policies_dir that need not be there: then *ret is NULL, and that is no error. It
 * is guarded, of this kind, has a serial, and `check` adds what else is wrong with it. -EINVAL with
 * what is wrong in the findings */
int findings_read_policy(struct findings *findings, const ProtobufCMessageDescriptor *type,
                         void (*check)(struct findings *findings, ProtobufCMessage *file),
                         ProtobufCMessage **ret);
/* Each of them has one, which rises with each change; NULL: 0. */
uint64_t policy_serial(const ProtobufCMessage *file);

void findings_check_kind(struct findings *findings, const char *version, const char *kind,
                         const char *wanted);

#endif
