#!/bin/sh
# Two nights without the laptop, on a cluster that shares nothing with it.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
with_torch=1
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
settings='LR=0.004 HF_TOKEN=named-secret OTHER_TOKEN=kept-at-home DB_PASS=hunter2 HF_HUB_OFFLINE=1 ACCELERATE_TORCH_DEVICE=cpu'

# The tutorial's script, with a variable and a secret. While ~/slow exists, it cannot finish within Slurm's limit.
# The save before that limit outlasts the time that the Trainer has to begin it.
{
    cat <<'END'
import os, time, zlib
from torch.optim.optimizer import register_optimizer_step_post_hook
register_optimizer_step_post_hook(lambda *_: print("a step", flush=True) or os.path.exists(os.path.expanduser("~/slow")) and time.sleep(1))
import torch
save, delays = torch.save, [16]
def slow_save(*args, **options):
    if delays and os.path.exists(os.environ.get("WAFER_ADAPTER_DIR", "none") + "/save"):
        time.sleep(delays.pop())
    return save(*args, **options)
torch.save = slow_save
END
    sed 's/set_seed(0)/set_seed(zlib.crc32(os.environ["HF_TOKEN"].encode()))/; s/0\.005/float(os.environ["LR"])/' "$top_srcdir/examples/programs/train.py"
} >train.py
# work DIRECTORY: saves, waits for ~/go, and then saves again. Each rank writes a result, the last one late.
# A result is newer than the last save and has the name of a save, so only --saves tells them apart.
program work <<'END'
mkdir -p "$1" && echo run >>~/"runs.$WAFER_JOB_ID"
[ "$RANK" != 0 ] || echo early >"$1/step-1.pt"
await ~/go
[ "$RANK" = 0 ] || sleep 12
[ "$RANK" != 0 ] || echo late >"$1/step-2.pt"
sleep 0.1
echo final >"$1/model-$RANK.bin" && ln -sf "model-$RANK.bin" "$1/best"
END
# It saves only when it is stopped.
program saver <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec cat "$WAFER_RESUME_FROM"
trap 'echo saved on the signal >out/step-9.pt; exit' TERM
echo run >>~/"runs.$WAFER_JOB_ID"
while :; do sleep 0.2; done
END

on_cluster() { start --queue cluster --gpus 1 --launch per_rank "$@"; }
have_run() { for job; do test -e "$far/runs.$job" || return; done; }
ran() { same "$(wc -l <"$far/runs.$1")" "$2"; } # JOB TIMES
elapsed_s() { cluster_run squeue -h -j "$(slurm_id "$1")" -o %M | awk -F: '{ print $1 * 60 + $2 }'; } # JOB
has_run_for() { [ "$(elapsed_s "$1")" -ge "$2" ]; }                                                   # JOB SECONDS
# limit JOB...: the shortest time limit that stops no job within 20 s. The stop comes after three quarters of it.
# An agent learns the limit from a heartbeat, so this returns after several.
limit() {
    for job; do
        since_s=$(elapsed_s "$job") && cluster_run scontrol update JobId="$(slurm_id "$job")" TimeLimit=$(((since_s + 20) / 45 + 1)) || return
    done
    within 60 has_run_for "$job" $((since_s + 10))
}
is_queued() { [ "$(cluster_run squeue -h -j "$(slurm_id "$1")" -o %T)" = PENDING ]; }
wafer_systems() { for system in s1 s2 s3 s4; do run 0 system "$1" $system || return; done; } # VERB

foreign_start 2 OverTimeLimit=5 && foreign_up --setup 'source ~/venv/bin/activate' --set nodes=10 && touch "$far/slow" &&
    printf '%s: 8s\n' lease program_lease >>"$site" && come_back && mkdir "$far/project" && cp helpers work saver "$far/project" &&
    chown -R 7001 "$far/project" && wafer_systems drain &&
    trainer=$(with "$settings" on_cluster --snapshot --secret HF_TOKEN --framework transformers --output-dir out python train.py) &&
    moved=$(start --launch per_rank --queue wafer --output-dir out --fallback cluster --set fallback.program.workdir=/u/grace/project \
        --set fallback.after=1s --set fallback.return_after=1s ./saver) &&
    within 60 have_run "$moved" && within 120 logged "$trainer" 'a step' && limit "$moved" "$trainer" &&
    go_away && within 120 have_left "$trainer" "$moved" &&
    cluster_run scontrol update PartitionName=main State=DOWN && come_back && within 60 has_event "$trainer" 'continues in a new Slurm job' &&
    within 30 has_no_run_dir && has_verified "$trainer" 1
ok "a snapshot job saves ahead of Slurm's time limit without the controller, and that save comes home"

# A second job shows that the controller has had time to return the first.
within 60 is_queued "$moved" && witness=$(start --queue wafer --fallback cluster --set fallback.after=1s --set fallback.return_after=3s true) &&
    within 60 is "$witness" .pool cluster && wafer_systems undrain && ends 0 "$witness" && is "$moved" .pool cluster &&
    wafer_systems drain && cluster_run scontrol update PartitionName=main State=UP && ends 0 "$moved" && logged "$moved" 'saved on the signal'
ok 'a job does not return by itself while its newest save is on the cluster'

pair=$(start --snapshot --queue cluster --systems 2 --set program.gpus_per_system=1 ./work pair) &&
    failing=$(on_cluster --snapshot sh -c '. ./helpers; echo run >>~/"runs.$WAFER_JOB_ID"; await ~/go; echo why >report.txt; exit 3') &&
    in_place=$(on_cluster --set program.workdir=/u/grace/project --output-dir in_place --saves 'step-*.pt' ./work in_place) &&
    within 60 have_run "$pair" "$failing" "$in_place" && within 60 has_verified "$pair" 1 && within 120 runs_attempt "$trainer" 2 &&
    within 120 logged "$trainer" 'resuming from' && go_away && touch "$far/go" && rm "$far/slow" &&
    within 180 have_left "$trainer" "$pair" "$failing" "$in_place" && ! is_on_cluster named-secret &&
    ! is_on_cluster kept-at-home && ! is_on_cluster hunter2 && ! is_on_cluster "$(sed -n 5p "$ada/.ssh/cluster")"
ok 'jobs that end without the controller free their nodes, and leave no credential of the submitter'

come_back && ends 0 "$trainer" && is "$trainer" .attempt 2 && logged "$trainer" 'not sent to the cluster.* OTHER_TOKEN' &&
    same "$(wafer logs "$trainer" | grep -c ' a step$')" 200 && run 0 fetch "$trainer" &&
    mv out fetched && with "$settings" as_ada one python train.py >/dev/null 2>&1 && cmp out/model.safetensors fetched/model.safetensors
ok "wafer fetch gives a plain run's weights, and no step was repeated"

ends 0 "$pair" && ran "$pair" 2 && run 0 fetch "$pair" && same "$(cat pair/step-2.pt pair/model-0.bin pair/model-1.bin | tr '\n' ,)" late,final,final, &&
    ends 1 "$failing" && is "$failing" .exit.code 3 && ran "$failing" 1 && run 0 fetch "$failing" && same "$(cat report.txt)" why
ok 'the files of a job on two nodes, and those of a failed job, come home too'

echo 'echo Welcome' >"$far/.bashrc" && ends 0 "$in_place" && jobs=$(last_job) && run 0 fetch "$in_place" && same "$(cat in_place/best)" final &&
    same "$(last_job)" "$jobs" && echo changed >"$far/project/in_place/step-2.pt" && run 74 ckpt export "$in_place" none && err_has 'step-2.pt has changed' && test ! -e none
ok 'wafer fetch copies a result that is in place on the cluster, without a job'

finish
