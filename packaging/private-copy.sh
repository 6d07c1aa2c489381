#!/bin/bash -p
# waferd-private-copy [--prune]: copy this archive or wheel to the user's state directory, and print the copy's client.
#
# `wafer up` and `wafer slurm-path` run from the copy, so jobs keep starting if the installation is replaced or deleted.
# --prune replaces each copy that no process runs from with a link to this one. Its path therefore stays valid
# in a shell's PATH and in the PATH of a pending job.
set -eu
shopt -s nullglob
umask 077
PATH=/usr/bin:/bin:$PATH
installation=${0%/*}/..
read -r build <"$installation/share/waferd/build-id"
state=${XDG_STATE_HOME-}
[[ $state == /* ]] || state=${HOME-}/.local/state
[[ ${HOME-} == /* || $state == "${XDG_STATE_HOME-}" ]]
# Hosts that share a home directory cannot see each other's processes, so each has its own copies.
copies=$state/waferd-programs/$(uname -n)
mkdir -p "$copies"
cd -P "$copies"

is_copied() { [ ! -L "$build" ] && [ -e "$build/lib/wafer" ]; }

make_copy() {
    new=$(mktemp -d .new-XXXXXX)
    trap 'rm -rf "$new"' EXIT
    cp -RL "$installation"/{bin,lib,share} "$new"
    chmod -R u+w "$new"
    rm -rf "$new/bin/waferd-private-copy" "$new/bin/slurm-bin"
    mkdir "$new/bin/slurm-bin"
    while read -r name; do ln -s ../wafer "$new/bin/slurm-bin/$name"; done <"$new/share/waferd/slurm-commands"
    "$new/bin/wafer" --version >/dev/null # fails on a noexec file system
    sync "$new"/{bin,lib}/* "$new"/share/waferd/*/*
    # Another command may have made the copy meanwhile.
    if ! is_copied; then
        rm -rf "$build"
        mv -T "$new" "$build" 2>/dev/null || is_copied
    fi
}

# Each program's command line has the directory of its loader. Each running job has such a program, its supervisor.
# shellcheck disable=SC2062 # the pattern is the input, so that grep does not find its own command line
is_in_use() { grep -qsF -f - /proc/[0-9]*/cmdline <<<"$PWD/$1/bin/"; }

is_copied || make_copy
if [ "${1-}" = --prune ]; then
    for other in *; do
        [ "$other" != "$build" ] || continue
        if [ -L "$other" ] || { ! is_in_use "$other" && rm -rf "./$other"; }; then ln -sfT "$build" "./$other" || :; fi
    done
fi
printf %s "$PWD/$build/bin/wafer"
