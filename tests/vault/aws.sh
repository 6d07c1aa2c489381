#!/bin/sh
# S3 as AWS runs it, and the controller's self-check, against a strict mock.
# shellcheck disable=SC1091,SC2154,SC2016 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/vault/s3_lib.sh"

piece_requests() { grep -c "^$1 .*/$id-[0-9a-f]*/[1-9]" requests; } # 'METHOD STATUS'
was_throttled() { [ "$(piece_requests 'PUT 503')" -gt 4 ]; }
deletes() { run 0 data delete "$id" --yes && within 60 has_no_objects "$id"; }

echo 120 >clock && s3_site "s3: '$server/wafer/site', $keys" && doctor 0 && out_has 'can put, get, list and delete' &&
    out_has 'can read its keys' && out_has 'can write to' && has_no_objects check && trains
ok "the region and the time are taken from the server's replies"
same "$(piece_requests 'GET 200')" 0 && exports "$id"
ok 'a piece whose checksum the server confirms is not read back'
deletes && grep -q '^POST 200' requests && ! grep -q '^DELETE' requests
ok 'objects are deleted in batches, with a signed Content-MD5'
touch flip && trains && same "$(piece_requests 'PUT 400')" 1 && exports "$id"
ok 'a piece that is damaged on the way is sent again'
touch no-batch && deletes && grep -q '^DELETE 200' requests && rm no-batch
ok 'without DeleteObjects, they are deleted one by one'

touch throttle && id=$(start --set checkpoint.on_error=fail ./train 2 1) && within 60 was_throttled && is "$id" .state RUNNING &&
    rm throttle && within 30 has_verified "$id" 1 && ! logged "$id" 'cannot store' && touch gate-1 && ends 0 "$id"
ok 'a store that throttles neither suspends nor fails a job'
echo POST >deny && id=$(start --set checkpoint.keep.last=1 ./train 2) && ends 0 "$id" && doctor 1 && out_has 'cannot delete an object' &&
    out_has 'AccessDenied: The policy does not allow POST.' && within 30 grep -q "job $id, step 1: .*AccessDenied" "$folder/waferd.log" &&
    ! has_event "$id" 'step 1 is DELETED' && rm deny &&
    within 60 has_event "$id" 'step 1 is DELETED' && has_no_objects "$id" 'meta.1.*'
ok 'a refused deletion is not reported as done, and the doctor quotes the server'
echo PUT >deny && doctor 1 && out_has 'cannot put an object' && grep -q 'self-check: cannot delete' "$folder/waferd.log" && rm deny
ok 'the self-check finds a policy that forbids uploads, and logs it'
mv "$folder/vault.key" kept && mkdir "$folder/vault.key" && doctor 1 && grep -q '^fail service.*vault.key' "$folder/out" &&
    rmdir "$folder/vault.key" && mv kept "$folder/vault.key" && mkdir "$folder/vault/.check" && doctor 1 &&
    out_has 'cannot write to its vault' && rmdir "$folder/vault/.check"
ok 'it finds an unreadable key and a vault that refuses writes'

cat >fetch <<'END' && chmod +x fetch
#!/bin/sh
echo run >>"$1/runs"
[ ! -e "$1/broken" ] || exit 3
printf '{"Version": 1, "AccessKeyId": "temporary", "SecretAccessKey": "other/secret", "SessionToken": "a+token=", "Expiration": "%s"}' \
    "$(date -u -d "$(cat "$1/life")" +%FT%TZ)"
END
was_renewed() { doctor 0 >/dev/null && [ "$(wc -l <runs)" -gt 1 ]; }
echo -4000 >clock && echo '1 hour' >life &&
    use "s3: 'http://wafer.s3.test/site', addressing_style: virtual, proxy: '$server', read_back: true, credential_process: $PWD/fetch $PWD" &&
    trains &&
    same "$(piece_requests 'GET 200 wafer.s3.test')" 1 && exports "$id" && doctor 0 && out_has 'can put'
ok 'a virtual host behind a proxy works with credential_process, and read_back reads back'
cp credentials lasting && echo "credential_process = $PWD/fetch $PWD" >credentials && rm clock runs && echo '2 seconds' >life &&
    use "s3: '$server/wafer/site', region: eu-west-1, $keys" && within 20 was_renewed && touch broken && within 20 doctor 1 >/dev/null &&
    out_has 'credential_process ended with exit status 3' && cp lasting credentials
ok 'credentials are renewed before they expire, and a failing program is named'
touch unconfirmed && trains && same "$(piece_requests 'GET 200')" 1
ok 'a piece whose checksum the server ignores is read back'
touch no-checksums && trains && same "$(piece_requests 'GET 200')" 1 && exports "$id"
ok 'a server without checksums has its pieces read back'
rm no-checksums unconfirmed && touch unconditional && doctor 1 && out_has 'allow_overwrite): PutObject: the S3 server answered 501' &&
    use "s3: '$server/wafer/site', $keys, allow_overwrite: true" && doctor 0 && trains && exports "$id"
ok 'a server without conditional writes is named, and works with allow_overwrite'
waived="s3: '$server/wafer/site', $keys, allow_overwrite: true, allow_unknown_versioning: true"
echo denied >versioning && doctor 1 && out_has 'allow_unknown_versioning): GetBucketVersioning: the S3 server answered 403' &&
    use "$waived" && doctor 0 && run 0 data register notes --class internal && trains --set 'data.inputs=[{id: notes}]' && exports "$id"
ok 'a key that cannot read the versioning is named, and works with allow_unknown_versioning'
echo Enabled >versioning && doctor 1 && out_has 'the S3 bucket has versioning'
ok 'a bucket that reports versioning is still refused'
echo denied >versioning && use "$waived" && run 0 data erase notes --yes --timeout "$patience" && out_has CERTIFIED && has_no_objects "$id" &&
    same "$(grep -c "store $server/wafer/site, which may keep deleted objects" "$folder/out")" 1
ok 'the erasure certificate lists that store as not erased'
stop_all && sed -i "s|s3: '[^']*'|s3: 's3://wafer'|" "$site" && ! wafer doctor --config "$site" >found 2>&1 && grep -q 'must name the server' found
ok 'an s3:// address gets advice'
finish
