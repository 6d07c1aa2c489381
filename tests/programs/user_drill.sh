#!/bin/sh
# The private mount of a drill, for an ordinary user of an agent that runs as root.
# The user and /srv exist only in a private namespace.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    [ "$(id -u)" -eq 0 ] && unshare --mount setpriv --reuid=5001 --regid=5001 --clear-groups unshare -rm true 2>/dev/null &&
        exec unshare --mount "$0" inside
    echo '1..0 # SKIP requires root, and mounts in user namespaces' && exit
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

umask 022
chmod 711 "$folder"
{ echo 'user1:x:5001:5001::/srv/user1:/bin/sh' && cat /etc/passwd; } >passwd &&
    mount --bind passwd /etc/passwd && cover /srv -t tmpfs -o mode=755,nosuid,nodev none &&
    mkdir /srv/bin && install -d -o user1 /srv/user1 /srv/signs && cp helpers /srv/user1 && cd /srv/user1 || exit 99
for name in wafer waferd wafersim wafer-run wafer-step; do cp "$top_builddir/$name" /srv/bin; done
top_builddir=/srv/bin
as_user() {
    HOME=/srv/user1 XDG_CONFIG_HOME='' PATH=/srv/bin:/usr/bin:/bin ASAN_OPTIONS=$quick_asan timeout "$patience" \
        setpriv --reuid=5001 --regid=5001 --clear-groups "$@" >"$folder/out" 2>"$folder/err" </dev/null
}
program train <<'END'
echo "$WAFER_POOL" >out/pool && echo $PPID >"/srv/signs/supervisor.$WAFER_POOL"
echo "$WAFER_POOL" >results.csv && same=$(cat results.csv) && [ "$same" = "$WAFER_POOL" ] || exit
[ "$WAFER_POOL" = wafer ] || await /srv/signs/go
for step in 1 2 3 4 5 6; do echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo weights >out/step-6.pt && sleep 999
END

site_with '' && as_user wafer doctor --probe gpu && grep -q '^ok *mount' "$folder/out"
ok 'the probe says that the user can make the mount'

as_user wafer run -q --detach --fallback gpu --output-dir out ./train && id=$(cat "$folder/out") &&
    within 30 has_verified "$id" 6 && as_user wafer -q fallback --drill "$id" && drill=$(cat "$folder/out") &&
    within 30 test -s /srv/signs/supervisor.gpu && ! as_user ls "/proc/$(cat /srv/signs/supervisor.gpu)/fd" && err_has 'Permission denied'
ok "the drill starts, and the user cannot see its supervisor's descriptors"

touch /srv/signs/go && ends 0 "$drill" && same "$(cat out/pool results.csv | xargs)" 'wafer wafer' && runs_attempt "$id" 1
ok 'it passes, and leaves the output directory and the working directory unchanged'
run 0 cancel --now --yes "$id" && within 30 all_free

# steps DIR: saves there, and first appends its pool to $ALSO, which is in the user's directory.
program steps <<'END'
[ -z "$ALSO" ] || { cat "$ALSO" && echo "$WAFER_POOL" >>"$ALSO"; } || exit
echo "$WAFER_POOL" >"$TMPDIR/pool" && cp "$TMPDIR/pool" "$1/pool" || exit
for step in 1 2 3 4 5 6; do echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo weights >"$1/step-6.pt" && sleep 999
END
# drills STATUS FLAG... COMMAND...: a drill of this job ends with that status, while the job runs on.
drills() {
    drill_status=$1 && shift
    as_user wafer run -q --detach --fallback gpu "$@" && id=$(cat "$folder/out") && within 30 has_verified "$id" 6 &&
        as_user wafer -q fallback --drill "$id" && drill=$(cat "$folder/out") && ends "$drill_status" "$drill" && runs_attempt "$id" 1 &&
        run 0 cancel --now --yes "$id" && within 30 all_free
}
drills 0 --output-dir named sh -c 'printenv WAFER_OUTPUT_DIR; exec ./steps named' && same "$(cat named/pool)" wafer
ok 'a command that only names WAFER_OUTPUT_DIR gets the mount too'
drills 0 --output-dir passed ./steps '${WAFER_OUTPUT_DIR}' && same "$(cat passed/pool)" wafer
ok 'a program that is passed its directory writes elsewhere'
keeps_log() { # FILE, and the arguments of `drills`
    log=$1 && shift
    as_user sh -c 'mkdir -p "$(dirname "$0")" && echo first >"$0"' "$log" && drills 1 --env "ALSO=$log" "$@" &&
        same "$(xargs <"$log")" 'first wafer' && logged "$drill" first && logged "$drill" 'Read-only file system'
}
keeps_log both/log --output-dir both ./steps '${WAFER_OUTPUT_DIR}'
ok "it can read the user's directory, but fails if it also writes there"
install -d -o user1 here && cp helpers here && cd here && as_user touch log &&
    drills 0 --env "ALSO=$PWD/log" --output-dir . ../steps '${WAFER_OUTPUT_DIR}' && same "$(cat log pool | xargs)" 'wafer wafer'
ok 'a directory that contains the working directory is writable, but keeps its files'
install -d -o user1 below && cp helpers below && cd below && as_user sh -c ': >../log' &&
    drills 0 --env "ALSO=$OLDPWD/log" --output-dir .. sh -c 'test -e helpers -a ! -e below && exec ../../steps "$1"' - '${WAFER_OUTPUT_DIR}' &&
    same "$(xargs <../log)" wafer
ok 'so does its part above the working directory'
cd .. && install -d -o user1 ../above ../above/tmp && cd .. &&
    TMPDIR=$PWD/above/tmp drills 0 --output-dir above ./steps '${WAFER_OUTPUT_DIR}' && same "$(cat above/pool)" wafer
ok 'a temporary directory within it stays writable'
mkdir data && mount -t tmpfs none data && as_user sh -c 'echo first >log' && keeps_log log --output-dir mounted ./steps mounted &&
    logged "$drill" 'read-only in this drill' && umount data
ok 'a working directory that can have no overlay is read-only'
finish
