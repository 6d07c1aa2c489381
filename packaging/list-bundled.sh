#!/bin/sh
# list-bundled.sh BUILD_DIR: print the third-party files that the archive of this build will contain.
# BUILD_DIR only has to be configured. scripts/release compares the list with the finished archive.
set -eu
runtime=$(mktemp -d)
trap 'rm -rf "$runtime"' EXIT
# shellcheck source=packaging/system-runtime.sh
. "$(dirname "$0")/system-runtime.sh"
prefer_system_runtime "$runtime"
names=$(sed -n '/^CHECK_LIBS/d; s/^[A-Z_]*_LIBS = //p' "$1/Makefile" | tr ' ' '\n' | sed -n 's/^-l//p' | sort -u)
for name in $names; do
    library=$(cc -print-file-name="lib$name.so")
    # A linker script, such as libm.so, names parts of the C library. Every other library needs that one.
    needed=$(ldd "$library" 2>/dev/null) || continue
    echo "$library"
    echo "$needed" | grep -o '/[^ ]*'
done | xargs -d '\n' realpath | sort -u
echo /etc/ssl/certs/ca-certificates.crt
sed -n 's/^#define CHART_JS "\(.*\)"/\1/p' "$1/config.h"
