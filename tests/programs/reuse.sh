#!/bin/sh
# Short jobs reuse directories and a launcher, and share nothing through them.
# The users and /srv exist only in a private namespace.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    [ "$(id -u)" -ne 0 ] || ! unshare --mount true 2>/dev/null || exec unshare --mount "$0" inside
    echo '1..0 # SKIP requires root and namespaces'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

umask 022
chmod 711 "$folder"
cp -a /etc "$folder/etc" && mount --bind "$folder/etc" /etc && cover /srv -t tmpfs -o mode=755 none || exit 99
sed -i '1i user1:x:5001:5001::/srv/user1:/bin/sh\nuser2:x:5002:5002::/srv/user2:/bin/sh' /etc/passwd
mkdir /srv/bin "$folder/policies" && install -d -o user1 /srv/user1 && install -d -o user2 /srv/user2 && cp helpers /srv && cd /srv || exit 99
for name in wafer waferd wafersim wafer-run wafer-step; do cp "$top_builddir/$name" /srv/bin; done
top_builddir=/srv/bin
echo '{apiVersion: wafer/v1, kind: Roles, serial: 1, roles: [{name: user, clearance: internal, own: [submit, show, read], all: [systems]},
    {name: admin, clearance: restricted, own: [submit], all: [show, read, cancel, systems]}],
    bindings: [{role: user, uids: [5001, 5002]}, {role: admin, uids: [0]}]}' >"$folder/policies/roles.yaml"
{ site_places && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3, classes: [internal, confidential]}]"; } >"$folder/site.yaml"
start_agent() { site_systems --pool wafer=cs3:2:s --spool "$folder/spool" && agent=$!; }
site_begin && start_agent && within 30 are_up 2
ok 'the site starts'

# ---- scratch directories ----

spare_ids() { stat -c '%i %w' "$folder"/spool/work/0/.spare-* 2>/dev/null; }
leaves_spare() { run 0 run --systems 2 true && spare=$(spare_ids) && [ -n "$spare" ]; }
prints_directory() { run 0 run --systems 2 "$@" sh -c 'stat -c "%i %w" "$WAFER_CKPT_DIR/.."' && sed -n '1s/^\[.\] //; 1p' "$folder/out"; }
within 30 leaves_spare && same "$(prints_directory)" "$spare"
ok "a job gets the directory that its owner's last job left untouched"
within 30 leaves_spare && directory=$(prints_directory --set data.class=confidential) && [ "$directory" != "$spare" ] &&
    same "$(spare_ids)" "$spare"
ok 'a classified job does not'
leaves_none() { run 0 run --systems 2 --launch plain sh -c "$1" && [ -z "$(spare_ids)" ]; }
leaves_none 'touch "$WAFER_CKPT_DIR/../tmp/file"' && leaves_none 'chmod 755 "$WAFER_CKPT_DIR/.."' &&
    leaves_none 'echo text >"$WAFER_CKPT_DIR/../unstored"' && leaves_none 'touch "$WAFER_CKPT_DIR/../.waferd-own"'
ok 'a directory that the program has changed is not kept'

# ---- two owners ----

program task <<'END'
[ -z "$(find "$D" "$D/../tmp" -mindepth 1)" ] && [ "$(stat -c '%a %u' "$D" "$D/.." "$D/../tmp" | sort -u)" = "700 $(id -u)" ] || exit 99
echo "job $WAFER_JOB_ID, $(umask)"
case $((WAFER_JOB_ID % 6)) in
1) echo private >"$D/../tmp/file" ;;
2) chmod 777 "$D" ;;
3) exit $((WAFER_JOB_ID % 50 + 1)) ;;
esac
END
submit_as() { # USER UMASK
    (umask "$2" && HOME=/srv/$1 XDG_CONFIG_HOME='' PATH=/srv/bin:/usr/bin:/bin ASAN_OPTIONS=$quick_asan \
        setpriv --reuid="$1" --regid="$(id -g "$1")" --clear-groups wafer run -q --detach --array 1-12 ./task)
}
submit_both() { first=$(submit_as user1 0027) && second=$(submit_as user2 0002); }
has_own_result() { # ARRAY TASK UMASK
    job=$(($1 + $2 - 1))
    same "$(wafer logs "$1_$2" | grep -o 'job [0-9]*, .*' | sort -u)" "job $job, $3" &&
        is "$1_$2" .exit.code $((job % 6 == 3 ? job % 50 + 1 : 0))
}
have_own_results() {
    ends 1 "$first" && ends 1 "$second" || return
    for i in $(seq 12); do has_own_result "$first" "$i" 0027 && has_own_result "$second" "$i" 0002 || return; done
}
has_launcher() {
    run 0 run true && launcher=$(for pid in $(pgrep -P "$agent"); do grep -qas WAFER_LAUNCHER "/proc/$pid/environ" && echo "$pid"; done | grep .)
}
has_spare() { run 0 run --array 1-3 true && [ -n "$(find "$folder/spool/attempts" -name 'spare.*')" ]; }

within 30 has_spare && submit_both && have_own_results
ok 'each job has only its own files, umask, log and exit status'

sleeper=$(start sh -c 'echo $PPID >supervisor; . ./helpers; await save; echo weights >"$D/step-5.pt"; await end')
within 30 test -s supervisor && within 30 has_launcher && submit_both && { kill -9 "$launcher" || :; } && have_own_results
ok 'also after the launcher is killed'
within 30 has_spare && submit_both && kill -9 "$agent" && within 30 is_gone "$agent" && start_agent && have_own_results
ok 'and after the agent is killed'

within 30 has_launcher && cp bin/wafer-run bin/new && mv bin/new bin/wafer-run &&
    run 0 run sh -c 'readlink /proc/$PPID/exe' && same "$(cat "$folder/out")" /srv/bin/wafer-run
ok 'after an upgrade, the next job has the new supervisor'

# ---- an idle job ----

watchers() { find "/proc/$(cat supervisor)/fd" -lname '*inotify' | wc -l; }
sleeps() { find "/proc/$(cat supervisor)/fd" -lname '*timerfd*' | grep -q .; }
within 30 sleeps && same "$(watchers)" 0
ok 'a job without files has no inotify instance'
touch save && within 30 has_verified "$sleeper" 5 && same "$(watchers)" 1 && touch end && ends 0 "$sleeper" && is "$sleeper" .attempt 1
ok 'its first save is backed up, and it has outlived the launcher and the agent'

# ---- a power failure ----

# A reused file may get its old contents back. Here one attempt gets the exit record of another.
program marked <<'END'
echo $PPID >"$1.supervisor"
[ "$WAFER_ATTEMPT" != 1 ] || await "$1.end"
END
earlier=$(start ./marked earlier) && later=$(start ./marked later) && within 30 test -s earlier.supervisor && within 30 test -s later.supervisor &&
    within 30 runs_attempt "$earlier" 1 && within 30 runs_attempt "$later" 1 && kill -9 "$agent" && within 30 is_gone "$agent" &&
    guard=$(parent_of "$(cat earlier.supervisor)") && touch earlier.end && within 60 is_gone "$guard" &&
    supervisor=$(cat later.supervisor) && guard=$(parent_of "$supervisor") && kill -STOP "$guard" && kill -9 "$supervisor" "$guard" &&
    within 30 is_gone "$guard" && within 30 is_gone "$supervisor" &&
    cp "$folder/spool/attempts/$earlier".*/state "$folder/spool/attempts/$later".*/ && start_agent &&
    ends 0 "$earlier" && is "$earlier" .attempt 1 && ends 0 "$later" && is "$later" .attempt 2
ok "a job does not end with another job's exit record"

is_at_rest() { [ -z "$(find "$folder/spool/attempts" -mindepth 1 ! -name .identity)" ] && [ "$(pgrep -c -P "$agent")" -le 1 ]; }
within 30 is_at_rest
ok 'an idle agent has no launcher and no spare'

# ---- the lock of the spool ----

owner=$agent && start_agent && { wait "$agent"; same $? 73; } && grep -q 'another agent is using the spool' "$folder/wafersim.log"
ok 'a second agent on the same spool is refused'
# Descriptor 8 stands for a thread or a child of the killed agent. The new agent must not inherit it.
kill -9 "$owner" && : >"$folder/wafersim.log" && exec 8<"$folder/spool/attempts" && within 30 flock -n 8 && start_agent 8<&- &&
    within 30 grep -q 'waiting for another agent' "$folder/wafersim.log" && exec 8<&- && run 0 run true
ok "an agent waits for its killed predecessor's lock"

finish
