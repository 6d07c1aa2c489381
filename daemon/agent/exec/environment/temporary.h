/* temporary — the TMPDIR of an attempt.
 *
 * It is a private directory below the submitter's TMPDIR, or else in the scratch directory.
 * Programs put sockets there, so a long path is shortened by a link in /tmp. The link leads to the
 * parent, because `cp -r $TMPDIR out` would copy a link and not the files. */
#ifndef WAFERD_EXEC_ENVIRONMENT_TEMPORARY_H
#define WAFERD_EXEC_ENVIRONMENT_TEMPORARY_H

#include "spool/attempt.h"

/* Sets `temporary_dir`. `parent` may be NULL. Returns the errno if that cannot be used, in which
 * case the scratch directory is. */
int temporary_make(struct attempt *attempt, const char *parent);
/* Keep the link from the cleaners of /tmp, or restore it. */
void temporary_renew(const struct attempt *attempt);
/* Remove what any attempt of the job has made outside the scratch directory. */
void temporary_remove(const struct attempt *attempt);

#endif
