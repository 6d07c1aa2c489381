#!/bin/sh
# Containers that a job's own command starts. Podman's service stands in for Docker's daemon.
# shellcheck disable=SC1091,SC2154,SC2016,SC2015,SC2034 # lib.sh has the variables; jobs expand their own
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && unshare --mount --net true 2>/dev/null && exec unshare --mount --net "$0" inside
    echo '1..0 # SKIP only root can give Podman its own namespaces' && exit
fi
PATH=${WAFERD_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/waferd}/images/bin:$PATH
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs 'Podman and Apptainer (scripts/install-deps images)' sh -c 'command -v podman && command -v crun && command -v apptainer'

export CONTAINERS_CONF="$PWD/containers.conf" CONTAINERS_STORAGE_CONF="$PWD/storage.conf" PATH="$PWD/bin:$PATH"
printf '%s\n' '[storage]' 'driver="vfs"' "runroot=\"$folder/run\"" "graphroot=\"$folder/graph\"" >storage.conf
printf '%s\n' '[containers]' 'cgroups="disabled"' 'netns="host"' 'ipcns="host"' 'default_ulimits=[]' 'log_driver="k8s-file"' \
    '[engine]' 'runtime="crun"' 'cgroup_manager="cgroupfs"' 'events_logger="file"' 'lock_type="file"' "tmp_dir=\"$folder/podman\"" >containers.conf
mkdir -p bin data root/bin root/tmp root/proc root/sys root/dev root/etc root/root root/var/tmp && cp "$(command -v busybox)" root/bin &&
    for name in sh sleep cat touch mktemp; do ln -s busybox "root/bin/$name"; done && echo weights >root/late && touch data/file root/etc/passwd root/etc/group &&
    ip link set lo up && { [ -e /sys/fs/cgroup/cgroup.controllers ] || mount -t cgroup2 none /sys/fs/cgroup; } &&
    tar -C root -c . | podman import -q - localhost/box >/dev/null && ln -s "$(command -v podman)" bin/docker && site_with '' || exit 99
podman system service -t 0 "unix://$folder/engine.sock" 2>/dev/null &
simulators="$simulators $!"
trap 'podman rm -af -t 0 >/dev/null; clean' EXIT
within 20 test -S "$folder/engine.sock"

state_is() { same "$(podman ps -a -f "name=$1" --format '{{.State}}' | cut -d' ' -f1 | sed 's/running/Up/; s/exited/Exited/')" "$2"; } # NAME STATE
slow() { start --set checkpoint.grace=1s "$@"; }

podman run -d --name other localhost/box sleep 900 >/dev/null &&
    id=$(slow docker --url "unix://$folder/engine.sock" run --rm --name one localhost/box sh -c 'echo "in $0"; sleep 900' '${WAFER_ATTEMPT}') &&
    within 60 logged "$id" 'in 1' && run 0 requeue "$id" && within 60 logged "$id" 'in 2' && run 0 cancel "$id" &&
    within 60 is "$id" .state CANCELLED && ! podman container exists one && state_is other Up
ok "a daemon's container ends with each attempt, and other containers stay"
program train.sh <<END
export CONTAINER_HOST=unix://$folder/engine.sock
docker exec other sh -c 'echo "\$# words"' run
docker container run --name two localhost/box sh -c 'echo ready; sleep 900'
END
id=$(slow --set retry.max=0 sh -c 'echo $PPID >supervisor; exec "$0"' ./train.sh) && within 60 logged "$id" ready && logged "$id" '0 words' &&
    run 0 queue stop wafer && kill -KILL "$(cat supervisor)" && within 60 state_is two Exited &&
    { wafer -q cancel --now "$id" 2>/dev/null || :; } && run 0 queue start wafer
ok 'one that a script starts without --rm is stopped and kept, even if the supervisor is killed'
id=$(slow "$(command -v podman)" run --rm --name three localhost/box sh -c 'echo "in $0"; sleep 900' '${WAFER_ATTEMPT}') &&
    within 60 logged "$id" 'in 1' && run 0 requeue "$id" && within 60 logged "$id" 'in 2' && run 0 cancel "$id" &&
    within 60 is "$id" .state CANCELLED && ! podman container exists three && ! has_event "$id" JOB_WARNING
ok "Podman's own container frees its name for the retry"

held() { run 0 run -d --hold "$@"; }
held --systems 2 podman run --rm -it --gpus all -v /data:/data -e LR=1 localhost/box python train.py --out '${WAFER_CKPT_DIR}' &&
    err_has 'no RANK' && err_has 'which GPUs' && err_has 'does not mount $WAFER_CKPT_DIR' &&
    err_has "wafer run --image localhost/box --mount /data:/data --env LR=1 python train.py --out '\${WAFER_CKPT_DIR}'" &&
    held --systems 2 apptainer exec --nv -e docker://localhost/box python train.py && err_has 'no RANK' && err_has 'tag has moved' &&
    printf '#!/bin/sh\nsrun apptainer exec --nv \\\n --cleanenv box.sif train\n' >batch.sh && run 0 submit --hold batch.sh && err_has 'srun --container-image=box.sif train'
ok 'the submission says what would not reach a container, and gives the command with an image'
held --systems 2 apptainer exec --nv box.sif python train.py -e 3 && ! err_has container &&
    held --systems 2 podman run localhost/box torchrun train.py && err_has 'runs once' && ! err_has container
ok 'a container that gets all it needs has no warning, and a launcher in it starts once'
(export APPTAINERENV_APPEND_PATH=/opt APPTAINER_ENV_FILE=f && held --image /none/box.sif true) && err_has 'APPTAINERENV_APPEND_PATH has no effect' &&
    err_has 'APPTAINER_ENV_FILE has no effect'
ok "a variable of Apptainer that --image does not read causes a warning"

program bind.sh <<'END'
export SINGULARITY_BIND=$PWD/data:/data
unshare -r apptainer exec --contain root sh -c 'cat /data/file && mktemp && touch "$WAFER_CKPT_DIR/model"'
END
run 0 run --timeout "$patience" ./bind.sh && exported "$(last_job)" copy && test -e copy/model &&
    run 0 run --timeout "$patience" unshare -r apptainer exec --writable --contain root sh -c '[ -z "$APPTAINER_BIND" ] && touch /written' && test -e root/written
ok "Apptainer's bind variables and --writable work as outside a job"

cat >saver <<'END'
trap 'sleep 2; cat /late >saved; exit' TERM
touch mounted
while :; do sleep 1; done
END
if [ -w /dev/fuse ]; then
    printf '#!/bin/sh\nsrun unshare -r apptainer exec --userns box.sif sh saver\n' >batch.sh && apptainer -s build box.sif root &&
        id=$(wafer submit -q batch.sh) && within 60 test -e mounted && run 0 cancel "$id" &&
        within 60 is "$id" .state CANCELLED && same "$(cat saved)" weights
    ok 'a SIF image stays readable while its program saves'
fi
finish
