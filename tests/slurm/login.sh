#!/bin/sh
# The shell functions that the controller sends to other machines, under dash and bash, in a temporary home.
# Stand-ins for Slurm's commands and for the agent record their arguments.
# shellcheck disable=SC2016 # the tested shell expands these
top=${top_srcdir:-$(cd "$(dirname "$0")/../.." && pwd)}
. "$top/tests/tap.sh"
folder=$(mktemp -d) || exit 99
trap 'rm -rf "$folder"' EXIT
sources=$top/daemon/controller uid=$(id -u) box="-in 'box' \$(x)"

# session STATUS SCRIPT [ARGUMENT...]: run the script in a new session, outside the home directory.
session() {
    wanted=$1 script=$2 && shift 2 && : >calls
    (cd "$folder" && "$shell" -c ". \"\$0\" && w_open && $script" "$sources/slurm/login.sh" "$@") >out 2>err 3</dev/null
    [ $? = "$wanted" ]
}
call() { wanted=$1 && shift && session "$wanted" '"$@"' "$@"; } # STATUS FUNCTION ARGUMENT...
stand_in() { printf '#!/bin/sh\necho "${0##*/} $*" >>~/calls\n%s\n' "${2-}" >"$agent/bin/$1" && chmod +x "$agent/bin/$1"; } # NAME [SCRIPT]
has() { [ "$(sed '/^$/d' "$1" | paste -sd ';' -)" = "$2" ]; } # FILE LINES
is_empty() { [ -z "$(ls -A "$1")" ]; }
describe_failure() { tail out err calls; }

for shell in dash bash; do
    command -v "$shell" >/dev/null || { echo "ok $((number += 1)) # SKIP $shell is not installed" && continue; }
    agent="$folder/$shell home/cache/agent"
    export HOME="$folder/$shell home" TMPDIR="$folder/$shell home/tmp" PATH="$agent/bin:$PATH"
    mkdir -p "$agent/bin" "$agent/lib" "$TMPDIR" && cd || exit 99

    session 0 'export SQUEUE_USERS=x && w_open "A=b c" SBATCH_CLUSTERS=far && env' && grep -qx 'A=b c' out &&
        grep -qx SLURM_CLUSTERS=far out && grep -qx WAFER_REAL_SLURM=1 out && ! grep -q SQUEUE_ out
    ok "$shell: a session has the pool's variables, and none that hides jobs"

    call 66 w_check "$agent" && call 0 w_check '' && has out "waferd-uid=$uid" && install -D /dev/null "$agent/x86_64/lib/wafersim" &&
        stand_in wafer-relay 'exit 3' && call 3 w_check "$agent" socket file && stand_in wafer-relay "echo $$" &&
        session 0 'w_check "$@" && w_check "$@"' "$agent" socket file && has calls 'wafer-relay socket file'
    ok "$shell: a check finds a missing agent, and starts one relay"

    stand_in sinfo && stand_in sacctmgr 'case $4 in user) echo "lab|1:00" ;; assoc) echo "|lab|2:00" ;; qos) echo "normal|3:00" ;; esac' &&
        stand_in scontrol 'echo "PartitionName=main Default=YES QoS=N/A DefaultTime=NONE
ReservationName=a StartTime=17 EndTime=18 Flags=MAINT
AccountingStorageEnforce = limits"' && call 0 w_partitions '' &&
        has out 'partition|main|YES|N/A|NONE;maintenance|17;user|lab|1:00;account|lab|2:00;qos|normal|3:00' &&
        session 0 'SLURM_CLUSTERS=near && w_partitions far' && has calls 'sinfo --clusters=near,far -h -a -o %P|%l'
    ok "$shell: limits are listed only for the default cluster"

    stand_in sbatch 'cat; echo " $PWD"' && session 0 'w_submit "$1" "" -N1 && w_submit b "" -N2' '%s\n' &&
        has out "%s\\n $HOME;b $HOME" && has calls 'sbatch -N1;sbatch -N2'
    ok "$shell: sbatch reads the script in the home directory"

    call 0 w_submit a cleared/output && test -d cleared/output && rm -r cleared &&
        session 0 'w_agent=gone && w_submit a cleared/output' && test ! -e cleared
    ok "$shell: a submission creates the output directory, unless the agent is missing"

    mkdir -p work/taken && call 0 w_log_file work 'logs/a b-%j.out' && has out 'logs/a b-%j.out' && test -d work/logs &&
        call 0 w_log_file work taken && has out /dev/null && call 0 w_log_file absent a.out && has out /dev/null && test ! -e absent
    ok "$shell: Slurm gets only a log file that it can open"

    stand_in scontrol '[ "$3" = b ]' && call 0 w_update a,b,c job TimeLimit=5 && [ "$(wc -l <calls)" = 2 ] &&
        call 1 w_update '' job TimeLimit=5 && has calls "scontrol -a update JobName=job UserID=$uid TimeLimit=5" && stand_in scancel &&
        call 0 w_cancel '' job 7 && has calls 'scancel 7' && call 0 w_cancel a job 7 && has calls 'scancel --clusters=a --name=job 7'
    ok "$shell: an update and a cancellation find the job among several clusters"

    stand_in squeue 'echo "a|17|RUNNING"' && stand_in sacct 'exit 1' && call 0 w_list_jobs '' a 17 && has out 'a|17|RUNNING' &&
        ! grep -q sacct calls && call 0 w_list_jobs '' a,b,c 17 7 8 && grep -q 'sacct .* -j 7,8 ' calls &&
        stand_in squeue 'exit 1' && call 1 w_list_jobs '' a 17
    ok "$shell: sacct is asked only for the jobs that squeue lacks, and may fail"

    printf 'a\nb\0c' >slurm-7.out && call 0 w_tail_output . 7 && has out 'waferd-output-7=a b c' && call 0 w_tail_output . 8 &&
        call 0 w_list_given_up "$HOME/none" job && has out '' && call 0 w_list_given_up "$HOME/out" job && has out waferd-gave-up=job.
    ok "$shell: a job's output takes one line, and a missing file fails no poll"

    call 0 w_withdraw "$box" 2 && call 0 w_withdraw "$box" 2 && [ "$(readlink -- "$box/claim.2")" = withdrawn ] &&
        ln -s -- 17 "$box/claim.1" && call 66 w_withdraw "$box" 1 && call 0 w_list_inbox "$box" 1 && has out "waferd-inbox-$box=017 ./claim.1 " &&
        touch -- "$box/order.3" && session 0 'ln() { false; } && w_withdraw "$1" 3' "$box" && test ! -e "$box/order.3" &&
        call 0 w_remove_inbox "$box" && test ! -e "$box"
    ok "$shell: an order is withdrawn unless it is claimed, even on a full disk"

    mkdir -p -- "$box/wafer-1" "$box/wafer-11" "$box/wafer-2" cache/outbox/wafer-1 cache/outbox/wafer-11 && touch -- "$box/wafer-2/order.1" &&
        stand_in scancel '[ "$2" != --name=wafer-2 ]' && call 0 w_remove_others "$box" "$agent" ' wafer-11 ' && ! grep -q wafer-11 calls &&
        test ! -e "$box/wafer-1" && test -d "$box/wafer-11" && rmdir -- "$box/wafer-2" && [ "$(ls cache/outbox)" = wafer-11 ]
    ok "$shell: an unknown job loses its order, and its inbox once it is cancelled"

    mkdir outcomes && ln -s failed outcomes/wafer-1 && ln -s failed outcomes/wafer-11 &&
        call 0 w_remove_outcomes outcomes ' wafer-11 ' && [ "$(ls outcomes)" = wafer-11 ] && rm -r outcomes
    ok "$shell: only the outcomes of unknown jobs are removed"

    attempt=cache/outbox/job/host/attempts/5.1.2 && set -- w_start_courier "$agent" "$HOME/cache/outbox/job" "./$box" host 5.1.2 secret &&
        stand_in wafersim 'cat "$TMPDIR"/*/key "$TMPDIR"/*/attempts/5.1.2/state >~/read; while [ -e ~/stall ]; do sleep 0.1; done' &&
        call 66 "$@" && mkdir -p "$attempt" && echo state >"$attempt/state" && echo end >"$attempt/end" && touch stall &&
        call 0 "$@" && within 20 has read 'secret;state' && ! grep -q secret calls && test -e "$box/courier" &&
        ln -s -- 17 "$box/claim.3" && within 20 is_empty tmp && test ! -e "$box/courier" && rm stall &&
        call 0 "$@" && within 20 is_empty tmp && has read 'secret;end' && has "$attempt/state" state
    ok "$shell: a courier works on a copy, and gives way to the next run"

    call 0 w_list_run_dirs runs && mkdir -p runs/1 runs/2/save && touch runs/1/unstored runs/2.lock runs/2/save/a && chmod a-w runs/2/save &&
        call 0 w_list_run_dirs runs && has out 'waferd-run=1;waferd-run=2' && call 0 w_remove_stored_run_dir runs 1 && has out waferd-run=1 &&
        call 0 w_remove_stored_run_dir runs 2 && [ ! -s out ] && [ "$(ls runs)" = 1 ] && call 0 w_remove_run_dir runs 1 && is_empty runs
    ok "$shell: a run directory with the only copy of a file stays until it is deleted"

    touch cache/relay-a-pool && call 0 w_claim_ids "$agent" a 0 && has out waferd-block=0 && call 0 w_claim_ids "$agent" b 0 && has out waferd-block=1 &&
        call 0 w_claim_ids "$agent" b 0 && has out waferd-block=1 && rm -r cache/job-ids && call 0 w_claim_ids "$agent" b 0 && has out waferd-block=1
    ok "$shell: each controller keeps its own block of job IDs"
done

receive() { printf '%s\n%s' "$1" "$2" | cat "$sources/services/pools/inbox_receiver.sh" - | bash >out 2>err; } # LINE BYTES
receive '3 in/a/piece.1' abc && has in/a/piece.1 abc && receive '3 in/b/piece.1' '' && has in/b/piece.1 abc && ! grep -q send out &&
    receive '1 in/a/order.1' a && receive '1 in/b/order.1' b && has in/b/order.1 b && ! receive '3 in/a/piece.2' ab && test ! -e in/a/piece.2
ok 'inboxes share a piece but no order, and get no partial file'

stand_in gpu-tool && stand_in wafersim 'echo "$TOOL $(cat key)"; touch ~/started; exec sleep 600' &&
    within 20 test -e started | SSH_CONNECTION='a 1 b 2' bash -c '. "$0" && w_prepare_host "$1" host socket secret && w_run_agent gpu-tool TOOL' \
        "$sources/services/pools/ssh_host.sh" "$agent" 3<&0 >out 2>err && has out "waferd-address=b;waferd-uid=$uid;$agent/bin/gpu-tool secret"
ok "a workstation's agent runs until the session is closed"

slurm_sees() { # OUTCOME NATIVE_DIRECTORY OWN_STATUS WANTED_STATUS
    rm -f outcome && { [ -z "$1" ] || ln -s "$1" outcome; } &&
        W_OUTCOME=outcome W_NATIVE=$2 w_status=$3 sh -c '. "$0" && [ "$w_status" = "$1" ]' "$sources/slurm/script/exit_status.sh" "$4"
}
slurm_sees succeeded x 143 0 && slurm_sees failed x 0 1 && slurm_sees failed x 3 3 && slurm_sees '' '' 0 1 && slurm_sees '' x 0 0
ok "the outcome decides a job's exit status, and a script without one keeps its own"

echo "1..$number"
[ "$failed" = 0 ]
