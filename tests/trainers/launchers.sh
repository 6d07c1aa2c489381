#!/bin/sh
# Which commands start once, and which ones choose GPUs that the job may not hold. The launchers are stand-ins.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with ''
mkdir bin && PATH=$PWD/bin:$PATH
for name in accelerate axolotl conda cszoo deepspeed llamafactory-cli python3.0 swift torchrun trainer trl tune uv; do
    echo 'mode=${RANK+per_rank}${PET_NNODES+per_host}; echo "mode=${mode:-plain}"' | program "bin/$name"
done

while read -r systems expected words; do
    eval "run 0 run --systems $systems $words" </dev/null && same "$(sed -n 's/.*mode=//p' "$folder/out" | paste -sd,)" "$expected"
    ok "$expected with --systems $systems: $words"
done <<'END'
1 plain cszoo fit params.yaml
2 plain uv run cszoo fit params.yaml
1 per_host trl sft --output_dir out
2 per_host trl grpo --output_dir out
1 per_host tune run recipe
2 per_host tune run --nproc_per_node 2 recipe
2 per_host llamafactory-cli train a.yaml
1 plain llamafactory-cli train a.yaml
2 per_rank,per_rank axolotl train a.yaml --launcher python
2 per_host swift sft
2 per_rank,per_rank swift build
2 per_host uv run --python /venv/bin/python python -m torch.distributed.run train.py
2 per_host uv run --python=/venv/bin/python torchrun train.py
2 per_host uv run time -p torchrun train.py
2 per_host trainer --num_processes 2
2 per_host python3.0 launch.py --nproc-per-node=2
2 per_rank,per_rank python3.0 train.py --num_processes 8
2 per_rank,per_rank conda run -n deepspeed python train.py
2 per_rank,per_rank uv run --with trl python train.py
2 per_rank,per_rank --launch per_rank trl sft
1 per_rank python3.0 train.py trl sft
1 per_rank python3.0 -u
1 per_host torchrun train.py
1 plain trainer --num_processes 1
1 per_rank tune ls
END

echo 'echo "nodes=${NNODES-},${NPROC_PER_NODE-},${FORCE_TORCHRUN-}."' | program bin/swift && cp bin/swift bin/lmf
run 0 run --systems 2 lmf train && out_has nodes=1,2,1. && run 0 run --systems 2 swift sft && out_has nodes=1,2,. &&
    run 0 run --systems 2 --launch per_host swift sft && out_has nodes=,,.
ok 'LLaMA-Factory and ms-swift get the size of the job, unless the user chooses the launch'
echo 'echo "world=$RANK,$WORLD_SIZE,$LOCAL_RANK,$PET_NPROC_PER_NODE."' | program bin/axolotl
run 0 run --systems 2 axolotl train a.yaml && same "$(grep -o 'world=.*' "$folder/out")" world=0,1,0,2.
ok "Axolotl starts once on each host, and gets that host's rank for the case of one GPU"
run 0 run --systems 2 --env NNODES=5 swift sft && out_has nodes=5,2,. &&
    (export NPROC_PER_NODE=3 && run 0 run --systems 2 swift sft) && out_has nodes=1,3,.
ok "the user's own values stay"

run 0 run --systems 2 trainer && err_has 'runs 2 times, once for each rank; if it starts the ranks itself, add --launch per_host' &&
    run 0 run --systems 2 python3.0 train.py && ! err_has 'runs 2 times' && run 0 run trainer && ! err_has 'add --launch'
ok 'several copies of another command than Python are announced'

mkdir failing && echo 'exit 3' | program failing/torchrun
run 1 run --systems 2 --set retry.max=0 failing/torchrun && has_event "$(last_job)" ' torchrun exited with code 3' &&
    run 1 run --systems 2 --set retry.max=0 sh -c 'torchrun a.py; exit 3' && has_event "$(last_job)" 'the command exited with code 3'
ok "a launcher's failure names no rank"

warnings() { grep -c 'warning: .* of another job' "$folder/err"; }
while read -r expected words; do
    eval "run 0 run $words" </dev/null && same "$(warnings)" "$expected"
    ok "$expected warnings: $words"
done <<'END'
1 deepspeed --num_gpus 2 train.py
1 -d uv run deepspeed --include=localhost:0,1 train.py
1 -d accelerate launch --gpu_ids 0,1 train.py
1 -d CUDA_VISIBLE_DEVICES=0 trainer
1 -d 'export CUDA_VISIBLE_DEVICES=0,1; trainer'
0 -d 'CUDA_VISIBLE_DEVICES=$LOCAL_RANK trainer'
0 -d accelerate launch --gpu_ids all train.py
0 -d 'deepspeed --include localhost:$CUDA_VISIBLE_DEVICES train.py'
0 -d deepspeed train.py --num_gpus 2
0 -d trainer --num_gpus 2
END
submits() { printf '%s\n' '#!/bin/sh' '#SBATCH -N 1' "$@" >job.sh && run 0 submit --hold job.sh; }
submits 'python prepare.py' "srun deepspeed \\" '  --num_gpus 2 train.py' && err_has 'with --num_gpus, deepspeed ignores' &&
    submits '# deepspeed --num_gpus 2 train.py' true && same "$(warnings)" 0
ok 'a batch script gets the warning too, except for a comment'
echo 'deepspeed --include localhost:0 train.py' >run.sh && run 0 run --hold -d bash run.sh && err_has 'with --include, deepspeed ignores'
ok 'so does a shell script that the command names'
echo 'torchrun --nproc-per-node ${GPUS:-8} train.py | tee log' >run.sh && run 0 run --hold -d bash run.sh && err_has 'add --gpus' &&
    run 0 run --hold -d --systems 2 bash run.sh && ! err_has 'add --gpus' &&
    run 0 run --hold -d torchrun --nproc-per-node=auto train.py && ! err_has 'add --gpus'
ok 'a job of the default size that starts several ranks gets a warning'
finish
