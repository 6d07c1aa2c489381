#!/bin/sh
# `wafer up` and `wafer down` stop a personal controller that is too old for their client.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/namespace_lib.sh"
release=$("$top_srcdir/tests/compat/build_releases.sh" --first)
old=${WAFERD_RELEASES_DIR-}/$release/build
[ -d "$old" ] || { echo "1..0 # SKIP WAFERD_RELEASES_DIR has no release $release; ./check --release builds it" && exit; }
enter_home || exit 99
trap 'wafer -q down --yes; clean' EXIT

start_under_old() { # HOME
    mkdir "$1" && HOME=$1 && rm -f "$folder/go" &&
        id=$(top_builddir=$old && wafer up >up.out 2>&1 && id=$(train) && within 30 has_step_5 "$id" && echo "$id")
}
continues() { touch "$folder/go" && exports_model "$id" && is "$id" .attempt 1; }

start_under_old /mnt/up && run 76 ls && err_has "waferd $release is too old" && err_has "run 'wafer up'"
ok 'another command exits with 76, and names wafer up'
run 0 up && err_has restarting && continues && run 0 run --timeout "$patience" true && run 0 down --yes
ok 'wafer up replaces the controller and its agent, and the job continues'

start_under_old /mnt/crash && kill -9 "$(sed -n 's/.*as process //p' up.out)" && run 0 up &&
    run 0 run --timeout "$patience" true && continues && run 0 down --yes
ok 'so it does if the agent has outlived a killed controller'

start_under_old /mnt/down && run 0 down && err_has 'running programs continue' && run 69 ls && run 0 up && continues
ok 'wafer down stops the controller, and the job continues'
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require
finish
