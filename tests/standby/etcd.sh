#!/bin/sh
# A standby controller when etcd fails.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/standby/lib.sh"

alarm() { etcd_post maintenance/alarm "{\"action\": \"$1\", \"memberID\": \"1\", \"alarm\": \"NOSPACE\"}" 2 >/dev/null; }
is_refused() { wafer --timeout 1s ls 2>&1 | grep -q 'journal is stalled.*space exceeded'; }
count_named() { wafer -o json ls --all | jq "[.items[] | select(.name == \"$1\")] | length"; }
value_of() { etcd_post kv/range "{\"key\": \"$(printf /waferd/%s "$1" | base64)\"}" | jq -r '.kvs[0].value | @base64d'; }
has_moved_from() { [ "$(value_of head)" != "$1" ]; }

standby_lease=$((8 + slack_s))
etcd_start "$folder/etcd" && start_pair && add_host x && within 30 are_up 1 && id=$(start sh -c '. ./helpers; await go') &&
    within 30 runs "$id" && "$top_builddir/tests/standby/etcd_rows" "$folder/a.yaml"
ok 'a row of 9 MiB is stored once, and only by the leader at the end of the journal'
etcd_kill 1 && start --hold true >/dev/null && within 30 leads a
ok 'the loss of one member changes nothing'
within 5 alarm ACTIVATE && ! start --timeout 1s --hold --name full --key full true && within 5 is_refused &&
    within 5 doctor_says "etcd.*space exceeded.*etcdctl alarm list"
ok 'while etcd is full, requests are refused with that reason and not with the lost member, and the self-check names it'
within 5 alarm DEACTIVATE && etcd_revive 1 && within 30 leads a && start --hold --name full --key full true >/dev/null &&
    same "$(count_named full)" 1
ok 'a retry after etcd was full gives one job'
stands_by b && within 5 run 0 doctor --config "$folder/a.yaml" && out_has '  the controller can write to etcd' &&
    out_has 'b: the controller can write to etcd' && out_has 'b: the controller can read its keys' &&
    within 5 run 0 doctor --config "$folder/b.yaml" && out_has 'the controller can write to etcd' && ! grep -q 'b: the controller' "$folder/out"
ok 'the doctor prints the self-checks of the leader and of its standby, once each'

# A lock on state.db stops the leader between its write to etcd and its local commit.
python3 -c 'import sqlite3, sys, time
database = sqlite3.connect(sys.argv[1], timeout=60)
database.execute("BEGIN IMMEDIATE")
open("locked", "w")
time.sleep(600)' "$folder/a/state.db" &
locker=$!
within 30 test -e locked && before=$(value_of head) && ! start --timeout 1s --hold --name late --key late true &&
    within 30 has_moved_from "$before" && end_controller a KILL && within 30 leads b &&
    start --hold --name late --key late true >/dev/null && same "$(count_named late)" 1
ok 'a retry after a kill before the local commit gives one job'
kill $locker

etcd_kill 1 2 && within 30 is_gone "$(pid_of b)" && etcd_kill 3 && cp -a "$etcd_dir/data" "$etcd_dir/old" &&
    controller b && ! start --timeout 1s true && etcd_revive 1 2 3 && within 60 leads b
ok 'nobody leads without a quorum'
newer=$(start --hold true) && end_controller b TERM && etcd_stop && rm -r "$etcd_dir/data" && mv "$etcd_dir/old" "$etcd_dir/data" &&
    etcd_revive 1 2 3 && controller a && within 60 doctor_says 'a cannot take over: etcd is out of date' &&
    controller b && within 30 leads b && stands_by a && end_controller b TERM && within 30 leads a && is "$newer" .state HELD
ok 'an old snapshot of etcd loses no job'
touch go && ends 0 "$id" && is "$id" .attempt 1
ok 'the program ran through all of it'

put() { etcd_post kv/put "{\"key\": \"$(printf /waferd/%s "$1" | base64)\", \"value\": \"$(printf %s "$2" | base64 -w0)\"}" >/dev/null; }
pose_as_leader() { put reference "$(echo "$reference" | jq -c "$1")"; }
reference=$(value_of reference) && end_controller a TERM && put leader a && pose_as_leader '.version = "99.0"' && controller b &&
    within 30 doctor_says 'b cannot take over.*newer version'
ok 'a standby with an older version does not take over'
finish
