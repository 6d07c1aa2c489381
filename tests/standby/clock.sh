#!/bin/sh
# A controller whose system clock jumps. A preloaded library shifts it, and a reboot is a new boot ID.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/standby/heads_lib.sh"
needs 'a mount namespace and a compiler' unshare -m cc -D_GNU_SOURCE -shared -fPIC -o "$folder/shift.so" "$top_srcdir/tests/standby/shifted_clock.c"

year=31536000
etcd_start "$folder/etcd" || exit 99
set_clock() { echo "$1 $2" >"$folder/clock.new" && mv "$folder/clock.new" "$folder/clock"; } # SECONDS SYNCHRONISED
power_on() { # NAME
    cat /proc/sys/kernel/random/uuid >"$folder/boot_id" &&
        controller "$1" unshare -m sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' "$folder/boot_id" \
            env "LD_PRELOAD=$folder/shift.so" "SHIFTED_CLOCK=$folder/clock" "ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0"
}
boot() { end_controller a TERM && power_on a && within 30 leads a; }
accepts() { curl -sf --noproxy '*' -o /dev/null -H "Authorization: Bearer $1" "http://127.0.0.1:$((etcd_port + 9))/api/v1/jobs"; }
is_ahead_by() { # SECONDS
    wafer -o json ls | jq -e --argjson by "$1" '(.generated_at[:19] + "Z" | fromdate) - now - $by | fabs < 100' >/dev/null
}
confirm() { run 0 doctor --config "$folder/a.yaml" --confirm-clock; }
has_log() { logged "$1" hello 2>/dev/null; }

mkdir "$folder/policies" && cp "$top_srcdir/policies/roles.yaml" "$folder/policies" &&
    echo '{apiVersion: wafer/v1, kind: Retention, serial: 1, rules: [{class: public, checkpoints: 30d, logs: 90d}]}' >"$folder/policies/retention.yaml"
site_lines="policies_dir: $folder/policies
http: {listen: '127.0.0.1:$((etcd_port + 9))'}" standby_lease=60
set_clock 0 0 && configure a single && boot && add_host x && within 30 are_up 1 &&
    old=$(start sh -c 'echo hello; echo r >$WAFER_CKPT_DIR/result') && ends 0 "$old" && within 30 has_verified "$old" 0 &&
    id=$(start --limit 7d ./exclusive go) && within 30 runs "$id" && token=$(wafer token create -q) &&
    urgent=$(start --deadline now+2days --limit 1h true) &&
    set_clock $year 0 && boot && within 30 doctor_says 'jumped forward.*retention waits' && within 30 are_up 1 &&
    is_ahead_by $year && has_log "$old" && has_verified "$old" 0 && runs_attempt "$id" 1 && is "$urgent" .state PENDING
ok 'dates follow a clock that is a year ahead after a boot, but nothing is deleted or stopped'
! accepts "$token" && brief=$(wafer token create -q brief --expires 1d) && accepts "$brief"
ok 'tokens expire by that clock'
set_clock 0 0 && boot && is_ahead_by 0 && ! doctor_says 'retention waits' && has_log "$old" && accepts "$token" && ! accepts "$brief"
ok 'the next boot, with a correct clock, is in order: the old token is valid again, and the new one is not'

end_controller a TERM && configure a && configure b && controller a && within 30 leads a && copy_keys a b &&
    set_clock $year 0 && power_on b && stands_by b && end_controller a TERM && within 30 leads b &&
    within 30 are_up 1 && is_ahead_by $year && has_log "$old" && has_verified "$old" 0 && runs_attempt "$id" 1 &&
    set_clock 0 0 && power_on a && stands_by a && end_controller b TERM && within 30 leads a && is_ahead_by 0 && has_log "$old"
ok 'a standby with the clock a year ahead takes over, and deletes and stops nothing'

set_clock $year 0 && within 30 doctor_says 'retention waits' && set_clock $year 1 && within 30 is_ahead_by $year &&
    within 30 eval '! has_log "$old"' && within 30 is "$urgent" .state TIMEOUT && runs_attempt "$id" 1
ok 'once the clock is synchronised, retention and deadlines act, and the time limit does not'
set_clock 0 0 && within 30 doctor_says 'behind cluster time' && is_ahead_by $year && held=$(start --hold true) && confirm &&
    within 30 is_ahead_by 0 && runs_attempt "$id" 1 && boot && is_ahead_by 0
ok 'dates return to a corrected clock when an operator confirms it'
touch go && ends 0 "$id" && is "$id" .attempt 1 &&
    is "$id" ' | (.ended_at[:19] + "Z" | fromdate) - (.started_at[:19] + "Z" | fromdate) | . > 3 and . < 600' true &&
    run 0 release "$held" && ends 0 "$held" && is "$held" ' | .submitted_at <= .started_at' true
ok 'the job has run for the time that elapsed, and later jobs start'
set_clock 43200 0 && boot && is_ahead_by 43200 && id=$(start --begin "$(date -u -d '12 hours 2 seconds' +%FT%TZ)" true) && ends 0 "$id"
ok 'after a night with the machine off, a job begins at its time without a confirmation'
run 0 audit export audit.jsonl && run 0 audit verify audit.jsonl && grep -q 'CLOCK_CHANGED.*moved back' audit.jsonl
ok 'the audit log has the steps, and verifies'
finish
