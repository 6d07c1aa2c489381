#!/bin/sh
# foreign_limits.sh [ROUND]: a training in a native pool crosses Slurm's time limits as it does under sbatch.
# limits.txt has the cases. The round `day` has the controller, and `night` does not. With a ROUND, all cases run, and
# each training needs three runs. Otherwise the sample of both rounds runs, and each training needs two.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
cluster_cpus=128 whole_round=${1-}
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
if [ -n "$whole_round" ]; then runs=3; else runs=2; fi

rows() { sed -n "s/^$1  *//p" "$top_srcdir/tests/slurm/limits.txt" | tr -s ' '; } # PREFIX
cases_of() { rows case | grep -e "${whole_round:+.*}${1#"$whole_round"}" | cut -d ' ' -f 1,2 | tr ' ' .; } # ROUND
expected() { rows "case ${1%.*}  *${1#*.}" | cut -d ' ' -f "$2"; }                                     # CASE COLUMN
partition_of() { rows "limit ${1#*.}" | cut -d ' ' -f 1; }                                             # CASE
job_of() { cat "$far/$1/$2/job"; }                                                                     # ROUND CASE

# The workstation has no trainer. The successor of a script with a reduced limit would wait for ever.
write_script() { # ROUND CASE
    rows "shape ${2%.*}" | {
        read -r option body
        printf '%s\n' '#!/bin/bash' \
            "#SBATCH $option -J $1-$2 -p $(partition_of "$2") -t $(rows "limit ${2#*.}" | cut -d ' ' -f 2) -o output" \
            '#SBATCH --open-mode=append --mem=100M' \
            '[ -e ~/train ] || exec sleep 600' \
            '[ "$SLURM_JOB_PARTITION" = main ] || export SBATCH_TIMELIMIT=1' \
            'echo "$SLURM_JOB_ID" >>ids' \
            "$body"
    }
}

submit_to_cluster() { # ROUND CASE
    submit --queue cluster --set "program.workdir=/u/grace/$1/$2/native" --output-dir out "$1-$2.sh"
}
submit_to_workstation() { # ROUND CASE
    submit --queue gpu --gpus 0.25 --fallback cluster --set "fallback.program.workdir=/u/grace/$1/$2/native" \
        --set "program.workdir=$workdir/$1/$2" --output-dir out "$1-$2.sh"
}
submit_plainly() { # ROUND CASE
    [ "$(partition_of "$2")" = main ] || return 0
    as_grace "cd ~/$1/$2/plain && sbatch -Q ~/$1-$2.sh"
}
submit_first() { # ROUND CASE
    write_script "$1" "$2" | tee "$far/$1-$2.sh" >"$1-$2.sh"
    as_grace "mkdir -p ~/$1/$2/native ~/$1/$2/plain" || return
    as_ada one mkdir -p "$1/$2" || return
    submit_plainly "$1" "$2" || return
    case $2 in
    *.late) submit_to_workstation "$1" "$2" ;;
    *) submit_to_cluster "$1" "$2" ;;
    esac >"$far/$1/$2/job"
}
has_run_a_minute() { is "$1" ' | .cost.system_s > 0 and now - (.started_at | sub("[.][0-9]*"; "") | fromdate) > 62' true; } # JOB
move() { # JOB
    within 120 has_run_a_minute "$1" &&
        run 0 fallback "$1" &&
        within 120 has_node "$1"
}
submit_links() { # ROUND CASE
    for _ in $(seq 2 "$runs"); do
        submit_to_cluster "$1" "$2" >/dev/null || return
        submit_plainly "$1" "$2" || return
    done
}
extend() { # DIRECTORY
    within 120 test -s "$1/ids" &&
        cluster_run scontrol update JobId="$(head -n 1 "$1/ids")" TimeLimit=2
}
set_partitions() { for name in main brief other; do cluster_run scontrol update PartitionName=$name State="$1" || return; done; }

start_round() { # ROUND COMMAND: the command runs before the jobs start
    cases=$(cases_of "$1")
    set_partitions DOWN || return
    for each in $cases; do submit_first "$1" "$each" || return; done
    for each in $(echo "$cases" | grep late); do move "$(job_of "$1" "$each")" || return; done
    for each in $(echo "$cases" | grep singleton); do submit_links "$1" "$each" || return; done
    $2 || return
    set_partitions UP || return
    for each in $(echo "$cases" | grep extended); do
        extend "$far/$1/$each/native" || return
        extend "$far/$1/$each/plain" || return
    done
}

training_in() { cat "$1/trace" "$1/weights" 2>/dev/null | xargs; } # DIRECTORY
has_trained() { # DIRECTORY TRAINING
    case $2 in
    finished) same "$(training_in "$1")" "$(training_in "$far/uninterrupted")" ;;
    cut) same "$(training_in "$1")" 'step-1 step-2 step-3' ;;
    endless) ! grep overlap "$1/trace" ;;
    esac
}
has_whole_time() { # JOB
    same "$(cluster_run squeue -h -t all -j "$(slurm_id "$1")" -o %l)" 2:00
}
# The crash has used 70 s of 180 s. An attempt's system_s would include its wait in Slurm's queue.
retry_had_less_time() { # JOB
    attempts_are "$1" '.[1] | [.ended_at, .started_at | sub("[.][0-9]*"; "") | fromdate] | .[0] - .[1] < 140' true
}
ends_as_expected() { # ROUND CASE
    id=$(job_of "$1" "$2")
    has_trained "$far/$1/$2/native" "$(expected "$2" 2)" || return
    [ "$(partition_of "$2")" != main ] || has_trained "$far/$1/$2/plain" "$(expected "$2" 2)" || return
    within 120 is "$id" .state "$(expected "$2" 1)" || return
    [ "$(expected "$2" 2)" != cut ] || has_event "$id" 'its work may be unfinished' || return
    [ "${2%.*}" != smaller ] || has_event "$id" 'Slurm job [0-9]* has continued its training' || return
    [ "$1.${2%.*}" != day.overrun ] || { run 0 logs "$id" && out_has "attempt 1 ended: Slurm's time limit was reached"; } || return
    [ "${2%.*}" != delayed ] || is "$id" '.elapsed_s >= 120' true || return
    [ "${2#*.}" != shared ] || retry_had_less_time "$id" || return
    [ "${2#*.}" != late ] || has_whole_time "$id"
}
describe_job() { # JOB
    wafer events --limit 10000 "$1" | grep -v CHECKPOINT_
    grep -rl "job $1: starts" "$far/.cache/waferd/output" | xargs -r tail -v -n 20
} 2>&1
compare_round() { # ROUND DESCRIPTION
    stop_script=$after_failure after_failure=
    for each in $cases; do
        ends_as_expected "$1" "$each" || { describe_job "$(job_of "$1" "$each")" | sed 's/^/# /' && false; }
        ok "$2: $each"
    done
    after_failure=$stop_script
}

# Only the script's trap can make this trainer save. It dies of SIGTERM.
cat >relay.sh <<'END'
#!/bin/bash
#SBATCH --mem=100M
trap 'sleep 1; kill -USR1 $!; wait' TERM
python3 -c 'import signal; signal.signal(signal.SIGUSR1, lambda *_: open("saved", "w")); open("ready", "w"); signal.pause()' &
wait
END
saves_at() { # COMMAND
    as_grace "mkdir ~/$1" &&
        id=$(submit --queue cluster --set "program.workdir=/u/grace/$1" relay.sh) &&
        within 120 test -e "$far/$1/ready" &&
        run 0 "$1" "$id" &&
        within 120 test -e "$far/$1/saved"
}

# Slurm sends no warning at `scontrol requeue`. Waferd does, so the script saves and submits its successor.
hands_over_at_requeue() {
    write_script stop successor.shared >stop-successor.sh
    as_grace 'mkdir -p ~/stop/successor/native' || return
    chain=$(submit_to_cluster stop successor) || return
    within 120 grep -qs step-3 "$far/stop/successor/native/trace" || return
    cluster_run scontrol update PartitionName=other State=DOWN || return # the successor would finish at once
    run 0 requeue "$chain" || return
    within 120 is "$chain" .state TIMEOUT || return
    cluster_run scontrol update PartitionName=other State=UP || return
    has_event "$chain" 'Slurm job [0-9]* is its successor'
}

# The controller polls only after Slurm has ended the job. scancel stands for the time limit, which takes a minute.
succeeds_before_late_poll() {
    printf '%s\n' '#!/bin/sh' '#SBATCH --mem=100M' 'touch ~/paused; sleep 3' >brief.sh
    id=$(submit --queue cluster --set program.workdir=/u/grace brief.sh) || return
    within 120 grep -qrs "job $id: ended" "$far/.cache/waferd/output" || return
    cluster_run scancel "$(slurm_id "$id")" || return
    within 120 is_idle || return
    rm "$far/paused" && within 120 is "$id" .state SUCCEEDED
}

cat >squeue <<'END'
#!/bin/sh
while [ -e ~/paused ] && [ -z "$SLURM_JOB_ID" ]; do sleep 0.1; done
fault=~/fault.$SLURM_JOB_ID
case " $* " in *' --me '*) [ ! -e "$fault" ] || eval "$(cat "$fault" && rm "$fault")" ;; esac
exec /usr/bin/squeue "$@"
END

# A step's credential must outlast the start of all jobs, but its lifetime also delays each requeue.
mkdir -p "$far/uninterrupted" &&
    install "$top_srcdir/tests/slurm/limit_trainer.sh" "$far/train" &&
    mkfifo "$far/silence" &&
    echo $((3 * runs)) >"$far/total" &&
    (cd "$far/uninterrupted" && HOME=$far "$far/train" whole) &&
    foreign_start 1 "$requeuing
AuthInfo=socket=/site/slurm/munge.sock,cred_expire=12
MinJobAge=3600
PartitionName=brief Nodes=ALL MaxTime=1
PartitionName=other Nodes=ALL" &&
    install squeue "$folder/cluster/site/bin" &&
    foreign_up --native --partition main
ok 'the cluster starts'

if [ "$whole_round" != night ]; then
    succeeds_before_late_poll
    ok 'a script that has exited with 0 succeeds, although Slurm ends its job before the next poll'

    start_round day true &&
        saves_at cancel &&
        saves_at requeue &&
        run 0 cancel "$id"
    ok "at wafer cancel and wafer requeue, a script's trap can ask its trainer for a save"

    hands_over_at_requeue
    ok 'a script that submits its successor at wafer requeue does not run again'

    within 600 is_idle
    ok 'the scripts run both ways, with the controller'
    has_trained "$far/stop/successor/native" finished
    ok 'that successor alone finishes the training'
    compare_round day 'with the controller'
fi

if [ "$whole_round" != day ]; then
    start_round night go_away &&
        within 600 is_idle &&
        set_partitions DOWN &&
        come_back
    ok 'the scripts run both ways, without the controller'
    compare_round night 'without the controller'
fi
finish
