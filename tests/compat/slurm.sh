#!/bin/sh
# The jobs that release 0.12.0 left in a native Slurm pool continue. record_slurm.sh describes the jobs.
# shellcheck disable=SC1091,SC2154 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"
tar --xattrs -xzf "$top_srcdir/tests/compat/0.12.0-slurm.tar.gz" -C "$folder" || exit 99

# The cluster is new, so it lacks the directory that `wafer up --slurm` has created.
foreign_start 1 &&
    as_grace 'mkdir -p ~/.cache/waferd/output' &&
    touch "$ada/finish" "$far/finish" &&
    come_back &&
    is finished .checkpoint.last_good_step 2 &&
    stored finished step-2.pt late
ok "a repeated last backup has the program's step and files"

ends 0 withdrawn &&
    is withdrawn .queue wafer
ok "a job that has left Slurm's queue restarts in its own pool"

run 0 queue start cluster &&
    ends 0 unbooted &&
    is unbooted .attempt 1
ok 'a job whose node failed to boot starts, and has used no attempt'

run 0 release timed &&
    ends 0 timed &&
    same "$(cat "$far/limit")" 10:00
ok 'a requeued script gets its whole --time from Slurm again'
finish
