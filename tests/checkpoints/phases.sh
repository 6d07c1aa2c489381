#!/bin/sh
# A ModelZoo configuration with several phases continues in the phase of its save.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
site_with ''
mkdir -p cerebras/modelzoo/trainer && cp "$top_srcdir/tests/checkpoints/phased_zoo.py" cerebras/modelzoo/trainer/utils.py
echo 'from cerebras.modelzoo.trainer import utils; utils.main()' >run.py
cat >params <<'END'
{"trainer": [{"name": "a", "max_steps": 20, "every": 10},
    {"name": "b", "num_steps": 20, "every": 10, "checkpoint_path": "OUT/checkpoint_20.mdl"},
    {"name": "c", "num_steps": 9, "every": 3, "checkpoint_path": "OUT/checkpoint_40.mdl", "load_checkpoint_states": "model"}]}
END
python3 -B run.py params --model_dir plain >/dev/null

fit() { # fit OUT FLAG...: sets $id
    out=$1 && shift
    id=$(start --framework modelzoo --set 'retry.backoff={first: 1ms, max: 1ms}' "$@" -- python3 -B run.py params --model_dir "$out")
}
is_at() { within 30 logged "$id" "attempt $1 is at $2\."; }
restarts_at() { is_at "$1" "$2" && run 0 requeue "$id"; }
ends_as_plain() { ends 0 "$id" && same "$(uniq "$out/evaluations.txt")" "$(cat plain/evaluations.txt)"; }
trained() { same "$(wafer logs "$id" | grep -c Step=)" "$1"; }
shows() { within 30 is "$id" '.progress | "\(.step) of \(.max_steps)"' "$1"; }

fit within --env 'PAUSES=a11 b31 c4 c7' && restarts_at 1 a11 && restarts_at 2 b31 && shows '44 of 49' && restarts_at 3 c4 &&
    shows '47 of 49' && restarts_at 4 c7 && ends_as_plain && trained 53
ok 'a restart continues within each phase, also in one that counts from zero'
sed -i.before 's/"num_steps": 9/"num_steps": 12/' params && id=$(wafer -q resume "$id") && ends 0 "$id" && trained 3 &&
    echo '{"trainer": [{"name": "a"}]}' >params && id=$(wafer -q resume "$id") && ends 1 "$id" && logged "$id" 'no longer has' && mv params.before params
ok 'a resumed job follows a longer phase, and fails if its phase is gone'
fit ends --env 'PAUSES=a-end b-end c-end' && restarts_at 1 a-end && restarts_at 2 b-end && restarts_at 3 c-end && ends_as_plain &&
    trained 49 && ! has_event "$id" 'steps again'
ok 'after the last save of a phase, only its evaluation is repeated'
fit early --env 'PAUSES=a11 c1' && restarts_at 1 a11 && is_at 2 c1 && within 30 has_verified "$id" 40 && ! has_verified "$id" 41 && run 0 requeue "$id" &&
    ends_as_plain && trained 51 && ! logged "$id" 'counts from the beginning'
ok 'a save that is backed up during the next phase keeps its own step'
fit retried --env 'FAILURES=b-end c4 c7 c-end' --set retry.max=1 && ends_as_plain
ok 'a lower save of a later phase gives the job its retries back'
fit moved --snapshot --fallback gpu --env PAUSES=c4 && is_at 1 c4 && run 0 fallback "$id" && ends 0 "$id" && trained 50 &&
    exported "$id" ../copy && cmp ../copy/moved/evaluations.txt plain/evaluations.txt
ok 'the phase follows a snapshot job to another pool'
id=$(start --framework modelzoo --env PAUSES='a11 b12' -- python3 -BE run.py params --model_dir unhooked) && restarts_at 1 a11 &&
    within 30 is "$id" .state HELD && run 0 explain "$id" && out_has 'a later phase or command loaded it again'
ok 'without the hook, a job is held when a later phase trains from the same save'
finish
