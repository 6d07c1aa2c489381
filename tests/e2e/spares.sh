#!/bin/sh
# Spares are kept back for jobs that were interrupted; and pools of the site file whose systems fail by themselves:
# on real processes.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

speed=300 # two days of a limit are ten minutes
mkdir "$folder/state" "$folder/vault" "$folder/policies"
cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
printf 'apiVersion: wafer/v1\nkind: Recovery\nserial: 1\nspares: [{queue: wafer, systems: 1}]\n' >"$folder/policies/recovery.yaml"
{
    site_places
    echo "policies_dir: $folder/policies"
    cat <<END
pools:
  - {name: wafer, platform: cs3}
  - {name: weak, platform: cs3, faults: {factor: 100000, rates: [{kind: CRASH, per_1000_days: 4.4}, {kind: RESTART, per_1000_days: 0}, {kind: PARTITION, per_1000_days: 0}]}}
END
} >"$folder/site.yaml"
site_begin
ok 'the controller starts'
site_systems --site "$folder/site.yaml" --pool wafer=cs3:4:s --pool weak=cs3:2:w

has_spare() { [ -n "$(spares)" ]; }
spares() { wafer -o json system ls | jq -r '[.items[] | select(.spare) | .name] | join(" ")'; }
spare_is() { [ "$(spares)" = "$1" ]; }
on() { field "$1" '.systems.allocated | join(" ")'; }
within 20 spare_is s4
ok 'one system of four is a spare'
fails() { wafer events --limit 10000 | grep 'SYSTEM_DOWN  *w[12] ' >/dev/null; } # there are few events yet
within 20 fails
ok 'systems of a pool with faults of its own fail by themselves'
job "$folder/long.yaml" 100000000
wide=$(submit --systems 3 "$folder/long.yaml") && within 20 has_reached "$wide" 700 && same "$(on "$wide")" 's1 s2 s3' &&
    late=$(submit "$folder/long.yaml") && is "$late" .state PENDING && run 0 explain "$late" && out_has 'a spare, reserved for interrupted jobs'
ok 'a job has the other three; who comes later waits, though the spare is idle'
again() { is "$wide" .attempt 2 && runs "$wide"; }
run 0 system fault s2 crash && within 20 again && same "$(on "$wide")" 's1 s3 s4' && same "$(field "$late" .state)" PENDING
ok 'a system fails under the job, which goes on with the spare in its place'
run 0 system heal s2 && run 0 system undrain s2 && within 20 spare_is s2 && same "$(field "$late" .state)" PENDING
ok 'the one that failed is the next spare, once it is in order'
run 0 cancel --now "$wide" && within 20 runs "$late" && within 20 has_spare
ok 'who waited starts as soon as more than a spare is free'

others_down() { wafer -o json system ls | jq -r '.items[] | select(.pool == "wafer" and .state != "UP") | .name'; }
[ -z "$(others_down)" ]
ok 'and no others do'
sed -i 's/4.4/-1/' "$folder/site.yaml"
"$top_builddir/wafersim" --socket "$folder/agent.sock" --vault "$folder/vault" --host h2 --site "$folder/site.yaml" \
    --platforms "$top_srcdir/policies/platforms" --pool weak=cs3:2:v >"$folder/out" 2>"$folder/err"
[ $? -eq 78 ] && err_has 'pools[1].faults.rates[0].per_1000_days: must be 0 or more'
ok 'a rate below 0 is refused, with its place'
finish
