#!/bin/sh
# preempted.sh: one Trainer script that resumes by itself, stopped three times under Waferd and under Slurm's requeue.
# It trains 300 steps of 100 ms and saves every 100. Each stop comes at a seeded time of 2 to 9 s after an attempt's first
# step. A time is the sum over the attempts, from the start of the script until the scheduler has freed its resources.
# A warm-up precedes three rounds, in which each way goes first once. The figures are the medians of the rounds.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
: "${top_srcdir:=$(dirname "$0")/../..}"
. "$top_srcdir/tests/peers/slurm.sh"
python=${WAFERD_TORCH_PYTHON-}
{ slurm_is_installed && [ -x "$python" ]; } || { echo '# Slurm or PyTorch is missing: preempted_vs_slurm is skipped' >&2 && exit; }
. "$top_srcdir/tests/programs/lib.sh"
trap 'slurm_stop; clean' EXIT
{ site_with '' && slurm_start "$folder/slurm" 1 2 ''; } >&2 || exit
export OMP_NUM_THREADS=1 HF_HUB_OFFLINE=1

cat >train.py <<'END'
import os, sys, time, torch
from transformers import Trainer, TrainingArguments
from transformers.trainer_utils import get_last_checkpoint

class Model(torch.nn.Linear):
    def forward(self, x):
        time.sleep(0.1)
        print(trainer.state.global_step + 1, time.thread_time(), file=steps, flush=True)
        return {"loss": super().forward(x).square().mean()}

steps = open("steps", "a")
args = TrainingArguments("out", max_steps=int(os.getenv("MAX_STEPS", 300)), save_steps=100, use_cpu=True, report_to=[], enable_jit_checkpoint=sys.argv[1] == "jit")
trainer = Trainer(Model(4, 1), args, train_dataset=[{"x": torch.ones(4)}] * 8000)
trainer.train(resume_from_checkpoint=os.path.isdir("out") and get_last_checkpoint("out"))
END
# With exec, Slurm waits for the trainer's own signal handler.
printf '#!/bin/sh\ndate +%%s.%%N >began\nexec %s train.py "$@"\n' "$python" >job.sh && chmod +x job.sh

waferd_submit() { id=$(start --framework transformers --output-dir out ./job.sh plain); }
waferd_stop() { wafer -q requeue --hold "$id"; }
waferd_is_free() { is "$id" ' | IN(.state; "HELD", "SUCCEEDED")' true; }
waferd_release() { wafer -q release "$id"; }
requeue_submit() { id=$(sbatch --parsable --requeue -o /dev/null job.sh "$1"); }
requeue_stop() { scontrol requeuehold "$id"; }
requeue_is_free() { [ -z "$(squeue -h -t running,completing)" ]; }
# Slurm rejects a start within a second or two of the last stop, and by default waits two minutes.
requeue_release() { sleep 3 && scontrol release "$id" && scontrol update JobId="$id" StartTime=now; }

has_steps() { [ "$(wc -l <steps)" -gt "$1" ]; }
await_end() { within 300 "$1_is_free" >&2 && echo "$(cat began) $(date +%s.%N)" >>attempts; }

# measure SCHEDULER MODE: as JSON, the repeated steps, the seconds, and the median CPU time of a step.
measure() {
    rm -rf out attempts && : >steps && seed=1 && count=0 && "$1_submit" "$2" || return
    for _ in 1 2 3; do
        within 300 has_steps "$count" >&2 && draw 70 && sleep "$((2 + drawn / 10)).$((drawn % 10))" && "$1_stop" && await_end "$1" &&
            count=$(wc -l <steps) && "$1_release" || return
    done
    within 300 grep -q '^300 ' steps >&2 && await_end "$1" || return
    printf '{"repeated": %s, "seconds": %s, "step_ms": %s}\n' $(($(wc -l <steps) - 300)) \
        "$(awk '{ sum += $2 - $1 } END { printf "%.1f", sum }' attempts)" \
        "$(awk '$1 == step + 1 && NR > 1 { print ($2 - cpu) * 1000 } { step = $1; cpu = $2 }' steps | sort -g | awk '{ v[NR] = $1 } END { print v[int(NR / 2)] }')"
}

# The warm-up loads PyTorch and Transformers into the page cache.
MAX_STEPS=2 ./job.sh jit >warm-up.log 2>&1 || { cat warm-up.log >&2 && exit 1; }
for order in 'waferd slurm jit' 'jit waferd slurm' 'slurm jit waferd'; do
    for way in $order; do
        case $way in
        waferd) measure waferd plain ;;
        slurm) measure requeue plain ;;
        jit) measure requeue jit ;;
        esac >>"$way.json" || exit
    done
done
jq -cn --slurpfile waferd waferd.json --slurpfile slurm slurm.json --slurpfile jit jit.json '
    def rounded: . * 100 | round / 100;
    def median(f): map(f) | sort | .[length / 2 | floor];
    def summary: "\(median(.repeated)) repeated steps in \(median(.seconds)) s";
    def figure($name; $other; $title): [$other, $waferd] | transpose | map(.[0].seconds / .[1].seconds | rounded) |
        {$name, value: median(.), unit: "x", limit: null,
         note: "\(min) to \(max) in \(length) rounds; Waferd: \($waferd | summary); \($title): \($other | summary)"};
    figure("preempted_vs_slurm"; $slurm; "Slurm"),
    figure("preempted_vs_slurm_jit"; $jit; "Slurm with enable_jit_checkpoint"),
    ([$waferd, $slurm | median(.step_ms)] |
        {name: "adapter_step_percent", value: (.[0] - .[1] | rounded), unit: "%", limit: null,
         note: "the CPU time of a step of 100 ms: \(.[0] | rounded) ms against \(.[1] | rounded) ms without the adapter"})'
