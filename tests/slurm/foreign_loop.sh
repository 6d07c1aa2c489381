#!/bin/sh
# A plain PyTorch loop falls back from the simulated wafers to a cluster whose Python lacks the package waferd.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
with_torch=1
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

example=$top_srcdir/examples/programs/train_loop.py
cat >"$folder/events" <<'END'
    if epoch == 8 and os.environ["WAFER_POOL"] != "cluster":
        print("waiting in epoch 8", flush=True)
        while not os.path.exists(os.environ["WAFER_ADAPTER_DIR"] + "/save"):
            optimizer.zero_grad(), optimizer.step()  # without gradients, it is only a sign of life
END
sed "/^for epoch/r $folder/events" "$example" >train.py
print_log() { wafer logs -n 40 "$id" | sed 's/^/# /' && false; }

mkdir "$folder/plain" && (cd "$folder/plain" && OMP_NUM_THREADS=1 PYTHONPATH=$top_srcdir/packaging/python unshare -n \
    "$WAFERD_TORCH_PYTHON" -B "$example" >log 2>&1) && foreign_start 1 && foreign_up --setup 'source ~/venv/bin/activate' &&
    run 1 run --snapshot --queue cluster python -c 'import waferd' && err_has "No module named 'waferd'"
ok "the script runs without Waferd, and the cluster's Python lacks the package"

{ id=$(start --queue wafer --snapshot --env OMP_NUM_THREADS=1 --output-dir out --fallback cluster --fallback-gpus 1 python train.py) &&
    within 300 logged "$id" 'waiting in epoch 8' && run 0 fallback "$id" && ends 0 "$id" && is "$id" .pool cluster &&
    same "$(wafer logs "$id" | sed -n 's/.*epoch \([0-9]*\): accuracy.*/\1/p' | xargs)" "$(seq 0 19 | xargs)" && run 0 fetch "$id" &&
    cmp "$folder/plain/out/final.pt" out/final.pt && cmp "$folder/plain/out/best.pt" out/best.pt && is "$id" .warning_count null; } || print_log
ok "it repeats no epoch, and ends with a plain run's weights and best model"
finish
