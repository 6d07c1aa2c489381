# sharded_lib.sh - sourced by the tests of sharded trainings. These run two ranks on CPUs, and sharded.py lists their faults.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/trainers/lib.sh"
python=${WAFERD_TRL_DIR-}/bin/python
needs 'DeepSpeed and PEFT (WAFERD_TRL_DIR)' test -x "${WAFERD_TRL_DIR:-/nonexistent}/bin/deepspeed"
export DS_ACCELERATOR=cpu ACCELERATE_TORCH_DEVICE=cpu GLOO_SOCKET_IFNAME=lo TORCHDYNAMO_DISABLE=1 HF_HUB_OFFLINE=1
cp "$top_srcdir"/tests/trainers/sharded*.py . && site_with ''

plain_rank() { # RANK SCRIPT...
    rank=$1 && shift
    RANK=$rank LOCAL_RANK=$rank WORLD_SIZE=2 LOCAL_WORLD_SIZE=2 MASTER_ADDR=127.0.0.1 MASTER_PORT=29500 "$python" "$@"
}
# runs_plainly SCRIPT...: train without Waferd, and keep the hashes of the weights.
runs_plainly() {
    plain_rank 1 "$@" >"$folder/out" 2>&1 &
    plain_rank 0 "$@" >"$folder/err" 2>&1 && wait $! && cat weights-0 weights-1 >plain-weights
}
has_plain_weights() { same "$(cat weights-0 weights-1)" "$(cat plain-weights)"; }

# sharded FAULTS FRAMEWORK SCRIPT...: submit a job, and set $id. $setting, if set, is passed to --set.
sharded() {
    rm -rf out steps paused go-on weights-? ./*.done
    id=$(export FAULTS="$1" && framework=$2 && shift 2 &&
        start --priority p3 --systems 2 --framework "$framework" --output-dir out ${setting:+--set "$setting"} -- "$python" "$@")
}
# has_trained FIRST LAST...: the job began the steps of these ranges, in this order.
has_trained() { same "$(xargs <steps)" "$(echo "$@" | xargs -n 2 seq | xargs)"; }

# trainer_survives SHARDING: the Trainer saves every four steps, and once more before it is preempted.
trainer_survives() {
    runs_plainly sharded_trainer.py "$1" && ! cmp -s weights-0 weights-1
    ok "$1: without Waferd, each rank trains its own shards"
    sharded crash=5,pause=10 transformers sharded_trainer.py "$1"
    { pauses && preempt && ends 0 "$id" && is "$id" .attempt 3 && has_trained 1 5 5 14 && has_plain_weights &&
        ! has_event "$id" JOB_WARNING; } || print_log
    ok "$1: after the death of one rank and a preemption, the job has a plain run's weights"
}
