#!/bin/sh
# Updates, planned stops and crashes under load.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
site_with "$gateway"
update() { word=$1 && shift && up --replicas 2 --fallback gpu --priority p3 "$@" -- python3 server.py "$word"; }
first() { service '.replicas[0].job'; }
is_whole() { has '.state == "READY" and (.replicas | length) == .wanted'; }

update one && new_key && says one && run 2 serve rollback chat && begin_load mixed
ok 'a service answers through the gateway'

touch loading-two && update two -d && within 20 test -e probed && is_answering && says one &&
    has '.state == "UPDATING" and .ready == 2' && rm loading-two && within 20 is_whole && says two
ok 'a replica gets no request while it loads'

run 1 serve up chat -- false && err_has 'revision 3 failed' && err_has 'still serving' && within 20 is_whole &&
    run 6 serve up chat --systems 4 --timeout 2s -- python3 server.py wide && err_has 'cannot start yet' && says two &&
    run 0 serve rollback chat && has '.revision == 2'
ok 'a revision that fails or cannot be placed leaves the old one serving, and says why'

run 0 serve rollback chat && says one && run 1 serve up chat -- false && run 0 serve rollback chat && has '.revision == 2' && says two
ok 'a failed or abandoned update keeps the rollback target'

update three && says three && run 0 serve rollback chat && says two && id=$(first) &&
    run 0 run --priority p1 --systems 3 true && within 20 is_whole && wafer events | grep -qi preempt &&
    run 0 fallback "$id" && within 20 has '.state == "READY" and .replicas[0].pool == "gpu"' &&
    up --fallback gpu --priority p3 -- python3 server.py two && within 20 is_whole && has '.revision == 2' && none_failed
ok 'an update, a rollback, a preemption, a fallback and a scale-down fail no request'

ready_times() { [ "$(wafer logs "$1" | grep -c 'the server is ready')" = "$2" ]; }
crash_ten_times() {
    for count in 2 3 4 5 6 7 8 9 10 11; do
        kill -KILL "$(cat "pid-$1")" && within 20 ready_times "$1" $count && within 20 is_whole && is_answering || return
    done
}
update four --standby 1 && begin_load plain && crash_ten_times "$(first)" &&
    ready_times "$(service '.replicas[1].job')" 1 && none_failed
ok 'ten crashes restart only that replica, and fail no plain request'

replicas=$(service '[.replicas[].job]') && begin_load mixed && kill_daemon && is_answering && is_answering && site_begin &&
    within 20 is_whole && stop_all && site_begin && within 20 is_whole && same "$replicas" "$(service '[.replicas[].job]')" && none_failed
ok 'requests are served while the controller is down, and a restart keeps the replicas'

begin_load plain && (for system in s4 s3 s2 s1; do wafer -q system fault $system crash >/dev/null & done && wait) &&
    within 30 has '[.replicas[] | select(.pool == "gpu" and .state == "READY")] | length == 2' && none_failed
ok 'the standby takes over from a lost pool, and a replica follows it'

within 20 has 'any(.replicas[]; .pool == "gpu" and .state == "PENDING")' &&
    for system in s1 s2 s3 s4; do run 0 system heal $system; done && within 60 is_whole &&
    has '[.replicas[] | select(.standby | not).pool] | sort == ["gpu", "wafer"]' && same "$replicas" "$(service '[.replicas[].job]')"
ok 'a replica that waits in a full fallback pool returns to its own pool'

stop_gateway && within 20 says four && run 0 serve down chat && within 20 gets 404 && within 20 all_free
ok 'HAProxy restarts from its files, and a removed service frees its systems'
has_gpus() { wafer -o json serve show wide | jq -r '.item.definition.spec | "\(.queue) \(.systems.count) \(.program | [.gpus_per_system, .ranks_per_system])"' | grep -qxF "$1"; }
run 0 serve up wide --gpus 2 --timeout "$patience" -- python3 server.py wide && has_gpus 'gpu 1 [2,1]' &&
    run 0 serve up wide --gpus 8 --timeout "$patience" && has_gpus 'gpu 1 [null,1]' && run 0 serve down wide
ok '--gpus gives one server that many GPUs, also in an update'
finish
