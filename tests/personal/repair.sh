#!/bin/sh
# `wafer up` and `wafer down` after the machine has changed: its name, ID, home, driver, socket, release or kernel.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/machine.sh"
machine_new one 61235 && machine_boot one a
disk=$folder/one && driver=$disk/opt/driver
site=$disk/home/ada/.config/waferd/a/waferd.yaml state=$disk/home/ada/.local/state/waferd/a
sleeper() { start --name "$1" --gpus 1 sleep 999 >/dev/null && within 30 runs "$1"; }
cancel_all() { run 0 cancel --yes --all && within 30 all_free; }
new_machine_id() { tr -d - </proc/sys/kernel/random/uuid >"$disk/machine-id"; }

mv "$driver/nvidia-smi" "$driver/works" && cat >"$driver/nvidia-smi" <<'END' && chmod +x "$driver/nvidia-smi"
#!/bin/sh
[ ! -e /opt/driver/broken ] || { echo 'Failed to initialize NVML: Driver/library version mismatch' && exit 18; }
[ ! -e /opt/driver/private ] || [ "$LD_LIBRARY_PATH" = /opt/driver ] || { echo 'cannot find libnvidia-ml.so' && exit 12; }
exec /opt/driver/works "$@"
END
touch "$driver/broken" && run 0 up && err_has 'version mismatch' && run 0 down && rm "$driver/broken" &&
    touch "$driver/private" && variables=LD_LIBRARY_PATH=/opt/driver && run 0 up && out_has '2 GPUs' && ! out_has unavailable &&
    run 0 run --gpus 1 true && run 0 down && rm "$driver/private" && variables=
ok 'a driver that was broken at the first up is found later, also through LD_LIBRARY_PATH'

touch "$driver/broken" && run 0 up && out_has '2 unavailable' && err_has 'no job can start in pool gpu' && err_has 'version mismatch' &&
    run 0 doctor && grep -q 'warn.*no job can start in pool gpu.*version mismatch' "$folder/out" &&
    run 0 run --queue wafer true && start --name waits --gpus 1 true >/dev/null && run 0 explain waits && out_has 'version mismatch' &&
    run 0 down && rm "$driver/broken" && run 0 up && ends 0 waits
ok 'up, doctor and explain name a broken driver, and the other pools work'

sleeper first && as_root one hostname b && is first .state RUNNING && run 0 up && err_has "it keeps the controller 'a'" &&
    run 0 run -q --gpus 1 printenv CUDA_VISIBLE_DEVICES && out_has 1 && run 0 down --yes && run 0 up && within 30 runs_attempt first 2
ok 'a host that is renamed keeps its running controller'

run 0 down --yes && machine_boot one c && run 0 up && err_has "'a' is stopped and has 1 unfinished job" && err_has 'wafer up --adopt a' &&
    run 0 run -d --hold true && run 75 up --adopt a && err_has 'wafer down' && run 0 cancel 1 && run 64 up --adopt x && err_has 'it has a, c' &&
    run 0 up --adopt a && within 30 runs_attempt first 3 && run 0 up && ! err_has warning
ok 'under a new host name, up names the earlier controller, and one command continues it'

variables=WAFER_UP_NAME=c && run 0 up && err_has "'a' is also running on this machine" && run 0 down && variables=WAFER_UP_NAME=../x &&
    run 78 up && variables= && is first .state RUNNING
ok 'a variable chooses another controller, with a warning'

new_machine_id && machine_boot one d && run 0 up && err_has "'a' is stopped and may have unfinished jobs" && run 0 up --adopt a &&
    within 30 runs_attempt first 4
ok 'after a crash, the job resumes on a replacement machine with the same disk'

# Without single_user, the controller does not rely on its local disk, as with a home on NFS.
sed -i '/^single_user/d' "$site" && run 0 down --yes && machine_boot one a.lan && run 0 up && within 30 runs_attempt first 5 &&
    machine_boot one a.home && run 0 up && within 30 runs_attempt first 6
ok 'after a crash, the job resumes under another domain'

remedy='wafer system rm --dead --hosts local'
new_machine_id && machine_boot one a && run 69 up && err_has "$remedy" && run 0 explain first && out_has "$remedy" &&
    start --name next true >/dev/null && run 0 explain next && out_has SystemUnavailable && ! out_has '0 free' &&
    run 1 doctor && out_has 'no agent is connected' && out_has "$remedy" &&
    same "$(wafer -o json queue ls | jq '[.items[].free] | add')" 0 &&
    run 0 down --yes && err_has 'was not stopped' && err_has "$remedy" && run 69 up &&
    run 0 system rm --dead --hosts local --yes && run 0 up && within 30 runs_attempt first 7 && echo 'single_user: true' >>"$site" && run 0 up
ok 'with real doubt, up, explain, doctor and down print the refusal and its remedy'

rm "$state/waferd.sock" && run 0 up && err_has 'its socket was deleted' && runs_attempt first 7 &&
    rm "$state/waferd.sock" && run 0 down --yes && err_has 'to save and stop' && run 0 up && within 30 runs_attempt first 8 && cancel_all
ok 'up and down replace a deleted socket'

run 0 up && pid=$(sed -n 's/.*as process //p' "$folder/out") && as_root one sh -c "kill -STOP $pid" && run 69 up --timeout 1s &&
    err_has "kill -9 $pid" && as_root one sh -c "kill -CONT $pid"
ok 'up names a controller that does not respond'

# A killed controller also holds its lock until its last thread has ended.
as_root one sh -c "kill -STOP $pid" && : >"$folder/err"
(within 60 grep -q 'waiting for the controller' "$folder/err"; as_root one sh -c "kill -KILL $pid") &
killer=$!
run 0 up && err_has 'waiting for the controller' && wait "$killer" && out_has 'as process' && ! grep -q "as process $pid$" "$folder/out"
ok 'up starts a new controller if the old one ends while up waits for it'

exec 8<"$state/up.lock" && flock 8 && run 75 up --timeout 1s && err_has 'has not finished' && exec 8<&-
ok 'up does not wait for ever for another up'

cp "$site" good && sed -i 's/cs3:4:s/cs3:none:s/' "$site" && run 69 up && err_has 'expected an integer' && err_has 'agent has exited' &&
    run 0 down && sed 's/^pools:/&\n- {name: far, platform: cs3}/; s/^  \(- name\|  platform\|  per_gpu\|  hardware\)/\1/' good >"$site" &&
    run 0 up && err_has 'no job can start in pool far' && ! err_has waiting && cp good "$site" && run 0 up
ok 'up reports an agent that exits, and a pool that has no agent'

is_forgotten() { ! grep -qs "^$agent " "$state/wafersim.pid"; }
agent=$(cut -d ' ' -f 1 "$state/wafersim.pid") && as_root one kill -9 "$agent" && within 30 is_forgotten && run 0 up
ok 'up waits for the restart of an agent that has just crashed'

mkdir "$disk/opt/other" && for file in "$top_builddir"/wafer?* "$top_builddir/policies"; do ln -s "/opt/waferd/${file##*/}" "$disk/opt/other"; done &&
    cp "$top_builddir/wafer" "$disk/opt/other" && run 0 up && ! err_has restarting &&
    as_ada one /opt/other/wafer up >"$folder/out" 2>"$folder/err" && err_has restarting && run 0 up && err_has restarting
ok 'up restarts the controller for another release, whatever its age'

# state_format [NUMBER]: print or set the format of the state.
state_format() {
    as_ada one python3 -c 'import sqlite3, sys
print(*sqlite3.connect(sys.argv[1], 60).execute(" = ".join(["PRAGMA user_version", *sys.argv[2:]])).fetchone() or ())' \
        "${state#"$disk"}/state.db" "$@"
}
refuses_newer() { as_ada one /opt/other/wafer up >"$folder/out" 2>"$folder/err"; same $? 78 && err_has 'install the newer version again'; }
# Without the pool cpu and its marker, up would add that pool to the site file.
format=$(state_format) && state_format $((format + 1)) >/dev/null && run 0 up && pid=$(sed -n 's/.*as process //p' "$folder/out") &&
    refuses_newer && ! err_has restarting && cp "$site" good && rm "${site%/*}/.cpu-pool" &&
    sed -i '/--pool=cpu=/d; /name: "\{0,1\}cpu/d; /platform: "\{0,1\}cpu/d' "$site" && cp "$site" without && refuses_newer &&
    cmp without "$site" && cp good "$site" && run 0 up && out_has "as process $pid" && state_format "$format" >/dev/null
ok 'an older release leaves a controller with a newer state running, and keeps its site file'

run 0 run --name saved sh -c 'echo weights >$WAFER_CKPT_DIR/model; wafer ckpt announce $WAFER_CKPT_DIR/model --step 5; echo done' &&
    run 0 down && mv "$disk/home/ada" "$disk/home/moved" && home=/home/moved && run 0 up && err_has 'moved from /home/ada' &&
    ! grep -q /home/ada "$disk/home/moved/.config/waferd/a/waferd.yaml" && logged saved 'done' && run 0 ckpt export saved got &&
    grep -rq weights "$disk/home/moved/got" && run 0 run true && run 0 down &&
    cp -a "$disk/home/moved" "$disk/home/copy" && home=/home/copy && run 0 up && out_has /home/copy/.local/state && run 0 run true
ok 'a home that was moved or copied keeps its jobs, logs and checkpoints'

run 0 run -d --hold --set 'notify=[{to: "http://127.0.0.1:9/hook", on: [FAILED]}]' true && cancel_all && run 0 down
ok 'a job may notify any URL'

cp "$top_srcdir/tests/peers/without_syscall.py" "$disk/opt" && state=$disk/home/copy/.local/state/waferd/a
up_without() { as_ada one python3 /opt/without_syscall.py "$1" wafer up >"$folder/out" 2>"$folder/err"; }
snapshots() { find "$state/snapshots" -type f -size +0 -newer good | grep -q .; }
close_range=436
echo 'snapshot_every: 1000' >>"$disk/home/copy/.config/waferd/a/waferd.yaml" && up_without $close_range && touch good &&
    run 0 run true && run 0 run -d --hold --array 1-1000 true && cancel_all && within 60 snapshots
ok 'Linux 5.4 is enough'

run 0 down --yes && rm "$state"/state.db* && run 69 up && err_has 'state.db is missing' && err_has 'wafer doctor --accept-loss' &&
    run 1 doctor && out_has 'start over' && run 0 doctor --accept-loss && out_has 'will start without jobs'
ok 'without state.db, up and doctor fail and name the remedies'
finish
