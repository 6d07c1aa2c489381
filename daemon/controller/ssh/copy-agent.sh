#!/bin/sh
# waferd-copy-agent PLATFORMS_DIR TARGET_DIR RUNNER...: copy the agent to a cluster, unless it is there.
#
# The copy includes the shared libraries and the dynamic loader, so it runs on any distribution. Its
# directory is named after its contents. RUNNER is `ssh HOST` or `sh -c`. Prints waferd-agent=DIRECTORY.
#
# ARCH/bin and ARCH/lib have the agent for one architecture, and the programs in bin choose among them.
# Other architectures than this machine's come from the user's portable archives of the same version.
# Nothing in those is executed here.
#
# waferd-copy-agent --check HOST ARCH: fail with a message if there is no agent for that architecture.
# waferd-copy-agent --stage DIR: put all programs in DIR in that form, as links.
# waferd-copy-agent --pack FILE SHARE_DIR [SCRIPT]: write them, the files of SHARE_DIR and SCRIPT as the
# relocatable archive FILE.
# shellcheck disable=SC2016 # the cluster's shell expands these
set -eu
own=${0%/*}
agent_programs='wafersim wafer-run wafer-step wafer-image wafer-replica wafer-relay wafer'
own_architecture=$(uname -m)
archives=.local/share/waferd/waferd-@VERSION@-linux
# A format for the host, its architecture, and that again.
no_agent="%s has the architecture %s, but this Waferd is built for $own_architecture; on the controller, add the archive"
no_agent="$no_agent ~/$archives-%s.tar.gz and repeat wafer up; see wafer-up(1)"

if [ "$1" = --check ]; then
    [ "$3" = "$own_architecture" ] || [ -f "${HOME-}/$archives-$3.tar.gz" ] && exit
    # shellcheck disable=SC2059
    printf "$no_agent\n" "$2" "$3" "$3" && exit 78
fi

scratch=$(mktemp -d)
stage=$scratch/stage
trap 'rm -rf "$scratch"' EXIT
mkdir "$stage" "$stage/bin" "$stage/lib"

# add_program NAME: link it and its libraries into the stage, with a wrapper that runs the loader.
add_program() {
    name=$1
    if [ -e "$own/ld.so" ]; then # this script is itself part of an archive
        file=$(realpath "$own/../lib/$name")
        ln -sf "$(realpath "$own/ld.so")" "$stage/bin/ld.so"
        libraries=$("$own/ld.so" --library-path "${file%/*}" --list "$file" | grep -v '^[[:space:]]*/')
    else
        file=$(PATH="$own:@sbindir@:@bindir@" command -v "$name") || { echo "$name is not installed" && exit 1; }
        libraries=$(ldd "$file")
    fi
    ln -s "$file" "$stage/lib/$name"
    # The programs find each other beside /proc/self/exe, which is the loader.
    echo "$libraries" | while read -r library arrow path; do
        case $library in
        /*) ln -sf "$library" "$stage/bin/ld.so" ;;
        *) [ "$arrow" != '=>' ] || ln -sf "${path% (*}" "$stage/lib/$library" ;;
        esac
    done
    # The node's NSS modules are loaded into this libc, and older ones link these parts of it.
    for library in libdl.so.2 libpthread.so.0 libresolv.so.2 librt.so.1; do
        path=$(dirname "$(readlink "$stage/lib/libc.so.6")")/$library
        [ ! -e "$path" ] || ln -sf "$path" "$stage/lib/$library"
    done
    cat >"$stage/bin/$name" <<'END'
#!/bin/bash -p
w_file=$0
[ ! -L "$0" ] || w_file=$(command -p readlink -f "$0")
exec "${w_file%/*}/ld.so" --argv0 "$0" --library-path "${w_file%/*}/../lib" "${w_file%/*}/../lib/${w_file##*/}" "$@"
END
    chmod +x "$stage/bin/$name"
}

for each in $agent_programs; do add_program "$each"; done
[ ! -e /etc/ssl/certs/ca-certificates.crt ] || ln -s /etc/ssl/certs/ca-certificates.crt "$stage/lib"

if [ "$1" = --stage ] || [ "$1" = --pack ]; then
    for each in waferd waferd-doctor waferd-policy wafer-key wafer-enroll wafer-load wafer-replay wafer-simulate wafer-baseline; do
        add_program $each
    done
    cp "$0" "$stage/bin"
    if [ "$1" = --stage ]; then
        cp -RP "$stage/bin" "$stage/lib" "$2"
        exit
    fi
    cp -RL "$3" "$stage/share"
    [ $# -lt 4 ] || cp "$4" "$stage/bin"
    top=$(basename "$2" .tar.gz)
    pack() { tar -f "$stage.tar" --owner=0 --group=0 --mode=u+w,go=rX -C "$stage" --transform "s|^\.|$top|S" "$@"; }
    pack -ch --hard-dereference .
    # Slurm's commands stay links, by which the client tells them from a real Slurm's.
    cp -RP "$own/slurm-bin" "$stage/bin"
    pack -r ./bin/slurm-bin
    gzip -1 <"$stage.tar" >"$2"
    exit
fi

# add_archive FILE ARCH. A damaged archive must not stop the hosts of other architectures.
add_archive() (
    mkdir "$scratch/$2" && cd "$scratch/$2" &&
        tar -xzof "$1" --strip-components=1 --wildcards --no-wildcards-match-slash '*/bin' '*/lib' &&
        find . -type l -delete && [ -f bin/ld.so ] || exit
    for name in $agent_programs; do [ -f "bin/$name" ] && [ -f "lib/$name" ] || exit; done
    for file in bin/wafer* lib/wafer*; do
        case " $agent_programs " in *" ${file#*/} "*) ;; *) rm "$file" ;; esac
    done
    mv "$scratch/$2" "$stage"
)

mkdir "$stage/$own_architecture" && mv "$stage/bin" "$stage/lib" "$stage/$own_architecture" && mkdir "$stage/bin"
for archive in "${HOME-}/$archives"-*.tar.gz; do
    architecture=$(basename "${archive##*-linux-}" .tar.gz)
    [ -f "$archive" ] && [ ! -e "$stage/$architecture" ] || continue
    add_archive "$archive" "$architecture" 2>/dev/null || : >"$stage/$architecture"
done
for each in $agent_programs; do
    cat >"$stage/bin/$each" <<END
#!/bin/bash -p
w_cpu=\$(uname -m) w_build=\${0%bin/*}\$w_cpu
[ ! -d "\$w_build" ] || exec "\$w_build/bin/$each" "\$@"
[ ! -e "\$w_build" ] || { echo "on the controller, ~/$archives-\$w_cpu.tar.gz is damaged or is not an archive of Waferd" >&2 && exit 78; }
printf '$no_agent\\n' "\$(uname -n)" "\$w_cpu" "\$w_cpu" >&2
exit 78
END
    chmod +x "$stage/bin/$each"
done

platforms=$(realpath "$1") target=$2
shift 2
ln -s "$platforms" "$stage/platforms"
[ ! -d "$platforms/../formats" ] || ln -s "$platforms/../formats" "$stage/formats"
version=$(cd "$stage" && find -L . -type f -exec b2sum {} + | sort | b2sum | cut -c 1-16)
(cd "$stage" && : >files && find -L . -type f -print0 >files)

# The account's login shell, which may be csh, sees only this constant. The path travels as data.
remote='sh -c '\''IFS= read -r dir && read -r code && cd && eval "$code"'\'
report='cd -- "$dir" && bin/wafersim --version && echo "waferd-agent=$PWD"'
# A site's purge removes single files, tar omits a file that an upgrade replaces meanwhile, and a crash can leave new files empty.
is_copied='(cd -- "$dir" && [ -s files ] && xargs -0 ls <files) >/dev/null 2>&1'
# An existing copy gets only its missing files. Running agents use the others, and a quota may have no room for two copies.
unpack='(cd -- "$dir" && find . -type f -size +0) >"$new.present" 2>/dev/null; tar -xzmof - -X "$new.present" -C "$new"'
install='mv -T -- "$new" "$dir" 2>/dev/null || (cd -- "$new" && find . -type f | while IFS= read -r file; do'
install=$install' file_there=../${dir##*/}/$file; mkdir -p "${file_there%/*}" && mv "$file" "$file_there"; done)'
request() { printf '%s\n' "${target#\~/}/agent-$version" "$*"; }

found=$(request "if $is_copied; then $report; fi 2>&1; :" | "$@" "$remote")
case $found in *waferd-agent=*) printf '%s\n' "$found" && exit ;; esac
{
    request 'umask 077; new=$dir.$$; mkdir -p -- "$new" &&' "{ $unpack; } && { $install; };" \
        'rm -rf -- "$new" "$new.present";' "$is_copied && $report"
    tar -chf - -C "$stage" . | gzip -1
} | "$@" "$remote" || {
    status=$? # 255 is a failure of ssh itself, and 78 has its own message
    [ $status = 255 ] || [ $status = 78 ] || echo "The file system of $target there may be full or noexec; choose another with --set agent_dir=DIR"
    exit $status
}
