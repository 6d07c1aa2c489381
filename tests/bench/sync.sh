#!/bin/sh
# sync.sh [PAIRS]: a later submission with --sync, against rsync and sbatch over ssh, as a JSON figure.
#
# The project is a Git repository with 1,000 files of 4 KiB, and one file is edited before each submission.
# The cluster is that of tests/peers/cluster.sh, on loopback. Its partition is down, so no job runs.
# The baseline is `rsync -a --exclude .git`, and then `ssh cluster sbatch`. Each side has its own directory there.
# A time ends when the command has returned and Slurm has accepted the job, whichever is later.
# The sides take turns to go first. The figure is the ratio of the median times of 11 pairs.
# shellcheck disable=SC1091,SC2154,SC2016,SC2015
: "${top_srcdir:=$(dirname "$0")/../..}"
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
seconds() { # SIDE COMMAND
    rm -f "$far/stamp" && echo "$1" >>d1/faa &&
        times=$(as_ada one sh -c "date +%s.%N && { $2; } >/dev/null 2>~/errors && date +%s.%N" </dev/null) && within 60 test -s "$far/stamp" &&
        cmp d1/faa "$far/$1/d1/faa" && echo "$times" | cat - "$far/stamp" | jq -s '(.[1:] | max) - .[0]' >>"$folder/$1" &&
        if [ "$1" = ours ]; then run 0 cancel "$(last_job)"; else cluster_run scancel -u grace; fi && within 60 is_idle
}
seconds ours "$ours" && seconds theirs "$theirs" && rm "$folder/ours" "$folder/theirs" || exit
for i in $(seq "$pairs"); do
    if [ $((i % 2)) = 1 ]; then
        seconds ours "$ours" && seconds theirs "$theirs" || exit
    else
        seconds theirs "$theirs" && seconds ours "$ours" || exit
    fi
done
jq -cn --slurpfile ours "$folder/ours" --slurpfile theirs "$folder/theirs" '
    [$ours, $theirs | sort[length / 2 | floor] * 1000 | round] |
    {name: "sync_vs_rsync", value: (.[1] / .[0]), unit: "x", limit: null, note: "\(.[0]) ms, rsync and sbatch \(.[1]) ms"}' >&3
