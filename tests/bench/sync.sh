#!/bin/sh
# sync.sh [PAIRS]: a later submission with --sync, against rsync and sbatch over ssh, as JSON figures.
#
# The project is a Git repository with 1,000 files of 4 KiB, and one file is edited before each submission.
# The cluster is that of tests/peers/cluster.sh, on loopback. Its partition is down, so no job runs.
# The baseline is `rsync -a --exclude .git`, and then `ssh cluster sbatch`. Each side has its own directory there.
# A time ends when the command has returned and Slurm has accepted the job, whichever is later.
# The sides take turns to go first. The figure is the ratio of the median times of 11 pairs.
#
# For sync_renamed_vs_rsync, the project gains a directory of 10,000 such files, which gets a new name before each pair.
# rsync then has --delete, so that neither side's job sees the old files. That figure has half as many pairs.
# The CPU times are medians too. They cover the command, and all of the cluster's processes while it runs.
# shellcheck disable=SC1091,SC2154,SC2016,SC2015
: "${top_srcdir:=$(dirname "$0")/../..}"
export cluster_kex='' # a login costs what it does on a real cluster
pairs=${1:-11}
exec 3>&1 >&2
[ -x /usr/bin/rsync ] || { echo '# rsync is missing: sync_vs_rsync is skipped' && exit; }
. "$top_srcdir/tests/slurm/foreign_lib.sh"

for directory in $(seq 50); do
    mkdir "d$directory" && head -c 60K /dev/urandom | base64 -w 0 | split -b 4K - "d$directory/f" || exit
done
printf '%s\n' '#!/bin/sh' '#SBATCH --gres=gpu:1' true >job.sh && chown -R 61235 . && foreign_start 1 &&
    printf '%s\n' '#!/bin/sh' '/usr/bin/sbatch "$@" && date +%s.%N >/u/grace/stamp' >"$folder/cluster/site/bin/sbatch" &&
    chmod +x "$folder/cluster/site/bin/sbatch" && foreign_up && cluster_run scontrol update PartitionName=main State=DOWN &&
    as_ada one sh -c 'git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a' || exit

ours='wafer submit --queue cluster --sync ours job.sh'
theirs='rsync -a --exclude .git ./ cluster:theirs && ssh cluster ". ./.profile && cd theirs && sbatch job.sh"'
is_idle() { [ -z "$(cluster_run squeue -h)" ]; }
# The CPU time in lines of /proc/PID/stat, with that of the children that have ended.
ticks() { sed -n 's/.*) //p' | awk '{ ticks += $12 + $13 + $14 + $15 } END { print ticks }'; }
cluster_ticks() { cluster_run sh -c 'cat /proc/[0-9]*/stat 2>/dev/null' | ticks; }
seconds() { # SIDE COMMAND
    rm -f "$far/stamp" && echo "$1" >>d1/faa && before=$(cluster_ticks) &&
        times=$(as_ada one sh -c "date +%s.%N && { $2; } >/dev/null 2>~/errors && date +%s.%N && cat /proc/\$\$/stat >~/stat || exit" </dev/null) &&
        within 60 test -s "$far/stamp" && cpu=$(($(cluster_ticks) - before + $(ticks <"$ada/stat"))) &&
        diff -rq -x .git -x .waferd . "$far/$1" && echo "$times" | cat - "$far/stamp" |
        jq -s "{wall: ((.[1:] | max) - .[0]), cpu: ($cpu / $(getconf CLK_TCK))}" >>"$folder/$1" &&
        if [ "$1" = ours ]; then run 0 cancel "$(last_job)"; else cluster_run scancel -u grace; fi && within 60 is_idle
}
compare() { # FIGURE PAIRS CHANGE: that command runs before each pair, with its number
    seconds ours "$ours" && seconds theirs "$theirs" && rm "$folder/ours" "$folder/theirs" || exit
    for i in $(seq "$2"); do
        $3 "$i" || exit
        if [ $((i % 2)) = 1 ]; then
            seconds ours "$ours" && seconds theirs "$theirs" || exit
        else
            seconds theirs "$theirs" && seconds ours "$ours" || exit
        fi
    done
    jq -cn --arg name "$1" --slurpfile ours "$folder/ours" --slurpfile theirs "$folder/theirs" '
        [$ours, $theirs | map(.wall), map(.cpu) | sort[length / 2 | floor] * 1000 | round] |
        {name: $name, value: (.[2] / .[0]), unit: "x", limit: null,
         note: "\(.[0]) ms (CPU \(.[1]) ms), rsync and sbatch \(.[2]) ms (CPU \(.[3]) ms)"}' >&3
}
compare sync_vs_rsync "$pairs" :

rename_data() { mv data* "data$1"; }
mkdir data && head -c 30000K /dev/urandom | base64 -w 0 | split -a 4 -b 4K - data/f && chown -R 61235 data || exit
theirs="rsync --delete ${theirs#rsync }"
compare sync_renamed_vs_rsync $((pairs / 2 | 1)) rename_data
