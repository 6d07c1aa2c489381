# forecast_lib.sh - sourced by the tests that compare the forecast of a restart with a real crash.
#
# Each program prints "attempt N begins at STEP, given [PATH]". Its first attempt then trains, creates the file
# `trained` and waits. A later attempt ends at once.
# shellcheck shell=sh disable=SC2154 # lib.sh has the variables

# A crashed system stays down, so each row needs two. COUNT is the number of rows.
forecast_site() { # COUNT
    { site_places && echo 'pools: [{name: wafer, platform: cs3}]'; } >"$folder/site.yaml" &&
        site_begin &&
        site_systems --pool "wafer=cs3:$((2 * $1)):s" --spool "$folder/spool" &&
        within 20 are_up $((2 * $1))
}

# row NAME FORECAST BEGINS FLAG... COMMAND...: start a job in the new directory NAME.
# FORECAST is OUTCOME/REASON/STEP. BEGINS is the step at which its restart must begin, or the job's state without one.
rows=''
row() {
    name=$1
    mkdir "$name" && echo "$2 $3" >"$name/expected" && shift 3 &&
        (cd "$name" && cp ../helpers . && start "$@" >id) || exit 99
    rows="$rows $name"
}

has_forecast() { is "$1" '.after_crash | "\(.outcome)/\(.reason)/\(.step)"' "$2"; }
second_start() { wafer logs "$1" | sed -n 's/.*attempt 2 begins at //p' | head -n 1; }

# keeps_promise JOB OUTCOME STEP: the restart has done at least what the forecast said.
keeps_promise() {
    case $2 in
    RESUMES) [ "$(second_start "$1" | cut -d , -f 1)" -ge "$3" ] ;;
    GIVES_SAVE) logged "$1" 'resuming from' && { [ "$3" = null ] || logged "$1" "resuming from .*$3"; } ;;
    SAME_COMMAND) logged "$1" 'running the same command again' && second_start "$1" | grep -q 'given \[\]' ;;
    FROM_BEGINNING) is "$1" .attempt 2 ;;
    esac
}

# compare_rows: read each forecast, crash the job's system, and look at the restart.
compare_rows() {
    for name in $rows; do
        id=$(cat "$name/id")
        read -r forecast begins <"$name/expected"
        within 120 test -e "$name/trained" &&
            within 60 has_forecast "$id" "$forecast" &&
            text=$(field "$id" .after_crash.text) &&
            run 0 show "$id" && out_has "after crash $text" &&
            within 20 logged "$id" "after a crash: $(echo "$text" | cut -c 1-12)" &&
            run 0 system fault "$(field "$id" '.systems.allocated[0]')" crash
        ok "$name: the forecast is $forecast"
    done
    for name in $rows; do
        id=$(cat "$name/id")
        read -r forecast begins <"$name/expected"
        case $begins in
        [0-9]*) ends 0 "$id" && same "$(second_start "$id" | cut -d , -f 1)" "$begins" ;;
        *) within 60 is "$id" .state "$begins" ;;
        esac &&
            keeps_promise "$id" "${forecast%%/*}" "${forecast##*/}" &&
            is "$id" .after_crash null
        ok "$name: the restart does no worse"
    done
    rows=''
}
