#include "slurm/outbox.h"

#include <inttypes.h>
#include <libgen.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "base/ssh_command.h"
#include "model/files/inbox.h"
#include "slurm/inbox.h"

/* The courier works on a copy, so the outbox stays complete until the end is in the journal.
 * It marks the inbox and then looks for the next run's claim, and that run does the reverse. So at
 * least one sees the other, and the courier gives way. Its supervisor holds the lock on `launch`.
 */
static const char courier[] =
    "spool=$(mktemp -d) || exit 1\n"
    "own=$spool/attempts/${from##*/} mark=${inbox:+$inbox/" INBOX_COURIER "}\n"
    "is_late() { ls \"$inbox\" | grep -qxF \"" INBOX_CLAIM "$((epoch + 1))\"; }\n"
    "mkdir \"$spool/attempts\" && cp -R \"$from\" \"$own\" &&\n"
    "    (umask 077 && echo \"$key\" >\"$spool/key\") || { rm -rf \"$spool\"; exit 1; }\n"
    "[ -z \"$mark\" ] || { touch \"$mark\" && ! is_late; } ||\n"
    "    { rm -f \"$mark\"; mark=; mv \"$own/end\" \"$own/state\"; }\n"
    "{ \"$agent/bin/wafersim\" --host \"$host\" --pool \"$pool=$platform:1:slurm\" --once \\\n"
    "    --linger 30s --platforms \"$agent/platforms\" --controller \"$controller\" \\\n"
    "    --controller-key \"$controller_key\" --key-file \"$spool/key\" --spool \"$spool\" \\\n"
    "    --epoch \"$epoch\" &\n"
    "while [ \"$mark\" ] && kill -0 $!; do ! is_late || kill -KILL $!; sleep 1; done\n"
    "wait $!\n"
    "[ -z \"$mark\" ] || { flock -w 50 \"$own/launch\" true; rm -f \"$mark\"; }\n"
    "rm -rf \"$spool\"; } >/dev/null 2>&1 3<&- &\n";

/* Outside the directory of one version, for jobs that outlive an upgrade. */
static char *path_of(const struct slurm_transport *transport, const struct slurm_agents *agents,
                     const char *suffix)
{
    if (!transport->agent_dir)
        return NULL;
    owned(free) char *directory = text_copy(transport->agent_dir);
    return text_format("%s/outbox/%s%s", dirname(directory), agents->name, suffix);
}

char *outbox_path(const struct slurm_transport *transport, const struct slurm_agents *agents)
{
    return agents->has_outbox ? path_of(transport, agents, "") : NULL;
}

char *outbox_give_up_path(const struct slurm_transport *transport,
                          const struct slurm_agents *agents)
{
    return path_of(transport, agents, "/gave-up");
}

void outbox_start_courier(const struct slurm_batch *batch, const char *host,
                          const Wafer__Fence *fence, shell_done_fn *done, void *userdata)
{
    struct slurm_transport *transport = batch->transport;
    const struct slurm_agents *agents = &batch->agents;
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;
    owned(free) char *path = outbox_path(transport, agents);
    owned(free) char *inbox = agents->may_be_requeued ? inbox_path(transport, agents) : NULL;

    buffer_format(&script,
                  "(cd || exit 1; epoch=%" PRIu64 " attempt=%" PRIu64 ".%" PRIu64 ".$epoch",
                  fence->epoch, agents->job, fence->term);
    shell_quote(&script, " inbox=", inbox ?: "");
    shell_quote(&script, " host=", host);
    shell_quote(&script, " outbox=", path);
    shell_quote(&script, " agent=", transport->agent_dir);
    shell_quote(&script, " pool=", agents->pool);
    shell_quote(&script, " platform=", agents->platform);
    shell_quote(&script, " controller=",
                transport->relay_file ? transport->relay_file : transport->config->controller);
    shell_quote(&script, " controller_key=", agents->controller_key);
    shell_quote(&script, " key=", agents->private_key);
    /* Listing the parents refreshes NFS's cache, and fails if the file system is unavailable. */
    buffer_format(
        &script,
        "\nfrom=$outbox/$host/attempts/$attempt\nls \"${agent%%/*}\" >/dev/null || exit 1\n"
        "ls \"${outbox%%/*}\" >/dev/null && ls \"$from/state\" || exit %d\n%s)",
        OUTBOX_IS_EMPTY, courier);
    owned(free) char *text = buffer_text(&script);
    transport->ops->run(transport, text, done, userdata);
}

void outbox_remove(const struct slurm_batch *batch)
{
    owned(buffer_done) struct buffer script = BUFFER_EMPTY;
    owned(free) char *path = path_of(batch->transport, &batch->agents, "");

    if (!path)
        return;
    shell_quote(&script, "rm -rf -- ", path);
    owned(free) char *text = buffer_text(&script);
    batch->transport->ops->run(batch->transport, text, NULL, NULL);
}
