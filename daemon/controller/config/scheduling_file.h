/* scheduling_file — scheduling.yaml from its file to the rules of the scheduler. */
#ifndef WAFERD_SCHEDULING_FILE_H
#define WAFERD_SCHEDULING_FILE_H

#include "config/findings.h"
#include "core/core.h"
#include "policy.pb-c.h"

/* What holds without a file. */
struct schedule_rules scheduling_file_default(void);

/* `findings` names the file. *ret is NULL, and that no error, when it is not there.
 * -EINVAL  something is wrong with it */
int scheduling_file_read(struct findings *findings, Wafer__Scheduling **ret);
struct schedule_rules scheduling_file_rules(const Wafer__Scheduling *file);
struct preempt_rules scheduling_file_preempt(const Wafer__Scheduling *file);
/* `file` NULL: there is none. The shares are the caller's, their strings the file's. */
struct score_rules scheduling_file_scores(const Wafer__Scheduling *file);
struct score_share *scheduling_file_shares(const Wafer__Scheduling *file, size_t *ret_count);

#endif
