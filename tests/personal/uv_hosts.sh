#!/bin/sh
# A project of `uv init --package` on an added host that has an older checkout.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/peers/uv.sh"
. "$top_srcdir/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/sshd.sh"
needs 'OpenSSH (scripts/install-deps ssh)' sshd_is_installed
if grep -q '__[at]san_init' "$top_builddir/wafer"; then echo '1..0 # SKIP a copied agent has no sanitizer' && exit; fi
needs_uv
. "$top_srcdir/tests/peers/machine.sh"
machine_new one 61235 && machine_new two 61236 && sshd_prepare "$folder/ssh"
ada=$folder/one/home/ada workdir=/home/ada/made variables=UV_OFFLINE=1
mkdir "$ada/.ssh" && cp "$folder/ssh/key" "$ada/.ssh/id_ed25519"
printf '%s\n' 'Host two' 'HostName 192.168.77.2' 'StrictHostKeyChecking accept-new' 'LogLevel error' >"$ada/.ssh/config"

prepare() { # MACHINE UID
    cp "$tools/bin/uv" "$folder/$1/opt/driver" && cp -R made "$folder/$1$workdir" &&
        chown -R "$2:$2" "$folder/$1/home/ada" && machine_boot "$1" "$1" && as_ada "$1" uv sync -q
}
edit() { sed -i "s/submitted/$2/" "$folder/$1$workdir/src/made/__init__.py"; }
gives_plain_result() { ends 0 "$1" && run 0 fetch "$1" && cmp "$ada/made/result" plain && rm "$ada/made/result"; }

uv_project "$PWD/made" && rm -r made/.venv && prepare one 61235 && prepare two 61236 && edit two older &&
    ip link add eth netns "$(machine_init one)" type veth peer name eth netns "$(machine_init two)" &&
    as_root one sh -c 'ip address add 192.168.77.1/24 dev eth && ip link set eth up' &&
    as_root two sh -c 'ip address add 192.168.77.2/24 dev eth && ip link set eth up' &&
    as_root two "$(command -v sshd)" -f "$folder/ssh/sshd_config" -E "$folder/ssh/log" -o PidFile=none &&
    run 0 up --timeout "$patience" --host two && as_ada one uv run made && mv "$ada/made/result" plain &&
    run 0 run -d --hold --snapshot --gpus 1 --host two --name built uv run made &&
    run 0 run -d --hold --snapshot --gpus 1 --host two --name installed .venv/bin/made &&
    run 0 run -d --hold --snapshot --gpus 1 --name moved --env STOPS=1 uv run made &&
    edit one edited && run 0 release --yes built installed && gives_plain_result built && gives_plain_result installed
ok 'uv run and the installed command give the result of a plain run there'
run 0 system drain --yes --reason test two-g1 two-g2 && run 0 release moved && within 60 has_verified moved 1 &&
    run 0 system undrain two-g1 && run 0 system drain --yes --reason test g1 g2 && run 0 requeue moved &&
    gives_plain_result moved && logged moved 'resumed on two'
ok 'uv run resumes on the other host'
finish
