#!/bin/sh
# The helpers of the shell tests: a failure names its step, and no wait outlasts its purpose.
# shellcheck source=tests/e2e/lib.sh disable=SC2016 # the inner script expands its variables
. "${top_srcdir:=$(dirname "$0")/..}/tests/e2e/lib.sh"

# script LINE...: run a test with these lines. Its report goes to $folder/out.
script() {
    printf '%s\n' '#!/bin/sh' ". '$top_srcdir/tests/e2e/lib.sh'" "$@" finish >"$folder/inner.sh"
    ! WAFERD_KEEP_GOING='' WAFERD_TEST_SECONDS=${seconds:-200} "$top_srcdir/tests/run-script" sh "$folder/inner.sh" >"$folder/out" 2>&1
}

script 'same a a && echo x | grep -q y && [ 1 = 1 ]' 'ok first' 'true' 'ok second' &&
    out_has 'the case ends at inner.sh:4' && out_has 'the last check was false: grep -q y' && out_has 1..1 && ! out_has second
ok 'a failure names its line and its check, and ends the test'

script 'x=3; [ 1 = 1 ] && ! [ "$x" = 3 ]' 'ok negated' && out_has 'the last check was true: [ 3 = 3 ]'
ok 'a negated check is named with its values'

script 'begin a && job "$folder/j.yaml" 300 && id=$(submit "$folder/j.yaml") && within 9999 is "$id" .state FAILED' 'ok ended' &&
    out_has 'waited in vain' && out_has "found 'SUCCEEDED'"
ok 'waiting ends when the job has ended in another state'

script 'begin a && kill "$daemon" && within 9999 are_up 99' 'ok died' && out_has 'waited in vain for: are_up'
ok 'waiting ends when the controller has died'

script 'is_hopeless() { true; }' 'within 9999 same found wanted' 'ok waited' && same "$(grep -c "'found' is not 'wanted'" "$folder/out")" 1
ok 'a wait that fails prints only its last try'
script 'is_hopeless() { true; }' 'within 9999 test 1 = 2 >/dev/null' 'ok silent' &&
    out_has '# Expired wait: test 1 = 2'
ok 'the log names an expired wait, wherever its output went'

script 'mkdir "$folder/spool" && { echo "wafer-run: a.c:1: f: Assertion x failed." && seq 99; } >"$folder/spool/1.log"' false 'ok crashed' &&
    out_has 'spool/1.log:wafer-run: a.c:1: f: Assertion x failed.'
ok 'a failure shows a crash in any log'

seconds=1 script 'sleep 9999' && out_has 'Bail out! The limit of 1 s passed'
ok 'a script has a time limit'

finish
