#!/bin/sh
# The commands of docs/first-site.md, in a container with systemd.
# Step 1 is done here, with the packages in WAFERD_PACKAGES_DIR or else `make install`.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables
PATH=$PATH:/usr/sbin:/sbin
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && unshare -nm true 2>/dev/null && exec unshare -nm "$0" inside
    echo '1..0 # SKIP cannot create namespaces' && exit
fi
. "$(dirname "$0")/lib.sh"
grep -q __asan_init "$top_builddir/waferd" && skip_all 'sanitizers do not run in the sandbox of the units'

box_make
sed -n '/^```sh$/,/^```$/{/^```/!p}' "$top_srcdir/docs/first-site.md" >"$root/guide.sh"
if [ -n "${WAFERD_PACKAGES_DIR-}" ]; then
    mkdir "$root/packages" && cp "$WAFERD_PACKAGES_DIR"/waferd_*.deb "$WAFERD_PACKAGES_DIR"/wafer_*.deb "$root/packages" || exit 99
    rm -f "$root/usr/sbin/policy-rc.d" # in a container image, it keeps packages from starting services
    install='DEBIAN_FRONTEND=noninteractive dpkg -i /packages/*.deb'
else
    box_install
    site=$(configured sysconfdir)/waferd
    sed -i "s|/etc/waferd|$site|; s|/usr/share/waferd|$(configured pkgdatadir)|g" "$root/guide.sh"
    install="systemd-sysusers && systemd-tmpfiles --create waferd.conf && wafer-key init && chown waferd: $site/vault.key &&
        systemctl enable --now waferd"
fi
path=$(configured sbindir):$(configured bindir):/usr/sbin:/usr/bin:/sbin:/bin
run() { inside env -i PATH="$path" timeout $((100 * slowness)) sh -ec "$1" >"$folder/out" 2>&1; }
out_has() { grep -qE -e "$1" "$folder/out"; }

box_boot
run "$install"
ok 'step 1: the controller starts'
run 'sh -ex /guide.sh'
ok 'the other steps succeed'
out_has 'projects +nlp \(default\)' && out_has 'used by +anna: job' && ! out_has 'can avoid this quota'
ok 'the user has a default project, and the dataset names the user'
run 'wafer -o json ls --all --user anna' && job=$(jq '.items[] | select(.owner == "nlp-team" and .project == "nlp" and .state == "SUCCEEDED").id' "$folder/out") &&
    run "wafer show $job" && out_has 'anna.*for nlp-team'
ok 'the production job has run in the project, and shows who is responsible'
run 'useradd -m -G wafer ben && id -u ben' && run "! runuser -u ben -- wafer logs $job" && out_has 'lack permission' &&
    run '! runuser -u ben -- wafer run true' && out_has 'without a project' && run 'wafer audit ls survey' && out_has 'JOB_SUBMITTED.*by anna'
ok 'the next account inherits neither the results nor the project'

cat >"$root/train" <<'END'
for step in 1 2 3 4 5 6; do echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo "$WAFER_POOL" >out/step-6.pt && sleep 999
END
as_ben() { run "cd ~ben && runuser -u ben -- $1"; }
run 'chmod 644 /train && usermod -aG nlp ben' && as_ben 'wafer doctor --probe gpu' && out_has '^(ok|warn) +mount'
ok 'the probe tries the private mount of a drill'
if out_has '^ok +mount'; then
    as_ben 'wafer run -q --detach --fallback gpu --output-dir out sh /train 2>/dev/null' && job=$(cat "$folder/out") &&
        run "until wafer -o json show $job | grep -q '\"verified\": *true'; do sleep 0.1; done" &&
        as_ben "wafer -q fallback --drill $job 2>/dev/null" && as_ben "wafer wait $(cat "$folder/out")" && as_ben 'grep -x wafer out/step-6.pt'
    ok 'an ordinary user passes a drill with an output directory'
else
    ok 'a drill with an output directory # SKIP ordinary users cannot mount here'
fi
finish
