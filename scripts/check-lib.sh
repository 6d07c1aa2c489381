# check-lib.sh — sourced by ./check: run steps and tests, retry scripts, and report what failed.
#
# The caller sets $root (the source), $work (the builds and logs), $cache and $may_retry.
# Steps may run in the background, so their results are files in $work/results.
# A run keeps its progress and its failed logs in $cache/failures, and removes them if nothing failed or was flaky.
# shellcheck shell=sh

# A log with such a line shows a fault of the product, however rare it is.
crash_pattern='[A-Za-z]Sanitizer:|runtime error:|Assertion .* failed'
retries_max=3

# begin_run: mention earlier failures, and arrange that every exit ends with the report.
begin_run() {
    began=$(date +%s) busy_loops='' results=$work/results
    rm -rf "$results"
    mkdir -p "$results"
    for part in failed flaky detected failed-steps steps times scripts cpu waits skipped cases; do : >"$results/$part"; done
    mention_earlier_runs
    kept=$cache/failures/$(date -u +%Y%m%dT%H%M%SZ)-$$
    mkdir -p "$kept" 2>/dev/null || { kept=$results/kept && mkdir "$kept"; }
    echo "commit $(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo unknown), in $work" >"$kept/summary"
    trap end_run EXIT
}

mention_earlier_runs() {
    for earlier in "$cache"/failures/*; do
        [ -f "$earlier/summary" ] && [ ! -e "$earlier/mentioned" ] || continue
        echo "An earlier run failed, was flaky or has not finished. Its logs are in $earlier"
        { grep -E '^(FAILED|FLAKY) ' "$earlier/summary" || tail -n 1 "$earlier/summary"; } | sed -n '1,20s/^/    /p'
        touch "$earlier/mentioned" || :
    done
    find "$cache/failures" -mindepth 1 -maxdepth 1 -mtime +30 -exec rm -rf {} + 2>/dev/null || :
}

# The cache is shared between runs, so a failure to write there must not fail this run.
keep_text() { tee -a "$kept/summary" || :; }
keep_log() { cp "$1" "$kept/$(echo "$2" | tr / -).log" || :; } # FILE NAME

say() {
    echo "$*" >>"$results/steps"
    printf '[%2d] %4d s  %s\n' "$(wc -l <"$results/steps")" $(($(date +%s) - began)) "$*" | keep_text
}

# fail_step NAME REASON: record a failure that is not the result of a test.
fail_step() {
    echo "$1" >>"$results/failed-steps"
    echo "FAILED $1: $2" | keep_text >>"$results/failed"
}

# timed NAME COMMAND...: run the command, and record how long it took.
timed() {
    timed_name=$1 timed_start=$(date +%s) timed_status=0
    shift
    "$@" || timed_status=$?
    echo "$(($(date +%s) - timed_start)) $timed_name" >>"$results/times"
    return "$timed_status"
}

logged() { # NAME COMMAND...
    log=$work/$1.log
    timed "$@" >"$log" 2>&1 </dev/null
}

# fail_logged NAME: the command of `logged NAME` has failed.
fail_logged() {
    echo "--- the errors in $work/$1.log, and its end:"
    grep -E '^(FAIL|ERROR|XPASS)| error:|\*\*\*' "$work/$1.log" | head -n 40
    tail -n 30 "$work/$1.log"
    keep_log "$work/$1.log" "$1"
    fail_step "$1" "$({ grep -E ' error:|\*\*\*' "$work/$1.log" || tail -n 1 "$work/$1.log"; } | sed -n 1p | cut -c1-200)"
}

# verify NAME COMMAND...: run a step quietly. The run continues after a failure.
verify() { logged "$@" || fail_logged "$1"; }

# require NAME COMMAND...: the same for a step that later ones need. A failure ends the run.
require() { logged "$@" || { fail_logged "$1" && exit 1; }; }

# ---- tests, in the build of the current directory ----

is_script() { case $1 in *.sh) ;; *) false ;; esac; }
base_of() { if is_script "$1"; then echo "${1%.*}"; else echo "$1"; fi; } # of its .log and .trs files

# make_check NAME AT_ONCE TESTS
make_check() { logged "$1" make -j"$2" check TESTS="$3"; }

# describe_failure WORD STEP TEST LOG: one line for each of the first failed cases.
describe_failure() {
    awk -v prefix="$1 $2: $3" -v test="$3" -v seed="$WAFERD_SEED" '
        $1 ~ /^(FAIL|XPASS|ERROR):$/ && $2 == test {
            text = substr($0, length($1 test) + 3)
            if (sub(/^- /, "", text)) { if (lines) next } else text = "case " text
            if (++lines <= 3) print prefix ": " substr(text, 1, 300) " (seed " seed ")"
        }
        END { if (!lines) print prefix ": no result (seed " seed ")" }' "$4"
}

show_failure() { # LOG
    echo "--- $PWD/$1:"
    { grep -a -B 2 -A 25 -E '^not ok' "$1" || tail -n 30 "$1"; } | grep -av '^[A-Z]*: tests/' | cut -c1-300 | sed -n 1,60p
}

# may_be_retried TEST...: whether these failed tests could all be flaky scripts. The limit holds for the whole run.
may_be_retried() {
    [ "$may_retry" = yes ] || return 1
    [ $(($# + $(cut -d' ' -f2,3 "$results/flaky" | sort -u | wc -l))) -le "$retries_max" ] || return 1
    for candidate; do
        is_script "$candidate" && ! grep -qaE "$crash_pattern" "$(base_of "$candidate").log" || return 1
    done
}

# passes_twice STEP TEST: run a script alone, and once more if it passes. A script that is now skipped has not passed.
passes_twice() {
    for try in 1 2; do
        echo "running $2 alone ($try of 2)"
        make_check "$1-retry" 1 "$2" && grep -qx ':global-test-result: PASS' "$(base_of "$2").trs" && continue
        keep_log "$(base_of "$2").log" "$1-$2-retry"
        return 1
    done
}

# judge_failures STEP TEST...: record each of these tests as FAILED or FLAKY.
judge_failures() {
    judged_step=$1 is_retrying=no
    shift
    if may_be_retried "$@"; then is_retrying=yes; fi
    for failed_test; do
        show_failure "$(base_of "$failed_test").log"
        keep_log "$(base_of "$failed_test").log" "$judged_step-$failed_test"
    done
    for failed_test; do
        cp "$(base_of "$failed_test").log" "$results/first.log"
        if [ "$is_retrying" = yes ] && passes_twice "$judged_step" "$failed_test"; then
            describe_failure FLAKY "$judged_step" "$failed_test" "$results/first.log" | keep_text >>"$results/flaky"
        else
            is_retrying=no # the run has failed, so more retries would only delay its report
            describe_failure FAILED "$judged_step" "$failed_test" "$results/first.log" | keep_text >>"$results/failed"
        fi
    done
}

# run_tests STEP AT_ONCE TESTS [VARIABLE=VALUE...]: run the tests, which spaces separate, and record their results.
# shellcheck disable=SC2086,SC2163 # the names of tests contain no spaces
run_tests() (
    name=$1 at_once=$2 chosen=$3 failed_tests='' is_complete=yes make_status=0
    shift 3
    export CK_TIMEOUT_MULTIPLIER=10 "$@"
    [ -n "$chosen" ] || { fail_step "$name" 'no test was selected' && exit; }
    for test in $chosen; do echo "$(base_of "$test").trs"; done | xargs rm -f
    make_check "$name" "$at_once" "$chosen" || make_status=$?
    grep -a '^SKIP: ' "$work/$name.log" >>"$results/skipped" || :
    for test in $chosen; do
        base=$(base_of "$test")
        [ -f "$base.trs" ] || { is_complete=no && continue; }
        grep -qx ':recheck: no' "$base.trs" || failed_tests="$failed_tests $test"
        sed -n "s|^# Elapsed time: \([0-9]*\) s\$|\1 $name: $test|p" "$base.log" | tail -n 1 >>"$results/scripts"
        sed -n "s|^# Expired wait: |$name: $test: |p" "$base.log" | cut -c1-200 >>"$results/waits"
        sed -n "s|^# CPU time, user and system:|${test%/*}|p" "$base.log" | tail -n 1 >>"$results/cpu"
    done
    if [ "$is_complete" = no ] || { [ "$make_status" -ne 0 ] && [ -z "$failed_tests" ]; }; then fail_logged "$name"; fi
    [ -z "$failed_tests" ] || judge_failures "$name" $failed_tests
    for test in $chosen; do cat "$(base_of "$test").trs" 2>/dev/null || :; done >>"$results/cases"
)

# expect_failure STEP AT_ONCE TESTS: the step passes if one of these tests fails. The report names the failed cases.
expect_failure() {
    for test in $3; do rm -f "$(base_of "$test").trs"; done
    (export CK_TIMEOUT_MULTIPLIER=10 && make_check "$@") || :
    grep -a '^SKIP: ' "$work/$1.log" >>"$results/skipped" || :
    for test in $3; do
        base=$(base_of "$test")
        [ -f "$base.trs" ] || { fail_logged "$1" && return; }
        grep -qx ':recheck: no' "$base.trs" || describe_failure DETECTED "$1" "$test" "$base.log" >>"$results/detected"
    done
    [ -s "$results/detected" ] || { fail_step "$1" 'no test fails with the replacement' && return; }
    echo ':test-result: XFAIL' >>"$results/cases"
}

# start_busy_loops COUNT: load the processors until the run ends, even if it is killed.
start_busy_loops() {
    for _ in $(seq "$1"); do
        while kill -0 $$ 2>/dev/null; do :; done &
        busy_loops="$busy_loops $!"
    done
}

# ---- the report ----

print_seconds() { awk '{ seconds = $1; sub(/^[0-9]+ /, ""); printf "%6d s  %s\n", seconds, $0 }'; }

# A line of $results/cpu has a folder and the two times of one script, as in "tests/e2e 1m2.5s 0m0.3s".
sum_cpu_seconds() {
    awk '{ for (i = 2; i <= 3; i++) { split($i, time, "m"); sums[$1] += 60 * time[1] + time[2] } }
        END { for (folder in sums) printf "%.0f %s\n", sums[folder], folder }' "$results/cpu" | sort -rn
}

report() {
    { cat "$results/skipped" && grep -s '^lint: # SKIP' "$work/lint.log"; } | sed 's/ [0-9]* - / - /' | sort -u
    echo "The run took $(($(date +%s) - began)) s. Its steps, of which some ran side by side:"
    print_seconds <"$results/times"
    [ ! -s "$results/scripts" ] || { echo 'The slowest scripts:' && sort -rn "$results/scripts" | sed -n 1,10p | print_seconds; }
    [ ! -s "$results/cpu" ] || { echo 'The CPU time of the scripts in each folder:' && sum_cpu_seconds | print_seconds; }
    [ ! -s "$results/waits" ] || { echo 'These waits expired:' && sed 's/^/    /' "$results/waits"; }
    [ ! -s "$results/parts" ] || cat "$results/parts"
    [ ! -d "$kept" ] || echo "The logs of the failures are in $kept"
    [ ! -s "$results/flaky" ] || echo 'These scripts failed, and then passed twice. List each in tests/flaky until it is fixed.'
    cat "$results/detected" "$results/flaky" "$results/failed"
    awk -v failed="$(wc -l <"$results/failed-steps")" '
        /^:test-result: (PASS|XFAIL)/ { passed++ }
        /^:test-result: (FAIL|XPASS|ERROR)/ { failed++ }
        /^:test-result: SKIP/ { skipped++ }
        END { printf "%d passed, %d failed, %d skipped\n", passed, failed, skipped }' "$results/cases"
}

# shellcheck disable=SC2086 # one word per process
end_run() {
    status=$?
    set +e
    [ -z "$busy_loops" ] || kill $busy_loops
    wait
    [ "$status" -eq 0 ] || [ -s "$results/failed" ] || fail_step "$(tail -n 1 "$results/steps" | grep . || echo start)" "a command exited with status $status"
    [ -s "$results/failed" ] || [ -s "$results/flaky" ] || rm -rf "$kept"
    report
    [ ! -s "$results/failed" ] || exit 1
    exit 0
}
