#!/bin/sh
# A native script does not start again while a job that it has submitted may continue its work.
# limits.txt has the cases at a time limit.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
cluster_cpus=64
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

# train LAST [stay]: it continues from its newest save, and saves each step up to LAST. The lock shows a second trainer.
cat >train <<'END'
#!/bin/bash
exec 9>>lock
flock -n 9 || echo overlap >>trace
mkdir -p out
for ((step = $(find out -name 'step-*.pt' | wc -l) + 1; step <= $1; step++)); do
    echo "wafer: step=$step"
    echo "$step" >>trace
    echo "$step" >saving && mv saving "out/step-$step.pt"
done
[ -z "$2" ] || exec sleep 600
END
# With ~/silent/ID, squeue fails in that Slurm job. With ~/silent/login, it does not list a script's jobs there.
cat >squeue <<'END'
#!/bin/sh
case "$SLURM_JOB_ID $*" in ' '*--me*) [ ! -e ~/silent/login ] || exit 1 ;; [0-9]*) [ ! -e ~/silent/"$SLURM_JOB_ID" ] || exit 1 ;; esac
exec /usr/bin/squeue "$@"
END

# The first run of a script carries out BODY. Any later run, also that of a successor, finishes the training.
write() { # NAME BODY
    printf '%s\n' '#!/bin/bash' "#SBATCH --mem=100M -J $1" 'echo "$SLURM_JOB_ID" >>ids' \
        'queue() { sbatch --parsable --mem=100M "$@" | tee -a submitted; }' \
        'mkdir first 2>/dev/null || exec ~/train 6' "$2" >"$1.sh" &&
        as_grace "mkdir ~/$1"
}
script() { write "$1" "$2" && submit --queue cluster --set "program.workdir=/u/grace/$1" --output-dir out "$1.sh"; } # NAME BODY
submitted_by() { tail -n 1 "$far/$1/submitted"; }                                                                   # NAME
has_trace() { same "$(xargs <"$far/$1/trace")" "$2"; }                                                              # NAME LINES
has_run() { same "$(wc -l <"$far/$1/ids")" "$2"; }                                                                  # NAME COUNT
says() { run 0 explain "$1" && grep -q "$2" "$folder/out"; }                                                                    # JOB TEXT
waits_for() { within 60 says "$1" "waiting for Slurm job $(submitted_by "$2"), .*wafer release $1"; }               # JOB NAME
interrupt() { within 60 has_event "$1" CHECKPOINT_VERIFIED && within 60 has_trace "$2" '1 2 3' && run 0 requeue "$1"; } # JOB NAME

# The variables would hide every job from the agent's squeue.
foreign_start 1 "$requeuing" &&
    install train "$far/train" &&
    install squeue "$folder/cluster/site/bin" &&
    as_grace 'mkdir ~/silent' &&
    foreign_up --native --partition main \
        --setup 'export SQUEUE_USERS=root SQUEUE_ACCOUNT=none SQUEUE_NAMES=none SQUEUE_PARTITION=urgent' &&
    crashed=$(script crashed 'queue -J next -d afterany:$SLURM_JOB_ID "$0"; ~/train 3; exit 1') &&
    remote=$(script remote 'setsid -w sbatch --parsable --mem=100M -J next -d afterany:$SLURM_JOB_ID "$0" >submitted
        ~/train 3; exit 1') &&
    tidied=$(script tidied 'tidy=$(queue -J tidy -d afterany:$SLURM_JOB_ID --wrap "echo tidy >>trace")
        queue -J mail -d afterok:$tidy --wrap "echo mail >>trace"; ~/train 3; exit 1') &&
    hopeful=$(script hopeful 'queue -d afterok:$SLURM_JOB_ID "$0"; ~/train 3; exit 1') &&
    delayed=$(script delayed 'trap "queue -H -J evaluation --wrap true" EXIT
        queue -J tidy -d afterany:$SLURM_JOB_ID --wrap "echo tidy >>trace"; ~/train 3; exit 1')
ok 'the cluster starts'

within 60 is "$crashed" .state FAILED &&
    has_event "$crashed" "Slurm job $(submitted_by crashed) is its successor" &&
    within 60 has_trace crashed '1 2 3 4 5 6' &&
    has_run crashed 2
ok 'a script that has submitted its successor is not retried after a crash'

within 60 is "$remote" .state FAILED &&
    has_event "$remote" "Slurm job $(submitted_by remote) is its successor" &&
    within 60 has_trace remote '1 2 3 4 5 6' &&
    has_run remote 2
ok 'neither is one that has submitted it from another session, as through ssh'

within 60 is "$tidied" .state SUCCEEDED &&
    within 60 has_trace tidied '1 2 3 4 5 6 tidy mail'
ok 'jobs that depend on the script run after its retry'

within 60 is "$hopeful" .state SUCCEEDED &&
    has_trace hopeful '1 2 3 4 5 6'
ok 'a copy of the script that needs its success does not prevent the retry'

depends_on() { same "$(cluster_run squeue -h -j "$(slurm_id "$1")" -o %E)" "afterany:$(submitted_by "$2")(unfulfilled)"; } # JOB NAME
within 60 depends_on "$delayed" delayed &&
    waits_for "$delayed" delayed &&
    cluster_run scontrol update JobId="$(slurm_id "$delayed")" Dependency= &&
    within 60 depends_on "$delayed" delayed &&
    has_run delayed 1
ok 'the retry waits in Slurm for any other job, even if Slurm starts it early'

run 0 release "$delayed" &&
    within 60 is "$delayed" .state SUCCEEDED &&
    within 60 has_trace delayed '1 2 3 4 5 6 tidy'
ok 'wafer release ends that wait, and keeps the Slurm job'

partition DOWN &&
    alone=$(script alone 'queue -J next -d afterany:$SLURM_JOB_ID "$0"; ~/train 3; exit 1') &&
    smaller=$(script smaller '"$HOME"/train 3
        queue -J rest --wrap "until scontrol show job $SLURM_JOB_ID | grep -q Restarts=[1-9]; do sleep 0.5; done; ~/train 6"; exit 1') &&
    within 60 in_slurm "$alone" PENDING &&
    within 60 in_slurm "$smaller" PENDING &&
    go_away &&
    partition UP &&
    within 120 have_left "$alone" "$smaller" &&
    come_back &&
    within 60 is "$alone" .state FAILED &&
    within 60 is "$smaller" .state TIMEOUT &&
    within 60 has_trace alone '1 2 3 4 5 6' &&
    has_trace smaller '1 2 3 4 5 6' &&
    has_run alone 2 &&
    has_run smaller 1
ok 'without the controller, a crash is not retried beside a successor, or after a later save'

beside=$(script beside 'queue -H -J dashboard --wrap true; sleep 2; ~/train 3 stay') &&
    evaluated=$(script evaluated 'trap "queue -H -J evaluation --wrap \"touch out/step-1.pt out/scores\"" EXIT; ~/train 3 stay') &&
    released=$(script released 'trap "queue -H -J evaluation --wrap true" EXIT; ~/train 3 stay') &&
    replaced=$(script replaced 'trap "queue -H -J rest --wrap \"~/train 6\"" EXIT; ~/train 3 stay') &&
    interrupt "$beside" beside &&
    interrupt "$evaluated" evaluated &&
    interrupt "$released" released &&
    interrupt "$replaced" replaced &&
    within 60 is "$beside" .state SUCCEEDED
ok 'a job that could run beside the script does not delay it'

within 60 is "$evaluated" .state PENDING &&
    waits_for "$evaluated" evaluated &&
    ! grep '^ *start  *by ' "$folder/out" &&
    cluster_run scontrol release "$(submitted_by evaluated)" &&
    within 60 is "$evaluated" .state SUCCEEDED &&
    has_trace evaluated '1 2 3 4 5 6'
ok 'after wafer requeue, the training continues once its evaluation has ended'

within 60 is "$replaced" .state PENDING &&
    go_away && come_back &&
    waits_for "$replaced" replaced &&
    cluster_run scontrol release "$(submitted_by replaced)" &&
    within 60 is "$replaced" .state TIMEOUT &&
    has_event "$replaced" "Slurm job $(submitted_by replaced) has continued its training" &&
    has_run replaced 1
ok 'a job that writes a later save replaces the training, also across a restart of the controller'

waits_for "$released" released &&
    run 0 release "$released" &&
    within 60 is "$released" .state SUCCEEDED
ok 'wafer release also ends the wait of a pending job'

unlisted=$(script unlisted 'trap "touch ~/silent/login ~/silent/$SLURM_JOB_ID; queue -H \"$0\"" EXIT; ~/train 3 stay') &&
    interrupt "$unlisted" unlisted &&
    within 60 says "$unlisted" 'waiting for squeue' &&
    rm "$far/silent/login" &&
    within 90 is "$unlisted" .state TIMEOUT &&
    has_event "$unlisted" "Slurm job $(submitted_by unlisted) is its successor" &&
    has_run unlisted 1
ok 'while squeue fails, the script waits for its answer'

write away 'queue -J next -d afterany:$SLURM_JOB_ID "$0"; ~/train 3 stay' &&
    run 0 system drain s1 --reason broken &&
    away=$(submit --queue wafer --systems 4 --fallback cluster --set fallback.systems=1 --set fallback.after=1s \
        --set fallback.return_after=1s --set fallback.program.workdir=/u/grace/away --output-dir out away.sh) &&
    within 60 has_event "$away" CHECKPOINT_VERIFIED &&
    within 60 says "$away" 'its script has submitted a successor' &&
    run 0 system undrain s1 &&
    says "$away" 'its script has submitted a successor' &&
    is "$away" ' | "\(.state) \(.pool) \(.second_queue)"' 'RUNNING cluster null'
ok 'a job that has a successor makes no automatic return'

run 0 return "$away" &&
    within 60 is "$away" .state TIMEOUT &&
    has_event "$away" "Slurm job $(submitted_by away) is its successor" &&
    within 60 has_trace away '1 2 3 4 5 6' &&
    [ ! -e ids ]
ok 'after wafer return, the successor continues alone'
finish
