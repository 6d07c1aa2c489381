#include "slurm/inbox.h"

#include <inttypes.h>
#include <libgen.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/ssh_command.h"
#include "model/files/inbox.h"

/* Beside the run directories, because checkpoints may not fit into the home directory. */
static char *parent_of(const struct slurm_transport *transport, const char *controller_key)
{
    owned(free) char *runs = slurm_run_parent(transport, controller_key);
    char *above = dirname(runs);

    return text_format("%s/inbox/%.16s", transport->config->run_dir ? above : dirname(above),
                       controller_key);
}

char *inbox_path(const struct slurm_transport *transport, const struct slurm_agents *agents)
{
    if (!agents->has_inbox || !transport->agent_dir)
        return NULL;
    owned(free) char *parent = parent_of(transport, agents->controller_key);
    return text_format("%s/%s", parent, agents->name);
}

static void run(struct slurm_transport *transport, struct buffer *script, shell_done_fn *done,
                void *userdata)
{
    owned(free) char *text = buffer_text(script);

    buffer_done(script);
    transport->ops->run(transport, text, done, userdata);
}

/* ---- listing ---- */

/* The line has the ID in the first claim, and then the names of the orders and the claims. */
void inbox_append_listing(const struct slurm_batch *batch, struct buffer *script)
{
    owned(free) char *path = inbox_path(batch->transport, &batch->agents);

    if (!path)
        return;
    buffer_format(script, " && { printf '\\nwaferd-inbox-%s='; (cd", batch->agents.name);
    shell_quote(script, " && cd -- ", path);
    buffer_format(script,
                  " && printf '%%s ' 0$(find . -name " INBOX_CLAIM "%" PRIu64 " -printf %%l)"
                  " $(find . -name '" INBOX_ORDER "*' -o -name '" INBOX_CLAIM "*'"
                  " ! -lname " INBOX_WITHDRAWN ")) 2>/dev/null; echo; }",
                  batch->agents.first_epoch);
}

static uint64_t highest_epoch(const char *line, const char *kind)
{
    uint64_t highest = 0;

    for (char *rest = (char *)line; (rest = strstr(rest, kind));) {
        uint64_t epoch = strtoull(rest + strlen(kind), &rest, 10);
        highest = *rest == ' ' ? max_u64(highest, epoch) : highest; /* not a temporary file */
    }
    return highest;
}

static struct slurm_runs runs_of(const char *line)
{
    return (struct slurm_runs){ .id = strtoll(line, NULL, 10),
                                .claimed = highest_epoch(line, INBOX_CLAIM),
                                .ordered = highest_epoch(line, INBOX_ORDER) };
}

bool inbox_read_listings(const struct slurm_batch *batch, const char *output,
                         struct slurm_runs *ret)
{
    owned(free) char *label = text_format("waferd-inbox-%s=", batch->agents.name);
    const char *first = strstr(output, label);
    owned(free) char *before = ssh_value(output, label);
    owned(free) char *after = first ? ssh_value(first + 1, label) : NULL;

    if (!before || !after)
        return !before;
    if (runs_of(before).claimed != runs_of(after).claimed)
        return false;
    *ret = runs_of(after);
    return true;
}

/* ---- withdrawing ---- */

/* On a full disk, removing the order has the same effect unless the job is just starting. */
void inbox_withdraw(const struct slurm_batch *batch, uint64_t epoch, shell_done_fn *done,
                    void *userdata)
{
    owned(free) char *path = inbox_path(batch->transport, &batch->agents);
    struct buffer script = BUFFER_EMPTY;

    shell_quote(&script, "(cd && inbox=", path);
    buffer_format(&script,
                  " epoch=%" PRIu64 " && claim=$inbox/" INBOX_CLAIM "$epoch || exit 1\n"
                  "(umask 077 && mkdir -p -- \"$inbox\")\n"
                  "ln -sT " INBOX_WITHDRAWN " \"$claim\" || [ -L \"$claim\" ] ||\n"
                  "    rm -f -- \"$inbox/" INBOX_ORDER "$epoch\" || exit 1\n"
                  "[ ! -L \"$claim\" ] || [ \"$(readlink \"$claim\")\" = " INBOX_WITHDRAWN " ] ||"
                  " exit %d)",
                  epoch, INBOX_IS_CLAIMED);
    run(batch->transport, &script, done, userdata);
}

/* A claim must not go before its order. */
#define REMOVAL "rm -f -- \"$inbox\"/" INBOX_ORDER "* && rm -rf -- \"$inbox\""

void inbox_remove(const struct slurm_batch *batch)
{
    owned(free) char *path = inbox_path(batch->transport, &batch->agents);
    struct buffer script = BUFFER_EMPTY;

    if (!path)
        return;
    shell_quote(&script, "(cd && inbox=", path);
    buffer_append_text(&script, " && " REMOVAL ")");
    run(batch->transport, &script, NULL, NULL);
}

void inbox_remove_others(struct slurm_transport *transport, const char *controller_key,
                         const char *names)
{
    owned(free) char *parent = parent_of(transport, controller_key);
    struct buffer script = BUFFER_EMPTY;

    shell_quote(&script, "(cd && cd -- ", parent);
    shell_quote(&script, " && names=", names);
    shell_quote(&script, " agent=", transport->agent_dir);
    buffer_append_text(&script, " && for inbox in wafer-*; do\n"
                                "[ -d \"$inbox\" ] || continue\n"
                                "case $names in *\" $inbox \"*) continue ;; esac\n"
                                "rm -f -- \"$inbox\"/" INBOX_ORDER "*\n"
                                "scancel --user=\"$(id -u)\" --name=\"$inbox\" && " REMOVAL "\n"
                                "rm -rf -- \"${agent%/*}/outbox/$inbox\"\n"
                                "done)");
    run(transport, &script, NULL, NULL);
}
