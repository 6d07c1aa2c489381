#!/bin/sh
# The added host and the directory marks of release 0.5.0 still work. record_hosts.sh describes the jobs.
# shellcheck disable=SC1091,SC2154 # the libraries have the variables
. "$(dirname "$0")/hosts_lib.sh"
tar --numeric-owner --xattrs -xzf "$top_srcdir/tests/compat/0.5.0-hosts.tar.gz" -C "$folder" && boot_both || exit 99
# tar cannot restore a file's change time, and a file that is newer than the mark counts as the user's. So renew the mark's time.
python3 -c 'import os, sys, time
mark = os.getxattr(sys.argv[1], "user.waferd.job").split(b" ")
mark[3] = b"%d" % time.time_ns()
os.setxattr(sys.argv[1], "user.waferd.job", b" ".join(mark))' "$ada/code/out" || exit 99

run 0 up --timeout "$patience" && out_has '4 GPUs: 2 of this host, 2 of two' && out_has 'two: connected'
ok 'up connects the host that was added'
ends 0 1 && logged 1 'resumed on two from step-5'
ok 'the job of that host resumes there'
ends 0 2 && logged 2 'resumed from model_10.pt'
ok 'a job does not resume from the save that its mark names as open'
run 0 down --host two && run 0 system ls && ! out_has two && run 0 doctor
ok 'the host can be removed, and the journal is intact'
finish
