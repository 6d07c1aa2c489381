#!/bin/sh
# Jobs of a personal Slurm pool while their controller is away.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
. "$top_srcdir/tests/peers/sshd.sh"
needs 'OpenSSH (scripts/install-deps ssh)' sshd_is_installed
needs 'slurmdbd (scripts/install-deps slurm)' slurm_has_accounting
needs 'a host without an installed controller' test ! -e /run/waferd/waferd.sock
unset WAFER_SOCKET XDG_STATE_HOME XDG_RUNTIME_DIR
export WAFER_RUN_NVIDIA_SMI="$PWD/none"
node_disk=$(mktemp -d /dev/shm/waferd.XXXXXX)
trap 'wafer -q down --yes; slurm_stop; rm -rf "$node_disk"; clean' EXIT

home=$folder/login && mkdir -p "$home"
outboxes=$home/.cache/waferd/outbox site=$XDG_CONFIG_HOME/waferd/$(uname -n | cut -d. -f1)/waferd.yaml
echo "export SLURM_CONF=$folder/slurm/slurm.conf" >"$home/.profile"
sshd_prepare "$folder/ssh" && echo "SetEnv HOME=$home" >>"$folder/ssh/sshd_config"

# train DIRECTORY STATUS: saves, waits for the file `go`, and writes its model.
program train <<'END'
out=${1:-$D}
echo run >>"runs.$WAFER_JOB_ID"
[ "$RANK" != 0 ] || [ -n "$2" ] || echo early >"$out/step-1.pt"
await go
echo final >"$out/model-$RANK.pt"
echo "last words of $RANK"
exit "${2:-0}"
END
# saver DIRECTORY: saves slowly, and only when it is stopped.
program saver <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec cat "$WAFER_RESUME_FROM"
trap 'trap "" TERM; touch "stopped.$WAFER_JOB_ID"; sleep 2; echo saved on the signal >"${1:-$D}/step-9.pt"; touch "saved.$WAFER_JOB_ID"; exit' TERM
echo 'wafer: step=9'
echo run >>"runs.$WAFER_JOB_ID"
while :; do sleep 0.2; done
END
# crasher DIRECTORY: waits for the file `go`, saves twice, and fails. A second rank fails first.
program crasher <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec tee "$1/model.pt" <"$WAFER_RESUME_FROM"
echo run >>"runs.$WAFER_JOB_ID"
await go
[ "$RANK" = 0 ] || { await "$1/step-20.pt"; exit 7; }
for step in 10 20; do echo "state $step" >"$1/step-$step.pt"; sleep 3; done
exit 7
END

come_back() { run 0 up && personal=$(sed -n 's/.*as process //p' "$folder/out"); }
go_away() { kill -KILL "$personal" && within 20 is_gone "$personal"; }
on_slurm() { start --queue gpu --launch per_rank "$@"; }
have_run() { for job; do test -e "runs.$job" || return; done; }
ran() { same "$(wc -l <"runs.$1")" "$2"; } # JOB TIMES
has_node() { squeue -h -o %j | grep -q "^wafer-$1-"; }
have_left() { for job; do ! has_node "$job" || return; done; }
in_slurm() { squeue -h -t all -j "$(slurm_id "$1")" -o "$2"; } # JOB FORMAT
# An agent learns the time limit from a heartbeat, and several have passed by then.
knows_its_limit() { [ "$(in_slurm "$1" %M | tr -d :)" -ge 15 ]; }
waits() { grep -q 'waiting for the controller' "$home/.cache/waferd/output/slurm-$(slurm_id "$1").out"; }

slurm_policies=1 slurm_grace=10
slurm_start "$folder/slurm" 2 8 'SchedulerParameters=batch_sched_delay=0,sched_interval=1
OverTimeLimit=5
KillWait=2' && slurm_admin modify qos normal set MaxSubmitJobsPerUser=-1 &&
    scontrol create PartitionName=grants Nodes=ALL Default=YES AllowAccounts=grant2 &&
    run 0 up --timeout "$patience" --slurm login --set "ssh_options=[-F, $folder/ssh/config]" --set relay_host=127.0.0.1 \
        --set poll=1s --set nodes=14 --set max_outage=20s --set ckpt_in_run_dir=false && ! grep on_lost_contact "$folder/out" &&
    err_has 'using partition main' && run 0 down &&
    cp "$site" new.yaml && sed -i /on_lost_contact/d "$site" && run 0 up && out_has "add 'on_lost_contact: continue'" &&
    run 0 down && { sed 's/^\( *\)backend: slurm/&\n\1classes: [internal, confidential]/' new.yaml &&
        printf '%s\n' 'lease: 8s' 'program_lease: 8s'; } >"$site" && come_back
ok 'a new pool avoids other accounts and continues without contact, and up names the setting for an older pool'

limited=$(on_slurm --output-dir limited ./saver limited) && within 60 have_run "$limited" &&
    scontrol update JobId="$(slurm_id "$limited")" TimeLimit=1 &&
    shared=$(on_slurm --output-dir shared ./train shared) && pair=$(on_slurm --systems 2 --output-dir pair ./train pair) &&
    crashed=$(on_slurm ./train . 3) && retried=$(on_slurm --output-dir retried ./crasher retried) &&
    retried_pair=$(on_slurm --systems 2 --output-dir retried_pair ./crasher retried_pair) &&
    next=$(on_slurm --init-from "$shared" sh -c 'grep -r final "${WAFER_CKPT_DIR%/*}/init"') &&
    plain=$(on_slurm ./train .) && private=$(on_slurm ./train) && unshared=$(on_slurm --output-dir "$node_disk" ./train "$node_disk") &&
    run 0 data register notes --class confidential && classified=$(on_slurm --data notes ./saver) &&
    within 60 have_run "$classified" "$shared" "$pair" "$crashed" "$plain" "$private" "$unshared" && within 60 has_verified "$shared" 1 &&
    within 60 have_run "$retried" "$retried_pair" && within 60 knows_its_limit "$limited" && go_away && touch go &&
    within 60 have_left "$shared" "$pair" "$crashed" "$plain" "$retried" "$retried_pair"
ok 'jobs that end without the controller free their nodes'

within 90 have_left "$limited" && test -e "saved.$limited" && same "$(in_slurm "$limited" %T)" COMPLETED
ok "a program saves ahead of Slurm's time limit without the controller"

within 60 test -e "stopped.$classified" && has_node "$classified"
ok 'a classified program stops when its lease expires'

waits "$private" && has_node "$private" && waits "$unshared" && has_node "$unshared" && come_back && run 0 cancel "$classified" &&
    ends 0 "$private" && ran "$private" 1 && exported "$private" copy && grep -rq final copy &&
    ends 0 "$unshared" && ran "$unshared" 1 && exported "$unshared" copy && grep -rq final copy
ok 'jobs whose files are only on the node wait for the controller'

ends 0 "$shared" && ran "$shared" 1 && logged "$shared" 'last words' && ends 0 "$plain" && ran "$plain" 1 &&
    ends 0 "$pair" && ran "$pair" 2 && logged "$pair" 'last words of 0' && logged "$pair" 'last words of 1' &&
    within 60 is "$crashed" .state FAILED && run 0 show "$crashed" && out_has 'exited with code 3' && ran "$crashed" 1
ok 'the others report their outcomes and logs, and do not run again'

run 0 show "$shared" && out_has "in $PWD/shared on the Slurm cluster" && ends 0 "$next" &&
    run 0 ckpt export "$shared" direct && same "$(cat direct/model-0.pt)" final && run 0 -q ckpt store "$shared" &&
    run 0 ckpt export "$(cat "$folder/out")" stored && same "$(cat stored/model-0.pt)" final
ok 'such a result is a checkpoint in place for --init-from, export and store'

mv shared elsewhere && ! wafer ckpt export "$shared" none 2>"$folder/err" && err_has "left in $PWD/shared on the Slurm cluster" &&
    ! wafer ckpt export "$pair" none 2>"$folder/err" && err_has "only in $PWD/pair" &&
    ! wafer run --init-from "$pair" true 2>"$folder/err" && err_has "read them in $PWD/pair"
ok 'errors name the directory if it is out of reach, or if several nodes wrote to it'

ends 0 "$retried" && logged "$retried" 'state 20' && ends 0 "$retried_pair" && logged "$retried_pair" 'state 20'
ok 'a program that saved and then failed is retried from its save'

ends 0 "$limited" && logged "$limited" 'saved on the signal' && within 60 rmdir "$outboxes" 2>/dev/null
ok "the job continues from its save after Slurm's time limit, and no outbox remains"

rm go && preempted=$(on_slurm --output-dir preempted ./saver preempted) &&
    leased=$(on_slurm --set program.on_lost_contact=stop --output-dir leased ./saver leased) && lost=$(on_slurm ./train) &&
    unshared=$(on_slurm --output-dir "$node_disk" ./train "$node_disk") && within 60 have_run "$unshared" &&
    within 60 have_run "$preempted" "$leased" "$lost" && go_away && touch go && within 60 waits "$lost" &&
    sbatch -Q -p urgent -N 2 --exclusive -t 1 -o /dev/null --wrap true && within 90 have_left "$preempted" "$leased" "$lost" &&
    test -e "saved.$preempted" && test -e "saved.$leased" && come_back &&
    ends 0 "$preempted" && logged "$preempted" 'saved on the signal' && ends 0 "$leased" && logged "$leased" 'saved on the signal' &&
    has_event "$preempted" 'from step 9'
ok 'a program that is preempted without the controller saves, and continues from that save'

ends 0 "$lost" && ran "$lost" 2 && exported "$lost" copy && grep -rq final copy &&
    ends 0 "$unshared" && ran "$unshared" 2 && ! has_event "$unshared" 'stay in place' && has_event "$preempted" 'stay in place'
ok 'a result that was lost with its node is no success'

# The job with a lease falls silent last, so its second attempt shows that both leases have expired.
# A third job fills the first slot, which keeps the long lease that it had in the first case.
agent_of() { pgrep -o -f "^$home/.*/wafersim .*-$1/spool"; }
once='echo run >>"runs.$WAFER_JOB_ID"; [ "$WAFER_ATTEMPT" -gt 1 ] || sleep 600'
filler=$(on_slurm sleep 600) && within 60 has_event "$filler" 'on gpu-slot1$' && silent=$(on_slurm sh -c "$once") &&
    leased=$(on_slurm --set program.on_lost_contact=stop sh -c "$once") &&
    within 60 have_run "$silent" "$leased" && within 60 is "$silent" .state RUNNING && within 60 is "$leased" .state RUNNING &&
    agent=$(agent_of "$silent") && kill -STOP "$agent" "$(agent_of "$leased")" && ends 0 "$leased" &&
    ! has_event "$silent" SYSTEM_LOST && ran "$silent" 1 && same "$(in_slurm "$silent" %T)" RUNNING &&
    kill -KILL "$agent" && ends 0 "$silent" && ran "$silent" 2 && run 0 cancel --now "$filler"
ok 'a silent job is not restarted until Slurm reports its end'
finish
