#!/bin/sh
# The totals of a service's callers, and the limit on one user's concurrent requests.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables
# shellcheck disable=SC2030,SC2031 # subshells use other tokens
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
needs 'root and setpriv' setpriv --reuid=4001 true
http=127.0.0.1:$(free_port)
chmod 711 "$folder" && install -m 755 "$top_builddir/wafer" "$folder/wafer"
guest() { (cd / && setpriv --reuid=4001 --regid=4001 --clear-groups "$folder/wafer" "$@"); }
totals() { run 0 -o json serve show chat --callers && json "$1"; }
own='.callers[] | select(.token_name == "notebook")'

site_with "$gateway
http: $http"
echo '{apiVersion: wafer/v1, kind: Roles, serial: 1000, bindings: [{role: owner, users: [root]}, {role: caller, everyone: true}],
  roles: [{name: caller, clearance: internal, all: [call]},
  {name: owner, clearance: internal, all: [submit, show, read, cancel, update, systems, operate]}]}' >"$folder/policies/roles.yaml"
run 0 policy reload && up --slots 2 --set program.on_lost_contact=continue -- python3 server.py hello
OPENAI_API_KEY=$(wafer -q token create notebook --service chat)
second=$(wafer -q token create --service chat) guests=$(guest -q token create --service chat)

gets 200 && gets 400 '{"user": "bad"}' && (OPENAI_API_KEY=$guests && gets 200) && (OPENAI_API_KEY=wrong && gets 401) && gets 500 '{"user": "poison"}' &&
    within 30 totals "$own | [.requests, .errors, .rejected] == [3, 1, 1] and .busy_ms >= 200" &&
    json '.complete and .all_users and (.callers | map([.uid, .requests]) | sort) == [[0, 3], [4001, 1]]'
ok "the owner sees each token's requests, errors and busy time"
guest -o json serve show chat --callers >"$folder/out" && json '(.all_users | not) and (.callers | map(.uid)) == [4001]'
ok 'a caller sees only itself'
curl -sf --noproxy '*' -H "Authorization: Bearer $(wafer -q token create)" "http://$http/api/v1/services/chat/callers?since=2020-01-01T00:00:00Z" >"$folder/out" &&
    json '.callers | length == 2' && run 0 -o json serve show chat --callers --until 3d && json '.callers == []' &&
    run 65 serve show chat --callers --since 1d --until 3d && run 64 serve show chat --since 1d
ok 'the HTTP API has the totals, and a period selects days'

replica=$(service '.replicas[0].job') && up --per-user 1 && has ".per_user == 1 and .replicas[0].job == $replica"
ok '--per-user keeps the running replicas'
within 30 grep -q 'chat:per_user 1' "$folder/state/gateway/access.map" && wafer -q token create --service chat >/dev/null # it waits for the gateway
curl -s --noproxy '*' -H "Authorization: Bearer $second" -d '{"user": "blocked"}' "$url/completions" >answer &
within 30 test -e blocked && curl -si --noproxy '*' -H "Authorization: Bearer $OPENAI_API_KEY" -d '{}' "$url/completions" >"$folder/out" &&
    out_has ' 429' && out_has 'retry-after: 1' && out_has user_limit_exceeded && (OPENAI_API_KEY=$guests && gets 200) && has '.traffic.overloaded == 0'
ok "the limit covers all of a user's tokens, and no other user"
run 1 -o json serve bench chat --model any --rate 1 --duration 0.1s && json '.rounds[0].user_limited == 1'
ok 'a benchmark counts the requests over the limit'

# The batch gets more refusals for one line than it has tries.
for n in 1 2 3; do echo "{\"id\": $n, \"prompt\": \"a\"}"; done >lines.jsonl
wafer serve batch chat lines.jsonl results.jsonl >batch.out 2>&1 &
within 120 totals '.callers[] | select(.token == null) | .rejected > 30'
touch unblock && wait $! && grep -q 'lowers --clients' batch.out && same "$(grep -c hello results.jsonl)" 3 && grep -q hello answer
ok 'a batch lowers its concurrency, and uses no try'

up --per-user 0 && has '.per_user == null' && within 30 totals "$own | .requests == 4" && missing=$(jq .missing_requests "$folder/out") &&
    kill "$daemon" && wait "$daemon" && gets 200 && gets 200 && site_begin &&
    within 60 totals "(.complete | not) and .missing_requests == $missing + 2 and ($own | .requests == 4)" && err_has 'the totals are incomplete'
ok 'the totals outlast the controller, and say how many requests they lack'

is_deleted() { ! grep -qs notebook "$folder"/state/metrics.db*; }
! is_deleted && run 0 serve down chat && within 60 is_deleted && up -- python3 server.py again && totals '.callers == [] and .complete'
ok 'the totals are deleted with their service'
finish
