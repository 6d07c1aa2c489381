#!/bin/sh
# fallback.convert works on a copy, and a job can be cancelled in each step that prepares an attempt.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/checkpoints/lib.sh"
remote_site 127.0.0.1 ''
for host in w1-:wafer w2-:wafer g1-:gpu g2-:gpu; do
    remote_agent "${host%:*}" "${host#*:}" && enroll --fabric net "$name" "$(key_of "$name")" "$pool"
done
within 60 are_up 4

# train SAVE...: writes these files in its first attempt. Later attempts find them without WAFER_RESUME_FROM.
program train <<'END'
echo $PPID >supervisor
cd "$WAFER_OUTPUT_DIR"
[ "$WAFER_ATTEMPT" = 1 ] || echo "attempt $WAFER_ATTEMPT loads" $(cat "$@")
[ "$WAFER_ATTEMPT$RANK" != 10 ] || for file; do mkdir -p "$(dirname "$file")" && echo weights >"$file"; done
[ "$WAFER_ATTEMPT" != 2 ] || eval "$SECOND"
for step in $(seq 11 9999); do echo "wafer: step=$step" && sleep 0.2; done
END
program convert <<'END'
echo $PPID >supervisor && echo $$ >converter
for file in $(find "$WAFER_RESUME_FROM" "${WAFER_RESUME_FROM%/*}"/opt-* -type f); do echo "$WAFER_POOL" >>"$file"; done
echo "converter of attempt $WAFER_ATTEMPT has written"
[ "$WAFER_ATTEMPT" != 2 ] || eval "$CONVERTER"
END
trains() { # FLAG... ./train SAVE...
    [ -z "${id-}" ] || wafer cancel -q --now "$id" >/dev/null 2>&1
    id=$(start --launch per_rank --queue wafer --fallback gpu --set 'fallback.convert=[./convert]' --set "$quick" "$@") && within 30 has_verified "$id" 1
}
moves() { trains "$@" && run 0 fallback "$id"; }
loads() { within 30 logged "$id" "attempt $1 loads $2\$"; }
converts() { within 30 logged "$id" 'converter of attempt 2 has written'; }
cancels() { run 0 cancel "$id" && within 30 is "$id" .state CANCELLED && within 30 all_free; }
only_has() { same "$(files_in "$1" | sed 's,.waferd/last-move,,' | xargs)" "$2" && same "$(cat "$1/$2")" weights; }

moves --output-dir a ./train step-10/w.pt && loads 2 'weights gpu' && run 0 requeue "$id" && loads 3 'weights gpu' &&
    run 0 return "$id" && loads 4 weights && only_has a step-10/w.pt
ok 'each attempt converts afresh, and a return before the next save gets the original'
moves --saves 'model-*' --saves 'opt-*' ./train model-10.pt opt-10.pt && loads 2 'weights gpu weights gpu' && run 0 requeue "$id" &&
    loads 3 'weights gpu weights gpu' && cancels && exported "$id" copy && same "$(cat copy/* | xargs)" 'weights weights'
ok 'that also holds for a save of two files in the private directory'
moves --output-dir b --env 'CONVERTER=exit 1' ./train step-10.pt && loads 3 'weights gpu' && cancels && only_has b step-10.pt
ok 'a failed converter leaves the original'
moves --output-dir c --env 'CONVERTER=await never' ./train step-10.pt && converts && kill -9 "$(cat supervisor)" && loads 3 'weights gpu' &&
    kill -9 "$(cat supervisor)" && loads 4 'weights gpu' && cancels && same "$(cat c/step-10.pt)" weights
ok 'the original survives the death of the supervisor, during and after the conversion'
moves --output-dir d --env 'SECOND=echo newer >step-20.pt' ./train step-10.pt && within 30 has_verified "$id" 20 && pid=$(cat supervisor) &&
    kill -STOP "$pid" && mv d lost && kill -9 "$pid" && loads 3 weights && same "$(cat d/step-20.pt)" newer
ok 'a backup that has the converted save gives another disk the original'
moves --output-dir e --env 'SECOND=echo much newer >last.pt && echo saved' ./train last.pt && within 30 logged "$id" '] saved' && cancels &&
    same "$(cat e/last.pt e/.waferd/attempt-2/.waferd/*/last.pt.aside | xargs)" 'much newer weights'
ok 'a new save under the same name stays, and the original is kept aside'
moves --output-dir f --env 'CONVERTER=echo other >f/checkpoint-10.bin' ./train step-10.pt && loads 2 'weights gpu' && run 0 return "$id" &&
    loads 3 weights && same "$(ls f)" step-10.pt
ok 'a save that the converter adds is no resume point'
moves --output-dir g --systems 2 ./train step-10.pt && within 30 logged "$id" '1] attempt 2 loads weights gpu$' &&
    ! logged "$id" '1] converter' && cancels && only_has g step-10.pt
ok 'hosts that share a directory convert its save once'
trains --output-dir h --resume-args '${WAFER_RESUME_FROM}' ./train step-10.pt && held "$id" && other=$(start --output-dir h sleep 999) &&
    within 30 logged "$other" starting && run 0 fallback "$id" && run 0 release "$id" && loads 2 'weights weights gpu' && run 0 cancel "$other"
ok 'a save in a directory of several jobs stays in place, and the program gets a private copy'

# ---- a cancel in each step that can wait ----

never_ran() { ! wafer logs "$id" | grep -q 'attempt 2: starting'; }
moves --output-dir i --env 'CONVERTER=await never' ./train step-10.pt && converts && cancels && is_gone "$(cat converter)" &&
    only_has i step-10.pt && never_ran
ok 'a cancel during the conversion ends the converter and puts the original back'

# The second host waits for the first, whose agent is stopped. It must end without it.
cancels_while_waiting() { # FLAG...
    kill -STOP "$(cat "$folder/w1-.pid")" && id=$(start --queue wafer --systems 2 "$@" touch ran) &&
        within 30 test -d "$folder/w2-.spool/work/$(id -u)/$id/ckpt" && run 0 cancel "$id" &&
        within 30 test ! -e "$folder/w2-.spool/work/$(id -u)/$id" && [ ! -e ran ]
    result=$?
    kill -CONT "$(cat "$folder/w1-.pid")" && within 30 is "$id" .state CANCELLED && within 30 all_free && rm -f ran && return $result
}
cancels_while_waiting
ok 'a cancel ends the wait for the rendezvous port'
cancels_while_waiting --output-dir j
ok "a cancel ends the wait for the leader's restore"
# block FILE: a lease keeps every other process from opening it.
block() {
    python3 -c 'import fcntl, signal, sys
signal.signal(signal.SIGIO, lambda *_: open("wanted", "w"))
file = open(sys.argv[1])
fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
open("leased", "w")
while True: signal.pause()' "$1" &
    blocker=$! simulators="$simulators $!"
    within 30 test -e leased
}
has_no_files() { [ -z "$(files_in "$1")" ]; }
trains --output-dir k ./train step-10.pt && held "$id" && rm -r k && block "$folder/vault/ckpt/$id"/pieces/* && run 0 fallback "$id" &&
    run 0 release "$id" && within 30 test -e wanted && ! has_no_files k && run 0 cancel "$id" && within 30 has_no_files k &&
    kill "$blocker" && within 30 is "$id" .state CANCELLED && never_ran
ok 'a cancel ends a restore, and leaves no partial file'
finish
