# lib.sh - sourced by the tests of pilots, after the library that starts the controller.
# shellcheck shell=sh disable=SC2154
example=$top_srcdir/examples/pilot.yaml

new() { # NAME KEY=VALUE...: register $example with these changes
    pilot_name=$1
    shift
    for assignment; do shift && set -- "$@" --set "$assignment"; done
    run 0 pilot new "$example" --set "name=$pilot_name" "$@"
}
holds() { same "$(plain_jq "$1" <"$folder/out")" true; }              # of the last output
reports() { run 0 -o json pilot report "$1" && holds "$2"; }          # PILOT CONDITION
status_is() { run 0 -o json pilot status "$1" && holds ".item | $2"; } # PILOT CONDITION
job_of() { wafer -o json pilot status "$1" | jq ".item.runs[$2].job"; }
completes() { run "${2:-0}" pilot run --timeout "$patience" "$1"; }   # PILOT [STATUS]
