#!/bin/sh
# What a submission concludes from a command. The host forbids mounts, so that a drill says whether it needs one.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
: "${top_srcdir:=$(dirname "$0")/../..}"
[ "${1-}" = filtered ] || exec python3 "$top_srcdir/tests/peers/without_syscall.py" no-mounts sh "$0" filtered
. "$top_srcdir/tests/programs/lib.sh"
site_with ''
echo '{apiVersion: wafer/v1, kind: Framework, name: mine, resume_args: [--resume]}' >mine.yaml
says() { grep -q "$2" "$folder/err" && echo "$1"; } # WORD PATTERN

# Each word before the command stands for a message about a job with two ranks:
#   once    the command starts its own ranks, so it runs once on each host
#   twice   a shell runs once for each rank
#   resume  the shell does not pass the resume arguments on
#   mount   a drill needs a mount over the output directory
while read -r launch resume mount words; do
    eval "run 0 run --hold -d --systems 2 --fallback gpu --framework ./mine.yaml --output-dir out -- $words" </dev/null &&
        found="$(says once 'once on each host' || says twice 'the shell runs 2 times' || echo -) $(says resume 'passes them on' || echo -)" &&
        { wafer fallback --drill "$(last_job)" >/dev/null 2>"$folder/err" || :; } &&
        same "$found $(says mount 'needs a private mount' || echo -)" "$launch $resume $mount"
    ok "$words"
done <<'END'
-     -      mount python3 train.py
-     -      mount python3 -c 'print(1)'
once  -      mount env A=1 torchrun train.py
twice -      mount bash train.sh -c config
twice -      mount timeout 1h ./train.sh
once  resume mount bash -c 'torchrun train.py'
once  resume mount bash -ec 'cd src && torchrun train.py'
once  resume mount env A=1 /bin/sh -c 'exec torchrun train.py'
once  -      mount bash -c 'torchrun train.py "$@"' bash
once  -      mount bash -c '"$@"' bash torchrun train.py
twice resume mount bash -c 'python3 train.py --strategy deepspeed'
-     resume mount bash -c 'python3 train.py --rank $RANK'
-     -      -     python3 train.py --out '${WAFER_OUTPUT_DIR}'
-     -      -     python3 train.py '--out=$WAFER_OUTPUT_DIR/saves'
twice resume -     sh -c 'cd "$WAFER_OUTPUT_DIR" && python3 ../train.py'
twice resume -     sh -c 'echo weights >$WAFER_OUTPUT_DIR/step-1.pt'
once  resume mount bash -e -c 'torchrun train.py'
twice resume mount bash -euo pipefail -c 'python3 train.py'
once  resume mount bash --login -c 'torchrun train.py'
once  resume mount ksh -c 'torchrun train.py'
once  resume mount bash -c 'source env.sh; torchrun train.py'
twice resume mount bash -c 'python3 -V # --nproc_per_node 2'
twice resume mount sh -c 'printenv WAFER_OUTPUT_DIR; sh train out'
twice resume mount sh -c 'echo "saving to $WAFER_OUTPUT_DIR"; sh train out'
twice resume mount sh -c 'sh train out # not $WAFER_OUTPUT_DIR'
-     -      mount python3 train.py --out '$WAFER_OUTPUT_DIRECTORY'
END
run 0 run --hold -d --resume-args --resume bash -e -c 'python3 train.py' && err_has 'warning: the resume arguments'
ok "the user's own resume arguments get that warning too"
finish
