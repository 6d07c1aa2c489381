#!/bin/sh
# The README quotes the page on performance. tests/bench/page.py updates both, and the page on benchmarks.
# shellcheck disable=SC1091,SC2154 # from tap.sh
set -u
. "${top_srcdir:=$(dirname "$0")/../..}/tests/tap.sh"
folder=$(mktemp -d) || exit 99
trap 'rm -rf "$folder"' EXIT
describe_failure() { tail -n 5 "$folder/out"; }
page=docs/evaluate/performance.md
benchmarks=docs/develop/benchmarks.md
(cd "$top_srcdir" && cp --parents --no-preserve=mode README.md $page $benchmarks tests/bench/page.py "$folder") || exit 99
cd "$folder" || exit 99
update() { python3 tests/bench/page.py "$@" >out 2>&1; }

update --check
ok 'each figure has one row, and the README quotes the main results'

cat >bench.json <<'END'
[{"name": "training_added_s", "value": 5.012, "note": "plain 40.1 s; from -0.52 s to 8.04 s in 7 pairs"},
 {"name": "s3_restore_vs_s5cmd", "value": 0.5012, "note": ""},
 {"name": "move_vs_rsync", "value": 4, "note": "2100 ms, rsync and sbatch 8400 ms"},
 {"name": "restart_vs_torchrun", "value": 5.5, "note": "2 ranks, median of 9: 20 ms with a 1 MiB restore, torchrun 110 ms"},
 {"name": "restart_100k_s", "value": 2.5, "note": "at most 9 s"},
 {"name": "unknown_ms", "value": 1, "note": ""},
 {"name": "ls_10k_ms", "value": 12345.6, "note": ""}]
END
update bench.json &&
    grep -q 'Overhead.*\*5 s\*.*\*40 s\*.*\*-0.52 s\*.*\*8 s\*' README.md &&
    grep -q '\*50%\*.*s3_restore_vs_s5cmd' $page &&
    grep -q 'Restart.*\*5.5\*' README.md &&
    grep -q 'Move.*\*2.1 s\*.*\*8.4 s\*.*\*4\*' README.md &&
    grep -q '\*2.5 s\*.*restart_100k_s' $page &&
    grep -q '| 12,300 |.*ls_10k_ms' $benchmarks &&
    [ "$(grep 'has no row' out)" = 'unknown_ms has no row' ] &&
    grep -q 'store_vs_restic was not measured' out &&
    update --check
ok 'a new run changes the sentences, the rows and the README'

echo '[{"name": "move_vs_rsync", "value": 9, "note": "fast"}]' >bench.json
! update bench.json &&
    grep -q 'lacks a time' out
ok 'a sentence never keeps the times of an earlier run'

sed -i 's/\*40 s/*41 s/' README.md
! update --check &&
    grep -q 'does not quote' out
ok 'another figure in the README fails the check'

grep ls_10k_ms $benchmarks >>$page
! update --check &&
    grep -q 'several rows: ls_10k_ms' out
ok 'a row for a figure on both pages fails the check'
echo "1..$number"
[ "$failed" -eq 0 ]
