#!/bin/sh
# The output directories, code snapshot and service of release 0.3.0 still work. record_outputs.sh describes the jobs.
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount mount --bind /tmp /mnt 2>/dev/null; then exec unshare --mount "$0" inside; fi
fi
. "$(dirname "$0")/lib.sh"
speed=1
PATH=$PATH:/usr/sbin
unpack 0.3.0-outputs
port=$(free_port) gateway=
! command -v haproxy >/dev/null || gateway=$(gateway_on "$port")
trap 'stop_service; clean' EXIT
has_saves() { seq 10000 | cmp - "$1/step-10.pt" && seq 15000 | cmp - "$1/step-15.pt" && same "$(cat "$1/notes.txt")" notes; }
keeps_aside() { same "$(cat "$1/.waferd/attempt-2/step-20.pt.aside")" torn; }
resumes() { exports_model "$1" && run 0 logs "$1" && out_has 'restored step-15.pt' && has_saves "/mnt/out-$1"; }
answer_is() { # STATUS TOKEN
    [ "$1" = "$(curl -s --noproxy '*' -o "$folder/out" -w '%{http_code}' -H "Authorization: Bearer $2" \
        -d '{"messages": [{"content": "hello"}], "max_tokens": 1}' "http://127.0.0.1:$port/chat/v1/chat/completions")" ]
}

start_controller "$gateway" && run 0 ckpt verify 1@15 && run 0 ckpt export 1 "$folder/copy" && has_saves "$folder/copy"
ok "the checkpoint of an output directory verifies and exports"
run 0 serve show chat
ok 'the service is kept'

if [ "${1-}" != inside ]; then
    ok 'the jobs resume # SKIP they belong to root, and their directory needs a mount namespace'
    finish
    exit
fi
cover /mnt --bind "$folder/work" && touch /mnt/go && start_systems --spool "$folder/spool" &&
    resumes 1 && keeps_aside /mnt/out-1
ok 'the job that was running resumes, and the file that was moved aside is kept'
run 0 release 2 && resumes 2 && keeps_aside /mnt/out-2
ok 'so does a held job'
rm -r /mnt/out-3 "$folder/spool/work/0/3" && run 0 release 3 && resumes 3
ok 'a held job resumes on an empty disk'
run 0 release 4 && exports_model 4 && run 0 logs 4 && out_has 'as submitted'
ok 'a job runs from its code snapshot'

if [ -z "$gateway" ]; then
    [ "${WAFERD_REQUIRE_PEERS-}" != 1 ]
    ok 'the service answers # SKIP HAProxy is missing'
elif [ "$(date +%s)" -gt "$(cat "$folder/released/token-expiry")" ]; then
    within 60 answer_is 200 "$(wafer -q token create --service chat)"
    ok 'the service answers; its recorded token has expired'
else
    within 60 answer_is 200 "$(cat "$folder/released/token")" && answer_is 401 other
    ok 'the service answers to its recorded token'
fi
finish
