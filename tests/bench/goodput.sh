#!/bin/sh
# goodput.sh: what the default saves of the Trainer, of Lightning and of a loop cost, and what a crash or a stop loses.
#
#   GOODPUT_ROWS      `pause` takes about 8 minutes. `training` takes 7 minutes for each adapter and state. Default: both
#   GOODPUT_ADAPTERS  Default: transformers lightning pytorch
#   GOODPUT_STATES    MIBxTENSORS. Default: 256x16 256x2048 1024x16 1024x2048, and for `training` only the last
#
# The state is the weights and AdamW's tensors. A save may also have the gradients, which the state does not count.
# A step takes 20 ms of CPU time in small operations, like a step that launches kernels on a GPU. It prints its start
# time, and whether a save is being written. All figures come from those lines. The script makes no saves of its own.
# PyTorch has its default number of threads, unless OMP_NUM_THREADS is set.
#
# pause     The time by which the steps from a save's start to its end exceed the median step. That includes the waits
#           for the GIL. A figure is the median of three saves after the first. For those, the script shortens the
#           interval, but leaves time for the first save's backup.
#           A *copy* is the median time of one memmove() of the state into memory that is in use.
#           The same script runs without Waferd for torch.save(), for async_save() with its defaults, and for
#           async_save() with a process and a reused stager. Before each of their saves, it uses and frees twice the
#           state's memory, because a virtual machine may have returned free memory to its host.
# training  One undisturbed job trains for five minutes with default settings. Its share of pauses includes the first
#           save and the wait at the training's end. A crash would lose the most work just before a save is complete.
#           A second job checks that: it is killed during its third save, and must resume from its second.
#           It is then requeued, which gives the steps that a planned stop repeats.
#
# A figure is that of the worst adapter, and its note has each adapter.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
: "${top_srcdir:=$(dirname "$0")/../..}"
python=${WAFERD_TORCH_PYTHON-}
[ -x "$python" ] || { echo '# PyTorch is missing: the figures of the default saves are skipped' >&2 && exit; }
. "$top_srcdir/tests/programs/lib.sh"
site_with '' >&2 || exit
export HF_HUB_OFFLINE=1
adapters=${GOODPUT_ADAPTERS:-transformers lightning pytorch}
cp "$top_srcdir/tests/bench/goodput_training.py" train.py && mkdir logs || exit

submit() { # ROW ADAPTER STATE
    echo "# $*" >&2
    rm -rf out
    id=$(start --launch plain --framework "$2" --output-dir out "$python" train.py "$@")
}
keep_log() { wafer logs --bare --stream out "$id" >"logs/$1-$2-$3"; }
run_job() { submit "$@" && run 0 wait --timeout 15m "$id" >&2 && keep_log "$@"; }
has_steps() { [ "$(wafer logs --bare --stream out "$id" | grep -c "^attempt $1 step")" -ge 20 ]; } # ATTEMPT

disturb() {
    submit "$@" && within 300 has_steps 2 >&2 && run 0 requeue "$id" >&2 && within 300 has_steps 3 >&2 &&
        keep_log "$@" && run 0 cancel "$id" >&2 && within 300 is "$id" .state CANCELLED >&2
}

measure_pause() {
    for state in ${GOODPUT_STATES:-256x16 256x2048 1024x16 1024x2048}; do
        for peer in torch_save async_save tuned_async_save; do
            echo "# pause $peer $state" >&2
            "$python" train.py pause "$peer" "$state" >"logs/pause-$peer-$state" 2>errors || { cat errors >&2 && return 1; }
        done
        for adapter in $adapters; do run_job pause "$adapter" "$state" || return; done
    done
}

measure_training() {
    for state in ${GOODPUT_STATES:-1024x2048}; do
        for adapter in $adapters; do
            disturb disturbed "$adapter" "$state" && run_job training "$adapter" "$state" || return
        done
    done
}

status=0
for row in ${GOODPUT_ROWS:-pause training}; do "measure_$row" || status=1; done
"$python" "$top_srcdir/tests/bench/goodput_figures.py" logs && exit $status
