#!/bin/sh
# Each part of a confined job's sandbox, with an agent that is root and with one that is not.
# The user, /srv, /run and /dev exist only in a private mount namespace.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && command -v bwrap >/dev/null && unshare --mount --net true 2>/dev/null; then
        exec unshare --mount --net "$0" inside
    fi
    echo '1..0 # SKIP requires root, bwrap and namespaces'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

umask 022
chmod 711 "$folder"
cp -a /etc "$folder/etc" && mount --bind "$folder/etc" /etc && cover /srv -t tmpfs -o mode=755 none && mount --make-shared /srv &&
    cover /run -t tmpfs -o mode=755 none && mkdir /srv/bin /srv/dev /srv/late /run/resolver "$folder/policies" &&
    cp -a /dev/null /dev/zero /dev/random /dev/urandom /dev/fd /dev/stdin /dev/stdout /dev/stderr /srv/dev &&
    mkdir -m 1777 /srv/dev/shm /srv/dev/mqueue /srv/dev/hugepages && cover /dev --bind /srv/dev || exit 99
sed -i '1i user1:x:5001:5001::/srv/user1:/bin/sh' /etc/passwd
sed -i '1i user1:x:5001:\nwafer-confined:x:5101:' /etc/group
echo '# resolver' >/run/resolver/resolv.conf && ln -sf /run/resolver/resolv.conf /etc/resolv.conf && : >/run/socket &&
    install -d -o user1 /srv/user1 && cp helpers /srv/user1 && cd /srv/user1 || exit 99
for name in wafer waferd wafersim wafer-run wafer-step; do cp "$top_builddir/$name" /srv/bin; done
cp -r "$top_srcdir/policies/platforms" "$top_srcdir/policies/formats" /srv && cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
top_builddir=/srv/bin
echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, confine: [{class: internal}]}' >"$folder/policies/labels.yaml"
{ site_places | sed '/^platforms_dir/s/ .*/ \/srv\/platforms/' && echo "policies_dir: $folder/policies
pools: [{name: wafer, platform: cs3}]"; } >"$folder/site.yaml"
login='setpriv --reuid=user1 --regid=user1 --init-groups'
as_user() { # STATUS ARGUMENT...
    wanted=$1 && shift
    # shellcheck disable=SC2086
    HOME=/srv/user1 XDG_CONFIG_HOME='' PATH=/srv/bin:/usr/bin:/bin ASAN_OPTIONS=$quick_asan timeout "$patience" \
        $login wafer "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}
detach() { as_user 0 run -q --detach "$@" && id=$(cat "$folder/out"); }

# inspect PID [root]: prints a line for each flaw. PID is a login of the owner; `root` says that the agent is root.
program inspect <<END
for path in . /tmp /dev/shm /dev/mqueue /dev/hugepages; do touch \$path/left-$$ 2>/dev/null || [ \$path = . ] || echo "open: no \$path"; done
[ ! -e /run/socket ] || echo 'open: /run'
grep -q resolver /etc/resolv.conf || echo 'open: no resolver'
grep -q 'NoNewPrivs:.1' /proc/self/status || echo 'open: setuid'
[ "\$(uname -n)" = localhost ] || echo 'open: host name'
[ "\$(readlink /proc/self/ns/ipc)" != '$(readlink /proc/self/ns/ipc)' ] || echo 'open: ipc'
[ "\$(readlink /proc/self/ns/net)" != '$(readlink /proc/self/ns/net)' ] || echo 'open: network'
! ls /proc/\$1/root/ >/dev/null 2>&1 || echo 'open: a login of the owner'
! grep -rqs other-job /srv/spool/work/5001/ || echo 'open: another job'
[ -z "\${2-}" ] || ! kill -0 \$1 2>/dev/null || echo 'open: signals'
[ -z "\${2-}" ] || [ ! -e /proc/\$1 ] || echo 'open: /proc'
[ -z "\${2-}" ] || touch "/srv/spool/work/5001/\$WAFER_JOB_ID/ckpt/file" || echo 'open: no path of an unconfined attempt'
[ -n "\${2-}" ] || [ -x $folder/bin/wafer-step ] || echo 'open: no programs of an installation in /tmp'
echo inspected && await /srv/mounted
! touch /srv/late/file 2>/dev/null || echo 'open: a later mount'
END
is_closed() { # ARGUMENT... of inspect
    detach --set data.class=public sh -c 'echo other-job >$WAFER_CKPT_DIR/file; echo written; exec sleep 999' && other=$id &&
        within 30 logged "$other" written && detach ./inspect "$@" && within 30 logged "$id" inspected &&
        mount -t tmpfs none /srv/late && : >/srv/mounted && ends 0 "$id" && umount /srv/late && rm /srv/mounted &&
        as_user 0 logs "$id" && ! grep open: "$folder/out" && as_user 0 cancel --now "$other" && ends 3 "$other" &&
        same "$(find . /tmp /dev/ -maxdepth 2 -name "left-$$" 2>/dev/null | wc -l)" 0
}
# shellcheck disable=SC2086
$login sleep 999 &
session=$! simulators="$simulators $!"

site_begin && site_systems --pool wafer=cs3:2:s --spool /srv/spool && agent=$!
within 30 are_up 2 && chmod 711 /srv/spool /srv/spool/work && is_closed "$session" root
ok 'a job of a root agent finds no way out of its sandbox'

is_refused() { # TARGET MESSAGE: of the next job, if its directory is a link to TARGET
    scratch=/srv/spool/work/private/5001/$((id + 1))
    ln -s "$1" "$scratch" && chown -h user1 "$scratch" && detach true && within 30 has_event "$id" "cannot confine the job: $2" &&
        as_user 0 cancel "$id" && ends 3 "$id" && rm -f "$scratch" && run 0 system undrain s1 && run 0 system undrain s2
}
install -d -o user1 elsewhere && is_refused /srv/user1/elsewhere '.* is not a directory of its owner' && is_refused /srv/missing 'bwrap: '
ok "a link in place of the job's directory is not mounted, and an error of bwrap is reported"

detach sh -c 'echo started; exec sleep 4712' && within 30 logged "$id" started && rank=$(within 30 pgrep -u user1 -f '^sleep 4712') &&
    guard=$(parent_of "$(parent_of "$rank")") && kill -KILL "$guard" && within 30 is_gone "$rank" && as_user 0 cancel --now "$id" && ends 3 "$id"
ok 'the sandbox ends with its guard'

kill "$agent" && { wait "$agent" || :; } && stop_all
# shellcheck disable=SC2086
if $login bwrap --unshare-user --unshare-net --ro-bind / / true 2>/dev/null; then
    rm -rf /srv/spool "$folder/state" "$folder/vault" && install -d -o user1 /srv/spool && chown -R user1 "$folder/policies" &&
        chown user1 "$folder" && cp -r /srv/bin "$folder" && mkdir /srv/unprivileged && top_builddir=/srv/unprivileged || exit 99
    for name in wafer waferd; do printf '#!/bin/sh\nexec %s /srv/bin/%s "$@"\n' "$login" $name >$top_builddir/$name; done
    printf '#!/bin/sh\nexec %s %s/bin/wafersim "$@" --platforms /srv/platforms\n' "$login" "$folder" >$top_builddir/wafersim
    chmod +x $top_builddir/* && site_begin && site_systems --pool wafer=cs3:2:s --spool /srv/spool && within 30 are_up 2 &&
        is_closed "$session"
    ok 'nor does a job of an unprivileged agent'
else
    true
    ok 'an unprivileged agent # SKIP this host does not allow user namespaces'
fi

finish
