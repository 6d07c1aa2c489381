#!/bin/sh
# Simulated worlds, each from its seed. More of them: make soak SEEDS=100000
set -u
dst=$(cd "${top_builddir:-.}" && pwd)/tests/dst/dst
seeds=${DST_SEEDS:-1-200}
sparse=${DST_SPARSE_SEEDS:-1-6}
echo 1..9

folder=$(mktemp -d)
log=$folder/log
trap 'rm -rf "$folder"' EXIT
if "$dst" --twice --seeds "$seeds" >"$log" 2>&1; then
    echo "ok 1 - all is well in worlds $seeds"
else
    tail -n 60 "$log" | sed 's/^/# /'
    echo "not ok 1 - all is well in worlds $seeds"
fi

if "$dst" --twice --kind sparse --seeds "$sparse" >"$log" 2>&1; then
    echo "ok 2 - and in sparse worlds $sparse"
else
    tail -n 60 "$log" | sed 's/^/# /'
    echo "not ok 2 - and in sparse worlds $sparse"
fi

first=$("$dst" --seeds 7-9)
second=$("$dst" --seeds 7-9)
if [ -n "$first" ] && [ "$first" = "$second" ]; then
    echo "ok 3 - a seed gives the same run again"
else
    printf '%s\n%s\n' "$first" "$second" | sed 's/^/# /'
    echo "not ok 3 - a seed gives the same run again"
fi

# What a tester does not notice when it is broken, it does not test.
if [ -z "${DST_GUARD_SEEDS-1-500}" ]; then
    echo "ok 4 # SKIP it is noticed when something is gone that keeps a world right: another build looks"
elif "$dst" --guards --seeds "${DST_GUARD_SEEDS-1-500}" >"$log" 2>&1; then
    echo "ok 4 - it is noticed when something is gone that keeps a world right"
else
    echo "not ok 4 - it is noticed when something is gone that keeps a world right"
fi
[ -z "${DST_GUARD_SEEDS-1-500}" ] || sed 's/^/# /' "$log"

# A world that fails says how to repeat it: it fails again, in the same way.
cd "$folder" || exit 1
"$dst" --without verdict --seeds 1-500 >"$log" 2>&1
again=$(sed -n "s|^# tests/dst/dst \(.*\) --verbose$|\1|p" "$log" | head -n 1)
failure=$(tail -n 1 "$log")
# shellcheck disable=SC2086 # several words
again=$("$dst" $again --verbose 2>&1 >/dev/null | tail -n 1)
if [ -n "$failure" ] && [ "$failure" = "$again" ]; then
    echo "ok 5 - the command that a failing world prints repeats it"
else
    printf '%s\n%s\n' "$failure" "$again" | sed 's/^/# /'
    echo "not ok 5 - the command that a failing world prints repeats it"
fi

# What its core alone does wrong becomes a scenario: a host, and a job that starts there.
rm -f dst-*.txt
"$dst" --without free --seeds 2-500 >"$log" 2>&1
if grep -q ' submit' dst-*.txt && [ "$(cat dst-*.txt | wc -l)" -lt 10 ]; then
    echo "ok 6 - a short scenario is left of a world whose core is wrong"
else
    tail -n 5 "$log" | sed 's/^/# /'
    echo "not ok 6 - a short scenario is left of a world whose core is wrong"
fi

if "$dst" --programs --seeds "${DST_PROGRAM_SEEDS:-1-60}" >"$log" 2>&1; then
    echo "ok 7 - programs give up their systems during their last backup, and diverging ones are held"
else
    tail -n 60 "$log" | sed 's/^/# /'
    echo "not ok 7 - programs give up their systems during their last backup, and diverging ones are held"
fi

if "$dst" --teams --seeds "${DST_PROGRAM_SEEDS:-1-60}" >"$log" 2>&1; then
    echo "ok 8 - no request breaks the rules of a site with projects"
else
    tail -n 60 "$log" | sed 's/^/# /'
    echo "not ok 8 - no request breaks the rules of a site with projects"
fi

if "$dst" --fallbacks --seeds "$seeds" >"$log" 2>&1; then
    echo "ok 9 - with a fallback on every job, none is stranded"
else
    tail -n 60 "$log" | sed 's/^/# /'
    echo "not ok 9 - with a fallback on every job, none is stranded"
fi
