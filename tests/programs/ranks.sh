#!/bin/sh
# A command runs once, unless its job asks for ranks.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

cp "$top_srcdir/tests/peers/nvidia-smi" .
export WAFER_RUN_NVIDIA_SMI="$PWD/nvidia-smi"
{ site_places && echo 'pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8, per_gpu: true}]'; } >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:4:s --pool gpu=h100x8:auto:g --spool "$folder/spool" && within 30 are_up 12
ok 'a site has a pool of wafers and a pool of GPUs'

# Each process adds RANK/WORLD_SIZE to a file. It then waits for the file $HOLD, if that is set.
program shows <<'END'
echo "${RANK--}/${WORLD_SIZE--}" >>"seen.$WAFER_JOB_ID.$WAFER_ATTEMPT"
[ -z "${HOLD-}" ] || await "$HOLD"
END
mkdir bin && PATH=$PWD/bin:$PATH && for name in torchrun swift; do
    echo 'echo "${RANK--}/${PET_NPROC_PER_NODE--}" >>"seen.$WAFER_JOB_ID.1"' | program bin/$name
done
saw() { same "$(sort "seen.$1" 2>/dev/null | xargs)" "$2"; } # JOB.ATTEMPT PROCESSES
gives() {                                                    # PROCESSES ARGUMENT...
    expected=$1 && shift && run 0 "$@" && id=$(last_job) && ends 0 "$id" && saw "$id.1" "$expected"
}
stores() { same "$(wafer -o json show --spec "$1" | jq -r '.. | .launch? // empty')" "$2"; } # JOB MODE
rejects() {
    before=$(last_job) && run 64 "$@" && err_has '--launch per_rank' && err_has '--launch plain' && same "$(last_job)" "$before"
}

cat >predict.py <<'END'
import os
with open("rows", "a") as rows:
    for row in range(20):
        print(row, os.environ["CUDA_VISIBLE_DEVICES"].count(",") + 1, file=rows)
END
rejects run --gpus 2 -- python3 predict.py && [ ! -e rows ] &&
    run 0 run --gpus 2 --launch plain -- python3 predict.py && same "$(cat rows)" "$(seq -f '%g 2' 0 19)"
ok 'a prediction on two GPUs needs --launch, and then writes each row once'

echo 'import os; print(1 + int(os.environ.get("RANK", -1)))' >seed.py
run 0 run -q python3 seed.py && same "$(cat "$folder/out")" "$(python3 seed.py)" && stores "$(last_job)" plain &&
    run 0 run -q --gpus 1 python3 seed.py && same "$(cat "$folder/out")" "$(python3 seed.py)"
ok 'a script has the same seed as in a shell'
run 0 run -q env && ! grep -E '^((LOCAL_|GROUP_|NODE_)?RANK|(LOCAL_)?WORLD_SIZE|MASTER_.*|TORCHELASTIC_.*|PET_.*)=' "$folder/out" &&
    out_has WAFER_WORLD_SIZE=1
ok "one process gets none of torchrun's variables"

while read -r expected words; do
    eval "gives '$(echo "$expected" | tr , ' ')' run $words" </dev/null
    ok "$expected: $words"
done <<'END'
0/2,1/2 --gpus 2 --launch per_rank ./shows
0/2,1/2 --gpus 2 --set program.launch=per_rank ./shows
0/2,1/2 --gpus 2 --ranks-per-system gpu ./shows
0/2,1/2 --gpus 2 --systems 2 ./shows
0/2,1/2 --ranks-per-system 2 ./shows
0/2,1/2 --set 'systems={count: 2}' ./shows
0/1 --systems 1 ./shows
0/1 --set systems.count=1 ./shows
0/1 --set program.ranks_per_system=1 ./shows
0/1 --launch per_rank ./shows
-/- --set 'systems.names=[s2]' ./shows
-/- --gpus 0.5 ./shows
-/- --fallback gpu --fallback-gpus 1 ./shows
0/2,1/2 --gpus 2 --framework transformers --output-dir 'out-${WAFER_JOB_ID}' ./shows
0/2,1/2 --gpus 2 --framework lightning --output-dir 'out-${WAFER_JOB_ID}' ./shows
-/- --gpus 1 --framework transformers --output-dir 'out-${WAFER_JOB_ID}' ./shows
-/- --gpus 2 --framework modelzoo --output-dir 'out-${WAFER_JOB_ID}' ./shows
-/2 --gpus 2 torchrun train.py
-/1 torchrun train.py
0/- torchrun train.py --node_rank '${RANK}'
END

echo 'for step in waferd.resumable(range(3)): pass' >loop.py
for words in '--gpus 2 bash shows' '--gpus 2 --stdin ./shows' '--gpus 2 --plan ./shows' '--gpus 2 python3 loop.py' \
    '--gpus 2 --framework pytorch ./shows' '--fallback gpu --fallback-gpus 2 ./shows' '--fallback gpu --set fallback.gpus=2 ./shows'; do
    eval "rejects run $words" </dev/null
    ok "rejected: $words"
done
PYTHONPATH=$top_srcdir/packaging/python PATH=$top_builddir:$PATH python3 -B - >"$folder/out" <<'END'
import waferd
try:
    waferd.submit(["./shows"], gpus=2)
except waferd.Error as error:
    print(error.code, error)
waferd.wait(waferd.submit(["./shows"], gpus=2, launch="per_rank"), timeout=120)
END
out_has E_USAGE && out_has '--launch per_rank' && out_has '--launch plain' && saw "$(last_job).1" '0/2 1/2'
ok 'waferd.submit() has the same rule'

echo '{apiVersion: wafer/v1, kind: Job, name: file, program: {command: [./shows]}}' >job.yaml
gives 0/1 submit --queue gpu job.yaml && gives 0/1 rerun "$id" && gives '0/2 1/2' rerun --gpus 2 "$id" && gives '0/2 1/2' submit --gpus 2 job.yaml
ok 'a job file and its reruns keep their ranks'
run 0 run --pty --gpus 2 ./shows </dev/null && saw "$(last_job).1" '0/2 1/2'
ok 'so does --pty'

gives -/- run --gpus 1 ./shows && single=$id && gives -/- rerun "$single" && rejects rerun --gpus 2 "$single" &&
    gives '0/2 1/2' rerun --systems 2 "$single" && gives 0/1 rerun --launch per_rank "$single" &&
    gives -/- rerun --gpus 2 --launch plain "$single" && gives -/- rerun --systems 3 "$id"
ok 'a rerun of one process has the rule of its first submission'
gives -/- run --gpus 1 swift sft && gives -/2 rerun --gpus 2 "$id" && gives -/1 run --queue gpu torchrun train.py && gives -/2 rerun --gpus 2 "$id"
ok 'a rerun starts a launcher once, although it now has two GPUs'
gives '0/2 1/2' run --systems 2 ./shows && gives -/- rerun --framework modelzoo --output-dir zoo "$id"
ok "a rerun with another framework gets that framework's mode"
gives -/- run ./shows && wafer show --spec "$id" | sed 's/^\( *launch:\) .*/\1 per_rank/' >edited.yaml && gives 0/1 submit edited.yaml
ok 'the mode of an edited job file counts'
mkdir mpi && program mpi/mpirun <<'END'
echo ran >>mpi/runs
END
run 1 run --systems 2 --launch per_rank mpi/mpirun ./shows && err_has 'mpirun starts 2 times' && test ! -e mpi/runs &&
    run 0 run --systems 2 --launch plain mpi/mpirun ./shows && same "$(cat mpi/runs)" ran
ok 'a job that would start mpirun several times fails before it does'

id=$(start --hold ./shows) && run 0 update "$id" --set systems.count=2 && run 0 release "$id" && ends 0 "$id" && saw "$id.1" '0/2 1/2' &&
    id=$(start --env HOLD=never ./shows) && within 30 saw "$id.1" -/- && run 0 resume --systems 2 "$id" &&
    within 30 saw "$id.2" '0/2 1/2' && run 0 cancel --now "$id"
ok 'a job gets ranks with more systems from update or resume'
id=$(start --env HOLD=never --queue wafer --fallback gpu --fallback-gpus 2 --framework transformers --output-dir moved ./shows) &&
    stores "$id" per_rank && within 30 saw "$id.1" -/- && run 0 resume --pool gpu "$id" && within 60 saw "$id.2" '0/2 1/2' &&
    run 0 cancel --now "$id"
ok 'a trainer has ranks only in the pool where it has several GPUs'
second='{framework: transformers, command: [./shows]}'
id=$(start --env HOLD=never --queue wafer --fallback gpu --output-dir second --set "fallback.program=$second" ./shows) &&
    within 30 saw "$id.1" -/- && run 0 resume --pool gpu "$id" && within 60 saw "$id.2" -/- && run 0 cancel --now "$id"
ok 'a second trainer of one process gets no ranks either'

# This job file gives the job that the previous release stored for the command.
echo '{apiVersion: wafer/v1, kind: Job, name: shows, program: {command: [./shows], env: {WAFER_EXACT_OUTPUT: "1"}}}' >stored.yaml
run 0 submit --key stored stored.yaml && id=$(last_job) && same "$(start --key stored --env WAFER_EXACT_OUTPUT=1 ./shows)" "$id" &&
    id=$(start --key new ./shows) && same "$(start --key new ./shows)" "$id" && ! start --key new --launch per_rank ./shows
ok 'a key finds its job, even one that was stored without a mode'

cat >fails.py <<'END'
import os, sys
case = sys.argv[1]
if case == "variable":
    print(os.environ["LOCAL_RANK"])
if case == "group" and "RANK" not in os.environ:
    raise ValueError("Default process group has not been initialized, please make sure to call it")
if case == "other":
    print("RANK is not set, so this process trains alone", file=sys.stderr)
    raise KeyError("lora_rank or LORA_RANK")
END
echo 'printenv $WORLD_SIZE' >piped
for words in 'python3 fails.py variable' 'python3 fails.py group' "sh -c 'sh -u <piped'" "sh -c 'test -n \"\$RANK\"'"; do
    eval "run 1 run $words" && err_has 'add --launch per_rank' && id=$(last_job) && is "$id" .attempt 1 &&
        run 0 explain "$id" && out_has 'add --launch per_rank'
    ok "a failure for lack of a rank names --launch per_rank: $words"
done
run 0 run --launch per_rank python3 fails.py variable && run 1 run python3 fails.py other && ! grep -e --launch "$folder/err"
ok 'that flag helps, and another failure gets no such advice'
finish
