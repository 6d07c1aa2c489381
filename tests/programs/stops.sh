#!/bin/sh
# Every orderly stop gives the trainer its signal and time to save, and that save is used.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

site_with "lease: $((6 + slack_s))s
program_lease: $((20 + slack_s))s"
program trainer <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed $WAFER_RESUME_STEP"
trap 'sleep ${1:-1.5}; echo saving; echo w >"$D/step-7.pt"; exit 0' TERM
echo $PPID >parent && echo ready
await never
END
training() { id=$(start --set 'retry.backoff={first: 0.1s}' "$@") && within 20 logged "$id" ready; }
resumes() { ends 0 "$id" && logged "$id" 'resumed 7'; }

for wrapper in './trainer; echo done' './trainer | tee log' 'sh -c "./trainer; :"; :' 'trap "echo trapped" TERM; ./trainer; :'; do
    training bash -c "$wrapper" && run 0 requeue "$id" && resumes
    ok "the signal passes through a shell: $wrapper"
done
training --set checkpoint.grace=20s bash -c '[ $WAFER_ATTEMPT = 1 ] || exec ./trainer; trap "echo w >$WAFER_CKPT_DIR/step-7.pt" TERM
    sh -c "echo ready; exec sleep 999"; :' && run 0 requeue "$id" && resumes
ok 'a trap runs even if the command before it has no handler'
training ./trainer && kill "$(parent_of "$(cat parent)")" && resumes
ok 'a shutdown of the host gives time to save'
training ./trainer && supervisor=$(cat parent) && guard=$(parent_of "$supervisor") && kill -STOP "$supervisor" && sleep 0.3 &&
    kill -STOP "$guard" && sleep 4 && kill -CONT "$guard" "$supervisor" && run 0 requeue "$id" && resumes
ok 'a suspension of all processes, as by Slurm, does not end the attempt'
training ./trainer && kill -STOP "$(cat parent)" && ends 0 "$id" && has_event "$id" 'killed or stopped'
ok 'a job cannot escape its supervisor by stopping it'
run 0 run --set 'stop.when=[{metric: loss, below: 1}]' sh -c 'echo w >$WAFER_CKPT_DIR/best.pt; echo wafer: step=5 loss=0.5; exec sleep 99' &&
    exported "$(last_job)" copy && [ -s copy/best.pt ] && training sh -c 'echo w >$WAFER_CKPT_DIR/log; echo ready; sleep 99' &&
    run 0 cancel --now "$id" && within 20 is "$id" .state CANCELLED && exported "$id" copy && [ -s copy/log ]
ok 'a stop condition and a cancellation keep the outputs'

program announces <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exit 0
echo ready && await outage
for step in $(seq 9); do echo "$step" >"$D/state" && wafer ckpt announce "$D/state" --step "$step"; done
touch announced
END
training ./announces && other=$id && training ./trainer 0 && kill_daemon && touch outage && within 20 test -e announced &&
    within 30 test -s "$folder/spool/work/$(id -u)/$id/ckpt/step-7.pt" && site_begin && resumes
ok 'the end of the lease gives time to save'
ends 0 "$other" && is "$other" .attempt 1 && exported "$other" copy && same "$(cat copy/state)" 9
ok 'announce does not block training during an outage'
finish
