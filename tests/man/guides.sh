#!/bin/sh
# Run the commands in the guides, and check that each example job fits the pool that it names.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
top_builddir=$(realpath "$top_builddir") top_srcdir=$(realpath "$top_srcdir")
. "$top_srcdir/tests/man/guide_lib.sh"

# compares SHOWN PRINTED: a guide shows the first text for a command that prints the second.
compares() {
    printf '%s\n' '```console' "\$ printf '$2'" "$1" '```' >"$folder/page.md" && follows "$folder/page.md" bash -c >/dev/null
}
compares 'job 1 wrote /a at 10:00:00' 'job 27  wrote /b/c at 11:30:00' && compares 'a
...
d ...' 'a\nb\nc\nd e' && ! compares 'step 1' 'step 2' && ! compares a 'a\nb' && ! compares 'b
...
a' 'a\nb'
ok 'output may differ in IDs, times and paths, and in nothing else'

guide README.md
guide docs/start/getting-started.md
guide docs/jobs/queue.md
guide docs/jobs/sweeps.md
guide docs/jobs/fallback.md
guide docs/site/scheduling.md
guide docs/site/classes.md
guide docs/evaluate/fault-tolerance.md
guide docs/site/operations.md
guide docs/evaluate/pilot.md

ASAN_OPTIONS="$quick_asan" "$top_srcdir/scripts/tour" "$top_builddir" "$folder/tour" >"$folder/out" 2>&1 &&
    [ "$(wc -l <"$folder/out")" -lt 95 ]
ok 'the story of ./quickstart has the right results, and is short'

has_systems() { wafer -o name system ls | grep -q .; }

for example in "$top_srcdir"/examples/*.yaml "$top_srcdir"/examples/programs/*.yaml; do
    grep -qx 'kind: Job' "$example" || continue
    pool=$(sed -n 's/^#.* --pool \([a-z0-9:=-]*\).*/\1/p' "$example")
    dir=$(mktemp -d "$folder/dev.XXX")
    export WAFER_SOCKET="$dir/waferd.sock"
    "$top_builddir/waferd" --dev "$dir" --speed 1 ${pool:+--pool "$pool"} >>"$folder/examples.log" 2>&1 </dev/null &
    # shellcheck disable=SC2034 # for stop_all
    daemon=$!
    within 20 has_systems && run 0 plan "$example"
    ok "${example##*/} can start on ${pool:-the default pool}"
    stop_all
done
finish
