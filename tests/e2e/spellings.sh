#!/bin/sh
# Job files as other tools write them, and sizes as operators write them.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

{ site_places && echo 'pools: [{name: wafer, platform: cs3}]' &&
    echo 'webhooks: [{name: ops, url: "http://127.0.0.1:1/"}]'; } >"$folder/site.yaml"
cat >"$folder/job.json" <<'END'
{"apiVersion": "wafer/v1", "kind": "Job", "name": "j", "title": "\ud83d\ude80 \\ud83d \u00e4", "limit": "1h",
 "workload": {"model": {"layers": 10, "hidden": 768}, "batch": 120, "steps": 100},
 "notify": [{"on": ["LOST"], "to": "ops"}]}
END
site_begin && site_systems --pool wafer=cs3:1 --filler 1K && within 20 are_up 1 &&
    run 0 submit --wait "$folder/job.json" && same "$(field 1 .title)" '🚀 \ud83d ä'
ok 'a surrogate pair in JSON is one character'
within 20 is 1 .checkpoint.verified true && [ "$(field 1 .checkpoint.bytes)" -lt 65536 ]
ok '--filler 1K is not rounded up to a MiB'
run 0 show --spec 1 && out_has '"on":' && sed 's/"on":/true:/' "$folder/out" >"$folder/dumped.yaml" &&
    run 65 submit "$folder/dumped.yaml" && err_has 'write "on" in quotes'
ok 'the key "on" is quoted, and its YAML 1.1 form gets a hint'
run 0 submit --hold --set checkpoint.on_stop=False "$folder/job.json" && run 0 show --spec 2 && out_has 'on_stop: false'
ok 'a boolean may be capitalised'
finish
