#!/bin/sh
# Tokens, limits, metrics and erasure, with TLS and a replica on a remote host.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables
# shellcheck disable=SC2030,SC2031 # subshells use other tokens
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
http=127.0.0.1:$(free_port) url=https${url#http}
openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout key -out cert 2>/dev/null
cat cert key >tls.pem
export SSL_CERT_FILE="$PWD/cert" CURL_CA_BUNDLE="$PWD/cert"
mkdir "$folder/policies"
roles() { # SERIAL CLEARANCE
    echo "{apiVersion: wafer/v1, kind: Roles, serial: $1, bindings: [{role: admin, everyone: true}, {role: caller, everyone: true}],
  roles: [{name: caller, clearance: $2, all: [show, read]},
  {name: admin, clearance: restricted, all: [submit, show, read, cancel, systems, operate, audit, classify, erase]}]}" >"$folder/policies/roles.yaml"
}
roles 1 internal
remote_site 127.0.0.1 "policies_dir: $folder/policies
http: $http
gateway: {listen: '127.0.0.1:$port', start: true, tls_pem: $PWD/tls.pem}" &&
    remote_agent a wafer && enroll a "$(key_of a)" wafer && within 30 are_up 1

sed "s|^gateway:.*|gateway: {listen: '192.0.2.1:8000'}|" "$folder/site.yaml" >plain.yaml &&
    ! "$top_builddir/waferd" --check-config --config plain.yaml >"$folder/err" 2>&1 && err_has 'tls_pem is required'
ok 'the gateway needs TLS off loopback'

run 1 serve up chat -- python3 server.py open && logged 1 'answers without a key' && has '.state == "FAILED"'
ok 'a server that answers without its key is refused'

run 0 data register notes --class internal && run 0 run --name train --data notes sh -c 'echo trained >$WAFER_CKPT_DIR/model.pt' &&
    up --model train --slots 1 -- sh -c 'exec python3 server.py "$(cat $WAFER_MODEL_DIR/model.pt)"' && new_key && says trained &&
    has '.label == "internal"'
ok "a remote replica serves a job's files, with its label"

replica=$(cut -d' ' -f1 "$folder"/state/gateway/*.server) && ! curl -sk -o /dev/null --noproxy '*' "https://$replica/v1/models" &&
    ! curl -sk -o /dev/null --noproxy '*' --cert tls.pem "https://$replica/v1/models" &&
    curl -sk --noproxy '*' --cert "$folder"/state/gateway/*.pem "https://$replica/v1/models" | grep -q test
ok "a replica accepts only the gateway's certificate"

(cd "$folder/state/gateway" && same "$(stat -c %a . api in again access.map ./*.pem | xargs)" '700 600 600 600 600 600')
ok "only the gateway's user can reach its inner sockets, its tokens and the replicas' keys"

api() { curl -sf --noproxy '*' -H "Authorization: Bearer $1" "http://$http$2" >"$folder/out"; }
full=$(wafer -q token create) && (OPENAI_API_KEY=$full && gets 401) && json '.error.code == "invalid_api_key"' &&
    (OPENAI_API_KEY= && gets 401) && ! api "$OPENAI_API_KEY" /api/v1/jobs && api "$full" /api/v1/services && json '.items[0].ready == 1' &&
    (OPENAI_API_KEY=$(wafer -q token create --service chat --expires 1s) && within 20 gets 401) &&
    run 0 token revoke "$(wafer -o name token ls | head -n 1)" && within 20 gets 401 && new_key
ok 'only a valid token of the service is admitted, and it can do nothing else'

# HAProxy closes the connection during the upload, so curl may fail before it reads the reply.
printf '{"user": "%01000000d"}' 0 >large && gets 200 @large && truncate -s 33M huge && ! gets 200 @huge && within 20 gets 413 @huge && json .error.message
ok 'an oversized body gets 413'

curl -s --noproxy '*' -Z --parallel-immediate -H "Authorization: Bearer $OPENAI_API_KEY" -d '{"user": "blocked"}' \
    "$url/completions?[1-40]" >replies 2>/dev/null &
within 20 has '.traffic.overloaded > 0' && gets 429 && json '.error.type == "rate_limit_error"' &&
    run 1 -o json serve bench "$url" --model any --rate 1 --duration 0.1s &&
    json '.rounds[0] | .failures == [{status: 429, count: 1}] and .rate_limited == null' && touch unblock && wait $! &&
    has '.traffic | .errors == 0 and .requests > 33 and .queue_ms.p99 > 1000' && api "$full" /metrics &&
    grep -q '^waferd_service_requests_total{service="chat",result="overloaded"} [1-9]' "$folder/out"
ok 'overload gets 429, and the queue wait is measured'
touch unblock

alerts=$top_srcdir/examples/monitoring/serving-alerts.yaml
! grep -o 'waferd_[a-z_]*' "$alerts" | while read -r name; do out_has "$name{" || echo "# $name"; done | grep . &&
    { ! command -v promtool || { promtool check metrics <"$folder/out" && promtool check rules "$alerts"; }; } >&2
ok 'the alert rules use metrics that exist'

(OPENAI_API_KEY=$(wafer -q --as caller token create --service chat) && gets 200 && roles 2 public && kill -HUP "$daemon" &&
    within 20 gets 401) && run 77 --as caller token create --service chat && gets 200
ok 'a token stops working when its role loses the clearance'

# The controller is stopped, so that the gateway keeps the address of the replica that is killed.
server=$(cat "pid-$(service '.replicas[0].job')") && kill -STOP "$daemon" && kill -9 "$(parent_of "$server")" "$server"
python3 impostor.py "${replica##*:}" tls.pem >handshakes &
clients=$!
within 20 grep -q ALERT handshakes && ! gets 200 && ! grep -q accepted handshakes
ok "the gateway sends nothing to another server on a replica's port"
kill -CONT "$daemon"

! grep -rqs 'private words' "$folder/state" "$folder/vault" "$folder"/*.log &&
    run 0 data erase notes --yes && out_has CERTIFIED && within 20 gets 404 && run 77 serve show chat
ok 'no prompt is stored, and erasing the dataset stops the service'
finish
