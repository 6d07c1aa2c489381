#!/bin/sh
# Runs and model versions on a real MLflow server: attempts, limits, zones and outages.
# shellcheck disable=SC1091,SC2154,SC2016,SC2317
. "${top_srcdir:=$(dirname "$0")/../..}/tests/mlflow/lib.sh"
runs_of() { # JOB
    mlflow_api runs/search '{"experiment_ids": ["1", "2"], "filter": "tags.\"waferd.job\" = '"'$1'"'"}' | jq '.runs // []'
}
run_of() { wafer -o json report "$1" | jq -r '.items[0].provenance.mlflow_run'; }
run_is() { [ "$(runs_of "$1" | jq -r '.[].info.status')" = "$2" ]; } # and there is only one
tag() { runs_of "$1" | jq -r --arg key "$2" '.[].data.tags[] | select(.key == $key).value'; }
is_delivered() { [ "$(tag "$1" waferd.state)" = "$2" ] && run_is "$1" "$3"; }
losses() { mlflow_api "metrics/get-history?run_id=$(run_of "$1")&metric_key=loss&max_results=25000" | plain_jq -c '[.metrics[] | [.step, .value]] | sort'; }
has_all_losses() { [ "$(losses "$1")" = "$(wafer -o json metrics "$1" | plain_jq -c '[.points[] | select(.loss) | [.step, .loss]] | sort')" ]; }
target='quality={metric: eval_loss, target: 2}'

mkdir "$folder/policies"
echo '{apiVersion: wafer/v1, kind: Labels, serial: 1, export_zone: site,
  zones: [{name: site, pools: [wafer, gpu]}, {name: saas, outside: true, max_class: internal}]}' >"$folder/policies/labels.yaml"
mlflow_start && site_with "mlflow: {url: '$mlflow_url', zone: saas}" &&
    run 0 data register texts --class internal --path "$PWD/helpers" && run 0 data register notes --class internal --category personal
ok 'the server and the site start'

children() { # children JOB FILTER: that part of each attempt's run, on one line
    mlflow_api runs/search "{\"experiment_ids\": [\"1\", \"2\"], \"order_by\": [\"start_time\"],
        \"filter\": \"tags.mlflow.parentRunId = '$(run_of "$1")'\"}" | jq -r ".runs[] | $2" | xargs
}

program train <<'END'
echo "$MLFLOW_RUN_ID" >>"run-ids.$WAFER_JOB_ID"
step=$((${WAFER_RESUME_STEP:-0} + 1))
echo "wafer: step=$step loss=$((5 - step)).25"
echo weights >"$D/state-$step" && wafer ckpt announce "$D/state-$step" --step "$step"
[ "$WAFER_POOL" = gpu ] || await never
echo "wafer: eval_loss=${1:-1.5}"
END
id=$(start --fallback gpu --set "$target" --set 'data.inputs=[{id: texts, version: v3}]' --set code.commit=abc123 \
    --set retry.backoff.first=1s --env HIDDEN=not-for-mlflow ./train) && within 30 has_verified "$id" 1 &&
    within 30 has_all_losses "$id" && run_is "$id" RUNNING && run 2 model register "$id" --name m && err_has 'not ended'
ok 'a running job is a run with its metrics'
# A crash of the controller may lose the last points that MLflow does not have yet.
has_second_loss() { [ "$(losses "$id")" = '[[1,4.25],[2,3.25]]' ]; }
run 0 system fault "$(field "$id" '.systems.allocated[0]')" crash && within 60 has_verified "$id" 2 && within 30 has_second_loss &&
    kill_daemon && site_begin &&
    run 0 fallback "$id" && ends 0 "$id" && within 30 is_delivered "$id" SUCCEEDED FINISHED &&
    same "$(xargs <"run-ids.$id")" "$(children "$id" .info.run_id)" &&
    same "$(children "$id" .info.status)" 'KILLED KILLED FINISHED' && same "$(losses "$id")" '[[1,4.25],[2,3.25],[3,2.25]]' &&
    ! runs_of "$id" | grep not-for-mlflow
ok 'a job that crashed and fell back is one run, with a child run for each attempt'
same "$(tag 1 waferd.started_ms | sed 's/...$//')" "$(date -d "$(field 1 .started_at)" +%s)"
ok "a tag has the job's first start"

name="l'été <b> & 100%"
run 0 -o json model register "$id" --name "$name" && same "$(wafer -q model register "$id" --name "$name")" 1 &&
    digest=$(wafer -o json ckpt ls "$id" | jq -r '.items[] | select(.pinned).manifest') &&
    mlflow_python - "$name" "$(run_of "$id")" "$digest" 2>"$folder/err" <<'END'
import sys, mlflow
name, run, digest = sys.argv[1:]
client = mlflow.MlflowClient()
version = client.get_model_version(name, "1")
assert len(client.search_runs(["1"], "tags.waferd.id != ''")) == len(client.search_model_versions()) == 1
assert version.run_id == run and version.status == "READY", version
assert version.tags["waferd.checkpoint_digest"] == digest, version
assert version.tags["waferd.datasets"] == "texts version v3", version
assert version.tags["waferd.dataset_states"].startswith("texts in job 1, attempts 1 to 2: fingerprint "), version
assert version.tags["mlflow.source.git.commit"] == "abc123", version
assert "attempt 3 in pool gpu" in version.tags["waferd.placements"], version
assert client.get_run(run).data.metrics["eval_loss"] == 1.5
END
ok "MLflow's client reads the registered version, and registering again adds none"
good=$id
sed -n '/^```sh$/,/^```$/{/^```/!p}' "$top_srcdir/docs/jobs/mlflow.md" >guide && PATH=$top_builddir:$PATH sh -e guide >"$folder/out" 2>&1 &&
    out_has 'summariser version 1'
ok 'the commands in docs/jobs/mlflow.md succeed'
run 65 model register "$good" --name a/b && run 64 model register "$good" &&
    run 0 run --queue gpu --set "$target" ./train 2.5 && run 2 model register "$(last_job)" --name m && err_has misses &&
    run 0 run --queue gpu ./train && untargeted=$(last_job) && run 0 model register "$untargeted" --name untargeted &&
    run 0 run --set "$target" echo 'wafer: step=1 loss=1' && run 2 model register "$(last_job)" --name m && err_has 'no eval_loss' &&
    run 0 run --set "$target" echo 'wafer: step=1 eval_loss=1' && run 2 model register "$(last_job)" --name m && err_has checkpoint
ok 'a model needs a valid name and a checkpoint, and must meet the target if it has one'

require_target() { stop_all && sed -i "s/zone: saas[^}]*}/zone: saas, require_quality_target: $1}/" "$folder/site.yaml" && site_begin; }
require_target true && run 2 model register "$untargeted" --name m && err_has 'the site requires one' && require_target false
ok 'a site can require a quality target'

program save <<'END'
echo 'wafer: step=1 eval_loss=1'
for file; do mkdir -p "$D/$(dirname "$file")" && echo '{"architectures": ["LlamaForCausalLM"]}' >"$D/$file"; done
END
upload() { # STATUS FILE...
    expected=$1 && shift && run 0 run --queue gpu --set "$target" ./save "$@" && run "$expected" model register "$(last_job)" --name files --upload
}
artifact() { mlflow_api "../mlflow-artifacts/artifacts/1/$(run_of "$(last_job)")/artifacts/waferd-model/$1"; }
model_is_in() { ! err_has 'no MLmodel' && err_has 'no tokenizer' && same "$(artifact MLmodel | jq -r .flavors.transformers.model_binary)" "$1" && artifact "$1/config.json" >/dev/null; }
upload 0 config.json best/config.json && model_is_in model && upload 0 out/last/config.json 'a b é.txt' && model_is_in model/out/last &&
    upload 0 best/config.json final/config.json later/config.json && model_is_in model/final &&
    upload 0 a/config.json b/config.json && err_has 'several models' && upload 0 model.pt && err_has 'no MLmodel file'
ok 'an upload finds a model in a subdirectory, or warns that it has no MLmodel file'
run 0 run --queue gpu --set "$target" --checkpoint-format file ./save a/config.json a/model.safetensors b/config.json b/model.safetensors &&
    id=$(last_job) && run 65 model register "$id" --name stages && err_has 'possible models: a, b' && run 65 model register "$id:c" --name stages &&
    run 0 model register "$id:b" --name stages && out_has ':b is pinned and registered as stages version 1' && run 0 model register "$id:a/" --name stages --upload &&
    out_has ':a is pinned and registered as stages version 2' && ! err_has 'no MLmodel' && run 0 model register "$id:b" --name stages --upload && out_has 'version 3'
ok 'a job with several possible models is registered only with the path of one'
upload 65 model.pt 'notes#1.txt' && err_has "'notes#1.txt'" && upload 65 model.pt 'a%41' && err_has "'a%41'"
ok 'an upload names a file that MLflow cannot store'

run 1 run --set retry.max=1 --set retry.backoff.first=1s --env MLFLOW_EXPERIMENT_NAME='my own' --env MLFLOW_DISABLE_TELEMETRY -- "$mlflow_bin/python" -c '
import mlflow, os
mlflow.set_experiment("my own")
with mlflow.start_run():
    mlflow.log_param("rate", os.environ["WAFER_ATTEMPT"])
exit(1)' && id=$(last_job) && within 30 is_delivered "$id" FAILED FAILED &&
    same "$(children "$id" '.info.experiment_id, .data.params[].value')" '2 1 2 2'
ok "a program's own client may log other parameters in each attempt, and the job decides its status"
run 0 run --env MLFLOW_TRACKING_URI=file:elsewhere sh -c 'echo "[$MLFLOW_TRACKING_URI$MLFLOW_RUN_ID]"' && out_has '[file:elsewhere]'
ok 'a program that chooses another server keeps it'
chooses() { # CALL SERVER: a module of the program makes the call, and its run is then on that server
    echo "import mlflow; mlflow.$1" >tracking.py && echo 'import mlflow, tracking; mlflow.start_run(); print(mlflow.get_tracking_uri())' >fit.py &&
        run 0 run --env MLFLOW_DISABLE_TELEMETRY "$mlflow_bin/python" -B fit.py && out_has "$2"
}
chooses 'set_experiment("my own")' "$mlflow_url" && chooses 'set_tracking_uri("sqlite:///own.db")' own.db
ok 'a program whose code chooses an experiment or a server starts a run of its own'
run 0 run printenv MLFLOW_EXPERIMENT_NAME && out_has waferd &&
    run 1 run -- "$mlflow_bin/python" -c "import mlflow
getattr(mlflow, 'set_experiment')('my own'); mlflow.start_run()" && id=$(last_job) &&
    run 0 explain "$id" && out_has "wafer rerun $id --set program.mlflow_run=false" &&
    run 0 rerun "$id" --set program.mlflow_run=false && ends 0 "$(last_job)"
ok 'a program gets the experiment of its run, and explain says how to do without both'
id=$(start --set 'fallback={pool: gpu, program: {env: {MLFLOW_RUN_ID: mine}}}' ./train) && within 30 has_verified "$id" 1 &&
    run 0 fallback "$id" && ends 0 "$id" && same "$(xargs <"run-ids.$id")" "$(children "$id" .info.run_id | cut -d' ' -f1) mine"
ok 'a run that is chosen only for the fallback pool applies there'
run 0 run --array 1-12 sh -c 'echo "$MLFLOW_RUN_ID" >>tasks' && same "$(sort -u tasks | grep -c .)" 12
ok 'each task of an array has its own run'

id=$(start --queue gpu --data notes --set "$target" ./train) && ends 0 "$id" && has_event "$id" 'not allowed in zone saas' &&
    run 65 model register "$id" --name m && same "$(runs_of "$id")" '[]' && ! grep . "run-ids.$id" &&
    run 0 run --plan --data notes true && out_has 'MLflow: saas (outside), forbidden'
ok "nothing is sent about a job whose data may not be in the server's zone"

id=$(start ./train) && within 30 has_verified "$id" 1 && mlflow_api runs/delete "{\"run_id\": \"$(run_of "$id")\"}" >/dev/null &&
    run 0 requeue "$id" && within 30 has_verified "$id" 2 && has_event "$id" 'run has been deleted' &&
    same "$(grep -c . "run-ids.$id")" 1 && run 0 cancel --now "$id"
ok 'a deleted run is reported, and is not passed to the next attempt'

kill -STOP "-$mlflow_pid" && run 0 run --timeout "$patience" --queue gpu ./train && id=$(last_job) && kill -CONT "-$mlflow_pid" &&
    within 60 is_delivered "$id" SUCCEEDED FINISHED
ok 'a job runs while the server hangs'

mlflow_kill
program many <<'END'
seq 900 | sed 's/.*/wafer: step=& loss=0.&/' && await more
seq 901 1800 | sed 's/.*/wafer: step=& loss=0.&/'
END
long=$(printf 'é%.0s' $(seq 30))
id=$(start --set "labels={$(seq -f 'k%g: v' -s , 60)}" --set "data.inputs=[$(seq -f "{id: set%g, version: $long$long}" -s , 60)]" ./many) &&
    within 30 has_reached "$id" 900 && touch more && ends 0 "$id" && run 75 model register "$good" --name later &&
    stop_all && site_begin && mlflow_start && within 60 is_delivered "$id" SUCCEEDED FINISHED && has_all_losses "$id" &&
    same "$(losses "$id" | jq length)" 1800 && same "$(tag "$id" waferd.labels.k60)" v && tag "$id" waferd.datasets | grep -q '\.\.\.$' &&
    run 0 model register "$good" --name later
ok "delivery resumes after an outage and a restart, within MLflow's limits"

job modelled.yaml && id=$(submit modelled.yaml) && within 30 run_is "$id" RUNNING && run 0 cancel --now "$id" &&
    within 30 is_delivered "$id" CANCELLED KILLED && runs_of "$id" | jq -e '.[].data.params | from_entries["model.layers"] == "10"' >/dev/null
ok 'a modelled workload has its parameters'
id=$(start --data texts sleep 1000) && within 30 run_is "$id" RUNNING && run 0 data suspend texts &&
    run 0 cancel --now "$id" && within 60 has_event "$id" 'not yet sent.*dataset texts is suspended' &&
    run 0 data resume texts && within 90 is_delivered "$id" CANCELLED KILLED
ok 'a delivery waits for the end of a suspension'
run 0 data erase texts --plan && out_has "$(run_of "$good")" && out_has 'model later'
ok 'an erasure lists what remains in MLflow'
for change in 's/, zone: saas//' 's/zone: saas/zone: sass/' 's|http://||' 's/zone: saas/&, user: me/'; do
    sed "$change" "$folder/site.yaml" >bad.yaml
    "$top_builddir/waferd" --config bad.yaml --check-config 2>"$folder/err"
    [ $? = 78 ] && err_has mlflow.
    ok "the configuration is rejected after $change"
done
stop_all && sed -i 's/^mlflow: {/&program_run: false, /' "$folder/site.yaml" && site_begin &&
    run 1 run printenv MLFLOW_RUN_ID && run 0 run --set program.mlflow_run=true printenv MLFLOW_RUN_ID
ok 'a site can give a run only to the programs that ask for one'
finish
