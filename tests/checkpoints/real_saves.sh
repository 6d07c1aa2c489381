#!/bin/sh
# Only a real save gives a failing job its retries back, and the vault keeps the save that got furthest.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
site_with ''
count=0
failing() { # SCRIPT: it runs in the output directory, and then fails in the first five attempts
    count=$((count + 1))
    start --output-dir "out$count" --set retry.max=2 --set retry.backoff.first=1ms -- sh -c "cd out$count; n=\$WAFER_ATTEMPT; $1; [ \$n = 6 ]"
}
fails_after() { ends 1 "$2" && is "$2" .attempt "$1"; }

fails_after 3 "$(failing 'd=events/events.out.csevents.1.host.$$.0; mkdir -p $d; echo {} >$d/__metadata__')" && ! wafer logs 1 | grep -q guess
ok 'an event directory is no save'
fails_after 3 "$(failing 'mkdir run_$$; echo 1 >run_$$/cache.bin')" && fails_after 3 "$(failing 'echo 1 | tee part_${n}0.bin >part_${n}1.bin')"
ok 'guessed saves that appear at each start do not restore the retries'
fails_after 3 "$(failing 'echo 1 >checkpoint_0_20260131_12000$n.mdl')" && fails_after 3 "$(failing 'echo 1 >ckpt-176000000$n.pt')"
ok 'nor does a conventional name with the time in it'
fails_after 4 "$(failing 'echo step $((3 + n % 2)); echo 1 >net_$$.pt')"
ok 'nor does a step that an earlier attempt has reached'
ends 0 "$(failing 'echo step ${n}0; echo $n >net.pt')"
ok 'a guessed save with a higher printed step is progress'
ends 0 "$(failing 'echo 1 >net_${n}0.pt; echo 1 >net_${n}5.pt; touch -d "2 seconds" net_${n}5.pt; rm -f net_$((n - 1))?.pt')"
ok 'so are two guessed saves in one attempt'
run 0 run --output-dir once "$retries" -- sh -c '[ -e once/net.pt ] || { echo 1 >once/net.pt; exit 1; }'
ok 'a job that fails after one guessed save is retried'

program forgetful <<'END'
save() { rm -f out/step-*; echo "step $1"; echo "$1" >"out/step-$1.pt"; await "next$1"; }
[ "$WAFER_ATTEMPT" != 1 ] || save 35
for step in 1 2 40; do save $step; done
END
stored() { [ "$(wafer -o json ckpt ls "$id" | jq -c '[.items[] | select(.state == "VERIFIED").step] | sort')" = "$1" ]; }
id=$(start --output-dir out --set checkpoint.keep.last=1 ./forgetful) && within 30 has_verified "$id" 35 && run 0 requeue "$id" &&
    within 30 stored '[35,36]' && touch next1 && within 30 stored '[35,37]' && exported "$id@35" copy && [ -f copy/step-35.pt ]
ok 'the highest save stays in the vault after a restart from the beginning'
is_dropped() { ! wafer -o json ckpt ls "$id" | jq -e '.items[] | select(.state == "VERIFIED" and .step == 35)'; }
touch next2 && within 30 stored '[35,40]' && touch next40 && ends 0 "$id" && within 30 is_dropped
ok 'it goes once the job has succeeded'

program summary <<'END'
[ "$WAFER_ATTEMPT" != 1 ] || { echo 1 >"$D/step-25.pt" && exit 1; }
[ -z "$1" ] || echo "{'loss': '$1', 'epoch': '1'}"
echo "{'train_runtime': '9', 'train_loss': '0.88'}"
END
run 0 run "$retries" ./summary 5.47 && is "$(last_job)" '.result.metric + 0' 5.47 && run 0 run "$retries" ./summary && is "$(last_job)" .result.metric null
ok "the closing mean of a resumed Trainer is not the job's loss"
finish
