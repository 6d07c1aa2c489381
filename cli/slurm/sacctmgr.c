/* The one query of sacctmgr that clients use to check an account. */
#include <string.h>
#include <unistd.h>

#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "cli/slurm/report.h"

enum { ACCOUNT_DAYS = 30 };

static int read_account_query(struct report *self, char **words)
{
    if (!words[0] || !words[1] || !keyword_in(words[0], "list show") ||
        !keyword_in(words[1], "user users assoc association associations"))
        return slurm_fail(self->jobs.command, "only 'list user' and 'list assoc' are supported");
    for (words += 2; *words; words++) {
        char *value = *words;
        const char *key = strchr(value, '=') ? strsep(&value, "=") : "user";
        if (keyword_in(value, "where withassoc") || keyword_in(key, "cluster clusters"))
            continue;
        if (keyword_equal(key, "format") ? report_add_columns(self, value)
            : keyword_in(key, "user users name names")
                ? selection_add(&self->jobs, BY_USER, value)
                : slurm_fail(self->jobs.command, "the condition %s= is not supported", key))
            return EXIT_FAILURE;
    }
    return self->column_count ? 0 : report_add_columns(self, "Cluster,Account,User");
}

/* An empty `project` is printed only for a user who has no row yet. */
static void print_once(const struct report *self, struct strings *seen, uid_t uid,
                       const char *project)
{
    Wafer__JobRow row = { .uid = uid, .project = (char *)project };
    owned(free) char *key = text_format("%u %s", uid, project);

    for (size_t i = 0; i < seen->count; i++)
        if (strncmp(seen->items[i], key, strlen(key) + (*project != 0)) == 0)
            return;
    strings_add(seen, TAKE(key));
    report_print_row(self, &row, NULL);
}

/* Waferd keeps no list of accounts, so a user has those of recent jobs. */
static int list_accounts(struct report *self, char **operands)
{
    struct selection *jobs = &self->jobs;
    owned(strings_done) struct strings seen = { NULL, 0 };
    const char *usual = command_setting(jobs->command, SETTING_PROJECT)->value;

    if (read_account_query(self, operands))
        return EXIT_FAILURE;
    selection_add_recent(jobs);
    jobs->request->ended_within->us = ACCOUNT_DAYS * DAY_US;
    jobs->omits_namesakes = true;
    if (selection_fetch(jobs))
        return EXIT_FAILURE;
    report_print_header(self);
    if (usual && (!jobs->request->n_uids || jobs->request->uids[0] == getuid()))
        print_once(self, &seen, getuid(), usual);
    for (size_t i = 0; i < jobs->count; i++)
        if (jobs->rows[i]->project)
            print_once(self, &seen, jobs->rows[i]->uid, jobs->rows[i]->project);
    /* As in Slurm, a user who can submit has at least one row. */
    for (size_t i = 0; i < (jobs->request->n_uids ? jobs->request->n_uids : 1); i++)
        print_once(self, &seen, jobs->request->n_uids ? jobs->request->uids[i] : getuid(), "");
    return 0;
}

int sacctmgr_run(struct command *command, int argc, char **argv)
{
    static const struct option accepted[] = {
        { "immediate", no_argument, NULL, 'i' },    { "noheader", no_argument, NULL, 'n' },
        { "parsable", no_argument, NULL, 'p' },     { "parsable2", no_argument, NULL, 'P' },
        { "associations", no_argument, NULL, 's' }, { NULL, 0, NULL, 0 },
    };
    owned(report_done) struct report self;

    report_init(&self, command);
    int exit = slurm_parse(command, argc, argv, accepted, report_apply, &self);
    return exit ? exit : list_accounts(&self, argv + optind);
}
