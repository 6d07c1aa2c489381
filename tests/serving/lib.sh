# lib.sh - sourced after tests/programs/lib.sh by the tests of services.
# shellcheck shell=sh disable=SC2154,SC2034
PATH=$PATH:/usr/sbin
has_haproxy() { haproxy -v >/dev/null; }
needs 'HAProxy (scripts/install-deps serve)' has_haproxy
cp "$top_srcdir"/tests/serving/*.py .
port=$(free_port) clients=
gateway="gateway: {listen: '127.0.0.1:$port', start: true}" url=http://127.0.0.1:$port/chat/v1

# gateway_pid [SOCKET]: the process that created this socket of HAProxy. It fails if nothing listens there.
gateway_pid() {
    python3 -c 'import socket as s, sys
c = s.socket(s.AF_UNIX); c.connect(sys.argv[1]); print(c.getsockopt(s.SOL_SOCKET, s.SO_PEERCRED))' \
        "$folder/state/gateway/${1:-master}" 2>/dev/null
}
# The master socket is gone during a reload, but the API's socket stays.
stop_gateway() { haproxy=$(gateway_pid api) && kill "$haproxy"; }
stop_serving() {
    [ -z "$clients" ] || kill "$clients" 2>/dev/null
    services=$(wafer -o name serve ls 2>/dev/null)
    for name in $services; do wafer -q serve down "$name"; done
    [ -z "$services" ] || within 5 all_free
    stop_all
    stop_gateway
}
trap 'stop_serving; clean' EXIT

up() { run 0 serve up chat --timeout "$patience" "$@"; }
service() { wafer -o json serve show chat | jq -r ".item | $1"; }
has() { [ "$(service "$1")" = true ]; }
json() { [ -s "$folder/out" ] && jq -e "$1" "$folder/out" >/dev/null; } # jq 1.6 accepts empty input
new_key() { OPENAI_API_KEY=$(wafer -q token create --service chat) && export OPENAI_API_KEY; }
# gets STATUS [BODY]: the reply goes to $folder/out.
gets() {
    [ "$1" = "$(curl -s --noproxy '*' -o "$folder/out" -w '%{http_code}' -H "Authorization: Bearer $OPENAI_API_KEY" \
        --data-binary "${2:-{\"messages\": [{\"content\": \"private words\"\}]\}}" "$url/chat/completions")" ]
}
says() { gets 200 && out_has "\"$1\""; }

# begin_load plain|mixed, and then none_failed.
begin_load() {
    [ -z "$clients" ] || kill "$clients"
    rm -f stop answered
    python3 clients.py "$url" "$1" &
    clients=$!
    within 20 test -e answered
}
is_answering() { rm -f answered && within 20 test -e answered; }
none_failed() { is_answering && touch stop && wait "$clients" && clients=; }

# Job 1 trains a tiny Llama, and ./serve runs it under llama.cpp.
needs_llama() {
    needs 'PyTorch (WAFERD_TORCH_PYTHON)' test -n "${WAFERD_TORCH_PYTHON-}"
    needs 'llama.cpp (scripts/install-deps llama)' test -x "$llama/llama-server"
    export HF_HUB_OFFLINE=1 OMP_NUM_THREADS=1
    patience=$((300 * slowness))s
    program serve <<END
"$llama/python" convert.py "\$WAFER_MODEL_DIR" "\$TMPDIR/m.gguf" || exit
echo "\$WAFER_PORT \$WAFER_SERVE_KEY" >direct
exec "$llama/llama-server" -m "\$TMPDIR/m.gguf" --alias chat --offline -t 1 -np "\$WAFER_SLOTS" -c 4096 --port "\$WAFER_PORT"
END
}
train() { run 0 run --launch plain --set quality.metric=eval_loss --set quality.target=1 "$WAFERD_TORCH_PYTHON" train.py; }
