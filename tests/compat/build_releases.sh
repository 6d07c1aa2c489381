#!/bin/sh
# build_releases.sh DIR [VERSION...] - build the two previous releases, or the named ones, from the Git history.
#   DIR is for WAFERD_RELEASES_DIR. Each build stays in CACHE/releases/COMMIT, and DIR/VERSION is a link to it.
# build_releases.sh --commit [VERSION] - print the commit of a release (default: the last).
# build_releases.sh --first|--last - print the version of the first or the last of the two.
set -eu
# This release must refuse the first, and work with the last.
releases='0.12.0 60069ff9
0.13.0 1854fc2b'

commit_of() { echo "$releases" | sed -n "s/^$1 //p" | tail -n 1 | grep . || { echo "unknown release '$1'" >&2 && exit 64; }; }

dir=${1:?usage: build_releases.sh DIR [VERSION...]}
shift
[ "$dir" != --commit ] || { commit_of "${1:-.*}" && exit; }
[ "$dir" != --first ] || { echo "$releases" | sed -n '1s/ .*//p' && exit; }
[ "$dir" != --last ] || { echo "$releases" | sed -n '$s/ .*//p' && exit; }
[ $# -gt 0 ] && versions=$* || versions=$(echo "$releases" | cut -d" " -f1)
root=$(cd "$(dirname "$0")/../.." && pwd)
builds=$(realpath -m "$("$root/scripts/install-deps" --cache)/releases")

# The stamp is written last. An upgrade of the system may have removed a library that the build needs.
is_built() { [ -e "$builds/$1/built" ] && "$builds/$1/build/waferd" --version >/dev/null 2>&1; } # COMMIT
build() ( # COMMIT
    rm -rf "${builds:?}/$1"
    mkdir -p "$builds/$1/build"
    git -C "$root" archive "$1" | tar -xC "$builds/$1"
    cd "$builds/$1/build"
    autoreconf -fi ..
    ../configure -q --disable-dependency-tracking CFLAGS=-O0
    make -s -j"$(nproc)"
    touch ../built
)

mkdir -p "$dir" "$builds"
exec 9>"$builds/lock"
flock 9 # several checkouts share the cache
for version in $versions; do
    commit=$(commit_of "$version")
    is_built "$commit" || build "$commit"
    ln -sfT "$builds/$commit" "$dir/$version"
done
