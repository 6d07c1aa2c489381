#!/bin/sh
# A job that finishes while its host is out of contact does not run again.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

program finish <<'END'
touch started && await go
echo ran >>runs && echo weights >"$D/model" && echo 'last words'
END
remote_site 127.0.0.1 "lease: $((8 + slack_s))s
program_lease: $((10 + slack_s))s" && remote_agent a wafer && enroll a "$(key_of a)" wafer && within 20 are_up 1 &&
    id=$(start ./finish) && within 20 runs "$id" && within 20 test -e started &&
    kill -STOP "$(cat "$folder/a.pid")" && touch go && within 60 has_event "$id" 'ATTEMPT_ENDED.*lease expired'
ok 'the attempt is lost when its lease expires'
kill -CONT "$(cat "$folder/a.pid")" && ends 0 "$id" && is "$id" .attempt 1 && same "$(cat runs)" ran && within 20 logged "$id" 'last words'
ok 'its result and log count when the host returns'
within 20 has_verified "$id" 0 && exported "$id" out && same "$(cat out/model)" weights
ok 'its files are stored'
finish
