#!/bin/sh
# An ordinary user runs the archive of `make portable` in a root that has only Debian's essential programs,
# and with only the system calls of RHEL 8.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; the user's shell expands its own
unshare -n -m true 2>/dev/null || { echo '1..0 # SKIP namespaces need root' && exit; }
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs Debian dpkg-query -W bash >/dev/null
if grep -q '__[at]san_init' "$top_builddir/wafer"; then echo '1..0 # SKIP an archive has no sanitizer' && exit; fi

root=$folder/root
mkdir -p "$root"/usr/bin "$root"/usr/lib "$root"/usr/lib64 "$root"/etc "$root"/proc "$root"/dev "$root"/home/ada
mkdir -m 1777 "$root/tmp" && for name in bin lib lib64; do ln -s usr/$name "$root/$name"; done
programs=$(dpkg-query -L bash dash coreutils tar gzip grep | grep -E '^(/usr)?/bin/.')
# shellcheck disable=SC2046,SC2086 # lists
tar -chf - --hard-dereference $programs $(ldd $programs 2>/dev/null | grep -o '[[:space:]]/[^ ]*' | sort -u) 2>/dev/null |
    tar -xf - --keep-directory-symlink -C "$root"
echo 'ada:x:61235:61235::/home/ada:/bin/bash' >"$root/etc/passwd"
cp "$top_builddir/examples/programs/charlm" "$top_srcdir/LICENSE" "$root/home/ada"
cp -L "$(ldd "$root/home/ada/charlm" | grep -o '/[^ ]*libm.so[^ ]*')" "$root/usr/lib"
"$top_srcdir/scripts/portable" "$top_builddir" "$root/home/ada/waferd.tar.gz"
chown -R 61235:61235 "$root/home/ada"

# login COMMANDS: a session of its own, whose processes get SIGHUP at its end.
login() {
    python3 "$top_srcdir/tests/peers/without_syscall.py" rhel8 unshare -n -m sh -ec 'ip link set lo up; mount --rbind /proc "$1/proc"; mount --rbind /dev "$1/dev"
        exec env -i HOME=/home/ada PATH=/home/ada/waferd/bin:/usr/bin "$(command -v setsid)" -w \
            "$(command -v chroot)" --userspec 61235:61235 "$1" bash -ec "trap \"trap : HUP; kill -HUP 0\" EXIT; cd; $2"' \
        - "$root" "$1" >"$folder/out" 2>"$folder/err" </dev/null
}
trap 'login "wafer down --yes"; clean' EXIT

login 'tar -xzf waferd.tar.gz; wafer up; wafer run -d --name disturbed --checkpoint-format file ./charlm LICENSE 600 50 20' &&
    out_has '#login='
ok 'the archive starts a controller'
has_every_manual() {
    for page in "$top_srcdir"/man/*.[1-8]; do
        [ -s "$root/home/ada/waferd/share/man/man${page##*.}/${page##*/}" ] || return
    done
}
has_every_manual && test -s "$root/home/ada/waferd/share/common-licenses/LGPL-2.1"
ok "it has every manual page, and the text of its libraries' licence"
mkdir -p tree/scripts tree/debian && cp "$top_srcdir/scripts/release" tree/scripts &&
    echo 'AC_INIT([waferd],[1.2.3],[],[waferd])' >tree/configure.ac && echo 'waferd (1.2.2) unstable' >tree/debian/changelog &&
    tree/scripts/release 1.2.4 released 2>&1 | grep -q 'configure.ac does not' &&
    tree/scripts/release 1.2.3 released 2>&1 | grep -q 'debian/changelog does not' && [ ! -e released ]
ok 'a release is refused unless the sources and the packages have its version'
has_saved() { login 'wafer ckpt ls disturbed' && out_has VERIFIED; }
within 60 has_saved && login 'wafer down --yes; wafer up' &&
    login "wafer wait --timeout $patience; wafer show -o cols=attempt --no-header" && tail -n 1 "$folder/out" | grep -qw 2
ok 'its job outlives the session, and resumes after down and up'
# The next controller adopts the agent, which is not its child, and must still notice its end.
agent_file=$(find "$root/home/ada" -name wafersim.pid)
agent_pid() { cut -d' ' -f1 "$agent_file"; }
has_new_agent() { [ "$(agent_pid)" != "$agent" ] && [ -n "$(agent_pid)" ]; }
login 'wafer run -d --name crashed sh -c "echo started >>starts; until [ -e gate ]; do sleep 0.1; done"' &&
    within 30 test -s "$root/home/ada/starts" && agent=$(agent_pid) && controller=$(parent_of "$agent") && kill -9 "$controller" &&
    within 20 is_gone "$controller" && login 'wafer up' && same "$(agent_pid)" "$agent" && kill -9 "$agent" && within 30 has_new_agent &&
    login "touch gate; wafer wait --timeout $patience crashed" && same "$(cat "$root/home/ada/starts")" started
ok 'a job outlives a crash of the controller, and then of the agent'
login 'wafer run --name plain --checkpoint-format file ./charlm LICENSE 600 50
    for name in plain disturbed; do wafer ckpt export $name $name; done' &&
    cmp "$root/home/ada/plain/model.weights" "$root/home/ada/disturbed/model.weights"
ok 'the weights are those of an undisturbed run'
login 'PATH=$(wafer slurm-path):$PATH; sbatch --wait --output=batch.out --wrap "srun echo from a step"; cat batch.out; sacct -X -n -o state' &&
    out_has 'from a step' && out_has COMPLETED
ok "the archive has Slurm's commands"
agent=$(agent_pid) && login 'wafer down' && is_gone "$agent"
ok 'down ends the agent'
login 'SLURM_CPUS_ON_NODE=1 SLURM_MEM_PER_NODE=500 wafer up; PATH=$(wafer slurm-path):$PATH; sinfo -h -N -o "%c CPUs %m MiB"' &&
    out_has '1 CPUs 500 MiB'
ok 'inside a Slurm allocation, the site offers only that'
finish
