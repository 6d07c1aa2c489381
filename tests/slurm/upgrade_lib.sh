# upgrade_lib.sh - sourced after `release=VERSION`: foreign_lib.sh, with the executables of that release or of this one.
# shellcheck shell=sh disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
old=${WAFERD_RELEASES_DIR-}/$release/build
[ -d "$old" ] || { echo "1..0 # SKIP WAFERD_RELEASES_DIR has no release $release; ./check --release builds it" && exit; }
. "$top_srcdir/tests/slurm/foreign_lib.sh"
current=$top_builddir top_builddir=$folder/installed machine_source=$old/..
mkdir -p "$top_builddir/policies"

# With an argument, the first attempt fails after a save.
program job <<'END'
echo "attempt $WAFER_ATTEMPT" | tee -a ~/"runs.$WAFER_JOB_ID" && await ~/go
[ -z "$1" ] || [ "$WAFER_RESUME_FROM" ] || { echo 1 >out/step-1.pt && exit 1; }
echo done >out/result
END
install_build() { find "$1/" -maxdepth 1 -type f -name 'wafer*' -executable -exec cp --remove-destination -t "$top_builddir" {} +; }
there() { start --queue cluster --snapshot --output-dir out "$@"; }
finishes() { # JOB ATTEMPTS
    ends 0 "$1" && is "$1" .attempt "$2" && same "$(wc -l <"$far/runs.$1")" "$2" && stored "$1" result 'done' && logged "$1" 'attempt 1'
}
