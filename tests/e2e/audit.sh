#!/bin/sh
# The audit log: what it records, and that forging, truncating and hiding entries is detected.
# shellcheck disable=SC1091,SC2154,SC2016
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
{ site_places && echo 'pools: [{name: wafer, platform: cs3, classes: [internal, confidential]}]'; } >"$folder/site.yaml"
log=$folder/log early=$folder/early copy=$folder/copy
export_copy() { rm -f "$copy" && run 0 audit export "$copy"; }
job "$folder/a.yaml" 10
site_begin && site_systems --pool wafer=cs3:1:s && within 20 are_up 1 &&
    run 0 data register notes --class confidential --reason 'für "alle"' && run 0 submit --wait --data notes "$folder/a.yaml" &&
    run 0 submit --wait "$folder/a.yaml" && run 0 logs 1 && run 0 logs 2 && run 77 cancel 99 &&
    run 0 -o json audit export "$early" && key=$(jq -r .key "$folder/out") &&
    same "$(jq -sc 'map(select(.kind == "LOG_READ" or .kind == "REFUSED") | [.kind, .job])' "$early")" '[["LOG_READ",1],["REFUSED",null]]'
ok 'denials and classified reads are recorded'
run 0 audit ls 1 && out_has LOG_READ && run 73 audit export "$early"
ok 'ls shows them, and an export overwrites no file'
same "$(head -n 1 "$early" | tr -d '\n' | b2sum -l 256 | cut -c 1-64)" "$(sed -n 2p "$early" | jq -r .previous)"
ok 'b2sum reproduces the chain'

run 0 doctor --config "$folder/site.yaml" --backup "$folder/backup" && cmp "$folder/state/audit.key" "$folder/backup/audit.key"
ok 'a backup has the signing key'
run 0 submit --hold --array 1-900 "$folder/a.yaml" && run 0 cancel -y 3 && kill_daemon && site_begin && run 0 audit export "$log" &&
    kill_daemon && [ "$(grep -c '"signature"' "$log")" -gt 1 ] && run 0 audit verify "$log" "$early" --key "$key" &&
    same "$(grep -c '"JOB_ENDED"' "$log")" 902
ok 'an export of several pages continues an earlier one, and verifies offline'

while IFS='|' read -r code script what; do
    sed "$script" "$log" >"$copy" && run "$code" audit verify "$copy"
    ok "$what: $code"
done <<'END'
0|s/$/\r/|CRLF line ends
10|s/LOG_READ/JOB_HELD/|a changed entry
10|3s/.*/garbage/|a line that is not JSON
11|/LOG_READ/d|a hidden entry
11|1d|a missing first entry
11|3{h;d};4G|swapped entries
11|3p|a repeated entry
12|/"signature"/q|truncation at a seal
12|d|an empty file
13|$s/"entries":/&1/|a changed seal
14|$d|a missing last seal
END
run 12 audit verify "$early" "$log" && run 66 audit verify "$folder/none" && run 64 audit verify "$log" --key abc
ok 'an old export cannot replace a newer one; a missing file and a bad key are errors'

rm "$folder/state/audit.key" && site_begin && export_copy && run 13 audit verify "$copy" --key "$key" && run 13 audit verify "$copy" "$log"
ok 'a log that was resealed with another key is detected'
echo short >"$folder/state/audit.key" && run 74 audit export "$folder/none" && err_has audit.key && [ ! -e "$folder/none" ]
ok 'a damaged key is an error'
cp "$folder/backup/audit.key" "$folder/state"
if command -v sqlite3 >/dev/null; then
    sqlite3 -cmd '.timeout 5000' "$folder/state/state.db" "DELETE FROM journal WHERE instr(records, CAST('cancel 99' AS BLOB))" &&
        export_copy && run 15 audit verify "$copy" && run 0 audit export - && ! wafer audit verify "$copy" "$early" 2>/dev/null
    ok 'a row that was removed from the journal is reported'
fi
kill_daemon
rm -r "$folder/state" "$folder/vault" && mkdir -m 700 "$folder/state" && cp "$folder/backup/audit.key" "$folder/state" && site_begin &&
    run 0 submit --hold --array 1-100 "$folder/a.yaml" && run 0 cancel -y 1 && export_copy && run 10 audit verify "$copy" "$early"
ok 'a different history that is sealed with the true key is detected'
finish
