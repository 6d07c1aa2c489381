#!/bin/sh
# Mail about held jobs, and servers that are strict, slow or closed.
# The test has its own host name, and its own network with only loopback.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034,SC2015 # the libraries have the variables; jobs expand their own
if [ $# = 0 ]; then
    [ "$(id -u)" = 0 ] && command -v ip >/dev/null && unshare --mount --net --uts true 2>/dev/null &&
        exec unshare --mount --net --uts "$0" inside
    echo '1..0 # SKIP only root can set the host name' && exit
fi
: "${top_srcdir:=$(dirname "$0")/../..}"
exim_package=$("$top_srcdir/scripts/install-deps" --cache)/mail
. "$top_srcdir/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/exim.sh"
needs 'Exim (scripts/install-deps mail)' exim_is_installed
trap 'exim_stop; clean' EXIT

name_host() { python3 -c 'import socket, sys; socket.sethostname(sys.argv[1])' "$1"; }
gets() { # NAME SUBJECT...: the mails to that user are exactly these
    address=$1@example.org
    shift
    within 120 has_mails "$address" $# && drain && same "$(subjects_to "$address")" "$(printf '%s\n' "$@" | sort)"
}
# One thread sends all mail in order, so no earlier mail is still to come after this one.
drain() {
    run 0 run --name drain --mail-type END --mail-user drain true && within 120 has_event "$(last_job)" NOTIFY_DELIVERED
}
doctor_says() { # VERDICT TEXT
    wafer doctor --config "$folder/site.yaml" >"$folder/out" 2>"$folder/err"
    grep -q "^$1 *mail .*$2" "$folder/out" && same "$(grep -c '^[a-z]* *mail ' "$folder/out")" 1
}
greets_as() { # NAME
    run 0 run --mail-type END --mail-user "$1" true &&
        within 120 has_mails "$1@example.org" 1 &&
        mails_to "$1@example.org" | xargs grep -qF "helo=$1)"
}
bind() { # SERIAL YEAR: the controller's user is no administrator, and a member of nlp until that year
    { sed "/^bindings:/,\$d; s/^serial: .*/serial: $1/" "$top_srcdir/policies/roles.yaml" && cat <<END; } >"$folder/policies/roles.yaml"
bindings:
  - {role: engineer, everyone: true}
  - {role: operator, uids: [0]}
  - {role: member, uids: [0], projects: [nlp], not_after: '$2-01-01T00:00:00Z'}
END
    run 0 policy reload
}
program diverges <<'END'
echo wafer: step=10 loss=2 && echo wafer: step=20 loss=nan && await never
END

(umask 077 && echo "$exim_password" >"$folder/password")
echo '127.0.0.1 localhost' >"$folder/hosts"
ip link set lo up &&
    mount --bind "$folder/hosts" /etc/hosts &&
    name_host head.example.org &&
    exim_prepare &&
    touch "$exim/strict" &&
    exim_start &&
    site_with "$(exim_settings "$exim/server.pem" "$folder/password")" || exit 99

# ---- holds ----

doctor_says ok 'can log in.*has sent no mail' &&
    id=$(start --name train --set divergence.max=0 --mail-type END,FAIL --mail-user anna ./diverges) &&
    within 60 is "$id" .state HELD &&
    within 120 has_mails anna@example.org 1 &&
    subjects_to anna@example.org | grep -q "^job $id train: HELD" &&
    mails_to anna@example.org | xargs grep -q '^Reason: *Diverged' &&
    mails_to anna@example.org | xargs grep -qF 'helo=head.example.org)' &&
    doctor_says ok 'the newest mail was accepted'
ok 'a server that requires a full name in EHLO delivers the mail about a job that is held for a NaN loss'

id=$(start --set divergence.max=0 --mail-type END --mail-user ben ./diverges) &&
    within 60 is "$id" .state HELD &&
    id=$(start --begin 2099-01-01T00:00:00Z --mail-type ALL --mail-user ben true) &&
    run 0 hold "$id" &&
    id=$(start --mail-type FAIL --mail-user ben sh -c '. ./helpers; await never') &&
    within 60 runs "$id" &&
    run 0 requeue --hold "$id" &&
    within 60 is "$id" .state HELD &&
    drain &&
    ! mails_to ben@example.org
ok "a hold is no END, and a person's hold is no FAIL"

array=$(start --name sweep --array 1-3 --set divergence.max=0 --mail-type END,FAIL --mail-user cleo ./diverges) &&
    for task in 1 2 3; do within 60 is "${array}_$task" .state HELD || break; done &&
    drain &&
    kill_daemon &&
    site_begin &&
    within 60 are_up 6 &&
    run 0 release "${array}_1" &&
    within 60 is "${array}_1" ' | [.state, .attempt] | join(" ")' 'HELD 2' &&
    run 0 cancel -y "$array" &&
    within 120 has_mails cleo@example.org 2 &&
    drain &&
    same "$(subjects_to cleo@example.org | sed 's/_[1-3]//; s/, . warning.*//' | xargs)" "array $array sweep: 3 CANCELLED job $array sweep: HELD"
ok 'an array sends one mail at its first hold, also across a restart, and one at its end'

program again <<'END'
[ "$WAFER_ARRAY_INDEX $WAFER_ATTEMPT" != '1 1' ] || await never
END
array=$(start --name twice --array 1-2 --mail-type REQUEUE --mail-user dana ./again) &&
    within 60 runs "${array}_1" &&
    run 0 requeue "${array}_1" &&
    run 0 run --array 1-2 --mail-type REQUEUE --mail-user dana true &&
    gets dana "array $array twice: 2 SUCCEEDED"
ok "an array's REQUEUE sends one mail at its end, if a task was requeued"

printf '#!/bin/sh\n#SBATCH --mail-type=END\n#SBATCH --mail-type=NONE,BEGIN\n#SBATCH --mail-user=emil -J script\ntrue\n' >job.sh
run 0 run --mail-type NONE,END --mail-user emil true &&
    run 0 submit --wait job.sh &&
    id=$(last_job) &&
    run 0 run --name flags --mail-type NONE --mail-type END --mail-user emil true &&
    gets emil "job $id script: SUCCEEDED" "job $((id + 1)) flags: SUCCEEDED"
ok 'NONE empties its own list, and no other'

# ---- servers ----

name_host head && greets_as example.org &&
    echo '127.0.1.1 head.lab.example.org head' >>"$folder/hosts" && greets_as head.lab.example.org
ok "a short host name is completed, or else replaced by the sender's domain"

touch "$exim/closed" &&
    run 0 run --mail-type END --mail-user finn true &&
    within 60 has_event "$(last_job)" 'given up after 1 try.*550 relay not permitted' &&
    doctor_says warn '550 relay not permitted' &&
    rm "$exim/closed" &&
    drain &&
    doctor_says ok 'the newest mail was accepted'
ok 'the doctor warns while the server has refused the newest mail'

touch "$exim/hostile" &&
    doctor_says fail 'go away' &&
    rm "$exim/hostile" &&
    touch "$exim/no_login" &&
    doctor_says warn 'offers no login' &&
    rm "$exim/no_login"
ok 'the doctor fails for a refused connection, and claims no login that the server did not offer'

touch "$exim/slow" &&
    run 0 run --name slow --mail-type END --mail-user gus true &&
    id=$(last_job) &&
    within 180 has_event "$id" NOTIFY_DELIVERED &&
    rm "$exim/slow" &&
    ! has_event "$id" NOTIFY_FAILED &&
    gets gus "job $id slow: SUCCEEDED"
ok 'a greeting after 12 seconds and a reply after 35 seconds give one mail'

# ---- limits ----

bind 2 2200 &&
    first=$(start --project nlp --name lost --begin 2099-01-01T00:00:00Z --mail-type FAIL --mail-user hana true) &&
    array=$(start --project nlp --array 1-20 --begin 2099-01-01T00:00:00Z --mail-type FAIL,ARRAY_TASKS --mail-user hana true) &&
    bind 3 2001 &&
    is "${array}_20" .state HELD &&
    gets hana "job $first lost: HELD"
ok 'a user gets one mail for lost access, however many jobs it holds'

stop_all
sed -i 's/^\(mail: .*\)}$/\1, per_hour: 2}/' "$folder/site.yaml"
site_begin &&
    within 60 are_up 6 &&
    run 0 run --array 1-3 --mail-type END,ARRAY_TASKS --mail-user ida true &&
    array=$(start --array 1-3 --set divergence.max=0 --mail-type FAIL,ARRAY_TASKS --mail-user jo ./diverges) &&
    for task in 1 2 3; do within 60 is "${array}_$task" .state HELD || break; done &&
    run 1 run --name broken --mail-type FAIL --mail-user kim false &&
    within 120 has_mails kim@example.org 1 &&
    same "$(mails_to ida@example.org | wc -l) $(mails_to jo@example.org | wc -l)" '2 2'
ok 'neither a sweep nor holds use up the mails about failures'
finish
