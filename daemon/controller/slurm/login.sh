#!/bin/sh
# The functions that the controller calls on a cluster's login node, through login_call().
# The controller sends this file when it opens the session. The shell is bash behind ssh, and sh otherwise.
#
# A relative path starts at the user's home directory. An empty argument means "none".
# A function in braces shares the session's variables, so the names of its variables begin with w_.
# model/files/inbox.h describes the files of an inbox. tests/slurm/login.sh tests each function.

# Under a profile with `set -a`, every job would inherit these functions.
set +a

# ---- the session ----

# w_open [NAME=VALUE...]: set the environment of Slurm's commands.
w_open() {
    # Such variables in a profile would hide jobs from squeue.
    # shellcheck disable=SC2046
    unset TMOUT $(env | grep -Eo '^S(QUEUE|INFO|ACCT|CANCEL)_[A-Z_]*')
    for w_entry; do export "${w_entry?}"; done
    export WAFER_REAL_SLURM=1
    [ -z "${SBATCH_CLUSTERS-}" ] || export SLURM_CLUSTERS="$SBATCH_CLUSTERS"
    w_uid=$(id -u) w_relay=
}

# w_has_agent: fail if the copy that w_check was last given is missing.
w_has_agent() {
    [ -z "${w_agent-}" ] || ls "$w_agent"/*/lib/wafersim >/dev/null
}

# w_check AGENT_DIR [SOCKET RELAY_FILE [RELAY_HOST]]: start the relay unless it runs, and print the user ID.
# Status 66: the copy of the agent is missing.
w_check() {
    w_agent=$1
    shift
    w_has_agent || return 66
    if [ $# != 0 ] && ! kill -0 "$w_relay" 2>/dev/null; then
        w_relay=$("$w_agent/bin/wafer-relay" "$@" <&3) || return
    fi
    echo "waferd-uid=$w_uid"
}

# ---- Slurm's commands; listing.c and limits.c read their output ----

# w_slurm CLUSTERS COMMAND [ARGUMENT...]: run the command for these clusters and those of the environment.
w_slurm() {
    w_clusters=$1 w_command=$2
    shift 2
    "$w_command" ${w_clusters:+"--clusters=${SLURM_CLUSTERS:+$SLURM_CLUSTERS,}$w_clusters"} "$@"
}

# w_limits: print the user's limits, as far as the cluster shows them. Each row begins with its kind.
w_limits() (
    scontrol -a -o show partition |
        sed -n 's/^PartitionName=\([^ ]*\).* Default=\([^ ]*\).* QoS=\([^ ]*\).* DefaultTime=\([^ ]*\).*/partition|\1|\2|\3|\4/p'
    SLURM_TIME_FORMAT=%s scontrol -o show reservation |
        sed -n 's/.* StartTime=\([0-9]*\) .* Flags=[^ ]*MAINT.*/maintenance|\1/p'
    sinfo -h -a -o 'nodes|%P|%f|%G|%N'
    config=$(scontrol show config)
    echo "$config" | grep -q '^AccountingStorageEnforce.*limits' || exit
    cluster=$(echo "$config" | sed -n 's/^ClusterName *= */cluster=/p')
    limits=MaxWall,MaxTRESPerNode,MaxTRES,GrpTRES
    # A login node may be unable to reach slurmdbd.
    show() { timeout 20 sacctmgr -n -P show "$@"; }
    own=$(show user "$(id -un)" withassoc "$cluster" format=Account,$limits,DefaultAccount,Partition,DefaultQOS,QOS) || exit
    echo "$own" | sed 's/^/user|/'
    show assoc "$cluster" account="$(echo "$own" | cut -d'|' -f1 | paste -sd, -)" format=User,Account,$limits |
        sed -n 's/^|/account|/p'
    show qos format=Name,$limits,MaxTRESPerUser,MaxTRESPerAccount,Flags | sed 's/^/qos|/'
)

# w_partitions CLUSTERS: print each partition's time limit. The user's limits are known only for the default cluster.
w_partitions() {
    [ -n "$1" ] || w_limits 2>/dev/null </dev/null
    w_slurm "$1" sinfo -h -a -o '%P|%l'
}

# w_log_file WORKDIR FILE: create the directory of a script's log, and print FILE.
# Slurm fails a job whose log it cannot open, so such a file is replaced by /dev/null.
w_log_file() (
    cd && cd -- "$1" && directory=$(dirname -- "$2") && mkdir -p -- "$directory" &&
        if [ -e "$2" ]; then [ -f "$2" ] && [ -w "$2" ]; else [ -w "$directory" ]; fi &&
        printf %s "$2" || printf /dev/null
) 2>/dev/null

# w_submit SCRIPT OUTPUT_DIR OPTION...: run sbatch.
w_submit() (
    w_script=$1
    # Users clear their caches. If the agent is gone too, a job without an output file is submitted again.
    [ -z "$2" ] || { cd && w_has_agent && mkdir -p -- "$2"; } 2>/dev/null
    shift 2
    # printf is built into the shell, so the key in the script is not in the arguments of any process.
    cd && printf %s "$w_script" | sbatch "$@"
)

# w_update CLUSTERS NAME SETTING...: change a pending job.
# scontrol takes one cluster at a time, and another cluster may have a job with the same ID.
# Without -a, scontrol does not find a job in a hidden partition.
w_update() (
    rest=$1, name=$2
    shift 2
    while [ -n "$rest" ]; do
        cluster=${rest%%,*} rest=${rest#*,}
        scontrol -a ${cluster:+-M "$cluster"} update JobName="$name" UserID="$w_uid" "$@" && exit
    done
)

# w_cancel CLUSTERS NAME ID: cancel a job. Another cluster may have a job with the same ID.
w_cancel() {
    w_slurm "$1" scancel ${1:+"--name=$2"} "$3"
}

# w_list_jobs CLUSTERS NAMES [ID...]: print the state of the jobs with these comma-separated names.
# sacct runs only for the IDs that slurmctld no longer lists.
w_list_jobs() (
    clusters=$1 gone=
    jobs=$(w_slurm "$clusters" squeue -h -a -t all -u "$w_uid" -o '%j|%i|%T|%N|%l|%L|%r' -n "$2") || exit
    printf '\n%s\n' "$jobs"
    shift 2
    for id; do
        case $jobs in *"|$id|"*) ;; *) gone=$gone,$id ;; esac
    done
    [ -z "$gone" ] || w_slurm "$clusters" sacct -n -P -X -j "${gone#,}" -o JobName,JobID,State,NodeList || :
)

# w_tail_output DIRECTORY ID: print the end of a job's output file on one line.
w_tail_output() {
    printf '\nwaferd-output-%s=' "$2"
    (cd && cd -- "$1" && tail -c 1000 "slurm-$2.out") 2>/dev/null | tr '\n\0' '  '
    echo
}

# ---- inboxes ----

# w_list_inbox INBOX FIRST_EPOCH: print the Slurm job ID in the first claim, and the names of the orders and claims.
w_list_inbox() {
    printf '\nwaferd-inbox-%s=' "${1##*/}"
    # shellcheck disable=SC2046
    (cd && cd -- "$1" && printf '%s ' "0$(find . -name "claim.$2" -printf %l)" \
        $(find . -name 'order.*' -o -name 'claim.*' ! -lname withdrawn)) 2>/dev/null
    echo
}

# w_keep_id INBOX COMMAND...: run the submission, and keep the job's ID in the inbox.
w_keep_id() (
    w_inbox=$1
    shift
    w_output=$("$@")
    w_status=$?
    w_id=$(printf '%s\n' "$w_output" | sed -n 's/^\([0-9][0-9]*\)\(;.*\)\{0,1\}$/\1/p' | tail -n 1)
    [ -z "$w_id" ] || { cd && ln -sfT -- "$w_id" "$w_inbox/job"; } 2>/dev/null
    printf '%s\n' "$w_output"
    exit $w_status
)

# w_kept_id INBOX: print that ID, or nothing.
w_kept_id() (
    cd && readlink -- "$1/job"
)

# w_mark_cut_short INBOX
w_mark_cut_short() (
    cd && : >"$1/cut-short"
)

# w_withdraw INBOX EPOCH: keep the job from starting this epoch. Status 66: it has started.
# On a full disk, removing the order file has the same effect unless the job is just starting.
w_withdraw() (
    cd && claim=$1/claim.$2 || exit 1
    (umask 077 && mkdir -p -- "$1")
    ln -sT -- withdrawn "$claim" || [ -L "$claim" ] || rm -f -- "$1/order.$2" || exit 1
    [ ! -L "$claim" ] || [ "$(readlink -- "$claim")" = withdrawn ] || exit 66
)

# w_remove_inbox INBOX: the order files go first, because one without its claim could start again.
w_remove_inbox() (
    cd && rm -f -- "${1:?}"/order.* && rm -rf -- "$1"
)

# w_remove_others PARENT AGENT_DIR NAMES: cancel each job that has an inbox in PARENT and is not in NAMES, and remove
# its inbox and outbox. NAMES has a space before and after each name.
w_remove_others() (
    cd && cd -- "${1:?}" || exit
    for name in wafer-*; do
        [ -d "$name" ] || continue
        case $3 in *" $name "*) continue ;; esac
        rm -f -- "$name"/order.*
        scancel --user="$w_uid" --name="$name" && w_remove_inbox "$1/$name"
        w_remove_outbox "${2%/*}/outbox/$name"
    done
)

# ---- outboxes; see outbox.h ----

# w_list_given_up FILE NAME: report a job whose agent has created this file.
w_list_given_up() {
    [ ! -e "$1" ] || echo "waferd-gave-up=$2."
}

# w_start_courier AGENT_DIR OUTBOX INBOX HOST JOB.TERM.EPOCH KEY [AGENT_OPTION...]: start a courier in the background.
# INBOX is empty unless Slurm may requeue the job. Status 66: the outbox does not have the attempt.
#
# A courier is an agent on the login node that reports an attempt from its outbox.
# The courier works on a copy, so the outbox stays complete until the end is in the journal.
# The courier marks the inbox and then looks for the next run's claim, and that run does the reverse.
# So at least one sees the other, and the courier leaves the run directory to that run.
# The courier's supervisor holds the lock on `launch`.
w_start_courier() (
    agent=$1 outbox=$2 inbox=$3 host=$4 attempt=$5 key=$6
    shift 6
    from=$outbox/$host/attempts/$attempt epoch=${attempt##*.} mark=${inbox:+$inbox/courier}
    # Listing a directory refreshes NFS's cache, and fails if the file system is unavailable.
    # shellcheck disable=SC2010
    is_late() { ls "$inbox" | grep -qxF "claim.$((epoch + 1))"; }
    cd && ls "${agent%/*}" >/dev/null || exit 1
    ls "${outbox%/*}" >/dev/null && ls "$from/state" || exit 66
    spool=$(mktemp -d) || exit 1
    own=$spool/attempts/$attempt
    mkdir "$spool/attempts" && cp -R "$from" "$own" && (umask 077 && echo "$key" >"$spool/key") ||
        { rm -rf "$spool"; exit 1; }
    [ -z "$mark" ] || { touch "$mark" && ! is_late; } || { rm -f "$mark"; mark=; mv "$own/end" "$own/state"; }
    {
        "$agent/bin/wafersim" --host "$host" "$@" --once --linger 30s --platforms "$agent/platforms" \
            --key-file "$spool/key" --spool "$spool" --epoch "$epoch" &
        while [ "$mark" ] && kill -0 $!; do
            ! is_late || kill -KILL $!
            sleep 1
        done
        wait $!
        [ -z "$mark" ] || { flock -w 50 "$own/launch" true; rm -f "$mark"; }
        rm -rf "$spool"
    } >/dev/null 2>&1 3<&- &
)

# w_remove_outbox OUTBOX
w_remove_outbox() {
    rm -rf -- "$1"
}

# w_remove_outcomes DIRECTORY NAMES: remove the outcome of each job that is not in NAMES, as for w_remove_others.
w_remove_outcomes() (
    cd && cd -- "${1:?}" || exit
    for name in wafer-*; do
        case $2 in *" $name "*) ;; *) rm -f -- "$name" ;; esac
    done
)

# ---- run directories; see services/pools/run_dirs.h ----

# w_list_run_dirs PARENT: print the ID of each job that has a run directory.
w_list_run_dirs() (
    cd || exit
    [ -e "$1" ] || exit 0
    cd -- "$1" && names=$(ls) && echo "$names" | sed -n 's/^[1-9][0-9]*$/waferd-run=&/p'
)

# w_remove_run_dir PARENT JOB
w_remove_run_dir() (
    cd && cd -- "${1:?}" || exit
    chmod -R u+w "$2"
    rm -rf "$2" "$2.lock"
)

# w_remove_stored_run_dir PARENT JOB: remove the run directory, unless it has the only copy of some files.
# Print the ID of the job if its directory stays.
w_remove_stored_run_dir() (
    cd && cd -- "$1" || exit
    if [ -e "$2/unstored" ]; then echo "waferd-run=$2"; else w_remove_run_dir "$@"; fi
)

# ---- job IDs; see services/pools/job_ids.c ----

# w_claim_ids AGENT_DIR KEY BLOCK: print the first block from BLOCK on that is free or belongs to KEY, and claim it.
w_claim_ids() (
    key=$2 block=$3
    cd -- "$1/.." || exit
    mkdir -p job-ids
    # An older run directory may have no claim, but its controller has left its relay's file.
    for file in relay-*-*; do
        case $file in relay-"$key"-*) continue ;; esac
        [ ! -e "$file" ] || ln -sT earlier job-ids/0 2>/dev/null
    done
    while :; do
        ln -sT "$key" "job-ids/$block" 2>/dev/null
        owner=$(readlink "job-ids/$block") || exit
        [ "$owner" != "$key" ] || break
        block=$((block + 1))
    done
    echo "waferd-block=$block"
)
