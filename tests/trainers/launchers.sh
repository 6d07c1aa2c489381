#!/bin/sh
# Which commands start once, and which ones choose GPUs that the job may not hold. The launchers are stand-ins.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with ''
mkdir bin && PATH=$PWD/bin:$PATH
for name in accelerate conda cszoo deepspeed python3.0 torchrun trainer trl tune uv; do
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
1 per_rank torchrun train.py
1 per_rank trainer --num_processes 1
1 per_rank tune ls
END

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
finish
