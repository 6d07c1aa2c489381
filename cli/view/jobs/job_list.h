/* job_list — the screen of `wafer ls`. */
#ifndef WAFERD_CLI_JOB_LIST_H
#define WAFERD_CLI_JOB_LIST_H

#include "base/cleanup.h"
#include "cli/options/command.h"
#include "view.pb-c.h"

struct job_list;

struct job_list *job_list_new(const struct command *command);
struct job_list *job_list_free(struct job_list *list); /* always NULL */
OWNED_DEFINE(job_list_free, struct job_list *);

/* Keeps only the texts of its row. */
void job_list_add(struct job_list *list, const Wafer__Job *job, const Wafer__Time *now);
/* `total`: those that there are to be shown. `systems` (may be NULL) is for the last line. */
void job_list_print(struct job_list *list, uint64_t total, const Wafer__SystemList *systems);
void job_list_print_table(struct job_list *list); /* without the last line */

/* All of that at once. */
void job_list_print_all(const struct command *command, const Wafer__JobList *jobs,
                        const Wafer__SystemList *systems);

#endif
