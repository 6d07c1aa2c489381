#!/bin/sh
# build_releases.sh DIR [VERSION...] - build earlier releases (default: all) from the Git history, for WAFERD_RELEASES_DIR.
# build_releases.sh --commit [VERSION] - print the commit of a release (default: the last).
# build_releases.sh --last - print the version of the last release.
set -eu
releases='0.1.0 46680f0
0.2.0 4a62a4dc
0.3.0 69f60df6
0.4.0 520b168e
0.5.0 e46ed638
0.6.0 54579207
0.7.0 ca6ce3b8
0.8.0 5509a715'

commit_of() { echo "$releases" | sed -n "s/^$1 //p" | tail -n 1 | grep . || { echo "unknown release '$1'" >&2 && exit 64; }; }

dir=${1:?usage: build_releases.sh DIR [VERSION...]}
shift
[ "$dir" != --commit ] || { commit_of "${1:-.*}" && exit; }
[ "$dir" != --last ] || { echo "$releases" | sed -n '$s/ .*//p' && exit; }
[ $# -gt 0 ] && versions=$* || versions=$(echo "$releases" | cut -d" " -f1)
for version in $versions; do
    commit=$(commit_of "$version")
    mkdir -p "$dir/$version/build"
    git -C "$(dirname "$0")/../.." archive "$commit" | tar -xC "$dir/$version"
    (cd "$dir/$version/build" && autoreconf -fi .. && ../configure -q --disable-dependency-tracking CFLAGS=-O0 && make -s -j"$(nproc)")
done
