#!/bin/sh
# The source compiles against the oldest libraries that configure accepts, which are about those of Ubuntu 22.04.
# conda-forge has no such headers of systemd and Jansson, so the names that the source uses are checked instead.
# shellcheck disable=SC1091,SC2154,SC2086 # lib.sh has the variables; $sources is a list
: "${top_srcdir:=$(dirname "$0")/../..}"
oldest=$("$top_srcdir/scripts/install-deps" --cache)/oldest
. "$top_srcdir/tests/programs/lib.sh"
[ "$(uname -m)" = x86_64 ] || { echo '1..0 # SKIP the old headers are for x86-64' && exit; }
needs 'old headers (scripts/install-deps oldest)' test -f "$oldest/waferd-packages"

sources=$(find "$top_srcdir/daemon" "$top_srcdir/cli" -name '*.[ch]')
names() { grep -ohE "$1" $sources | tr -d '(' | sort -u; }
none_of() { tee "$folder/out" | { ! grep -q .; }; }

mkdir include && for name in systemd protobuf-c jansson.h jansson_config.h csv.h; do ln -s "/usr/include/$name" include; done
includes=$(for each in common controller agent tools ..; do echo "-I$top_srcdir/daemon/$each"; done)
paths=$(for each in PKGDATADIR SYSCONFDIR BINDIR SBINDIR HELPERDIR; do echo "-D$each=\"/\""; done)
echo "$sources" | grep '\.c$' | xargs cc -fsyntax-only -std=gnu23 -D_GNU_SOURCE $paths $includes \
    -I"$top_builddir" -I"$top_builddir/proto" --sysroot="$oldest/x86_64-conda-linux-gnu/sysroot" -isystem "$oldest/include" \
    -isystem include -Werror=implicit-function-declaration -Werror=incompatible-pointer-types -Werror=int-conversion 2>"$folder/err"
ok 'it compiles against glibc 2.34, Linux 5.14 and the oldest curl, OpenSSL, SQLite, libmicrohttpd, libsodium, libyaml and zlib'

nm -D --defined-only "$oldest/lib/libsystemd.so.0" | sed 's/.* //; s/@.*//' >exported &&
    printf '%s\n' sd_id128_equal sd_id128_is_null >>exported && # these are inline
    grep -qx sd_notify exported && names '\bsd_[a-z0-9_]+\(' | grep -vxFf exported | none_of
ok 'libsystemd 249 has every function that it calls'

# Before you add a name, find it in the headers of systemd 249.
names '\bSD_[A-Z0-9_]+' | grep -vxE 'SD_(EVENT_(OFF|ON|ONESHOT|PRIORITY_(IDLE|IMPORTANT|NORMAL))|ID128_(NULL|STRING_MAX))' |
    grep -vxE 'SD_(JOURNAL_SUPPRESS_LOCATION|LISTEN_FDS_START)' | none_of
ok 'systemd 249 has every macro that it uses'

names '\bjson_object_((get|set|del)n|iter_key_len|keylen_foreach)' | none_of
ok 'it uses nothing that Jansson added in 2.14'
finish
