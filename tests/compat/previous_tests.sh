#!/bin/sh
# previous_tests.sh COMMIT BUILD DIR [SCRIPT...] - run a release's end-to-end tests, unchanged, against the executables in BUILD.
#
# Run `make check TESTS=` in BUILD first, because the tests need its helper programs. DIR receives the release's source,
# a copy of BUILD and the logs. A script that has a log in DIR is not run again, so delete a log to repeat its script.
# Each failed check is listed with its kind from previous_tests.known. A check that is not in that file gives status 1.
# After a failed check, a script may block until run-script's time limit and leave its daemons running.
# Its later checks then do not run. Copy the script within DIR/source, delete the failed cases, and name the copy as SCRIPT.
set -eu
[ $# -ge 3 ] || { echo 'usage: previous_tests.sh COMMIT BUILD DIR [SCRIPT...]' >&2 && exit 64; }
here=$(cd "$(dirname "$0")" && pwd)
commit=$(git -C "$here" rev-parse --verify "$1^{commit}") build=$(realpath "$2") dir=$(realpath -m "$3")
shift 3
export top_srcdir="$dir/source" top_builddir="$dir/build" WAFERD_KEEP_GOING=1 CK_TIMEOUT_MULTIPLIER="${CK_TIMEOUT_MULTIPLIER:-3}"
export PYTHONDONTWRITEBYTECODE=1

if [ ! -d "$top_srcdir" ]; then
    mkdir -p "$top_srcdir" "$top_builddir"
    git -C "$here/../.." archive "$commit" | tar -xC "$top_srcdir"
    tar -cC "$build" --exclude '*.[oa]' --exclude .deps --exclude '*.log' . | tar -xC "$top_builddir"
    # The links to the manual pages are relative, so they do not work in the copy.
    rm -r "$top_builddir/man"
    cp -RL "$build/man" "$top_builddir"
fi

# The other directories test the source tree, the installation or single modules.
# shellcheck disable=SC2046 # the names have no spaces
[ $# -gt 0 ] || set -- $(cd "$top_srcdir/tests" &&
    cat programs/local.mk e2e/local.mk slurm/local.mk ./*/local.mk | sed ':a;/\\$/{N;s/\\\n//;ba}' | grep '^dist_check_SCRIPTS' |
    grep -oE 'tests/[a-z0-9_]+/[a-z0-9_.]+\.sh' | grep -vE '^tests/(adapters|bench|compat|dst|man|oracle|service)/' | awk '!seen[$0]++')

cd "$top_builddir"
# shellcheck disable=SC2016 # the inner shell expands it
printf '%s\n' "$@" | xargs -n 1 -P "${WAFERD_TESTS_AT_ONCE:-4}" sh -c 'log=../logs/${1%.sh}.log
    [ ! -e "$log" ] || exit 0
    mkdir -p "${log%/*}"
    "$0" "$top_srcdir/$1" >"$log.part" 2>&1 </dev/null
    mv "$log.part" "$log"' "$here/../run-script"

for script; do
    awk -v script="$script" '
        /^1\.\./ { has_plan = 1 }
        /^(ok .*|1\.\.0) # SKIP/ { sub(/.*# SKIP /, ""); print "skipped\t" script "\t" $0; next }
        sub(/^ok [0-9]+ (- )?/, "") { print "passed\t" script "\t" $0 }
        /^not ok .* # TODO/ { next }
        sub(/^not ok [0-9]+ (- )?/, "") { print "failed\t" script "\t" $0 }
        END { if (!has_plan) print "failed\t" script "\tthe script runs to its end" }' "$dir/logs/${script%.sh}.log"
done | awk -F '\t' -v commit="$commit" -v scripts=$# '
    FILENAME != "-" { if ($1 != "" && index(commit, $1) == 1) known[$3, $4] = $2; next }
    $1 == "failed" { $1 = ($2, $3) in known ? known[$2, $3] : "UNEXPLAINED" }
    { count[$1]++ }
    $1 != "passed" { print $1 ": " $2 ": " $3 }
    END {
        printf "%d scripts: %d checks passed, %d skipped, %d changes of wording, %d corrections, %d breaks, %d unexplained\n",
            scripts, count["passed"], count["skipped"], count["wording"], count["correction"], count["break"], count["UNEXPLAINED"]
        exit count["UNEXPLAINED"] > 0 || !count["passed"]
    }' "$here/previous_tests.known" -
