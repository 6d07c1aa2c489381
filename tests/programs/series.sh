#!/bin/sh
# Metric series: what is recorded, and what survives restarts, backups and deletion.
# shellcheck disable=SC1091,SC2154,SC2016,SC2317,SC2034
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
points() { wafer -o json metrics "$1" | plain_jq -c ".points | $2"; }
has_points() { [ "$(points "$1" length)" = "$2" ]; }
loads() { wafer -o json metrics --load "$1" | plain_jq -c ".points | $2"; }
has_loads() { [ "$(loads "$1" "length > 0")" = true ]; }
site_with ''

program train <<'END'
echo 'wafer: step=1 loss=3' && echo 'wafer: step=2 loss=-2.5' && echo 'wafer: eval_loss=2.75'
await down && echo 'wafer: step=3 loss=2' && echo $PPID >supervisor
END
id=$(start ./train) && within 30 has_points "$id" 2 && within 60 has_loads "$id" && stop_all && touch down && within 30 test -s supervisor &&
    within 30 is_gone "$(cat supervisor)" && site_begin && ends 0 "$id" && stop_all && site_begin &&
    same "$(points "$id" 'map([.attempt, .step, .loss, .eval_loss])')" '[[1,1,3,null],[1,2,-2.5,2.75],[1,3,2,null]]' &&
    run 0 metrics "$id" && out_has 2.75 && same "$(wafer -o plain metrics "$id" | cut -f3 | xargs)" '1 2 3'
ok 'a series is complete although the job ended while the controller was down'
same "$(loads 1 'first | [.attempt, .host, .gpu_percent, .memory_bytes > 0, .period_ms >= 3000]')" '[1,0,null,true,true]' &&
    same "$(wafer -o plain metrics --load 1 | head -n 1 | cut -f7)" "$(loads 1 first.memory_bytes)" && run 0 metrics --load 1 && out_has MiB
ok 'the load is stored with the series'

program fast <<'END'
seq 50000 | sed 's/.*/wafer: step=& loss=1/; /0000 /s/$/ eval_loss=2/'
END
id=$(start ./fast) && ends 0 "$id" &&
    same "$(points "$id" '[length <= 2000, first.step, map(select(.eval_loss).step)]')" '[true,1,[10000,20000,30000,40000,50000]]'
ok 'a long series is thinned and keeps its evaluations'
run 0 doctor --config "$folder/site.yaml" --backup "$folder/copy" &&
    run 0 data delete -y "$id" && within 30 has_event "$id" DATA_DELETED && has_points "$id" 0 && has_points 1 3
ok 'a series is deleted with the logs'
stop_all && rm "$folder"/state/metrics.db* && cp "$folder/copy/metrics.db" "$folder/state" && site_begin && has_points 1 3 && has_loads 1
ok 'series can be restored from a backup'
run 0 data delete -y 1 && within 30 has_event 1 DATA_DELETED && run 0 metrics --load 1 && err_has 'have been deleted' && ! has_loads 1
ok 'the load is deleted with the logs'

stop_all && sed "s|^state_dir.*|state_dir: $folder/copy|" "$folder/site.yaml" >copy.yaml
"$top_builddir/waferd" --config copy.yaml 2>"$folder/err" &
within 30 err_has 'for the leases' && kill $! && wait $! && err_has 'stopped during the restore'
ok 'a controller on the backup can be stopped while it waits for leases'

yes damage | head -c 9000 >"$folder/state/metrics.db" && site_begin && run 0 run ./train && run 0 run true &&
    run 74 metrics "$(last_job)" && err_has metrics.db
ok 'a damaged file does not stop jobs'

run 0 run echo 'wafer: step=1 loss=1 val_loss=2' && run 0 show "$(last_job)" && out_has 'val_loss 2' && ! out_has 'eval_loss 2' &&
    is "$(last_job)" .metrics.eval_loss 2
ok 'show names val_loss once, and the JSON keeps eval_loss'

stop_all && speed=100000 && begin dev && job modelled.yaml && id=$(submit modelled.yaml --set 'quality={metric: eval_loss, every: {steps: 1000}}') &&
    ends 0 "$id" && same "$(points "$id" '[length > 20, first.loss > last.loss, last.steps_per_s > 0, map(select(.eval_loss).step)]')" '[true,true,true,[1000,2000,3000]]'
ok 'a modelled workload has a full curve at any speed'
finish
