# site_lib.sh - sourced by the tests that begin with the site of docs/site/first-site.md, in a container with systemd.
# Step 1 uses the packages in WAFERD_PACKAGES_DIR, or else `make install`. The container has only loopback.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034 # lib.sh has the variables
PATH=$PATH:/usr/sbin:/sbin
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && unshare -nm true 2>/dev/null && exec unshare -nm "$0" inside
    echo '1..0 # SKIP cannot create namespaces' && exit
fi
. "$(dirname "$0")/lib.sh"
grep -q __asan_init "$top_builddir/waferd" && skip_all 'sanitizers do not run in the sandbox of the units'

# blocks PAGE [TYPE]: the code blocks of a guide. line PAGE TEXT: the first indented command that begins with TEXT.
blocks() { sed -n "/^\`\`\`${2-sh}\$/,/^\`\`\`\$/{/^\`\`\`/!p}" "$1"; }
line() { sed ':a; /\\$/{N; s/\\\n *//; ba}' "$docs/$1" | sed -n "s/^    \($2\)/\1/p" | grep -m 1 . || echo false; }
run() { inside env -i PATH="$path" timeout $((100 * slowness)) sh -ec "$1" >"$folder/out" 2>&1; }
# by USER COMMANDS: in the user's directory ~/work.
by() {
    as "$1" env -i PATH="$path" HOME="/home/$1" OMP_NUM_THREADS=1 timeout $((100 * slowness)) \
        bash -ec "mkdir -p ~/work; cd ~/work; $2" >"$folder/out" 2>&1
}
out_has() { grep -qE -e "$1" "$folder/out"; }

# has_peer WHAT COMMAND...: if the command fails, report a skipped case, or a failure where peers are required.
has_peer() {
    (shift && "$@" >/dev/null 2>&1) && return
    if [ "${WAFERD_REQUIRE_PEERS-}" = 1 ]; then
        false
        ok "$1 is installed"
    else
        true
        ok "the cases with $1 # SKIP it is missing"
    fi
    return 1
}

# share DIRECTORY: let all users of the container read it, also below root's home or on another file system.
share() {
    mkdir -p "$root$1" && mount -o bind,ro "$1" "$root$1" || exit 99
    while set -- "${1%/*}" && [ -n "$1" ]; do chmod o+rx "$root$1"; done
}

start_gateway() {
    run "echo 'gateway: {listen: \"127.0.0.1:8443\"}' >>$site/waferd.yaml; $(line jobs/serving.md systemctl)"
}

# The site of first-site.md with all that the other guides recommend: the data rules of examples/institute with the GPUs
# on campus, the policy of scheduling.md, the role of serving.md and the HTTP listener. The dataset is /srv/notes.
start_institute() {
    sed -n '/^cat >~.trial-policy.scheduling.yaml/,/^END/{/^cat \|^END/!p}' "$docs/site/scheduling.md" >"$root/scheduling.yaml"
    box_boot
    run "$install; sed -i '/^groupadd wafer-data/,\$d; /--probe/d' /guide.sh; bash /guide.sh; cd $site
        for user in researcher colleague; do useradd -m -G wafer,nlp,researchers \$user; done
        for user in steward officer; do useradd -m -G wafer,data-protection \$user; done
        sed -i '/^  - {name: /s/confidential]/confidential, restricted], hardware: true/; \$a http: 127.0.0.1:9470' waferd.yaml
        sed -i 's/clearance: confidential/clearance: restricted/; s/^serial: 2/serial: 3/
            s/^bindings:/  $(line jobs/serving.md '- {name: caller' | sed 's/ *#.*//')\n&/
            s/\nbindings:/&\n  - {role: steward, users: [steward]}\n  - {role: custodian, users: [officer]}/' policies/roles.yaml
        for file in approvals labels retention; do sed 's/^serial: 1/serial: 3/' $examples/institute/\$file.yaml >policies/\$file.yaml; done
        sed -i '/pools: .gpu.$/d; s/pools: .wafer.$/pools: [wafer, gpu]/' policies/labels.yaml
        sed 's/^serial: 2/serial: 3/' /scheduling.yaml >policies/scheduling.yaml
        groupadd wafer-data-notes; chgrp -R wafer-data-notes /srv/notes; chmod -R g=rX,o= /srv/notes" && start_gateway &&
        by steward 'wafer data register notes --class restricted --zone campus --path /srv/notes --group wafer-data-notes'
}
get() { by researcher "wafer -o json $1" && jq -r "$2" "$folder/out"; }
is() { same "$(get "$1" "$2")" "$3"; }
approve() { by steward "wafer approval show $1; wafer approval grant $1" && by officer "wafer approval grant $1"; }

docs=$top_srcdir/docs site=/etc/waferd examples=/usr/share/doc/wafer/examples
path=$(configured sbindir):$(configured bindir):/usr/sbin:/usr/bin:/sbin:/bin
box_make
box_has_own_network=1 # a confined job cannot set up its loopback otherwise
cp "$docs/site/first-site.md" "$folder/first-site.md"
if [ -n "${WAFERD_PACKAGES_DIR-}" ]; then
    mkdir "$root/packages" && cp "$WAFERD_PACKAGES_DIR"/waferd_*.deb "$WAFERD_PACKAGES_DIR"/wafer_*.deb "$root/packages" || exit 99
    rm -f "$root/usr/sbin/policy-rc.d" # in a container image, it keeps packages from starting services
    install='DEBIAN_FRONTEND=noninteractive dpkg --path-include=/usr/share/doc/wafer\* -i /packages/*.deb' # with the examples
else
    box_install
    site=$(configured sysconfdir)/waferd examples=$(configured docdir)/examples
    sed -i "s|/etc/waferd|$site|; s|/usr/share/waferd|$(configured pkgdatadir)|g" "$folder/first-site.md"
    install="systemd-sysusers && systemd-tmpfiles --create waferd.conf && wafer-key init && chown waferd: $site/vault.key &&
        systemctl enable --now waferd"
fi
python3 "$top_srcdir/tests/man/console.py" script "$folder/first-site.md" >"$root/guide.sh"
if [ -n "${WAFERD_TORCH_PYTHON-}" ]; then
    share "$("$WAFERD_TORCH_PYTHON" -c 'import sys; print(sys.prefix)')"
    path=${WAFERD_TORCH_PYTHON%/*}:$path
fi
