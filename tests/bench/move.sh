#!/bin/sh
# move.sh [PAIRS]: a move to Slurm over a distant ssh link, against rsync and sbatch, as JSON figures.
#
# The link has a round trip of 40 ms and no rate limit. Waferd's time runs from `wafer fallback`
# until the program starts; the save is already in the vault, and the agent is already copied.
# The baseline is `rsync -a` through the same ssh, with its login, followed by a local sbatch.
# The disk is synced before each run, so that neither side pays for the set-up.
# After each start, the program compares its files with the originals. A figure is the ratio of the
# median times of 3 pairs.
# shellcheck disable=SC1091,SC2154,SC2016,SC2015
: "${top_srcdir:=$(dirname "$0")/../..}"
pairs=${1:-3}
. "$top_srcdir/tests/peers/slurm.sh"
. "$top_srcdir/tests/peers/sshd.sh"
slurm_is_installed && sshd_is_installed && command -v rsync >/dev/null ||
    { echo '# Slurm, sshd or rsync is missing: move_vs_rsync is skipped' >&2 && exit; }
. "$top_srcdir/tests/slurm/slurm_lib.sh"
python=$(python3 -c 'import sys; print(sys.executable)') # a version manager's wrapper would slow each login
{ slurm_cluster && sshd_prepare "$folder/ssh" "$python $top_srcdir/tests/bench/delay.py 20" &&
    slurm_site "- {name: ssh, platform: h100x8, backend: slurm, slurm: {
    ssh: login, ssh_options: [-F, $folder/ssh/config], relay_host: 127.0.0.1, nodes: 2, agent_dir: $folder/agent,
    output_dir: $folder, env: {SLURM_CONF: $SLURM_CONF}}}" && run 0 run --timeout 2m --queue ssh true; } >&2 || exit
program job <<'END'
if [ "${WAFER_POOL-}" = wafer ]; then
    cp -r "$1" "$D/save" && wafer ckpt announce "$D/save" --step 1 && exec sleep 999
    exit 1
fi
started=$(date +%s.%N)
# The peak memory of the supervisor, its guard and the agent, which are this program's ancestors.
pid=$PPID peak_kb=0
while grep -qaE 'wafer(sim|-run|-agent)' /proc/$pid/cmdline; do
    peak_kb=$((peak_kb + $(awk '/^VmHWM/ { print $2 }' /proc/$pid/status)))
    pid=$(awk '/^PPid/ { print $2 }' /proc/$pid/status)
done
echo $peak_kb >>peaks
diff -r "$1" "${WAFER_RESUME_FROM:-copy}" && echo "$started" >stamp
END
mkdir large small && head -c 512M /dev/urandom >large/weights && head -c 64M /dev/urandom | split -b 64K -a 3 - small/ || exit

seconds() { # from the command to the stamp; the pause varies the phase of Slurm's scheduler
    rm -rf stamp copy && sync -f . && sleep "1.$((i * 37 % 90 + 10))" && began=$(date +%s.%N) && "$@" >/dev/null &&
        within 120 test -s stamp >&2 && jq -n "$(cat stamp) - $began"
}
by_hand() { rsync -a -e "ssh -F $folder/ssh/config" "$1/" "login:$PWD/copy" && sbatch -Q -o /dev/null job "$1"; }
figure() { # NAME SAVE
    for i in $(seq "$pairs"); do
        id=$(start --fallback ssh ./job "$2") && within 120 has_verified "$id" 1 >&2 &&
            seconds wafer fallback "$id" >>"$2.ours" && ends 0 "$id" >&2 && seconds by_hand "$2" >>"$2.theirs" || exit
    done
    jq -cn --arg name "$1" --slurpfile ours "$2.ours" --slurpfile theirs "$2.theirs" '
        [$ours, $theirs | sort[length / 2 | floor] * 1000 | round] |
        {name: $name, value: (.[1] / .[0]), unit: "x", limit: null, note: "\(.[0]) ms, rsync and sbatch \(.[1]) ms"}'
}
figure move_vs_rsync large
figure move_small_vs_rsync small
jq -cs '{name: "move_memory_mb", value: (max * 1024 / 1e6), unit: "MB", limit: null, note: "agent and wafer-run"}' peaks
