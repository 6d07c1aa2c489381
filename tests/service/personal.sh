#!/bin/sh
# `wafer up` under a real systemd: the user unit, and what logging out does. Prints TAP.
# shellcheck source=tests/service/lib.sh disable=SC2016 # the user's shell expands its own variables
. "${top_srcdir:-.}/tests/service/lib.sh"
grep -q __asan_init "$top_builddir/waferd" && skip_all 'sanitizers add nothing to this test'
set -- /lib/*/security/pam_systemd.so
[ -e "$1" ] || skip_all 'libpam-systemd is missing (scripts/install-deps full)'

box_make
bin=$(configured bindir)
box_install
useradd --root "$root" --create-home --shell /bin/sh ada >"$folder/out" 2>&1
mkdir -p "$root/etc/systemd/logind.conf.d"
printf '%s\n' 'account required pam_permit.so' 'auth required pam_permit.so' 'session required pam_systemd.so' >"$root/etc/pam.d/box"
cat >"$root/home/ada/saver" <<'JOB'
[ ! -e "$WAFER_CKPT_DIR/saved" ] || exit 0
trap 'echo 1 >"$WAFER_CKPT_DIR/saved"; exit' TERM
touch ready
while :; do sleep 0.1; done
JOB
box_boot

logind() { # KILL_USER_PROCESSES
    inside sh -c "printf '[Login]\nKillUserProcesses=$1\nUserStopDelaySec=0\n' >/etc/systemd/logind.conf.d/box.conf" &&
        inside systemctl restart systemd-logind systemd-user-sessions
}
# login COMMANDS: a logind session, which ends with them.
login() {
    inside systemd-run --quiet --wait --pipe --uid=ada -p PAMName=box -p WorkingDirectory=/home/ada \
        --setenv="PATH=$bin:/usr/bin:/bin" sh -ec "$1" >"$folder/out" 2>&1
}
out_has() { grep -qF -e "$1" "$folder/out"; }
controller() { inside pgrep -u ada -x waferd; }
has_unit() { inside grep -q 'user@.*/waferd-' "/proc/$(controller)/cgroup"; }
is_logged_out() { ! inside systemctl is-active --quiet "user@$(inside id -u ada).service"; }
has_stopped() { ! inside pgrep -u ada wafer; }
start_saver='rm -f ready; wafer run -d sh saver; until [ -e ready ]; do sleep 0.1; done'

logind no && login "wafer up; $start_saver" && ! out_has 'logging out' && ! has_unit &&
    login 'wafer show -o cols=state,attempt' && out_has RUNNING && login 'wafer down --yes; wafer up; wafer wait; wafer down'
ok 'where logging out ends no process, the controller is detached and outlives the session'

logind yes && login "wafer up; $start_saver" && out_has "warning: logging out stops the controller" && within 60 has_stopped &&
    within 60 is_logged_out && login 'wafer up; wafer wait --timeout 60s; wafer show -o cols=attempt --no-header; wafer down' && grep -qx ' *2' "$folder/out"
ok 'where it ends them, up warns, and a job saves at logout and resumes at the next up'

inside loginctl enable-linger ada && login "wafer up; $start_saver" && ! out_has 'logging out' && has_unit && first=$(controller) &&
    inside kill -9 "$first" && within 60 login 'wafer show -o cols=state,attempt | grep "RUNNING *1"' && [ "$(controller)" != "$first" ]
ok 'a lingering user gets a unit, which outlives the session and restarts after a crash'

login 'wafer down --yes; wafer up; wafer wait --timeout 60s; wafer down' && within 60 has_stopped &&
    login 'systemctl --user list-units --all "waferd-*"' && out_has '0 loaded units'
ok 'down removes the unit'

# The delay keeps each restart pending while the next command begins.
inside sh -c 'mkdir /etc/systemd/user/waferd-.service.d && printf "[Service]\nRestartSec=2\n" >/etc/systemd/user/waferd-.service.d/box.conf'
units='systemctl --user list-units --all --plain --no-legend "waferd-*" | cut -d " " -f 1'
crash='pid=$(pgrep -o -u ada -x waferd); kill -9 $pid; while [ -e /proc/$pid ]; do sleep 0.1; done'
crash_during() { # COMMAND, which then waits for an answer of the controller
    echo "kill -STOP \$(pgrep -o -u ada -x waferd); $1 & until ls -l /proc/\$!/fd | grep -q socket; do sleep 0.1; done; $crash; wait \$!"
}

login "systemctl --user daemon-reload; wafer up; $start_saver; $units >before; $crash; wafer up; $units | cmp - before" && has_unit
ok 'after a crash, up waits for the controller that systemd restarts'

login "$(crash_during 'wafer up'); $units | cmp - before; wafer show -o cols=state,attempt | grep 'RUNNING *1'" && has_unit
ok 'up also waits for it after a crash during the command'

login "$crash; wafer down --yes; $units | cmp - /dev/null" && out_has 'to save and stop' && within 60 has_stopped
ok 'after a crash, down stops that controller and its job'

login "wafer up; wafer wait --timeout 60s; $(crash_during 'wafer down --yes'); $units | cmp - /dev/null" && within 60 has_stopped
ok 'down also stops it after a crash during the command'

login "wafer up; $start_saver; systemctl --user stop 'waferd-*'; cat .local/state/waferd/*/waferd.log" && out_has 'the controller has stopped' &&
    ! out_has 'waiting for systemd' && within 60 has_stopped && login 'wafer up; wafer wait --timeout 60s; wafer down'
ok 'systemctl stop saves the job, and does not wait for a restart'

"$top_srcdir/tests/man/readme_commands.sh" '$HOME/try' >"$root/home/ada/readme.sh" &&
    login 'wafer up; sh readme.sh; wafer down'
ok "an installation runs the README's job and simulation"

login 'SLURM_CPUS_ON_NODE=1 SLURM_MEM_PER_NODE=500 wafer up; "$(wafer slurm-path)/sinfo" -h -N -o "%c CPUs %m MiB"' &&
    out_has '1 CPUs 500 MiB' && ! has_unit && login 'wafer down'
ok 'inside a Slurm allocation, the controller of a lingering user stays in the allocation'
finish
