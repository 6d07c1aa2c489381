#!/bin/sh
# The commands of docs/site/two-heads.md, on four containers with systemd, in a network of their own.
# Step 1 is done here, with the packages in WAFERD_PACKAGES_DIR or else `make install`. A bind mount is the shared file system.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables
PATH=$PATH:/usr/sbin:/sbin
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && unshare -nm ip link add b0 type bridge 2>/dev/null && exec unshare -nm "$0" inside
    echo '1..0 # SKIP cannot create network namespaces' && exit
fi
. "$(dirname "$0")/lib.sh"
. "$top_srcdir/tests/peers/minio.sh"
if ! minio_is_installed || [ ! -e /lib/systemd/system/etcd.service ]; then
    [ "${WAFERD_REQUIRE_PEERS-}" != 1 ] || { echo 'Bail out! MinIO or etcd-server is missing' && exit 99; }
    skip_all 'MinIO or etcd-server is missing'
fi
hosts='head1 head2 node1 node2'

end_all() {
    for host in $hosts; do
        [ ! -e "$folder/$host.nspawn" ] || kill -9 "$(pgrep -n -P "$(cat "$folder/$host.nspawn")")" 2>/dev/null
    done
    minio_stop
    wait
    for host in $hosts; do umount -l "$folder/$host" 2>/dev/null; done
    box_end
}
on() { "$folder/bin/ssh" "$@" </dev/null; }
is_up() { pgrep -n -P "$(cat "$folder/$1.nspawn")" >"$folder/$1.pid" && on "$1" systemctl is-active --quiet box.target; }

boot() { # HOST NUMBER
    layer=$folder/layer/$1
    mkdir "$layer" "$layer.work" "$folder/$1" && cp -a "$folder/layer/upper/." "$layer" &&
        mount -t overlay wafer-box "$folder/$1" -o "lowerdir=/,upperdir=$layer,workdir=$layer.work" &&
        echo "$1" >"$folder/$1/etc/hostname" && touch "$folder/$1.net" && unshare --net="$folder/$1.net" true &&
        ip link add "to-$1" master b0 up type veth peer name eth0 netns "$folder/$1.net" &&
        nsenter --net="$folder/$1.net" sh -ec "ip link set lo up; ip address add 10.9.0.$2/24 dev eth0; ip link set eth0 up" &&
        mkdir "$cgroup/$1" || return
    case $1 in head*) bind=--bind=$folder/shared:/var/lib/waferd/vault ;; *) bind=--quiet ;; esac
    SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 setsid sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$cgroup/$1" \
        systemd-nspawn --quiet --register=no --keep-unit --machine="wafer-$1-$$" --hostname="$1" --directory="$folder/$1" "$bind" \
        --network-namespace-path="$folder/$1.net" --console=pipe --boot -- systemd.unit=box.target </dev/null >"$folder/$1.console" 2>&1 &
    echo $! >"$folder/$1.nspawn"
}

box_make
if [ -n "${WAFERD_PACKAGES_DIR-}" ]; then
    mkdir "$root/packages" && cp "$WAFERD_PACKAGES_DIR"/waferd_*.deb "$WAFERD_PACKAGES_DIR"/wafer_*.deb "$root/packages" || exit 99
    rm -f "$root/usr/sbin/policy-rc.d" # in a container image, it keeps packages from starting services
    install='DEBIAN_FRONTEND=noninteractive dpkg -i /packages/*.deb'
else
    box_install
    site=$(configured sysconfdir)/waferd
    [ "$site" = /etc/waferd ] || { mv "$root$site" "$root/etc/waferd" && ln -s /etc/waferd "$root$site"; }
    install='systemd-sysusers && systemd-tmpfiles --create waferd.conf && wafer-key init && chown waferd: /etc/waferd/vault.key &&
        mkdir -p /var/lib/waferd/vault && chown waferd: /var/lib/waferd/vault && systemctl enable --now waferd'
fi
trap 'for host in $hosts; do umount -l "$folder/$host.net" 2>/dev/null; done; end_all' EXIT
cgroup=/sys/fs/cgroup
[ -e "$cgroup/cgroup.procs" ] || cgroup=$cgroup/unified
mkdir "$cgroup/wafer-box-$$" 2>/dev/null || { cgroup='' && skip_all 'no cgroup can be made'; }
cgroup=$cgroup/wafer-box-$$
printf '127.0.0.1 localhost\n10.9.0.1 s3\n10.9.0.11 head1\n10.9.0.12 head2\n10.9.0.13 node1\n10.9.0.14 node2\n' >"$root/etc/hosts"
mkdir "$folder/bin" "$folder/shared" "$folder/admin"
cat >"$folder/bin/ssh" <<END && chmod +x "$folder/bin/ssh"
#!/bin/sh
pid=\$(cat "$folder/\$1.pid") && shift
exec nsenter --target "\$pid" --mount --uts --ipc --pid --net --cgroup --wdns=/ \\
    env -i PATH=$(configured sbindir):$(configured bindir):/usr/sbin:/usr/bin:/sbin:/bin sh -c "\$*"
END
ip link set lo up && ip link add b0 up type bridge && ip address add 10.9.0.1/24 dev b0 || exit 99

position=11
for host in $hosts; do boot "$host" $position || exit 99; position=$((position + 1)); done
MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off MINIO_BROWSER=off \
    minio server --quiet --certs-dir "$folder/s3.certs" --address 10.9.0.1:9000 "$folder/s3" >"$folder/s3.out" 2>&1 </dev/null &
minio_pid=$! s3_endpoint=http://10.9.0.1:9000
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
for host in $hosts; do within 120 is_up "$host" || skip_all 'no container boots here'; done
prepare() { on "$1" "$install && useradd -u 4321 -m -G wafer trainer"; }
{ prepare head1 && prepare head2 && prepare node1 && prepare node2 && within 60 s3 mb s3://wafer; } >"$folder/out" 2>&1
ok 'step 1: the machines are prepared'

guide=$top_srcdir/docs/site/two-heads.md
[ "$(grep -c '^\*\*[0-9]*\. ' "$guide")" -le 10 ] && sed -n '/^```sh$/,/^```$/{/^```/!p}' "$guide" >"$folder/guide.sh" &&
    (cd "$folder/admin" && PATH=$folder/bin:$PATH S3_URL=http://s3:9000/wafer/site S3_KEY=$AWS_ACCESS_KEY_ID S3_SECRET=$AWS_SECRET_ACCESS_KEY \
        JOB_USER=trainer timeout 300 sh -ex "$folder/guide.sh") >"$folder/out" 2>&1 </dev/null
ok 'the other steps succeed, and there are at most ten'
on head2 wafer -o json show 1 | jq -e '.item | .state == "SUCCEEDED" and .attempt == 1' >/dev/null && s3 ls 's3://wafer/site/*' >/dev/null
ok 'the job has run once, and its result is in the bucket'
all_are_up() { on head2 wafer -o json system ls | jq -e '[.items[] | select(.state == "UP") | .host] | unique | length == 4'; }
within 60 all_are_up && on head2 wafer doctor >"$folder/out" 2>&1 && grep -q 'head1 is standing by' "$folder/out"
ok 'all four agents have followed the new leader, and the old one stands by'
[ "$failed" -eq 0 ] || for host in $hosts; do on "$host" journalctl --no-pager -n 25 -u "'wafer*'" -u etcd | cut -c1-250 | sed 's/^/# /'; done
echo "1..$number"
[ "$failed" -eq 0 ]
