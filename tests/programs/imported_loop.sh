#!/bin/sh
# A job that only imports a module with waferd.resumable(), and has a default for PYTHONPATH.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

unset PYTHONPATH
mkdir lib
touch lib/mine.py
cp -r "$top_srcdir/packaging/python/waferd" .
cat >train.py <<'END'
import mine, waferd
def main():
    for _ in waferd.resumable(range(1)):
        open("trained", "w")
END
echo 'import train' >eval.py
echo 'import train; train.main()' >main.py
program launch.sh <<'END'
export PYTHONPATH=${PYTHONPATH:-lib}
python3 "$1"
END
attempts() { is "$(last_job)" .attempt "$1"; }

site_with '' &&
    run 0 run --name eval ./launch.sh eval.py &&
    err_has 'starts again without' &&
    ! err_has --framework &&
    attempts 2
ok 'an evaluation starts again without the adapter, and succeeds'

run 1 run ./launch.sh main.py &&
    err_has 'the loop cannot save' &&
    test ! -e trained
ok 'a job that then reaches the loop fails with the remedy'

run 1 run ./launch.sh train.py &&
    ! err_has 'starts again without' &&
    run 1 rerun --wait --framework pytorch eval &&
    ! err_has 'starts again without'
ok 'a loop in the script itself keeps the adapter, and so does --framework'

run 0 run sh -c './launch.sh eval.py || echo optional' &&
    attempts 1
ok 'a job that exits with 0 is not repeated'

program saves.sh <<'END'
[ "$WAFER_ATTEMPT" != 1 ] || { seq 1000 >"$D/step-5.pkl" && await never; }
./launch.sh eval.py
END
id=$(start ./saves.sh) &&
    within 120 has_verified "$id" 5 &&
    run 0 requeue "$id" &&
    within 60 has_event "$id" 'could not import' &&
    ! has_event "$id" 'starts again without'
ok 'a job with a save keeps the adapter'
finish
