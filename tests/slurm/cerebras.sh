#!/bin/sh
# An outage from end to end: an ordinary user trains with cerebras-pytorch, and the job continues in plain PyTorch on a
# Slurm cluster with limits, behind ssh.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
[ "$(uname -m)" = x86_64 ] || { echo '1..0 # SKIP cerebras-pytorch exists only for x86-64' && exit; }
: "${top_srcdir:=$(dirname "$0")/../..}"

# The user gets a network with only loopback, and the test's files at paths that it can read.
if [ "${1-}" = mount ]; then
    set -e
    stage=$2
    mkdir -p "$stage/source" "$stage/python" "$stage/build" "$stage/home"
    find "${top_builddir:-.}" -maxdepth 1 -name 'wafer*' -xtype f -executable -exec cp -t "$stage/build" {} +
    ln -s "$stage/source/policies" "$stage/build/policies"
    { cat /etc/passwd && echo "guest:*:61290:61290::$stage/home:/bin/sh"; } >"$stage/passwd"
    { cat /etc/group && echo guest:x:61290:; } >"$stage/group"
    chmod -R a+rX "$stage" && chown 61290:61290 "$stage/home"
    for file in passwd group; do mount --bind "$stage/$file" "/etc/$file"; done
    mount --bind -o ro "$top_srcdir" "$stage/source"
    mount --bind -o ro "${WAFERD_CEREBRAS_PYTHON%/bin/*}" "$stage/python"
    ip link set lo up && ip address add 127.0.0.2/8 dev lo && cd "$stage/home"
    exec setpriv --reuid 61290 --regid 61290 --clear-groups env -u TMPDIR HOME="$PWD" USER=guest LOGNAME=guest PATH=/usr/bin:/bin \
        top_srcdir="$stage/source" top_builddir="$stage/build" WAFERD_CEREBRAS_PYTHON="$stage/python/bin/python" \
        "$stage/source/tests/slurm/cerebras.sh" inside
elif [ $# = 0 ] && [ -n "${WAFERD_CEREBRAS_PYTHON-}" ]; then
    unshare -n -m true 2>/dev/null || { echo '1..0 # SKIP namespaces need root' && exit; }
    stage=$(mktemp -d /tmp/wafer-guest.XXXXXX) && trap 'rm -rf "$stage"' EXIT
    unshare -n -m "$0" mount "$stage"
    exit
fi
. "$top_srcdir/tests/slurm/slurm_lib.sh"
. "$top_srcdir/tests/peers/sshd.sh"
needs 'cerebras-pytorch (WAFERD_CEREBRAS_PYTHON)' test -n "${WAFERD_CEREBRAS_PYTHON-}"
needs 'OpenSSH (scripts/install-deps ssh)' sshd_is_installed
needs 'slurmdbd (scripts/install-deps slurm)' slurm_has_accounting
patience=$((300 * slowness))s python=$WAFERD_CEREBRAS_PYTHON
export OMP_NUM_THREADS=1

# A trainer waits before the save NAME while the file hold-NAME exists. With the file `lose`, the converter loses the weights.
mkdir hooks && cat >hooks/sitecustomize.py <<'END'
import os, sys, time
def hold(event, arguments):
    name = os.path.basename(str(arguments[1])) if event == "os.rename" else None
    while name and os.path.exists(f"hold-{name}"):
        open(f"at-{name}", "w").close()
        time.sleep(0.1)
sys.addaudithook(hold)
if os.path.exists("lose") and "convert_cerebras.py" in sys.orig_argv:
    import torch
    save = torch.save
    torch.save = lambda state, path: save({**state, "model": {k: v * 0 for k, v in state["model"].items()}}, path)
END
cp "$top_srcdir"/examples/programs/*.py . && sed "s|\[python,|[$python,|" "$top_srcdir/examples/programs/cerebras-fallback.yaml" >job.yaml
slurm_policies=1
sshd_prepare "$folder/ssh" && slurm_start "$folder/slurm" 1 2 'SchedulerParameters=batch_sched_delay=0,sched_interval=1' || exit 99
cat >"$folder/site.yaml" <<END
$(site_places)
lease: $((8 + slack_s))s
program_lease: $((15 + slack_s))s
remote: {listen: '127.0.0.1:$((slurm_port + 14))', hosts_dir: $folder/hosts}
pools:
- {name: wafer, platform: cs3}
- {name: gpu, platform: h100x8, backend: slurm, slurm: {ssh: login, ssh_options: [-F, $folder/ssh/config], nodes: 1, partition: main,
    relay_host: 127.0.0.1, poll: 1s, env: {SLURM_CONF: $SLURM_CONF}, on_lost_contact: continue}}
END
site_begin && site_systems --pool wafer=cs3:1:s --spool "$folder/spool" && agent=$! && within 20 run 0 system show s1 >/dev/null
drill() { copy=$(wafer -q fallback "$id" --drill 2>"$folder/err") && ends "$1" "$copy" && logged "$copy" "$2"; }

touch hold-checkpoint_100.mdl hold-step-150.pt hold-step-250.pt
id=$(submit --env "PYTHONPATH=$PWD/hooks" --set fallback.after=1s job.yaml) && within 300 test -e at-checkpoint_100.mdl &&
    within 60 has_verified "$id" 50 && cp out/checkpoint_50.mdl original.mdl && drill 0 'drill passed'
ok 'the job trains on the wafer pool, and passes a drill on the cluster'
touch lose && drill 1 'drill failed: the loss was'
ok 'a converter that loses the weights fails the drill'
kill -KILL "$agent" && within 300 is "$id" ' | "\(.state) \(.pool)"' 'HELD gpu' && detail_has "$id" 'outside the tolerance'
ok "the job moves by itself when the wafers' agent is killed, and that converter gets it held"
rm -f lose at-step-* && run 0 release "$id" && within 300 test -e at-step-150.pt && within 60 has_verified "$id" 100
ok 'with a correct converter it continues in plain PyTorch'
sbatch -Q -p urgent --exclusive -t 1 -o /dev/null --wrap true && within 120 has_event "$id" PREEMPTED && rm hold-step-150.pt &&
    within 300 test -e at-step-250.pt && logged "$id" 'resuming from .*step-100.pt'
ok 'it survives a preemption'
attempt=$(field "$id" .attempt) && kill_daemon && rm hold-step-250.pt && within 300 slurm_is_empty && site_begin && ends 0 "$id" &&
    is "$id" .attempt "$attempt"
ok 'it finishes and frees its node while the controller is away, and does not run again'
cmp out/checkpoint_50.mdl original.mdl &&
    WAFER_RESUME_FROM=original.mdl "$python" - --model_dir expected --steps 300 --checkpoint_path original.mdl >"$folder/out" 2>"$folder/err" <<'END'
import convert_cerebras, torch, train_torch

convert_cerebras.main()
train_torch.main()
expected, got = (torch.load(f"{name}/step-300.pt")["model"] for name in ("expected", "out"))
assert len(expected) == 3 and all(torch.equal(expected[name], got[name]) for name in expected)
END
ok 'the original save is unchanged, and the weights are those of a move by hand'
finish
