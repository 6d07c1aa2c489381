#!/bin/sh
# A change whose reply is lost is retried where that is safe, and otherwise reported as unknown.
# shellcheck disable=SC1091,SC2154 # lib.sh defines these
. "${top_srcdir:?}/tests/cli/lib.sh"
plan 6
job=$top_srcdir/examples/cerebras-gpt-111m.yaml
lose() { for _ in $(seq "$2"); do printf -- '--- %s\n--- close\n' "$1"; done; } # lose REQUEST TIMES
keys() { sed -n 's/^  key: //p' "$FAKE_REQUESTS" | tr -d '"' | sort -u; }

{ lose submit 4 && printf -- '--- submit\njob: {id: 7, state: PENDING}\n'; } >"$folder/script"
run script submit -q "$job"
exits 0 && echo 7 | out_is && [ "$(keys | wc -l)" -eq 1 ]
ok 'submit survives four lost replies with one key'
lose submit 5 >"$folder/script"
run script submit "$job"
exits 69 && err_has 'the outcome is unknown' && err_has "--key $(keys)"
ok 'after the fifth it prints that key'
printf -- '--- show\nshow: {job: {id: 7, state: FAILED}}\n--- resume\n' >"$folder/script"
run script resume 7 --key again --timeout 2s
exits 69 && err_has '--key again' && asked 'key: again'
ok 'a timeout of resume does too'
lose cancel 1 >"$folder/script"
run script cancel 7
exits 69 && err_has 'the outcome is unknown'
ok 'a cancel without a reply has an unknown outcome'
run script cancel 7 --dry-run
exits 69 && ! err_has 'unknown'
ok 'a dry run has none'

mkdir "$folder/bin" && printf '#!/bin/sh\necho Welcome\nexec cat\n' >"$folder/bin/ssh" && chmod +x "$folder/bin/ssh"
PATH=$folder/bin:$PATH alone ls --server ssh://head
exits 76 && err_has '"Welcome"' && err_has .bashrc
ok 'text from a remote shell in place of a reply is shown'
