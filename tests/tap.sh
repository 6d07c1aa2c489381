# tap.sh - sourced by the shell tests: TAP results, failure reports, and waiting with a deadline.
#
# A test may redefine `describe_failure` and `is_hopeless`. If its cases depend on each other, it sets
# `after_failure` to a command that ends it. WAFERD_KEEP_GOING=1 runs the remaining cases all the same.
# shellcheck shell=sh
number=0 failed=0 after_failure=
# On a busy machine, everything may take this many times as long.
slowness=${CK_TIMEOUT_MULTIPLIER:-1}
# Every random choice follows from this seed, so that a second run makes the same choices.
: "${WAFERD_SEED:=1}"
# Files, because a check at the end of a pipeline runs in a subshell. tests/run-script provides them.
checks=${WAFERD_CHECKS_FILE:-/dev/null}
expired_waits=${WAFERD_WAITS_FILE:-/dev/null}
unset WAFERD_CHECKS_FILE WAFERD_WAITS_FILE

describe_failure() { :; }
is_hopeless() { false; } # COMMAND...: waiting for this command can no longer succeed

# record_check STATUS TEXT: remember a check for the failure report, and return STATUS.
record_check() {
    printf '\n@%s %s\n' "$1" "$2" 2>/dev/null >>"$checks"
    return "$1"
}
recorded() {
    command "$@"
    record_check $? "$*"
}

# describe_case NAME: where the case is, and its last check.
describe_case() {
    grep -nF -e "$1" "$0" 2>/dev/null | sed -n "1s|:.*||;1s|^|the case ends at ${0##*/}:|p"
    awk '/^@[0-9]+ / { status = substr($1, 2); text = substr($0, length($1) + 2); next }
        NF { text = text "\\n" $0 }
        END { if (status != "") print "the last check was " (status == 0 ? "true" : "false") ": " substr(text, 1, 600)
              if (status == "0") print "so that check is negated, or the command after it failed" }' "$checks"
}

# describe_crashes DIR: the sanitizer reports and failed assertions in the logs below it. ./check retries no script that has one.
describe_crashes() {
    command grep -rIsE --include='*.log' --include=err '[A-Za-z]Sanitizer:|runtime error:|Assertion .* failed' "$1" | head -n 10
}

# ok NAME, after a command: its status is the result.
ok() {
    if [ $? -eq 0 ]; then result=ok; else result="not ok" failed=$((failed + 1)); fi
    number=$((number + 1))
    echo "$result $number - $1"
    [ "$result" = ok ] || { describe_case "$1" && describe_failure; } 2>&1 | awk '{ print "# " $0 }'
    true 2>/dev/null >"$checks"
    [ "$result" = ok ] || [ -z "$after_failure" ] || [ -n "${WAFERD_KEEP_GOING-}" ] || {
        echo '# the later cases depend on this one, and are not run'
        $after_failure
        exit 1
    }
}

# diagnose TEXT: say why a check failed. Inside `within`, only the last try does.
is_trying=
diagnose() { [ -n "$is_trying" ] || echo "# $*"; }

# A test may set the date, but not the uptime.
read_uptime() { IFS=. read -r uptime_s _ </proc/uptime; }

# within SECONDS COMMAND...: true as soon as the command is, and false after that long.
# The limit is a few seconds longer on any machine, and at most four minutes longer on a busy one.
within() {
    read_uptime
    # $1 is the deadline, and $2 counts the tries. Variables would be overwritten if COMMAND calls this function.
    set -- $((uptime_s + 10 + ($1 * slowness < $1 + 230 ? $1 * slowness : $1 + 230))) 1 "$@"
    until try_quietly "$@" 2>/dev/null; do
        read_uptime
        if [ "$uptime_s" -ge "$1" ] || { [ $(($2 % 20)) -eq 0 ] && (shift 3 && is_hopeless "$@"); }; then
            shift 3
            "$@" 2>/dev/null && return
            diagnose "waited in vain for: $*"
            printf '%s\n' "$*" 2>/dev/null | sed -n 1p >>"$expired_waits"
            return 1
        fi
        # Frequent tries would take the processors from the work that is awaited.
        case $2 in [1-4]) sleep 0.05 ;; ? | 1[0-4]) sleep 0.1 ;; [12]?) sleep 0.2 ;; *) sleep 0.5 ;; esac
        within_end_s=$1 within_tries=$(($2 + 1))
        shift 2
        set -- "$within_end_s" "$within_tries" "$@"
    done
}
# shellcheck disable=SC3043 # dash and bash have `local`
try_quietly() {
    local is_trying=1
    shift 3 && "$@"
}

# plain_jq [OPTION] FILTER: jq with every number as a double. jq 1.7 keeps literals, so 2.0 stays 2.0.
plain_jq() { jq ${2+"$1"} "(.. | numbers) += 0 | ${2-$1}"; }

# From here on, the usual checks are recorded too.
alias '[=recorded [' test='recorded test' grep='recorded grep' cmp='recorded cmp' diff='recorded diff'
