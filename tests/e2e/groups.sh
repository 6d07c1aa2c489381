#!/bin/sh
# Systems in groups, on real processes: what their groups share is counted, and who waits for it is told so.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

mkdir "$folder/state" "$folder/vault"
{
    site_places
    echo 'pools: [{name: wafer, platform: cs3}]'
} >"$folder/site.yaml"
site_begin
site_systems --pool wafer=cs3:8:s --groups wafer=4:24T:16
within 20 are_up 8
ok 'the systems are there'
run 0 system ls && out_has 'h1.2' && run 0 system show s5 && out_has 'h1.2: 4 systems, 4 free' &&
    out_has '24.0 TiB of MemoryX' && out_has '16 input workers'
ok 'each shows its group, and what that shares'

job "$folder/long.yaml" 100000000
large=$(submit --systems 2 --set systems.memory=20T "$folder/long.yaml") && within 20 runs "$large"
second=$(submit --set systems.memory=20T "$folder/long.yaml") && within 20 runs "$second" &&
    same "$(wafer -o json system show s1 | jq .item.group.memory_used_bytes)" 21990232555520 &&
    same "$(field "$second" '.systems.allocated[0]')" s5
ok 'who finds no MemoryX in one group goes to another'
run 2 plan --set systems.memory=5T "$folder/long.yaml" && out_has 'currently available: 4T' &&
    run 0 plan --set systems.memory=1T "$folder/long.yaml"
ok 'a plan tells whether there is enough'
waits=$(submit --set systems.memory=5T "$folder/long.yaml") && run 0 explain "$waits" &&
    out_has 'needs 5T of MemoryX; currently available: 4T' && is "$waits" .reason.code Resources &&
    run 0 explain --system s6 "$waits" && out_has '5242880 MiB of MemoryX per system, and group h1.2 has 4194304 MiB left'
ok 'or waits, and is told what is short'
run 0 update "$waits" --set systems.memory=4T && within 20 runs "$waits"
ok 'with less it starts'
never=$(submit --systems 5 --set systems.one_group=true "$folder/long.yaml") && is "$never" .reason.code NeverFits &&
    run 0 explain "$never" && out_has 'needs 5 systems in one group' && out_has 'systems.one_group=false'
ok 'a gang that no group has room for is told so, and what to do'
finish
