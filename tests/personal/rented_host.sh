#!/bin/sh
# An ordinary user adds a short-lived machine through a real sshd, replaces it, and removes it while the vault is full.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/sshd.sh"
needs 'OpenSSH (scripts/install-deps ssh)' sshd_is_installed
if grep -q '__[at]san_init' "$top_builddir/wafer"; then echo '1..0 # SKIP a copied agent has no sanitizer' && exit; fi
. "$top_srcdir/tests/peers/machine.sh"
machine_new one 61235
sshd_prepare "$folder/ssh"
ada=$folder/one/home/ada far=$folder/two/home/ada workdir=/home/ada/code
state=$ada/.local/state/waferd/one
mkdir "$ada/.ssh" "$ada/code"
cp "$folder/ssh/key" "$ada/.ssh/id_ed25519"
printf '%s\n' 'Host two' 'HostName 192.168.77.2' 'StrictHostKeyChecking accept-new' 'LogLevel error' >"$ada/.ssh/config"
cat >"$ada/code/train" <<'END'
# Saves only when it is stopped, 10 steps after its start.
from=$(cat "${WAFER_RESUME_FROM:-/dev/null}")
step=$((${from:=0} + 10))
save=$WAFER_OUTPUT_DIR/step-$step.pt
trap 'echo $step >"$save"; wafer ckpt announce "$save" --step $step; exit' TERM
echo "on $(hostname) from $from"
while :; do sleep 0.1; done
END
chown -R 61235:61235 "$ada"

# A new machine with an empty home takes the address of the old one.
replace_two() {
    machine_off two
    as_root one ip link del eth 2>/dev/null
    rm -rf "$folder/two"
    machine_new two 61236 &&
        machine_boot two two &&
        ip link add eth netns "$(machine_init one)" type veth peer name eth netns "$(machine_init two)" &&
        as_root two sh -c 'ip address add 192.168.77.2/24 dev eth && ip link set eth up' &&
        as_root two "$(command -v sshd)" -f "$folder/ssh/sshd_config" -E "$folder/ssh/log" -o PidFile=none &&
        as_root one sh -c 'ip address add 192.168.77.1/24 dev eth && ip link set eth up'
}
on_two() { run 0 run --snapshot --gpus 1 --set 'systems={count: 1, names: [two-g1]}' "$@"; }
is_connected() { run 0 up --timeout "$patience" && out_has 'two: connected'; }
are_down() { same "$(wafer -o json system ls | jq -r '[.items[] | select(.state == "DOWN") | .name] | join(" ")' | sed 's/^$/none/')" "$1"; }
is_full() { same "$(wafer -o json quota show | jq .personal_vault.is_full)" "$1"; }
limit() { run 0 quota set user:61235 --set "storage=$1"; }
at_terminal() { # STATUS; the keys are on standard input
    as_ada one script -qec 'exec env --default-signal=INT NO_COLOR=1 wafer down --host two' /dev/null >"$folder/err"
    same $? "$1"
}
advice() { tr -d '\r' <"$folder/err" | sed -n "s/.*job $1 has files.* run: //p" | grep .; } # JOB
follow_advice() { advised=$(advice "$1") && as_ada one sh -c "cd && $advised" >"$folder/out" </dev/null; }
archived() { same "$(tar -xOf "$ada/job-$1.tar" "./$2")" "$3"; } # JOB FILE CONTENTS
writes_model() { on_two --output-dir "/home/ada/$1" sh -c 'echo weights >"$WAFER_OUTPUT_DIR/model.pt"'; }

machine_boot one one &&
    replace_two &&
    run 0 up &&
    run 0 system fault s1 crash=4 &&
    within 30 are_down 's1 s2 s3 s4' &&
    waits=$(start --queue wafer --systems 2 true) &&
    run 0 system heal s2 &&
    within 30 are_down 's1 s3 s4' &&
    run 0 up --host two &&
    err_has 'restarting the controller' &&
    are_down 's1 s3 s4' &&
    is "$waits" .state PENDING
ok 'injected faults outlast the restart of up --host'

run 0 run -d --name local --queue wafer --systems 2 --fallback gpu --set 'fallback.names=[two-g1, two-g2]' \
    --set fallback.after=1s true &&
    err_has "no host of fallback pool gpu can run the job: two does not have the job's directory" &&
    within 30 is local .queue gpu &&
    run 0 system heal s1 &&
    ends 0 local &&
    run 0 system fault s1 crash
ok 'a job that cannot run on the added host gets a warning, and returns after the repair'

on_two -d --name lost sh -c 'echo started; sleep 1000' &&
    within 30 logged lost started &&
    replace_two &&
    within 30 grep -q 'host two: ' "$state/waferd.log" &&
    run 0 up --timeout "$patience" &&
    out_has 'another spool or machine' &&
    ! grep 'cannot start its agent' "$state/waferd.log"
ok 'a replaced machine gets the agent at the first login'

run 0 up &&
    out_has 'wafer system rm --dead --hosts two' &&
    run 0 cancel lost &&
    run 0 system rm --dead --hosts two &&
    within 30 is_connected
ok 'the refusal of its agent names the command that ends the wait'

run 0 run -q sh -c 'head -c 2M /dev/urandom >$WAFER_CKPT_DIR/ballast' &&
    limit 1M &&
    within 30 is_full true &&
    on_two --name pauses --set checkpoint.on_error=pause --output-dir /home/ada/pauses sh -c 'echo 1 >~/pauses/model.pt' &&
    ! err_has 'will be skipped' &&
    within 30 is pauses .checkpoint.verified true
ok 'with on_error=pause, a full vault skips no backup, and the submission does not say so'

run 0 run -q --queue wafer --output-dir /home/ada/here sh -c 'echo 1 >~/here/model.pt' &&
    writes_model first &&
    first=$(last_job) &&
    echo n | at_terminal 130 &&
    same "$(grep -c 'without a backup' "$folder/err")" 1 &&
    : >"$folder/err" &&
    { within 30 grep -q 'Remove it' "$folder/err" && printf '\003' && within 30 grep -q 'not removed' "$folder/err"; } | at_terminal 130 &&
    err_has 'host two was not removed' &&
    follow_advice "$first" &&
    out_has 'is stored as' &&
    echo n | at_terminal 0 &&
    run 0 ckpt export "store-$first" ../copy &&
    cmp "$ada/copy/model.pt" "$far/first/model.pt"
ok 'at a terminal, down --host asks until ckpt store has copied the result'

run 0 up --host two &&
    writes_model "it's second" &&
    second=$(last_job) &&
    on_two --output-dir /home/ada/linked sh -c 'echo far >~/real.pt; ln -s ~/real.pt ~/linked/model.pt' &&
    linked=$(last_job) &&
    run 64 down --host two &&
    err_has 'add --yes to confirm' &&
    run 0 down --host two --yes &&
    follow_advice "$linked" &&
    archived "$linked" model.pt far &&
    follow_advice "$second" &&
    archived "$second" model.pt weights
ok 'without a terminal, it needs --yes, and prints a command that copies the result after the removal'

run 1 ckpt store "$second" &&
    err_has 'wafer up --host two' &&
    run 0 up --host two &&
    run 0 ckpt store "$second"
ok 'ckpt store says that it needs the removed host, and works when that is back'

starts_on_two() { # OUTPUT_DIRECTORY
    run 0 system drain g1 g2 --reason test &&
        id=$(start --snapshot --gpus 1 --output-dir "/home/ada/$1" sh train) &&
        within 30 logged "$id" 'on two from 0' &&
        run 0 system undrain g1 g2
}
starts_on_two third &&
    run 0 down --host two --yes &&
    err_has "job $id restarts from the beginning" &&
    follow_advice "$id" &&
    archived "$id" step-10.pt 10 &&
    run 0 cancel "$id"
ok 'with --yes, the command copies the save that a job wrote as it stopped'

run 0 up --host two &&
    starts_on_two fourth &&
    printf 'y\nn\n' | at_terminal 130 &&
    within 30 logged "$id" 'on two from 10' &&
    run 64 down --host two &&
    err_has 'free space in the vault' &&
    limit 1G &&
    within 30 is_full false &&
    run 0 down --host two --yes &&
    ! advice "$id" &&
    within 30 logged "$id" 'on one from 20'
ok 'a running job keeps its progress if the user declines, and frees space first'

are_down 's1 s3 s4' &&
    run 0 down --yes &&
    run 0 up &&
    are_down none
ok 'injected faults outlast down --host, and end with down'
finish
