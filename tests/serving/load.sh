#!/bin/sh
# Simulated replicas, the benchmark, batches and the estimate.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
config=$top_srcdir/examples/config-8b.json
begin dev

run 0 -o json plan "$config" --serve --compare --tokens 64/16 &&
    modelled_ms=$(jq -e '.rows[] | select(.platform == "cs3") | .ttft_ms + 15 * .tpot_ms' "$folder/out") &&
    up --model "$config" && url=$(service .url) && new_key && says simulated && gets 400 '{' &&
    run 0 -o json serve bench chat --rate 20 --duration 0.5s --tokens 64/16 &&
    json ".simulated and (.rounds[0] | .failed == 0 and .requests > 1 and .latency_ms.p50 > $modelled_ms)"
ok '--dev starts HAProxy, and a simulated replica takes its modelled time'

printf 'TIMESTAMP,ContextTokens,GeneratedTokens\r\n2023-11-16 18:15:59.9805900,30,4\r\n2023-11-16 18:16:00.1,10,8\r\n' >trace.csv &&
    run 0 -o json serve bench "$url" --trace trace.csv && json '.rounds[0].requests == 2' &&
    run 0 -o json plan "$config" --serve --compare --trace trace.csv &&
    json '.tokens_in == 20 and (.rows[] | select(.platform == "cs3") | .assumed | index("peak"))' &&
    echo 1,x,3 >>trace.csv && run 65 serve bench chat --trace trace.csv && err_has 'line 4' &&
    run 64 serve bench chat --rate nan && run 64 serve bench chat --rate 1 --slo ttft && run 65 serve up x --model none/1 &&
    err_has 'use the name and version'
ok 'a trace is replayed against a URL, and bad input is named'

echo 0,4,4 >own.csv && run 64 serve bench chat --trace own.csv --plot ./own.csv && grep -qx 0,4,4 own.csv
ok 'a plot does not replace the trace'
run 0 -o json serve bench chat --peak --rate 200 --duration 0.2s --tokens 8/32 --slo ttft=1m,tpot=1m --plot peak.svg &&
    json '.peak_rate as $peak | any(.rounds[]; .rate == $peak and .failed * 100 <= .requests) and
        any(.rounds[]; .rate <= 1.1 * $peak and .failed > 0)' && grep -q simulated peak.svg &&
    grep -q 'missed the limits' peak.svg && grep -q 'peak: ' peak.svg
ok 'the peak is within 10% of a rate that overloads the service'
shows_busy_slots() { run 0 serve show chat && out_has 'all slots were busy'; }
# On a busy machine, the round may end before all clients have sent a request.
fills_slots() { run 0 serve bench chat --clients 8 --duration 0.2s --tokens 8/64 && err_has 'all slots were busy'; }
within 20 fills_slots && within 20 shows_busy_slots
ok 'bench and show say that requests waited for a slot'

sed 's/^runs: .*/&\nserving: {rate: 5, ttft: 1ms, tpot: 1ms, duration: 0.2s, tokens: 4000\/2}/' "$top_srcdir/examples/pilot.yaml" >pilot.yaml
reports() { wafer pilot report example | tr -s ' \n' ' ' | grep -q "$1"; }
run 0 pilot new pilot.yaml --set thresholds.cost_ratio=100 --set thresholds.time_ratio=100 &&
    run 0 serve bench chat --pilot example && run 2 serve bench chat --pilot example
ok 'a pilot records one benchmark for each pool'
reports 'At 5 requests/s.* within 1 ms.*within the limits 0.0% n/a.*misses the limits'
ok "the pilot's report has the limits and the result"
run 0 pilot new "$top_srcdir/examples/trial.yaml" --set 'serving={rate: 5, ttft: 1m, tpot: 1m, duration: 0.2s, tokens: 4/2}' &&
    run 64 serve bench "$url" --pilot trial && run 0 serve bench "$url" --pilot trial --arm baseline &&
    run 2 serve bench "$url" --pilot trial --arm baseline && run 0 serve bench "$url" --pilot trial --arm candidate &&
    run 0 -o json pilot report trial && json ".pilot | .candidate_serving.failed == 0 and .baseline_serving_source == \"$url\""
ok 'a benchmark of a URL fills either arm once'

up -- python3 server.py real && curl -s --noproxy '*' -D headers -o /dev/null -H "Authorization: Bearer $OPENAI_API_KEY" \
    -d '{"user": "retried"}' "$url/chat/completions" && [ -e refused ] && grep -q '^HTTP.* 200' headers && grep -q '^wafer-queue-ms: 0.$' headers
ok 'a request that the gateway has retried did not wait for a slot'
touch break-streams && run 1 -o json serve bench chat --clients 1 --duration 0.1s &&
    json '.rounds[0] | .failed == .requests and .within_limits == 0'
ok 'an error event after status 200 is a failure'
rm -f break-streams
run 0 pilot new pilot.yaml --set name=real && run 0 serve bench chat --pilot real && err_has 'does not count for the candidate'
ok 'a benchmark that will not count says so'
echo 'exec python3 server.py real # in place of vllm serve' >batching.sh && up -- sh batching.sh && has '.slots == 256' &&
    echo '# --max-num-seqs $WAFER_SLOTS' >>batching.sh && up -- sh batching.sh && has '.slots == 4'
ok 'a server that batches by itself gets 256 slots'
up -- python3 server.py real vllm --port '$WAFER_PORT' && wafer doctor "$dir" | grep -q 'service chat runs vLLM on a TCP port'
ok 'doctor names a service that runs vLLM on a port'

cat >in.jsonl <<'END'
{"custom_id": "a", "method": "POST", "url": "/v1/chat/completions", "body": {"messages": []}}
{"custom_id": "b", "body":

{"id": 7, "prompt": "x", "user": "blocked"}
{"custom_id": "a", "prompt": "again"}
{"custom_id": "c", "prompt": "x", "user": "bad"}
END
"$top_builddir/wafer" serve batch chat in.jsonl --clients 1 2>/dev/null &
within 20 test -s in.results.jsonl && run 75 serve batch chat in.jsonl && kill -KILL $! && flock in.results.jsonl touch unblock &&
    printf '{"response":{"sta' >>in.results.jsonl && run 65 serve batch chat in.jsonl && err_has in.jsonl:2: && err_has in.jsonl:5: &&
    same "$(jq -sc 'map([.custom_id, .response.status_code]) | sort' in.results.jsonl)" '[[7,200],["a",200],["c",400]]' &&
    cp in.jsonl copy && run 65 serve batch chat in.jsonl in.jsonl && cmp in.jsonl copy
ok 'a batch resumes after a crash, gives one result per id, and overwrites nothing'
touch unblock

results() { jq -sc 'map([.custom_id, .response.status_code, .error != null])' "$1"; }
printf '{"id": %s, "prompt": "x", "user": "%s"}\n' 1 poison 2 good >poison.jsonl &&
    run 65 -o json serve batch chat poison.jsonl --clients 1 && json '.completed == 1 and .rejected == 1 and .unanswered == 0' &&
    same "$(results poison.results.jsonl)" '[[2,200,false],[1,500,true]]' && run 0 serve batch chat poison.jsonl &&
    head -n 1 poison.jsonl >alone.jsonl && run 65 serve batch chat alone.jsonl && same "$(results alone.results.jsonl)" '[[1,500,true]]'
ok 'a line that always fails gets an error result, and does not delay the next line'

tail -n 1 poison.jsonl >outage.jsonl && touch broken
"$top_builddir/wafer" serve batch chat outage.jsonl >/dev/null 2>&1 &
within 30 has '.replicas[0].state == "FAILING"' && grep -q good failures && rm broken && wait $! && same "$(results outage.results.jsonl)" '[[2,200,false]]'
ok 'a line gets no error result while the whole service fails'
rm -f broken

token_count() { wafer -o json token ls | jq .total; }
has_tokens() { [ "$(token_count)" = "$1" ]; }
# interrupt SIGNAL STATUS ARGUMENT...: a background command ignores SIGINT unless that is reset.
interrupt() {
    signal=$1 expected=$2 && shift 2
    env --default-signal "$top_builddir/wafer" serve "$@" >/dev/null 2>&1 &
    within 20 has_tokens $((tokens + 1))
    kill -s "$signal" $! && wait $! 2>/dev/null
    same $? "$expected" && has_tokens "$tokens"
}
tokens=$(token_count) && rm unblock && echo '{"id": 1, "prompt": "x", "user": "blocked"}' >blocked.jsonl &&
    interrupt INT 130 bench chat --rate 1 --duration 1h && interrupt TERM 143 batch chat blocked.jsonl &&
    interrupt HUP 129 bench chat --rate 1 --duration 1h
ok 'bench and batch revoke their token after a signal'
touch unblock

# A copy of wafer runs the wafer-load beside it. This one kills the command, which leaks its token.
# The 101 tokens are the key of this test and the 100 newest temporary ones.
mkdir killer && cp "$top_builddir/wafer" killer && printf '#!/bin/sh\nkill -KILL $PPID\n' >killer/wafer-load && chmod +x killer/wafer-load &&
    for _ in $(seq 10); do (for _ in $(seq 11); do killer/wafer serve bench chat --rate 1 & done && wait) 2>/dev/null; done &&
    has_tokens 101 && run 0 token create && run 0 serve batch chat outage.jsonl && gets 200
ok 'leaked tokens neither lock the user out nor displace other tokens'

run 0 serve down chat && within 20 all_free && stop_all && speed=3000 && begin dev && run 0 pilot run example &&
    wafer -o json pilot report example >"$folder/out" && json '.verdict == "REJECT" and (.reasons[0] | test("latency limits"))'
ok 'a pilot that misses its latency limits is rejected'

# NVIDIA's published tokens/s in fp8; tests/plan/README.md has the sources.
cp "$config" 8b.json
jq '.hidden_size = 8192 | .intermediate_size = 28672 | .num_hidden_layers = 80 | .num_attention_heads = 64' 8b.json >70b.json
while read -r model devices tokens concurrency published; do
    run 0 -o json plan "$model.json" --serve --platform h100x8 --fp8 --devices "$devices" --tokens "$tokens" --clients "$concurrency" &&
        jq -r "\"# ratio \(.rows[0].tokens_per_s / $published)\"" "$folder/out" &&
        json ".rows[0].tokens_per_s / $published | . >= 0.75 and . <= 1.25"
    ok "the estimate is within 25% for $model, $tokens, $concurrency clients"
done <<END
70b 2 5000/500 1 52
70b 2 5000/500 25 623
70b 2 5000/500 100 917
8b 1 128/128 4096 28312
8b 1 1000/1000 4096 15220
8b 1 2048/128 4096 3450
70b 2 128/128 4096 6378
70b 2 1000/1000 4096 4205
70b 2 2048/128 4096 762
END
finish
