#!/bin/sh
# A cluster whose login node or compute nodes have another architecture than the controller.
#
# WAFERD_OTHER_ARCHIVE names an archive from scripts/cross-portable, which then runs under qemu-user.
# Otherwise this build stands for that of the architecture vax.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
other=$(echo "${WAFERD_OTHER_ARCHIVE:--vax.tar.gz}" | sed 's/.*-//; s/\.tar\.gz$//')
name=$("$top_builddir/waferd" --version | tr ' ' -)-linux-$other
archive=$ada/.local/share/waferd/$name.tar.gz

# The archive's loader records each program that it starts, with its host.
add_archive() (
    mkdir -p "$folder/$name" && cd "$folder" || exit
    if [ -n "${WAFERD_OTHER_ARCHIVE-}" ]; then
        tar -xf "$WAFERD_OTHER_ARCHIVE"
    else
        "$top_builddir/waferd-copy-agent" --stage "$name"
    fi
    mv "$name/bin/ld.so" "$name/bin/real-ld.so" &&
        printf '%s\n' '#!/bin/bash -p' 'echo "$(</proc/sys/kernel/hostname) ${2##*/}" >>/u/grace/started' \
            "exec ${WAFERD_OTHER_ARCHIVE:+/usr/bin/qemu-$other}"' "${0%/*}/real-ld.so" "$@"' | install /dev/stdin "$name/bin/ld.so" &&
        tar -ch "$name" | gzip -1 >"$archive"
)
are_other() { echo "$*" >"$folder/cluster/site/others"; } # HOST...
up_fails() { run 1 up --timeout "$patience" --slurm cluster --native --set poll=1s "$@"; }

# The controller's log does not say why a job waits for its submission.
report_with_pool() {
    {
        wafer explain "$(last_job)"
        as_root one ps -ef
        cluster_run sh -c 'df -m /scratch; du -sm /scratch/agent/*; ps -fu grace'
    } 2>&1 | sed 's/^/# /'
    end_report
}
after_failure=report_with_pool

cp "$top_builddir/examples/programs/charlm" "$top_srcdir/LICENSE" . &&
    foreign_start 2 &&
    install /bin/uname "$folder/cluster/site/real-uname" &&
    printf '%s\n' '#!/bin/sh' "[ \"\$*\" = -m ] && grep -qw \"\$(hostname)\" /site/others && exec echo $other" 'exec /site/real-uname "$@"' |
    install /dev/stdin "$folder/cluster/site/bin/uname" &&
    cluster_run mount --bind /site/bin/uname /bin/uname &&
    are_other login &&
    up_fails &&
    err_has "login has the architecture $other, but this Waferd is built for $(uname -m)" &&
    err_has "/.local/share/waferd/$name.tar.gz" &&
    ! err_has noexec
ok 'the check fails at once on such a login node, and names the missing archive'

as_ada one mkdir -p /home/ada/.local/share/waferd &&
    echo damaged >"$archive" &&
    up_fails &&
    err_has "$name.tar.gz is damaged" &&
    rm "$archive"
ok 'a damaged archive is named'

are_other n2 &&
    cluster_run mount -o remount,bind,noexec /scratch &&
    up_fails --set agent_dir=/scratch/agent &&
    err_has noexec &&
    within 30 grep -q 'pool cluster: .*noexec' "$ada/.local/state/waferd/one/waferd.log" &&
    cluster_run mount -o remount,bind,exec /scratch &&
    foreign_up --native --set agent_dir=/scratch/agent
ok 'the check also fails if the agent cannot be executed, and passes once it can'

printf '%s\n' '#!/bin/sh' '#SBATCH -w n2' 'srun hostname' >job.sh &&
    id=$(submit --queue cluster --snapshot job.sh) &&
    ends 1 "$id" &&
    field "$id" .detail | grep -q "n2 has the architecture $other.*$name.tar.gz"
ok 'a job on such a compute node names the archive too'

add_archive &&
    come_back &&
    [ ! -e "$far/started" ] &&
    id=$(submit --queue cluster --snapshot job.sh) &&
    ends 0 "$id" &&
    same "$(cut -d' ' -f1 "$far/started" | sort -u)" n2
ok 'with the archive, each node chooses its own build'

train() { start --snapshot --queue wafer --checkpoint-format file "$@"; }
are_other login n1 n2 &&
    foreign_up &&
    : >"$far/started" &&
    plain=$(train ./charlm LICENSE 600 100) &&
    id=$(train --fallback cluster ./charlm LICENSE 600 100 30) &&
    within 60 has_saved "$id" 100 &&
    run 0 fallback "$id" &&
    ends 0 "$id" &&
    ends 0 "$plain" &&
    grep -q '^n. wafer-run$' "$far/started" &&
    exported "$plain" ../plain &&
    exported "$id" ../moved &&
    cmp "$(find ../plain -name '*600*' -type f)" "$(find ../moved -name '*600*' -type f)"
ok "a training falls back from the wafers to a cluster of $other, and ends with a plain run's weights"

attempts_are "$id" '.[0].last_step == .[1].first_step and .[1].first_step >= 100' true
ok 'its first attempt ends at the save from which the second continues'
finish
