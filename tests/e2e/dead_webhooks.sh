#!/bin/sh
# Webhooks that are gone, overloaded or hanging do not affect a healthy one on the same host.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
unset http_proxy all_proxy ALL_PROXY

# The path is the status to answer with; /0 never answers.
python3 -u -c 'import http.server, os, threading
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        os.write(1, (self.path + "\n").encode())
        if self.path == "/0":
            threading.Event().wait()
        self.send_response(int(self.path[1:]))
        self.send_header("Retry-After", "1200")
        self.send_header("Content-Length", "0")
        self.end_headers()
http.server.ThreadingHTTPServer.request_queue_size = 64
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port)
server.serve_forever()' >>"$folder/got" 2>/dev/null &
simulators=$!
within 20 test -s "$folder/got"
{
    site_places && echo 'pools: [{name: wafer, platform: cs3}]' && echo 'webhooks:'
    for code in 0 410 429 200; do
        echo "  - {name: h$code, url: 'http://127.0.0.1:$(head -n 1 "$folder/got")/$code', on: [CANCELLED]}"
    done
} >"$folder/site.yaml"
job "$folder/job.yaml"
got() { [ "$(grep -c "^/$1" "$folder/got")" -eq "$2" ]; }
cancel_550() { run 0 submit --hold --array 1-550 "$folder/job.yaml" && run 0 cancel -y "$1"; }

site_begin && cancel_550 1 && within 60 got 200 550 && within 60 got 410 550 && cancel_550 551 && within 60 got 200 1100
ok 'the healthy webhook receives all 1,100 notifications'
within 60 got 410 1100 && has_event 1 'NOTIFY_DROPPED.*h410: given up after 1 try'
ok 'status 410 is not retried'
within 60 got 429 1000 && has_event 1 'h429: HTTP status 429; retrying in 1200' && has_event 1100 'h429: not sent'
ok 'Retry-After is honoured, and only that backlog fills up'
finish
