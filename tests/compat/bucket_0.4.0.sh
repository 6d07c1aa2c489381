#!/bin/sh
# The meta.* objects of release 0.4.0 replace a vault that has lost its checkpoints. record_bucket.sh describes the jobs.
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:=$(dirname "$0")/../..}/tests/vault/s3_lib.sh"
[ "$(id -u)" -eq 0 ] || { echo '1..0 # SKIP the jobs belong to root, and there is no user namespace' && exit; }

lease_s=$((6 + slack_s)) # the restore waits for it
settings="s3: '$server/wafer/site', $keys"
tar -C "$folder" -xzf "$top_srcdir/tests/compat/0.4.0-bucket.tar.gz" && s3_site "$settings" &&
    sed -i 's/platform: cs3/&, classes: [internal, confidential]/' "$site" && use "$settings" && doctor 0 --backup "$PWD/backup" &&
    exports 1 && exported 2 copy && cmp weights copy/step-1.pt
ok 'plain and encrypted checkpoints export'
stop_all && rm -r "$folder/state" "$folder/vault/ckpt" "$folder/vault/sources" && doctor 0 --restore "$PWD/backup" &&
    { site_begin || within 60 wafer -q version >/dev/null; } && exports 1 && run 0 release 2 && ends 0 2 && logged 2 50000
ok 'a restore fetches their manifests, indexes and key from the bucket, and the held job resumes'
run 0 data erase notes --yes --timeout "$patience" && has_no_objects 2 && exports 1
ok 'an erasure removes these objects too'
finish
