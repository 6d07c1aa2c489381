#!/bin/sh
# Direct storage in a shared directory and in S3, against MinIO.
# For another server on loopback, give it the keys in tests/peers/minio.sh, and set WAFERD_TEST_S3_PORT and WAFERD_PRIVATE_NETWORK=1.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/peers/minio.sh"
in_private_network "$0"
. "$top_srcdir/tests/programs/lib.sh"
needs 'MinIO (scripts/install-deps s3)' minio_is_installed
trap 'minio_stop; clean' EXIT

port=${WAFERD_TEST_S3_PORT:-$(free_port)} site=$folder/site.yaml
proxy=http://127.0.0.1:$(free_port) s3_endpoint=http://127.0.0.1:$port
if [ -n "${WAFERD_TEST_S3_PORT-}" ]; then s3 mb s3://wafer >/dev/null; else minio_start "$folder/minio" "$port"; fi
python3 "$top_srcdir/tests/checkpoints/s3_proxy.py" "${proxy##*:}" "$port" 2>proxy.err &
simulators=$!
(umask 077 && printf '[other]\r\naws_access_key_id = no\r\n[default]\r\naws_access_key_id = %s\r\nAWS_SECRET_ACCESS_KEY="%s"\r\n' \
    "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >credentials)
{ echo plaintext-marker && head -c 17000000 /dev/urandom; } >weights
program train <<'END'
[ -z "${WAFER_RESUME_FROM-}" ] || exec cmp "${1:-weights}" "$WAFER_RESUME_FROM/0.pt"
mkdir "$D/step-5" && cp "${1:-weights}" "$D/step-5/${RANK:-0}.pt"
END
use() { # SETTINGS
    stop_all && sed -i '/^checkpoint_store/d' "$site" && echo "checkpoint_store: {$1}" >>"$site" && site_begin && within 30 are_up 3
}
use_s3() { use "s3: '$proxy/${1:-wafer/site}', credentials: $PWD/credentials, url_lifetime: 4s, ${2-}"; }
trains() { id=$(start "$@") && ends 0 "$id"; }
is_usable() { # JOB [FLAG...]
    from=$1 && shift && exported "$from" copy && cmp weights copy/step-5/0.pt && run 0 ckpt verify "$from@5" &&
        run 0 run --timeout "$patience" --set "resume.from=$from@5" "$@" ./train && err_has 'WAFER_RESUME_FROM is /'
}
is_in_vault() { [ "$(du -sk "$folder/vault/ckpt/$1" | cut -f1)" -gt 1000 ]; }
objects() { s3 ls --show-fullpath "s3://wafer/site/$1-*" 2>/dev/null | grep -v /meta; }
has_objects() { [ "$(objects "$1" | wc -l)" = "$2" ]; }
key() { "$top_builddir/wafer-key" --config "$site" "$@" >"$folder/out" 2>"$folder/err"; }
agent() { remote_agent "$1" wafer env -u AWS_ACCESS_KEY_ID -u AWS_SECRET_ACCESS_KEY && enroll --fabric net "$1" "$(key_of "$1")" wafer; }

mkdir "$folder/policies" shared && cp "$top_srcdir/policies/roles.yaml" "$folder/policies" &&
    remote_site 127.0.0.1 "policies_dir: $folder/policies" && sed -i 's/platform: cs3/&, classes: [internal, confidential]/' "$site" &&
    key init && agent a && agent b && site_systems --pool gpu=h100x8:1:g --spool "$folder/spool" && within 30 are_up 3 &&
    trains ./train && relayed=$id && is_in_vault "$id"
ok 'without a store, pieces are in the vault'

use "directory: $PWD/shared" && run 0 data register notes --class confidential && trains --systems 2 ./train && shared=$id &&
    ! is_in_vault "$id" && grep -rq plaintext-marker "shared/$id"-* && is_usable "$id" --systems 1
ok 'hosts write to a shared directory, and fewer hosts resume'
trains --data notes ./train && secret=$id && ! grep -rq plaintext-marker "shared/$id"-* && is_usable "$id" --data notes
ok 'a confidential job is encrypted there'
mv shared mounted && mkdir shared && id=$(start ./train helpers) && within 30 logged "$id" 'not mounted' &&
    mv -T mounted shared && ends 0 "$id" && run 0 ckpt verify "$id@5"
ok 'a job waits while the directory is not mounted'

use_s3 && run 0 doctor --config "$site" && out_has 'site is usable' && trains --systems 2 ./train && has_objects "$id" 4 &&
    ! is_in_vault "$id" && is_usable "$id" && same "$(wafer -o json ckpt ls "$id" | jq .items[0].stored_bytes)" 34000034
ok 'hosts without credentials write to S3, and the bytes are counted'
first=$id && trains --queue gpu ./train && has_objects "$id" 2 && is_usable "$id" --queue gpu
ok "so does the agent on the controller's host"
is_usable "$relayed" && is_usable "$shared"
ok 'earlier checkpoints are still read'
mv shared moved && ! wafer doctor --config "$site" >found && grep -q 'directory is missing' found &&
    use_s3 '' "directory: $PWD/moved" && run 0 doctor --config "$site" && run 0 ckpt verify "$first@5" && is_usable "$shared" &&
    trains ./train helpers && has_objects "$id" 0 && ls "moved/$id"-* >/dev/null && mv moved shared && use_s3
ok 'the directory can move and follow S3, and the doctor finds a missing one'
trains --data notes ./train && ! s3 cat "$(objects "$id" | head -n 1)" | grep -aq plaintext-marker && key rotate && key retire &&
    is_usable "$id" --data notes && is_usable "$secret" --data notes && ! grep -rqf "$folder/vault.key" -D skip "$folder"/?.spool
ok 'encrypted pieces survive a key rotation'

# put SIZE PATH CHECKSUM: what a stale host could do with a URL.
put() {
    curl -s -o /dev/null -w '%{http_code}' -X PUT -H 'If-None-Match: *' -H "x-amz-checksum-crc32: $3" -H Content-Type: \
        --data-binary @last-piece "$proxy$2"
}
# shellcheck disable=SC2046 # three words
trains --data notes ./train helpers && set -- $(tail -n 1 urls) && [ "$(put "$@")" -ge 400 ] && run 0 ckpt verify "$id@5"
ok 'a URL cannot replace a piece'
wafer data erase notes --yes --timeout "$patience" >erasure 2>&1 &
within 20 has_objects "$id" 0 && put "$@" >/dev/null && wait $! && grep -q CERTIFIED erasure && has_objects "$id" 0 &&
    same "$(put "$@")" 403 && [ ! -e "$folder/vault/ckpt/$id" ] && [ -z "$(find shared -name "$secret-*")" ]
ok 'an erasure empties both stores, also of what an old URL adds'

for fault in busy late lost flip hang; do
    touch $fault && trains ./train helpers && [ ! -e $fault ] && is "$id" .attempt 1 && exported "$id" copy && cmp helpers copy/step-5/0.pt
    ok "a job survives this fault of S3: $fault"
done
if [ -n "$minio_pid" ]; then
    minio_stop && id=$(start ./train) && within 30 is "$id" .state SUSPENDED && within 30 logged "$id" 'S3 server' &&
        reader=$(start --set "resume.from=$first@5" ./train) && within 30 logged "$reader" 'restore is waiting.*S3 server' &&
        ! wafer ckpt verify "$first@5" >/dev/null 2>&1 && kill -9 "$(cat "$folder/a.pid")" "$(cat "$folder/b.pid")" && kill_daemon &&
        minio_start "$folder/minio" "$port" && site_begin && agent a && agent b && ends 0 "$id" && is "$id" .attempt 1 &&
        ends 0 "$reader" && is "$reader" .attempt 1 && is_usable "$first"
    ok 'an outage of S3, the agents and the controller loses nothing and marks nothing corrupt'
fi
trains sh -c 'for i in $(seq 9); do echo $i >$WAFER_CKPT_DIR/s; wafer ckpt announce $WAFER_CKPT_DIR/s --step $i; done' &&
    within 20 has_objects "$id" 3 && s3 rm "$(objects "$id" | tail -n 1)" >/dev/null && ! wafer ckpt verify "$id@9" >"$folder/out" 2>&1 &&
    out_has missing
ok 'unused pieces are deleted, and a missing one is found'

use_s3 '' 'relay_pools: [wafer]' && trains ./train && is_in_vault "$id" && is_usable "$first"
ok 'a pool that cannot reach the store uses the relay'
echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, export_zone: home,
  zones: [{name: home, max_class: restricted, pools: [wafer, gpu]}, {name: cloud, max_class: internal, outside: true}]}' >"$folder/policies/labels.yaml"
use_s3 '' 'zone: cloud' && run 0 run --plan true && out_has 'checkpoint store: cloud' && out_has 'may leave' &&
    trains --set data.class=confidential ./train && is_in_vault "$id" && has_objects "$id" 0
ok "data that may not be in the store's zone stays in the vault"
s3 mb s3://versions >/dev/null && s3 bucket-version --set Enabled s3://versions >/dev/null && use_s3 versions 'zone: home' &&
    run 1 doctor --config "$site" && out_has versioning && id=$(start ./train) && within 30 logged "$id" versioning &&
    run 0 cancel --now "$id" && within 30 is "$id" .state CANCELLED
ok 'a bucket with versioning is refused'
finish
