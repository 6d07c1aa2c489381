#!/bin/sh
# Scripts from cluster guides in a native pool, compared with plain sbatch: their paths, the jobs that they submit, and restarts.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
images=${WAFERD_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/waferd}/images
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
needs 'Apptainer (scripts/install-deps images)' test -x "$images/bin/apptainer"
cluster_shares=$images
mkdir scripts

script() { body=$1 && shift && { echo '#!/bin/bash' && printf '#SBATCH %s\n' -t5 "$@" && printf '%s\n' "$body"; } >scripts/job.sh; } # BODY OPTION...
submits() { where=$1 && shift && run 0 submit --queue cluster --sync "$where" "$@" scripts/job.sh && id=$(last_job); } # DIRECTORY FLAG...
plain() { as_grace "cd && mkdir -p plain/logs && cp -R $1/scripts plain && cd plain && sbatch -Q --wait scripts/job.sh"; } # DIRECTORY
# The file has the same text in both directories, except for their names and Slurm's IDs.
is_as_plain() { # DIRECTORY FILE
    sed 's|/plain|/DIR|g; s/[0-9][0-9]*/N/g' "$far/plain/$2" >"$folder/plain" && test -s "$folder/plain" &&
        sed "s|/$1|/DIR|g; s/[0-9][0-9]*/N/g" "$far/$1/$2" | diff "$folder/plain" - >&2
}
has_lines() { [ "$(wc -l <"$far/$1")" -ge "$2" ]; } 2>/dev/null # FILE COUNT
lines_are() { same "$(tr '\n' ' ' <"$far/$1")" "$2 "; }          # FILE TEXT

foreign_start 2 "$requeuing" && foreign_up --native && cat >>"$folder/cluster/site/epilog" <<'END'
SLURM_CONF=/site/slurm/slurm.conf /usr/bin/scontrol show job "$SLURM_JOB_ID" | /bin/grep -E '^ *(WorkDir|StdOut|StdErr)=' >"/tmp/record"
/bin/mv /tmp/record "$(/bin/sed -n 's/^ *WorkDir=//p' /tmp/record)/epilog" || :
END
ok 'the cluster starts'

# ---- Slurm's record ----

asks='cd / && exec >"$SLURM_SUBMIT_DIR/result" && export PATH=/usr/bin:$PATH
scontrol show job $SLURM_JOB_ID | grep -E "JobName|Command|WorkDir|Std(In|Out|Err)"
scontrol -o show job $SLURM_JOB_ID | grep -o "Command=.* StdOut=[^ ]*"
squeue -j $SLURM_JOB_ID -ho "%j|%o|%.5j|%Z|%T" && squeue -h --job=$SLURM_JOB_ID -O command:200 | xargs
scontrol write batch_script $SLURM_JOB_ID - && echo out >&2'
script "$asks" '-J guide' '-o logs/%x-%j.out' '-e logs/%j.err' && submits record && ends 0 "$id" && plain record && is_as_plain record result &&
    grep -q 'Command=/u/grace/record/scripts/job.sh$' "$far/record/result" && within 60 is_idle && is_as_plain record epilog &&
    same "$(cat "$far"/record/logs/*)" out && grep -q "job $id: starts" "$far/.cache/waferd/output/slurm-$(slurm_id "$id").out"
ok "a script and the site's epilog get the paths of plain sbatch, and the agent's messages stay out of its log"

script 'scontrol show job $SLURM_JOB_ID | sed -n "s/^ *StdOut=//p" >result.$SLURM_ARRAY_TASK_ID && echo text' --array=3 &&
    submits task --wait && same "$(cat "$far/task/result.3")" "/u/grace/task/slurm-${id}_3.out" && within 60 is_idle &&
    grep -q "StdOut=/u/grace/task/slurm-${id}_3.out" "$far/task/epilog" && same "$(cat "$far"/task/slurm-*)" text &&
    script 'echo text' '-o runs/%j/log' && submits nested && ends 0 "$id" && same "$(cat "$far"/nested/runs/*/log)" text
ok "a task has one log, and a log that Slurm cannot open stops no job"

echo right >scripts/config && script 'field() { scontrol show job $SLURM_JOB_ID | sed -n "s/^ *$1=//p"; }
[ "$(field WorkDir)" = "$PWD" ] && cd / && echo "config: $(cat "$(dirname "$(field Command)")/config")" || exit
cd "$OLDPWD" && ! sbatch --wrap true && sbatch -Q -H -D / -o /dev/null -J elsewhere --wrap true && scancel -n elsewhere' &&
    id=$(submit --snapshot --queue cluster scripts/job.sh) && ends 0 "$id" && logged "$id" 'config: right' &&
    logged "$id" 'sbatch: error: the new job would run in .* removed when this job ends'
ok 'a snapshot has its own paths, and submits no job that would run in it'

# ---- the jobs that a script submits ----

box=$far/box && mkdir -p "$box/bin" "$box/tmp" "$box/proc" "$box/sys" "$box/dev" "$box/etc" "$box/var/tmp" && cp "$(command -v busybox)" "$box/bin" &&
    ln -s busybox "$box/bin/sh" && touch "$box/etc/passwd" "$box/etc/group" && chown -R 7001:7001 "$box"
link='echo link >>links && [ $(wc -l <links) -le 3 ] || exit
srun apptainer -q exec --userns ~/box sh -c "echo \$SLURM_PROCID >>segments; [ -z \"\$WAFER_CKPT_DIR\" ] || [ -w \"\$WAFER_CKPT_DIR\" ] || [ $SLURM_JOB_ID != \"\$WAFER_SLURM_JOB_ID\" ]" || exit
env -0 >environment
[ $(wc -l <links) = 3 ] || $SBATCH -Q -d afterany:$SLURM_JOB_ID $0'
chain_finishes() { # DIRECTORY COMMAND
    script "SBATCH=$2 PATH=\$PATH:$images/bin; $link" -N2 && submits "$1" --framework transformers --output-dir out && within 120 has_lines "$1/segments" 6 && within 60 is_idle
}
chain_finishes chain sbatch && ! tr '\0' '\n' <"$far/chain/environment" | grep -E "/runs/[0-9a-f]*/$id\b|/tmp/.*waferd-" >&2 &&
    grep -qzx "WAFER_JOB_ID=$id" "$far/chain/environment"
ok 'each link of a chain starts Apptainer on two nodes, and inherits no path of the first'
chain_finishes by-path "'env /usr/bin/sbatch'"
ok 'Apptainer also starts if another program calls sbatch by its path'

# The cluster has room for the successor, and for a job of another name that must not wait.
script 'echo begin >>links && if [ $(wc -l <links) = 1 ]; then
    sbatch -J persistent -d singleton --wrap $0 --test-only && /usr/bin/sbatch $0 && sbatch --wait -J other -d singleton --wrap true && squeue -h -n persistent -o %T >state
fi && echo end >>links' '--job-name "persistent"' --depend=singleton && submits turns && ends 0 "$id" && within 60 has_lines turns/links 4 &&
    lines_are turns/links 'begin end begin end' && lines_are turns/state PENDING && within 60 is_idle
ok 'a successor with singleton waits for the script, and a job of another name does not'

# ---- restarts ----

script 'for n in 1 2 3; do echo $n >out/best_model.pt; echo $n >>out/loss.csv; done; sleep 600' --no-requeue &&
    submits once --output-dir out && within 60 has_lines once/out/loss.csv 3 && preempt_all 2 && ends 1 "$id" && attempts_are "$id" length 1 &&
    lines_are once/out/loss.csv '1 2 3' && within 60 is_idle
ok 'a script with --no-requeue does not start again after a preemption'

script 'trial() { mkdir -p out/$1/checkpoint-10 && echo 1 >out/$1/checkpoint-10/model.pt && [ $1 != c ] && echo $1 >>results.csv; }
for name in a b c; do trial $name || exit; done' && submits grid --output-dir out && ends 1 "$id" && attempts_are "$id" length 1 &&
    lines_are grid/results.csv 'a b' && run 0 explain "$id" && out_has 'retry.max'
ok 'a failed trial does not repeat its grid'

# ---- a cleared cache ----

survives() { # DIRECTORY to remove, and the flags of a submission
    cleared=$1 && shift && partition DOWN && queued=$(submit --queue cluster --set retry.max=0 "$@") && within 60 has_node "$queued" &&
        rm -r "${far:?}/$cleared" && partition UP && ends 0 "$queued"
}
script true && survives .cache/waferd/output --sync cleared scripts/job.sh && attempts_are "$queued" length 1 &&
    survives .cache/waferd/output --snapshot scripts/job.sh && rm -r "$far/.cache/waferd/output" &&
    id=$(start --queue cluster --snapshot true) && ends 0 "$id" && attempts_are "$id" length 1
ok "queued and later jobs run after the directory of the agents' logs is removed"
survives .cache --sync cleared scripts/job.sh
ok 'a queued job runs after the whole cache is removed'

script 'scontrol ping && echo run >>runs && [ $(wc -l <runs) = 1 ] || exit 0
until [ -e go ]; do sleep 0.1; done && scontrol requeue $SLURM_JOB_ID && sleep 600' && submits running &&
    within 60 has_lines running/runs 1 && within 30 rm -rf "${far:?}/.cache" && # the agent may add a file during a removal
    touch "$far/running/go" && ends 0 "$id" && lines_are running/runs 'run run'
ok 'a running script can requeue itself after the whole cache is removed'
finish
