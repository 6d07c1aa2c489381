#!/bin/sh
# A job that moves has one output directory in each pool. Nobody reads the one that it has left, or another run's saves.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
site_with ''

program train <<'END'
[ -z "$WAFER_RESUME_FROM" ] || { echo final >"$1/model.bin"; exec cat "$WAFER_RESUME_FROM"; }
echo early >"$1/model.bin" && echo own >"$1/step-5.pt"
await never
END
mkdir ../cluster && cp helpers train ../cluster
# begin_training DIRECTORY [FLAG...]
begin_training() {
    out=$1 && shift
    id=$(start --queue wafer --output-dir "$out" --fallback gpu --set "fallback.program.workdir=$folder/cluster" "$@" ./train "$out")
}
move() { within 60 has_verified "$1" 5 && run 0 fallback "$1"; } # JOB
after() { start --after "afterok:$id" "$@"; }
is_held() { within 60 is "$1" .state HELD; }

begin_training out && fetching=$(after sh -c 'cp out/model.bin got; echo "${SLURM_RESTART_COUNT-}"') && released=$(after cp out/model.bin old) &&
    own=$(after sh -c "wafer ckpt export $id copy") && based=$(after --init-from "$id" true) && move "$id" && ends 0 "$id" &&
    is_held "$fetching" && is_held "$released" && late=$(after cp out/model.bin late) && is_held "$late" &&
    is "$late" .reason.needs DECISION && run 0 explain "$late" && out_has "wafer fetch --overwrite $id" && test ! -e got
ok 'a dependent job is held where its parent has left an outdated directory'
printf '# reads out/model.bin\nout = 1\nprint(out)\n' >report.py && echo 'open("out/model.bin")' >score.py && echo 'cat "$PWD"/x ${MODEL}/model.bin' >score.sh &&
    unrelated=$(after python3 report.py outline) && ends 0 "$unrelated" && has_event "$unrelated" 'WARNING.*is outdated' &&
    ends 0 "$(after sh -c 'true # ls out')"
ok 'a job that does not name the directory only has a warning'
holds() { is_held "$1" && run 0 cancel "$1"; }
holds "$(after python3 score.py)" && holds "$(MODEL=$PWD/out after sh score.sh)" && holds "$(after true --model=./out)" &&
    holds "$(after sh -c 'true && ls out')" && holds "$(MODEL=out after sh -c 'ls ${MODEL:-x}')" &&
    holds "$(after --env MODEL=out true)" && holds "$(after --output-dir out/scores true)" && holds "$(cd out && after true)"
ok 'a script, an argument, a variable, an output directory or a working directory can name it'
ends 0 "$own" && has_event "$own" 'WARNING.*is outdated' && ends 0 "$based" && has_event "$based" 'WARNING.*is outdated'
ok 'a job that gets the files by itself only has a warning'
echo '{}' >out/metrics.json &&
    echo 'scores: out/metrics.json' >scores.yaml &&
    holds "$(after --init-from "$id" cat out/metrics.json)" &&
    holds "$(after --init-from "$id" true --config scores.yaml)" &&
    holds "$(after true --config scores.yaml)" &&
    ends 0 "$(after --init-from "$id" true --default-model out/model.bin --output out)" &&
    ends 0 "$(after --init-from "$id" --output-dir out/second true --output out/second)" &&
    rm -r out/metrics.json out/second scores.yaml
ok 'a base model replaces only the weights, and a settings file can name the directory'
run 0 release "$released" && ends 0 "$released" && same "$(cat old)" early
ok 'release accepts the old files'
run 73 fetch "$id" && is "$fetching" .state HELD && run 0 fetch --overwrite "$id" && ends 0 "$fetching" && ends 0 "$late" &&
    run 0 run --timeout "$patience" --after "afterok:$id" cp out/model.bin later && same "$(cat got late later | tr '\n' ,)" final,final,final,
ok 'a complete fetch frees the held jobs and later ones'

begin_training 'task-${WAFER_ARRAY_INDEX}' --array 1-2 && next=$(after cat task-1/model.bin task-2/model.bin) && move "${id}_1" && move "${id}_2" &&
    is_held "$next" && run 0 fetch --overwrite "${id}_1" && is "$next" .state HELD && run 0 fetch --overwrite "$id" && ends 0 "$next" && ! logged "$next" early
ok 'a job that depends on an array waits for the files of all tasks'

begin_training exported && move "$id" && ends 0 "$id" && run 0 ckpt export --update "$id" exported && run 0 run --timeout "$patience" --after "afterok:$id" cat exported/model.bin &&
    out_has final && begin_training "$PWD/shared" && move "$id" && run 0 run --timeout "$patience" --after "afterok:$id" cat shared/model.bin && out_has final
ok 'a directory that was exported to, or that both pools share, holds no job'

mkdir ../cluster/used ../cluster/older && echo other | tee ../cluster/used/step-90.pt >../cluster/older/step-2.pt &&
    begin_training used && move "$id" && is_held "$id" && logged "$id" 'used/step-90.pt is not a save of this job' &&
    same "$(ls -A ../cluster/used)" step-90.pt && mv ../cluster/used/step-90.pt .. && run 0 release "$id" && ends 0 "$id" && logged "$id" ' own$' &&
    begin_training older && move "$id" && ends 0 "$id"
ok "a moved job is held if it finds another run's later save, which stays as it is"
finish
