#!/bin/sh
# GPUs that need a reset, a slow driver, processes that cannot be killed, and unknown settings.
# shellcheck disable=SC1091,SC2154,SC2016
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

cp "$top_srcdir/tests/peers/nvidia-smi" .
export WAFER_RUN_NVIDIA_SMI="$PWD/nvidia-smi" WAFER_RUN_HEALTH_INTERVAL=1s WAFER_RUN_KILL_TIMEOUT=2s WAFER_RUN_MEM=90%
system_has() { wafer -o json system show "$1" | jq ".item | $2" | grep -q true; }
needs_reset() { system_has "$1" '.drain_reason // "" | test("recovery action .Reset")'; }
{ site_places && echo "lease: $((4 * slowness))s
pools: [{name: gpu, platform: h100x8, per_gpu: true}, {name: node, platform: h100x8}]"; } >"$folder/site.yaml"
site_begin && site_systems --pool gpu=h100x8:auto:g --pool node=h100x8:1:n --spool "$folder/spool" && within 30 are_up 9
ok 'the site starts'

within 30 grep -q 'unknown setting WAFER_RUN_MEM$' "$folder"/*.log && run 1 doctor --config "$folder/site.yaml" &&
    grep -q '^fail agents.*unknown setting WAFER_RUN_MEM:' "$folder/out"
ok 'an unknown setting is an error in the log and in doctor'

touch reset-0 && id=$(start --queue gpu --array 1-40 sh -c '[ $CUDA_VISIBLE_DEVICES != 0 ] || touch used') && ends 0 "$id" &&
    [ ! -e used ] && within 30 needs_reset g1 && needs_reset n1
ok 'a GPU that needs a reset gets none of 40 tasks; its system and its server are drained'
rm reset-0 && within 30 system_has g1 '.drained == false' && touch old-driver reset-1 && within 30 needs_reset g2 &&
    rm old-driver reset-1 && within 30 system_has g2 '.drained == false' && run 0 system undrain g1
ok 'a reset ends the drain, and an older driver is read too'

touch slow && run 0 run --set 'systems={count: 1, names: [g3]}' sh -c 'echo visible=$CUDA_VISIBLE_DEVICES.' && out_has visible=2. &&
    system_has g3 '.drained == false' && rm slow
ok 'a slow nvidia-smi changes nothing'

# A killed process cannot be reaped while its tracer does not wait for it.
program stuck <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exit 0
[ "$RANK" = 1 ] || { await traced; exit 1; }
exec python3 -c 'import ctypes, os, time
ctypes.CDLL(None).prctl(0x59616D61, ctypes.c_long(-1), 0, 0, 0)  # PR_SET_PTRACER_ANY
print(os.getpid(), file=open("pid", "w"), flush=True)
time.sleep(999)'
END
id=$(start --gpus 2 --launch per_rank ./stuck) && within 30 test -s pid && held=$(wafer -o json show "$id" | jq -r '.item.systems.allocated[0]')
python3 -c 'import ctypes, sys, time
if ctypes.CDLL(None).ptrace(0x4206, int(sys.argv[1]), 0, 0) == 0:  # PTRACE_SEIZE
    open("traced", "w")
    time.sleep(999)' "$(cat pid)" &
simulators="$simulators $!"
within 30 test -e traced && ends 0 "$id" && is "$id" .attempt 2 && has_event "$id" 'cannot be killed' &&
    system_has "$held" '.drain_reason | test("cannot be killed")'
ok 'a rank that cannot be killed ends the attempt and drains its systems, and the job runs elsewhere'

finish
