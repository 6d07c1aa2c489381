#!/bin/sh
# configure rejects an old compiler. It runs in a copy, because the source directory may hold a build.
# shellcheck source=tests/e2e/lib.sh
. "${top_srcdir:=$(dirname "$0")/..}/tests/e2e/lib.sh"
(cd "$top_srcdir" && cp -RL --parents configure build-aux daemon/common/base/diag.h "$folder") && cd "$folder" || exit 99

! ./configure CC='cc -U__GNUC__ -D__GNUC__=15 -U__clang_major__' >out 2>err && err_has 'is too old; set CC to GCC 16'
ok 'GCC 15 is rejected, and the message names the release that works'
finish
