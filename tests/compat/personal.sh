#!/bin/sh
# The personal site and trimmed history of release 0.4.0 still work. record_personal.sh describes the jobs.
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount --uts --net sh -c 'mount --bind /tmp /mnt && ip link set lo up' 2>/dev/null; then
        exec unshare --mount --uts --net "$0" inside
    fi
    echo '1..0 # SKIP the jobs belong to root, and their home directory needs a mount namespace' && exit
fi
. "$(dirname "$0")/lib.sh"
top_srcdir=$(realpath "$top_srcdir")
tar --no-same-owner --xattrs -xzf "$top_srcdir/tests/compat/0.4.0-personal.tar.gz" -C "$folder" && renew_caches && enter_home || exit 99
trap 'wafer -q down --yes; clean' EXIT

# 0.4.0 accepted this period. A reload now rejects it, but it must not prevent a start.
echo '{apiVersion: wafer/v1, kind: Retention, serial: 1, rules: [{class: public, checkpoints: 24M}]}' >.config/waferd/desk/retention.yaml

# The snapshots are only a shortcut: the compacted journal must restore the state by itself.
rm -r .local/state/waferd/desk/snapshots && run 0 up && out_has 'gpu (default): 2 GPUs' && err_has 'added the pool cpu' &&
    same "$(job_ids)" '2 3 4' && exports_model 2
ok 'up opens the site, and the history has the jobs that were not trimmed'
exports_model 3 && run 0 logs 3 && out_has 'restored step-5.pt with LR=0.5'
ok "the job that was running resumes with its submitter's environment"
run 0 release 4 && run 0 wait --timeout "$patience" 4 && same "$(cat batch.out)" gpu
ok 'a held script without a GPU request stays in its queue'
# shellcheck disable=SC2016 # the job expands it
mkdir tools && ln -s "$top_builddir/wafer" tools/sbatch && tools/sbatch -Q -W -o new.out --wrap 'echo $SLURM_JOB_PARTITION' &&
    same "$(cat new.out)" gpu
ok 'so does a new one'
run 0 audit export "$folder/audit" && run 0 audit verify "$folder/audit" released/audit && grep -q HISTORY_TRIMMED "$folder/audit" &&
    run 0 doctor
ok 'the audit log continues the released export, and the journal is intact'
echo '# changed' >>.config/waferd/desk/waferd.yaml && run 0 up && err_has restarting && run 78 policy reload &&
    run 0 doctor && out_has '24M is ambiguous' && exports_model 2
ok 'an ambiguous retention period does not prevent a restart, and doctor names it'
run 0 down --yes && run 0 doctor && out_has 'start the controller: wafer up' && ! out_has systemctl
ok 'doctor names the command that starts a personal controller'
finish
