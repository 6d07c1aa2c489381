#!/bin/sh
# wafer run: output, outcomes, the environment and bad input.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

speed=100
begin fast && run 65 run true && err_has '--speed 1'
ok 'a program is rejected at another speed, with the flag that fixes it'
stop_all
speed=1
export AGENT_ONLY=1 SLURM_NTASKS=1
begin run

run 0 run -q sh -c 'echo out; echo err >&2' && same "$(cat "$folder/out")/$(cat "$folder/err")" out/err
ok 'stdout and stderr arrive unchanged on their own streams'
run 0 run -q printf '%s|' 'a b' '' '$HOME' '{x: [y' --help '${WAFER_ATTEMPT}' '$WAFER_RESUME_FROM' &&
    same "$(cat "$folder/out")" 'a b||$HOME|{x: [y|--help|1||'
ok 'arguments stay text, except for the variables of the job'
unset AGENT_ONLY
run 0 run --systems 2 --ranks-per-system 2 --env A='b c' env && out_has '[3] RANK=3' && out_has '[0] WORLD_SIZE=4' &&
    out_has '[1] A=b c' && out_has "[2] PWD=$PWD" && ! out_has AGENT_ONLY && ! out_has SLURM_ && ! out_has WAFER_RESUME &&
    run 0 logs --rank 2 "$(last_job)" && out_has 'out [2] RANK=2' && ! out_has '[1]'
ok 'each rank has its own variables and log lines, and none from the agent'
run 0 run --systems 2 --launch per_host env && out_has PET_NPROC_PER_NODE=2 && ! out_has LOCAL_RANK=
ok 'per_host starts one launcher'
run 0 run -q --array 3-5 echo '$WAFER_ARRAY_INDEX' && same "$(xargs <"$folder/out")" '3 4 5'
ok 'array tasks are streamed in order'

program fails <<'END'
[ "$RANK" = 1 ] || await never
echo "ValueError: private $((6 * 7))" >&2
exit 7
END
run 7 run --propagate-exit --systems 2 ./fails && id=$(last_job) &&
    is "$id" ' | [.state, .attempt, .exit.code, .exit.first_failure, .exit.stderr_tail[0]] | join(",")' \
        'FAILED,1,7,1,ValueError: private 42' &&
    run 0 explain "$id" && out_has 'rank 1 exited with code 7' && out_has ValueError && ! grep -qa 'private 42' "$dir"/state.db*
ok 'the first failing rank is shown with its stderr, which stays out of the journal'
run 0 run --after "afternotok:$id" true
ok 'a dependency sees that outcome'
run 1 run --set retry.max=0 sh -c 'kill -SEGV $$' && is "$(last_job)" .exit.signal 11
ok 'a signal is reported'
run 1 run python3 -c 'bytearray(1 << 62)' && run 0 show "$(last_job)" && out_has 'out of memory'
ok 'a failed allocation is reported as out of memory'
run 0 run --timeout "$patience" --set 'retry.backoff={first: 1h, max: 1h}' sh -c 'echo wafer: step=5; [ $WAFER_ATTEMPT = 2 ]'
ok 'the first retry after progress has no back-off'
run 1 run --set program.steps=9 --set retry.max=0 echo wafer: step=5 && err_has 'at step 5 of 9'
ok 'exit 0 before the declared steps is a failure'
id=$(start --limit 1s sh -c 'trap "exit 0" TERM; . ./helpers; await never') && within 30 is "$id" .state TIMEOUT
ok 'exit 0 after the stop signal is not success'

fails_with() {
    text=$1
    shift
    run 1 run "$@" && err_has "$text" && is "$(last_job)" ' | "\(.cause)/\(.attempt)"' CONFIG/1
    ok "no retry for: $text"
}
printf '#!/no/python\n' >orphan && printf '#!/bin/sh\r\n' >dos && chmod +x orphan dos
fails_with 'cannot execute nonesuch: No such file or directory' nonesuch
fails_with 'cannot execute ./helpers: Permission denied' ./helpers
fails_with 'interpreter /no/python: No such file or directory' ./orphan
fails_with 'DOS line endings' ./dos
fails_with '/no/where: No such file or directory' --set program.workdir=/no/where true

run 74 run -q --set program.max_log=1M sh -c 'seq 200000; echo last words' && out_has 'last words' && err_has 'output is cut' &&
    run 0 logs "$(last_job)" && out_has 'limit of 1 MiB' && out_has 'were dropped here' && [ "$(wc -c <"$folder/out")" -lt 1200000 ]
ok 'endless output is capped, with a marker and its end'
run 0 run sh -c 'setsid sh -c "trap : TERM; echo \$\$ >stray; exec sleep 999" & until [ -s stray ]; do sleep 0.05; done' &&
    is_gone "$(cat stray)"
ok 'a detached process does not outlive its attempt'

(export TOKEN=hunter2-x9 && run 74 run --secret TOKEN sh -c 'echo "is $TOKEN"; echo "$TOKEN" >seen') &&
    same "$(cat seen)" hunter2-x9 && out_has 'is ***' && ! grep -rqa hunter2-x9 "$dir" "$folder"/*.log
ok 'a secret reaches the program, but neither the journal nor a log'
(export EOS_TOKEN='<|endoftext|>' && run 74 run -q printenv EOS_TOKEN && err_has 'output is masked' &&
    run 0 run sh -c 'printenv EOS_TOKEN >&2' && wafer run -q printenv EOS_TOKEN >/dev/null &&
    run 0 run sh -c 'echo wafer: step=5; printenv EOS_TOKEN')
ok 'masked text in a redirected output is an error, unless that output is a log'
retried() { run "$1" run --set retry.max=1 --set retry.backoff.first=1ms sh -c "$2"; }
retried 74 'echo row; [ $WAFER_ATTEMPT = 2 ]' && err_has 'output is repeated' && same "$(xargs <"$folder/out")" 'row row' &&
    run 0 logs --bare --attempt 2 "$(last_job)" && same "$(cat "$folder/out")" row && retried 0 '[ $WAFER_ATTEMPT = 2 ] && echo row'
ok 'so is the output of two attempts'
run 66 run --secret ABSENT true && err_has 'export ABSENT'
ok 'a missing secret is reported at submission'

cat >job.yaml <<'END'
apiVersion: wafer/v1
kind: Job
name: script
program:
  script: |
    echo wafer: step=1 loss=3
    echo wafer: step=2 loss=0.5
    exec sleep 999
stop: {when: [{metric: loss, below: 1}]}
END
id=$(submit job.yaml) && ends 0 "$id" && is "$id" ' | "\(.cause)/\(.progress.step)/\(.progress.loss)"' STOP_METRIC/2/0.5
ok 'a script in a job file runs until its stop condition'

"$top_builddir/wafer" run sh -c 'echo waiting; exec sleep 999' >attached 2>&1 &
client=$!
within 20 grep -q waiting attached && kill -INT "$client"
wait "$client"
is "$(last_job)" .state CANCELLED
ok 'Ctrl-C cancels the job'
spool_is_empty() { [ -z "$(find "$dir/spool/attempts" "$dir"/spool/work/* -mindepth 1 ! -name .identity ! -path '*/.spare-*' ! -path '*/.code*')" ]; }
within 20 spool_is_empty
ok 'only spare directories and copies of code are left in the spool'
# The request comes in the second for which background processes may outlive the program.
program finishes <<'END'
echo "$WAFER_ATTEMPT" >>attempts
[ "$WAFER_ATTEMPT" = 1 ] || exit 0
{ while [ -e "/proc/$$" ]; do sleep 0.02; done; wafer requeue "$WAFER_JOB_ID"; exec sleep 999; } >/dev/null 2>&1 &
END
run 0 run ./finishes && same "$(cat attempts)" 1
ok 'a program that has finished before the stop signal does not run again'
mkdir many && deep=many/$(printf '%0200d' 0) && deep=$deep/${deep#*/}/${deep#*/} && mkdir -p "$deep" &&
    seq -f "$deep/%g.py" 1800 | xargs touch && { echo "$deep" | tr / ' ' && seq 1800; } >many.sh &&
    run 65 run --set 'code.files=[{path: many.sh}]' true && err_has 'more than a job can record'
ok 'the search for source files ends when their list is too long for a job'
program bytes <<'END'
cat data && printf 'a prompt: ' && await logged && printf '\nno newline'
END
{ head -c 200000 /dev/urandom && seq -s, 20000 && printf 'a,b\r\n\r1%%\r2%%\n'; } >data
prompts() { logged "$(last_job)" 'a prompt: '; }
{ within 60 prompts 2>/dev/null; touch logged; } &
run 0 run ./bytes && wait $! && ./bytes | cmp - "$folder/out" && wafer logs --rank 0 "$(last_job)" | grep -aq 'no newline'
ok "redirected output has the program's bytes"
run 0 run --ranks-per-system 2 sh -c '[ $RANK = 0 ] || seq -s, 20000' && same "$(cat "$folder/out")" "[1] $(seq -s, 20000)"
ok 'with several ranks, a long line stays one line'
(export USER=only-in-winbind && run 0 -o name ls --all --user "$USER") && grep -qx "$(last_job)" "$folder/out" &&
    ! wafer ls --user only-in-winbind 2>"$folder/err" && err_has only-in-winbind
ok '$USER names the caller even if no user database has it'
finish
