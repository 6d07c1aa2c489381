# hosts_lib.sh - the two machines of record_hosts.sh and hosts.sh. Ada's controller runs on "one", and she has added "two".
# shellcheck shell=sh disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/sshd.sh"
needs 'OpenSSH (scripts/install-deps ssh)' sshd_is_installed
if grep -q '__[at]san_init' "$top_builddir/wafer"; then echo '1..0 # SKIP a copied agent has no sanitizer' && exit; fi
. "$top_srcdir/tests/peers/machine.sh"
ada=$folder/one/home/ada workdir=/home/ada/code
machine_new one 61235 && machine_new two 61236 && sshd_prepare "$folder/ssh" && mkdir "$ada/.ssh" "$ada/code" &&
    cp "$folder/ssh/key" "$ada/.ssh/id_ed25519" &&
    printf '%s\n' 'Host two' 'HostName 192.168.77.2' 'StrictHostKeyChecking accept-new' 'LogLevel error' >"$ada/.ssh/config" &&
    chown -R 61235:61235 "$ada" || exit 99

boot_both() {
    machine_boot one one && machine_boot two two && as_root two umount -R /opt/waferd &&
        ip link add eth netns "$(machine_init one)" type veth peer name eth netns "$(machine_init two)" &&
        as_root one sh -c 'ip address add 192.168.77.1/24 dev eth && ip link set eth up' &&
        as_root two sh -c 'ip address add 192.168.77.2/24 dev eth && ip link set eth up' &&
        as_root two "$(command -v sshd)" -f "$folder/ssh/sshd_config" -E "$folder/ssh/log" -o PidFile=none
}
