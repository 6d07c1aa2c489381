#!/bin/sh
# record_outputs.sh ARCHIVE - write a release's fixture of output directories, a code snapshot and a service.
# Run it as record.sh. It needs HAProxy.
[ "${1-}" = inside ] || exec unshare --mount "$0" inside "$@"
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$2")
speed=1
PATH=/usr/sbin:/usr/bin:/sbin:/bin # the jobs record it
must() { "$@" || { tail "$folder/err" "$folder/waferd.log" >&2 ; exit 1; }; }
logged() { wafer logs "$1" | grep -q -e "$2"; }
has_step() { is "$1" ".checkpoint | .verified and .last_good_step == $2" true; }
family_of() { # PID: that process and its ancestors, up to the guard
    echo "$1"
    parent=$(sed -n 's/^PPid:.//p' "/proc/$1/status")
    [ "$(cat "/proc/$parent/comm")" != wafer-run ] || family_of "$parent"
}

cd "$folder" || exit 1
mkdir state vault released work work/code
must cover /mnt --bind work
cp -R "$top_srcdir/policies" .
find policies -type f ! -name '*.yaml' -delete
port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
must start_controller "$(gateway_on "$port")"
start_systems --spool "$folder/spool"
must within 20 are_up 4

# Attempt 1 dies while it writes step 20, so attempt 2 finds that file moved aside. It saves step 15 and waits.
cd /mnt || exit 1
cat >train <<'END'
cd "$WAFER_OUTPUT_DIR" || exit
if [ -e /mnt/go ]; then
    seq 15000 | cmp - "$WAFER_RESUME_FROM" && echo "restored ${WAFER_RESUME_FROM##*/}" && echo final >model
    exit
fi
if [ "$WAFER_ATTEMPT" = 1 ]; then
    seq 10000 >step-10.pt && echo 'wafer: step=10' && echo notes >notes.txt
    until [ -e /mnt/tear ]; do sleep 0.1; done
    exec 3>step-20.pt && echo torn >&3 && sleep 3 && kill -9 $$
fi
seq 15000 >step-15.pt && echo 'wafer: step=15' && echo $$ >"/mnt/$WAFER_JOB_ID.pid"
exec sleep 999
END

# Job 1 is running when its host and the controller crash. Jobs 2 and 3 are held.
for id in 1 2 3; do
    must wafer run -q --detach --output-dir out-$id --set 'retry.backoff={first: 0.1s, max: 0.1s}' sh train
    must within 30 has_step $id 10
done
touch tear
for id in 1 2 3; do
    must within 60 has_step $id 15
    [ $id = 1 ] || { must wafer requeue --hold $id && must within 30 is $id .state HELD; }
    must test -s out-$id/.waferd/attempt-2/step-20.pt.aside
done

# Job 4 is held with a snapshot of a directory that no longer exists. Job 5 is the replica of a simulated service.
echo 'cat data && echo final >model' >code/main && echo 'as submitted' >code/data
(cd code && must wafer run -q --detach --hold --snapshot sh main) || exit 1
echo '{"model_type": "llama", "num_hidden_layers": 4, "hidden_size": 512, "num_attention_heads": 8,
    "intermediate_size": 2048, "vocab_size": 32000, "max_position_embeddings": 2048}' >config.json
must wafer serve up chat --model config.json
must wafer -q token create --service chat --expires 365d >"$folder/released/token"
date -d '364 days' +%s >"$folder/released/token-expiry"

kill_daemon
# shellcheck disable=SC2046 # process ids
kill -9 "$simulators" $(family_of "$(cat 1.pid)" | tac)
wait
simulators=
rm -r code tear ./*.pid
cd "$folder" || exit 1
tar --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored -czf "$archive" \
    state vault spool work policies released

# The replica and HAProxy outlive the crash.
must start_controller "$(gateway_on "$port")"
start_systems --spool "$folder/spool"
must wafer cancel -y 1
stop_service
