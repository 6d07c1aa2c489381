#include "cli/options/aliases.h"

#include <string.h>

#include "base/memory.h"

static const struct flag_alias flag_aliases[] = {
    { "--time -t --time-limit", FLAG_LIMIT, NULL },
    { "--nodes -N --nnodes", FLAG_SYSTEMS, NULL },
    { "--partition -p", FLAG_QUEUE, NULL },
    { "--job-name -J", FLAG_NAME, NULL },
    { "--dependency --depend --dep -d", FLAG_AFTER, NULL },
    { "-a", FLAG_ARRAY, NULL },
    { "-b", FLAG_BEGIN, NULL },
    { "-H", FLAG_HOLD, NULL },
    { "-W", FLAG_WAIT, NULL },
    { "-G", FLAG_GPUS, NULL },
    { "-c", FLAG_CPUS_PER_TASK, NULL },
    { "--memory", FLAG_MEM, NULL },
    { "--account -A", FLAG_IN_PROJECT, NULL },
    { "--test-only --dry-run", FLAG_PLAN, NULL },
    { "--ntasks-per-node --nproc-per-node --nproc_per_node", FLAG_RANKS_PER_SYSTEM, NULL },
    { "--partition -p", FLAG_IN_QUEUE, NULL },
    { "--states -t", FLAG_STATE, NULL },
    { "--me", FLAG_MINE, NULL },
    { "-a", FLAG_ALL, NULL },
    { "--all-namespaces", FLAG_ALL_USERS, NULL },
    { "--selector", FLAG_LABEL, NULL },
    { "--starttime", FLAG_SINCE, NULL },
    { "--sort-by", FLAG_SORT, NULL },
    { "--noheader --no-headers", FLAG_NO_HEADER, NULL },

    { "--detach", FLAG_ALL_TASKS, "omit it: without --wait or --follow, the command only submits" },
    { "--mem", FLAG_NAME, "use --set program.memory=SIZE" },
    { "--nodelist -w", FLAG_ON_HOST, "use --host" },
    { "--nodelist -w", FLAG_NAME, "use --systems N --set 'systems.names=[NAME, ...]'" },
    { "--chdir -D", FLAG_NAME, "use --set program.workdir=DIR" },
    { "--signal", FLAG_NAME, "use --set program.stop_signal=NAME and --set checkpoint.grace=DUR" },
    { "--comment", FLAG_NAME, "use --set title=TEXT" },
    { "--nice", FLAG_NAME, "use --priority" },
    { "--parsable", FLAG_NAME, "use -o name" },
    { "--wrap", FLAG_NAME, "use 'wafer submit --wrap'" },
    { "--error -e", FLAG_NAME, "Waferd stores the output; read it with 'wafer logs'" },
    { "--gres --gpus-per-node", FLAG_GPUS, "use --gpus with the total number" },
    { "--gres --gpus -G --gpus-per-node --cpus-per-task -c --exclusive", FLAG_NAME,
      "a job gets whole systems; use --queue and --systems" },
    { "--ntasks -n", FLAG_RANKS_PER_SYSTEM, "use --systems and --ranks-per-system" },
    { "--ntasks -n --ntasks-per-node", FLAG_NAME,
      "use --systems and --set program.ranks_per_system=N" },
    { "--export", FLAG_ENV, "use --env NAME[=VALUE] for each variable" },
    { "--export", FLAG_NAME, "use --set program.env.NAME=VALUE" },
    { "-A --account", FLAG_ALL_USERS,
      "your own jobs are the default; use --all-users to list all jobs" },
    { "--jobs -j", FLAG_ALL_USERS, "use 'wafer show ID'" },
    { "-l --long", FLAG_LABEL, "use -o wide for more columns, or --label to filter" },
    { "-w -i --iterate", FLAG_WATCH, "use --watch[=DUR] to refresh the list" },
    { "--limit --time -t", FLAG_IF_VERSION, "use --set limit=DUR" },
    { "--systems --nodes -N", FLAG_IF_VERSION, "use --set systems.count=N" },
    { "--priority", FLAG_IF_VERSION, "use --set priority=PRIORITY" },
    { "--begin", FLAG_IF_VERSION, "use --set begin=TIME" },
    { "--deadline", FLAG_IF_VERSION, "use --set deadline=TIME" },
};

static const struct {
    const char *names, *ours;
} commands[] = {
    { "describe scontrol sstat", "show" },
    { "sinfo node nodes", "system ls" },
    { "partition partitions pool", "queue ls" },
    { "sacct history", "ls --all" },
    { "sprio", "explain" },
    { "seff", "report" },
    { "sreport", "usage" },
    { "sshare sacctmgr", "quota show" },
    { "sattach attach tail", "logs -f" },
    { "checkpoint checkpoints", "ckpt" },
    { "reservation reservations", "resv" },
    { "dataset datasets catalog", "data" },
    { "approve", "approval grant" },
    { "retry restart", "rerun" },
    { "cp copy download pull rsync scp", "fetch" },
    { "apply", "submit" },
    { "edit patch scale", "update" },
    { "drain cordon", "system drain" },
    { "uncordon", "system undrain" },
    { "reconfigure reload", "policy reload" },
    { "salloc exec", "run" },
};

static bool is_listed(const char *word, const char *list)
{
    while (*list) {
        size_t length = strcspn(list, " ");
        if (strlen(word) == length && strncmp(word, list, length) == 0)
            return true;
        list += length + (list[length] == ' ');
    }
    return false;
}

const struct flag_alias *alias_find_flag(const struct verb *verb, const char *spelling)
{
    for (size_t i = 0; i < ELEMENTS(flag_aliases); i++)
        if (verb_takes(verb, flag_aliases[i].flag) &&
            is_listed(spelling, flag_aliases[i].spellings))
            return &flag_aliases[i];
    return NULL;
}

bool alias_is_removal(const char *name)
{
    return is_listed(name, "rm remove delete clean clear purge");
}

const char *alias_find_command(const char *name)
{
    for (size_t i = 0; i < ELEMENTS(commands); i++)
        if (is_listed(name, commands[i].names))
            return commands[i].ours;
    return NULL;
}
