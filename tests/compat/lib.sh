# lib.sh - the site that the record scripts write and the tests open.
# shellcheck shell=sh disable=SC2120
. "${top_srcdir:=$(cd "$(dirname "$0")/../.." && pwd)}/tests/e2e/lib.sh"

top_builddir=$(realpath "$top_builddir")

# An agent deletes a job's cache after a day, and the fixtures are older than that.
renew_caches() { find "$folder" -path '*/spool/kept/*' -exec touch {} +; }

unpack() { # FIXTURE
    umask 022
    tar --no-same-owner --xattrs -xzf "$top_srcdir/tests/compat/$1.tar.gz" -C "$folder" && renew_caches || exit 99
    # The recorded jobs belong to root, so the user who runs the test needs root's role.
    sed -i "s/uids: \[0\]/uids: [$(id -u)]/" "$folder/policies/roles.yaml"
}

start_controller() { # [LINE OF THE SITE FILE]
    {
        site_places | grep -v '^platforms_dir:'
        echo "platforms_dir: $folder/policies/platforms"
        echo "policies_dir: $folder/policies"
        echo 'snapshot_every: 1000'
        classes='classes: [public, internal, confidential, restricted]'
        echo "pools: [{name: wafer, platform: cs3, $classes}, {name: gpu, platform: h100x8, $classes}]"
        echo "${1-}"
    } >"$folder/site.yaml"
    site_begin
}

start_systems() {
    "$top_builddir/wafersim" --socket "$folder/agent.sock" --vault "$folder/vault" --host h1 \
        --platforms "$folder/policies/platforms" --pool wafer=cs3:4:s --filler 0 "$@" \
        >>"$folder/wafersim.log" 2>&1 </dev/null &
    simulators=$!
}
stop_agent() { kill "$simulators" && wait "$simulators"; }

# save_answers DIR: output that does not depend on when it is asked for, and all schemas.
save_answers() {
    mkdir -p "$1/answers" "$1/schemas" || return
    wafer -o json show 1 | jq '.item | {id, name, uid, state, attempt, submitted_at, total_run_s, result}' >"$1/answers/job"
    wafer -o json events 1 | jq '[.items[] | {sequence, at, kind, job, uid, cause}]' >"$1/answers/events"
    wafer -o json ckpt ls 1 | jq .items >"$1/answers/checkpoints"
    wafer logs 1 | jq -R -s . >"$1/answers/log"
    for name in $(wafer schema); do
        wafer schema "$name" >"$1/schemas/$(echo "$name" | tr / .)" || return
    done
}

# A program for `sh -c`. It saves step 5 and waits, or checks what was restored and writes a model.
# shellcheck disable=SC2016 # for the job
trainer='if [ -n "${WAFER_RESUME_FROM-}" ]; then
    seq 30000 | cmp - "$WAFER_RESUME_FROM/shards/weights" && echo "restored step $WAFER_RESUME_STEP" &&
        echo final >"$WAFER_CKPT_DIR/model"
    exit
fi
cd "$WAFER_CKPT_DIR" && mkdir -p state/shards && seq 30000 >state/shards/weights && : >state/empty &&
    echo "wafer: step=5 loss=0.25" && wafer ckpt announce "$PWD/state" --step 5 || exit
until [ -e "$0" ]; do sleep 0.1; done
echo final >model'
# An approval records the source files below the working directory, so that is an empty one.
train() { (cd /mnt && wafer run -q --detach "$@" -- sh -c "$trainer" "$folder/go" 2>>"$folder/err"); }
has_step_5() { is "$1" '.checkpoint | .verified and .last_good_step == 5' true; }
exports_state() { # CHECKPOINT
    rm -rf "$folder/copy" && run 0 ckpt export "$1" "$folder/copy" &&
        seq 30000 | cmp - "$folder/copy/state/shards/weights" && [ -e "$folder/copy/state/empty" ]
}
exports_model() { # JOB
    run 0 wait --timeout "$patience" "$1" && rm -rf "$folder/copy" && run 0 ckpt export "$1" "$folder/copy" &&
        same "$(cat "$folder/copy/model")" final
}

# ---- the fixture of outputs: a job records absolute paths, so its directory is mounted on /mnt ----

gateway_on() { echo "gateway: {listen: '127.0.0.1:$1', start: true}"; }
stop_service() {
    wafer -q serve down chat && within 20 all_free
    stop_all
    python3 -c 'import os, socket as s, sys
c = s.socket(s.AF_UNIX); c.connect(sys.argv[1]); os.kill(c.getsockopt(s.SOL_SOCKET, s.SO_PEERCRED), 15)' \
        "$folder/state/gateway/master" 2>/dev/null
}

# ---- the fixture of `wafer up`: the home directory is /mnt, on the host "desk" with two stand-in GPUs ----

enter_home() {
    unset WAFER_SOCKET XDG_CONFIG_HOME XDG_STATE_HOME XDG_RUNTIME_DIR
    HOME=/mnt
    mkdir -p "$folder/home/driver" && ip link set lo up && hostname desk && cover /mnt --bind "$folder/home" && cd /mnt &&
        sed 's/in 0 1 2 3 4 5 6 7/in 0 1/' "$top_srcdir/tests/peers/nvidia-smi" >driver/nvidia-smi && chmod +x driver/nvidia-smi &&
        export WAFER_RUN_NVIDIA_SMI=/mnt/driver/nvidia-smi
}
job_ids() { wafer -o json ls --all | jq -r '[.items[].id] | sort | join(" ")'; }

# ---- the fixtures of a site whose programs run in /mnt ----

# Jobs store their submitter's environment unless they have --export NONE.
start() { wafer run -q --detach --export NONE "$@" 2>>"$folder/err"; } # prints the id
succeeds() { run 0 wait --timeout "$patience" "$1"; }                  # JOB
logged() { wafer logs "$1" | grep -q -e "$2"; checked "the log of job $1 has '$2'" "wafer logs $1"; }
is_in() { is "$1" ' | .state + " " + .queue' "$2 $3"; } # JOB STATE POOL

# As enter_home, but with a new boot ID and a fixed machine ID. The controller then knows on any machine that the
# recorded programs have ended.
boot_desk() {
    enter_home &&
        cat /proc/sys/kernel/random/uuid >"$folder/boot_id" &&
        mount --bind "$folder/boot_id" /proc/sys/kernel/random/boot_id &&
        echo 0123456789abcdef0123456789abcdef >"$folder/machine-id" &&
        { [ ! -e /etc/machine-id ] || mount --bind "$folder/machine-id" /etc/machine-id; }
}

new_site() {
    mkdir "$folder/state" "$folder/vault" &&
        cp -R "$top_srcdir/policies" "$folder" &&
        find "$folder/policies" -type f ! -name '*.yaml' -delete
}

pack() { # ARCHIVE PATH...: the paths are below $folder
    rm -r "$folder/home/driver" &&
        tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored \
            --exclude 'wafer*.log' -czf "$@"
}

# as_user UID STATUS ARGUMENT...: as `run`. It needs a copy of wafer in $folder.
as_user() {
    user=$1 wanted=$2 && shift 2
    setpriv --reuid "$user" --regid "$user" --clear-groups "$folder/wafer" "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
