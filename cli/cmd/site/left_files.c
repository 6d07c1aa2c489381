#include "cli/cmd/site/left_files.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/memory.h"
#include "base/ssh_command.h"
#include "cli/client/list_pages.h"
#include "cli/cmd/results/store.h"
#include "cli/options/message.h"
#include "cli/view/jobs/job_text.h"
#include "model/job/job.h"
#include "model/message.h"

/* The files of one job. The pointers borrow from the job. */
struct left_files {
    const char *directory;               /* NULL: the job leaves none */
    const Wafer__Checkpoint *checkpoint; /* NULL: no checkpoint describes all of them */
    bool is_behind_link;
};

static struct left_files find_files(const Wafer__Job *job, const char *host)
{
    const Wafer__Checkpoint *newest = job->checkpoint ? job->checkpoint->in_place : NULL;
    const Wafer__ResultState *result = job->result_state;
    bool has_ended_there = result && job->output_host && strcmp(job->output_host, host) == 0;

    if (has_ended_there && result->behind_link)
        return (struct left_files){ job->output_dir, .is_behind_link = true };
    bool is_current = newest && (!newest->has_is_result || newest->is_result) &&
                      (newest->job == job->id || !job_state_is_terminal(job->state));
    if (is_current && strcmp(newest->host, host) == 0)
        return (struct left_files){ newest->directory, .checkpoint = newest };
    bool has_result_there = has_ended_there && result->only_in_place;
    return (struct left_files){ .directory = has_result_there ? job->output_dir : NULL };
}

/* A workstation has tar, but it may lack rsync and an SFTP server. */
static char *archive_command(const Wafer__SshHost *host, const Wafer__Job *job,
                             const struct left_files *files)
{
    owned(buffer_done) struct buffer line = BUFFER_EMPTY, remote = BUFFER_EMPTY;

    buffer_format(&remote, "tar -c%sf - -C", files->is_behind_link ? "h" : "");
    shell_add_word(&remote, " ", files->directory);
    shell_add_word(&remote, " ", ".");
    owned(free) char *remote_text = buffer_text(&remote);
    buffer_append_text(&line, "ssh -T");
    for (size_t i = 0; i < host->n_ssh_options; i++)
        shell_add_word(&line, " ", host->ssh_options[i]);
    shell_add_word(&line, " ", host->ssh);
    shell_add_word(&line, " ", remote_text);
    buffer_format(&line, " >job-%s.tar", job_id_text(job).text);
    return buffer_text(&line);
}

static void warn_of_progress(const struct command *command, const Wafer__Job *job,
                             bool host_may_stay)
{
    const Wafer__Job__LastCheckpoint *last = job->checkpoint;
    owned(free) char *start = last->last_good_id
                                  ? text_format("step %" PRIu64, last->last_good_step)
                                  : text_copy("the beginning");

    message_note(command, "warning: on a host without those files, job %s restarts from %s%s",
                 job_id_text(job).text, start,
                 host_may_stay ? "; to prevent that, free space in the vault, and keep the host "
                                 "until the job's next backup"
                               : "");
}

int left_files_warn(const struct command *command, struct connection *connection,
                    const Wafer__SshHost *host, bool host_may_stay, size_t *ret_job_count)
{
    owned(job_items_free) Wafer__JobList *jobs = job_items_new();
    Wafer__ListRequest filter = WAFER__LIST_REQUEST__INIT;
    size_t count = 0;

    SET(&filter, all_users, true);
    int exit = list_pages_range(connection, &filter, 1, INT64_MAX, jobs);
    if (exit)
        return exit;
    for (size_t i = jobs->n_items; i-- > 0;) {
        const Wafer__Job *job = jobs->items[i];
        const struct left_files files = find_files(job, host->name);
        /* An unfinished job may replace its save while `ckpt store` waits for a system. */
        bool has_ended = job_state_is_terminal(job->state);
        bool is_storable = files.checkpoint && has_ended;
        if (!files.directory || (is_storable && store_has_copy(connection, jobs, files.checkpoint)))
            continue;
        owned(free) char *copy = is_storable && host_may_stay
                                     ? text_format("wafer ckpt store %s", files.checkpoint->id)
                                     : archive_command(host, job, &files);
        message_note(
            command,
            "warning: job %s has files without a backup in %s on %s; to copy them, %srun: %s",
            job_id_text(job).text, files.directory, host->name,
            is_storable && host_may_stay ? "keep the host and " : "", copy);
        if (files.checkpoint && !has_ended)
            warn_of_progress(command, job, host_may_stay);
        count++;
    }
    *ret_job_count = count;
    return 0;
}
