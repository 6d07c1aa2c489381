#!/bin/sh
# build_releases.sh DIR - build the earlier releases from this repository's history, for WAFERD_RELEASES_DIR.
set -eu
for release in 0.1.0:46680f0 0.2.0:4a62a4dc 0.3.0:69f60df6 0.4.0:520b168e 0.5.0:e46ed638; do
    tree=${1:?usage: build_releases.sh DIR}/${release%:*}
    mkdir -p "$tree/build"
    git -C "$(dirname "$0")/../.." archive "${release#*:}" | tar -xC "$tree"
    (cd "$tree/build" && autoreconf -fi .. && ../configure -q CFLAGS=-O0 && make -s -j"$(nproc)")
done
