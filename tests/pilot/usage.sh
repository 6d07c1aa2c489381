#!/bin/sh
# `wafer usage` against the costs of the jobs themselves.
# shellcheck disable=SC1091,SC2154,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
speed=100000
begin dev && job "$folder/job.yaml" 3000 1 1000000000
sum() { key=$1 && shift && wafer -o json usage "$@" | jq "[.items[].$key] | add // 0"; }
near() { same "$(jq -n "($1) - ($2) | fabs < 0.05")" true; }

run 0 submit "$folder/job.yaml" --wait --set project=-1 && run 0 submit "$folder/job.yaml" --wait --systems 2 &&
    run 0 submit "$folder/job.yaml" --wait --queue gpu && run 0 -o json ls --all
cost=$(jq '[.items[].cost.amount | tonumber] | add' "$folder/out")
hours=$(jq '[.items[].cost.system_s] | add / 3600' "$folder/out")
for keys in project user pool project,user,pool; do
    near "$(sum cost --by $keys --since 399d)" "$cost" && near "$(sum system_hours --by $keys --since 399d)" "$hours"
    ok "the totals by $keys equal those of the jobs"
done

run 0 -o json events --limit 10000 && started=$(jq -rs '[.[] | (.items[]? // .) | .at] | min' "$folder/out") &&
    run 0 -o json usage --by user --since 399d && holds ".since == \"$started\"" &&
    holds 'def hours: .[:19] + "Z" | fromdate / 3600;
        .items[0].utilisation * 6 * ((.until | hours) - (.since | hours)) / .items[0].system_hours - 1 | fabs < 0.02'
ok 'utilisation excludes the time before the site existed'

run 0 usage --since 399d --format csv && out_has project,system_hours && grep -q "^'-1,[0-9]" "$folder/out"
ok 'CSV keeps a name from becoming a formula'

id=$(submit "$folder/job.yaml" --set workload.steps=1e10 --limit 300-0) && within 60 is "$id" '.elapsed_s > 2 * 86400' true
day=$(date -u -d "$(field "$id" '.started_at[:10]') + 1 day" +%F)
one_day() {
    run 0 -o json usage --by pool --since "$day" --until "$day" &&
        holds '.total == 1 and .items[0].system_hours == 24 and .items[0].utilisation == 0.25'
}
one_day && run 0 cancel --now -y "$id" && within 20 all_free && one_day
ok 'a day of a long job counts the same while it runs and after it has ended'

run 64 usage --by colour && run 64 usage --until soon && run 65 usage --since 1d --until 100d &&
    run 0 usage --since 2001-01-01 && err_has '400 days'
ok 'bad keys and periods are reported'

stop_all && begin later && id=$(submit "$folder/job.yaml" --set workload.steps=1e10 --limit 300-0) &&
    within 60 is "$id" '.elapsed_s > 2 * 86400' true && run 0 submit "$folder/job.yaml" --wait --queue gpu &&
    run 0 usage --by pool --since 399d && day=$(sed -n 's/.*pool gpu.*--since //p' "$folder/err") &&
    run 0 usage --by pool --since "$day" && out_has gpu && ! err_has 'pool gpu'
ok 'a pool that may be newer than the period gets a warning'

restart() { # POOL CURRENCY: the site has only this pool, and all its prices and budgets are in this currency
    stop_all && sed -i "/^price_per_hour:/s/[A-Z]\{3\}/$2/" "$folder/platforms/h100x8.yaml" &&
        printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: %s\nquotas: [{project: nlp, budget: {hard: 9999 %s, window: 400d}}]\n' \
            $((serial += 1)) "$2" >"$folder/policies/scheduling.yaml" &&
        { site_places | sed "s|^platforms_dir: .*|platforms_dir: $folder/platforms|" &&
            echo "policies_dir: $folder/policies" && echo "pools: [$1]"; } >"$folder/site.yaml" && site_begin
}
bill() { wafer -o json usage --since 399d | plain_jq -c '[.items[] | [.cost, .currency]]'; }
spent() { wafer -o json quota show nlp | plain_jq -r '.items[0].cost'; }
charge() { run 0 submit "$folder/job.yaml" --wait --set project=nlp; }
gpu='{name: gpu, platform: h100x8}'
stop_all && dir='' speed=3000 serial=0 && mkdir "$folder/policies" && cp "$top_srcdir/policies/roles.yaml" "$folder/policies" &&
    cp -r "$top_srcdir/policies/platforms" "$folder/platforms" && chmod -R u+w "$folder/platforms" &&
    restart '{name: wafer, platform: cs3}' EUR && site_systems --pool wafer=cs3:1 && charge && before=$(bill) &&
    same "$(echo "$before" | jq '.[0] | .[0] > 0 and .[1] == "EUR"')" true && euros=$(echo "$before" | jq '.[0][0]') &&
    restart "$gpu" EUR && same "$(bill)" "$before" && near "$(spent)" "$euros"
ok 'a bill and a budget keep the cost of a pool that was removed'

finish
