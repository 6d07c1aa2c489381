#!/bin/sh
# Many waiting clients of one user, and clients that are stopped.
# shellcheck disable=SC1091,SC2154,SC2016,SC3045 # lib.sh has the variables; jobs expand their own; dash has ulimit -H
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs 'a hard limit of 4,096 open files' test "$(ulimit -Hn)" -ge 4096
ulimit -Sn 1024 # as in a login shell
site_with ''
PATH=$(wafer slurm-path):$PATH

hold() { # MODE COUNT JOB
    rm -f holding release
    python3 "$top_srcdir/tests/slurm/waiting.py" "$@" >held &
    holder=$!
    within 60 test -s holding
}
release() { touch release && wait "$holder"; }
has_jobs() { same "$(squeue -h | wc -l)" "$1"; }
sruns() { # COUNT ARGUMENT...: their processes are in $clients
    clients='' wanted_clients=$1 && shift
    for each in $(seq "$wanted_clients"); do
        srun -Q "$@" >"out.$each" 2>"err.$each" </dev/null &
        clients="$clients $!"
    done
}
successes() {
    succeeded=0
    for client in $clients; do wait "$client" && succeeded=$((succeeded + 1)); done
    same "$succeeded" "$1"
}

id=$(sbatch --parsable -H --wrap true) && hold watch 1000 "$id" && has_jobs 1 && scancel -u "$(id -un)" && has_jobs 0 &&
    release && same "$(cat held)" '1000 1000'
ok 'squeue and scancel work beside 1,000 waiting streams, and each stream hears of the end'

busy=$(start --systems 4 sh -c 'until [ -e go ]; do sleep 0.1; done') && within 30 runs "$busy" &&
    sruns 100 sh -c 'echo $SLURM_JOB_ID' && within 120 has_jobs 101 && touch go && successes 100 &&
    same "$(sort -u out.* | wc -l)" 100
ok 'a hundred srun commands at once succeed on a busy pool'

seq 60 | xargs -P 60 -I{} sbatch -Q -H --wrap true && has_jobs 60 && scancel -u "$(id -un)"
ok 'sixty submissions at once succeed'

# The script stops its parent, so that its srun has blocked SIGTERM and has no task yet.
blocks_term() { [ $((0x$(sed -n 's/^SigBlk:.*\(....\)$/\1/p' "/proc/$1/status") & 0x4000)) != 0 ]; }
id=$(sbatch --parsable -n 2 --wrap 'kill -STOP $PPID; echo $$ $PPID >pids; exec srun sleep 999') && within 30 test -s pids &&
    read -r step parent <pids && within 30 blocks_term "$step" && scancel "$id" &&
    within 30 logged "$id" 'stopping the batch script' && { kill -CONT "$parent" 2>/dev/null || :; } &&
    within 60 is "$id" .state CANCELLED && run 0 events "$id" && ! out_has 'grace period expired'
ok 'a cancellation reaches the tasks that srun is just starting'

run 0 queue stop wafer --reason test && sruns 40 true && within 60 has_jobs 40
for client in $clients; do kill "$client" && kill "$client"; done 2>/dev/null
successes 0 && has_jobs 0
ok 'srun cancels its job after two signals at once, as timeout(1) sends'

# srun catches the signal before it sends the submission.
catches_term() { [ $((0x$(sed -n 's/^SigCgt:.*\(....\)$/\1/p' "/proc/$clients/status") & 0x4000)) != 0 ]; }
before=$(last_job) && sruns 1 true && clients=${clients# } && within 30 catches_term && kill "$clients" && successes 0 &&
    same "$(last_job)" $((before + 1)) && has_jobs 0
ok 'and when it is stopped as soon as it catches signals'

run 0 run -q -d --hold --array 1-10000 true && hold unread 100 0 &&
    within 60 grep -q "connections hold more than 256 MiB" "$folder/waferd.log" && scancel -u "$(id -un)" &&
    has_jobs 0 && release
ok "clients that do not read lose their connections, and their user's other commands work"

# With 256 descriptors, each kind of connection has 96 places.
kill "$daemon" && wait "$daemon"
(ulimit -n 256 && exec "$top_builddir/waferd" --config "$folder/site.yaml") >>"$folder/waferd.log" 2>&1 </dev/null &
daemon=$!
within 20 run 0 queue ls && id=$(sbatch --parsable -H --wrap true) && hold watch 100 "$id" && same "$(cat holding)" 96 &&
    run 75 wait "$id" && err_has 'has 96 waiting clients, the most allowed' &&
    sruns 1 true && successes 0 && grep -q 'waiting clients' err.1 && has_jobs 1 && scancel "$id" && release
ok 'beyond the limit a wait is refused, srun leaves no job, and squeue and scancel work'

hold idle 96 0 && run 75 ls --timeout 1s && err_has 'has 96 connections' && { sbatch -Q -H --wrap true & } &&
    within 30 grep -q poll "/proc/$!/wchan" && client=$! && release && wait "$client" && has_jobs 1
ok 'a client retries a refused connection'
finish
