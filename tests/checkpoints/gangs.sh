#!/bin/sh
# The files of a job on several hosts. GANG_HOSTS=64 GANG_RANKS=8 gives the last test 512 ranks.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

hosts=${GANG_HOSTS:-3} ranks=${GANG_RANKS:-2} quick='retry.backoff={first: 0.1s, max: 0.1s}'
remote_site 127.0.0.1 "lease: $((8 + slack_s + hosts / 2))s
program_lease: $((12 + slack_s + hosts / 2))s"
for i in $(seq 0 "$hosts"); do remote_agent "h$i-" wafer && enroll --fabric net "h$i-" "$(key_of "h$i-")" wafer; done
within 60 are_up $((hosts + 1))

run 1 run --timeout "$patience" --systems 2 sh -c '. ./helpers; echo $RANK | tee $D/train.log >wrote$RANK; [ $RANK = 1 ] || sleep 999; await wrote0; exit 1' &&
    exported "$(last_job)" copy && same "$(cat copy/train.log copy/.waferd/host-1/train.log | xargs)" '0 1'
ok 'a failure on one host keeps the outputs of all, also under equal names'

program client <<'END'
echo started >>clients && sleep 1 && echo weights >"$2/checkpoint_10.mdl" && await finish
END
id=$(start --systems 2 --framework modelzoo ./client --model_dir zoo) && within 30 has_verified "$id" 10 && touch finish && ends 0 "$id" &&
    same "$(cat clients)" started
ok 'a client that drives all systems starts only on the first host'

has_two_loads() { [ "$(wafer -o plain metrics --load "$1" | cut -f3 | sort -u | xargs)" = '0 1' ]; }
mkdir -p ../queue/todo && touch ../queue/todo/0 ../queue/todo/1 ../queue/todo/2
id=$(cd ../queue && start --snapshot --systems 2 sh -c '[ $WAFER_ATTEMPT = 1 ] || exec echo rank $RANK has $(ls todo).
    mv todo/$RANK done$RANK && echo rank $RANK has consumed && sleep 999') && within 30 logged "$id" 'rank 0 has consumed' &&
    within 30 logged "$id" 'rank 1 has consumed' && within 60 has_two_loads "$id" && run 0 requeue --hold "$id" && within 30 is "$id" .state HELD &&
    rm -r "$folder"/h*.spool/work/*/"$id" && run 0 release "$id" && ends 0 "$id" &&
    within 30 logged "$id" 'rank 0 has 1 2\.' && within 30 logged "$id" 'rank 1 has 0 2\.'
ok "a restart does not bring back what the hosts have deleted from the job's snapshot"

program partial <<'END'
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed ${WAFER_RESUME_FROM##*/} with" */*
mkdir -p step-10 && head -c 1100000 /dev/urandom >"step-10/$RANK.pt" && await "$OLDPWD/second.$WAFER_JOB_ID"
[ "$RANK" = 0 ] || { sleep 2 && kill -9 $$; }
mkdir -p step-20 && cp step-10/0.pt step-20 && sleep 0.5 && echo wafer: step=21 && sleep 999
END
partial() { id=$(start --systems 2 --set "$quick" "$@" ./partial) && within 30 has_verified "$id" 10 && touch "second.$id" && ends 0 "$id"; }
partial && logged "$id" '0] resumed step-10 with step-10/0.pt step-10/1.pt$' && logged "$id" '1] resumed step-10 with step-10/0.pt step-10/1.pt$'
ok 'a save that one host has not written is no resume point'
partial --set checkpoint.restore=own && logged "$id" '1] resumed step-10 with step-10/1.pt$' && exported "$id" copy && [ -s copy/step-10/0.pt ]
ok 'with restore: own, a host gets only its own large files'
partial --output-dir out && logged "$id" '1] resumed step-10 with step-10/0.pt step-10/1.pt$' &&
    same "$(cat "$folder/vault/ckpt/$id"/pieces/* | wc -c)" 2200000 && ! has_event "$id" 'another job'
ok 'a directory that the hosts share is stored once'

program deleted <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec echo "resumed ${WAFER_RESUME_FROM##*/} at $WAFER_RESUME_STEP with" "$1"/*
[ "$RANK" != 0 ] || { echo a >"$1/step-200.pt" && sleep 0.1 && echo b >"$1/step-300.pt"; }
sleep 999
END
id=$(start --systems 2 --output-dir spike ./deleted spike) && within 30 has_verified "$id" 300 && run 0 requeue --hold "$id" &&
    within 30 is "$id" .state HELD && rm spike/step-300.pt && run 0 release "$id" && ends 0 "$id" &&
    logged "$id" '0] resumed step-200.pt at 200 with spike/step-200.pt$' && logged "$id" '1] resumed step-200.pt at 200 with spike/step-200.pt$' &&
    exported "$id" copy && same "$(ls copy)" step-200.pt
ok 'hosts that share a directory do not bring back a save that the user deleted'
id=$(start --systems 2 --output-dir 'own$WAFER_HOST_RANK' ./deleted 'own$WAFER_HOST_RANK') && within 30 has_verified "$id" 300 &&
    run 0 requeue --hold "$id" && within 30 is "$id" .state HELD && rm own0/step-300.pt && run 0 release "$id" && ends 0 "$id" &&
    logged "$id" '0] resumed step-300.pt at 300 with .*own0/step-300.pt$' && logged "$id" '1] resumed step-300.pt at 300 with .*own1/step-300.pt$'
ok 'hosts with separate disks resume from the stored save'

for key in dir output_dir; do
    for slow in 0 1; do
        run 0 run --timeout "$patience" --systems 2 --set "checkpoint.$key=$key$slow" \
            sh -c '[ $RANK != $1 ] || sleep 1; echo a >$0$1/$RANK' $key $slow &&
            exported "$(last_job)" copy && [ -s copy/0 ] && [ -s copy/1 ] && is "$(last_job)" .unstored_files null
        ok "a shared checkpoint.$key keeps the files of rank $slow, which ends last"
    done
done

program many <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exec test "$(cat "$WAFER_RESUME_FROM"/* | sort -n | xargs)" = "$(seq 0 $((WORLD_SIZE - 1)) | xargs)"
mkdir -p "$D/state" && echo "$RANK" >"$D/state/$RANK" && echo >>saved
[ "$RANK" = 0 ] || exec sleep 999
until [ "$(wc -l <saved)" = "$WORLD_SIZE" ]; do sleep 0.2; done
wafer ckpt announce "$D/state" --step 7 && exec sleep 999
END
id=$(start --systems "$hosts" --ranks-per-system "$ranks" --set "$quick" ./many) && within 120 has_verified "$id" 7 &&
    lost=$(field "$id" '.systems.allocated[1][:-1]') && kill -9 "$(cat "$folder/$lost.pid")" && rm -rf "$folder/$lost.spool" &&
    within 200 is "$id" .state SUCCEEDED && is "$id" .attempt 2
ok "$((hosts * ranks)) ranks on $hosts hosts save, lose a host and resume"
run 65 run --systems 64 --ranks-per-system 129 true && err_has '1 to 8192'
ok 'too many ranks are rejected'
finish
