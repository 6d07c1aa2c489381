#!/bin/sh
# Reservations on a real controller: whoever would run into maintenance waits and is told which limit fits, the
# zone is that of tzdata, users have their own, and a kill of the controller changes nothing.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181,SC2086 # lib.sh has what is missing here, and uses the rest
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

[ -e /usr/share/zoneinfo/Europe/Berlin ] || {
    echo '1..0 # SKIP tzdata is missing'
    exit 0
}
later() { # later SECONDS [FORMAT]: from now on, by the clock of the cluster
    now=$(wafer -o json system ls | jq -r '.generated_at | sub("\\.[0-9]+"; "") | fromdate')
    date -d "@$((now + $1))" "+${2-%Y-%m-%dT%H:%M:%SZ}"
}

# A day is a bit more than two minutes here: slow enough to type in, fast enough to wait for.
speed=600
begin dev
job "$folder/long.yaml" 100000000
job "$folder/short.yaml" 100
run 65 resv new m --start 2020-02-30T08:00 --zone Europe/Berlin --for 1h && err_has 'not a valid date' &&
    run 65 resv new m --start 2020-01-01T08:00 --zone Europe/Berlin --for 1h && err_has 'is in the past' &&
    run 65 resv new m --start 2030-01-01T08:00 --zone Europe/Atlantis --for 1h && err_has 'unknown time zone' &&
    run 65 resv new m --start 2030-01-01T08:00 --zone ../../etc/passwd --for 1h && err_has 'invalid time zone' &&
    run 64 resv new m --start 2030-01-01T08:00 --zone UTC --for 1h --every fortnight && err_has 'once, daily, weekly'
ok 'what makes no sense is refused, each with its reason'
first_window() { wafer -o json resv ls | jq -r '.items[0].windows[0].from'; }
starts_at() { # ZONE CLOCK FLAG...: a reservation whose first window begins at that time of day
    zone=$1 clock=$2 && shift 2
    run 0 resv new m "$@" --for 1h --pool wafer && same "$(TZ=$zone date -d "$(first_window)" +%H:%M)" "$clock" && run 0 resv rm m
}
(export TZ=Asia/Kolkata && starts_at "$TZ" 22:00 --start 22:00 --every daily) &&
    starts_at America/New_York 22:00 --start 22:00 --zone America/New_York --every daily &&
    run 0 resv new m --start now+2days --for 1h --pool wafer &&
    [ "$(date -d "$(first_window)" +%s)" -gt $(($(date +%s) + 170000)) ] &&
    run 0 resv rm m &&
    run 65 resv new m --start soon --for 1h
ok '--start takes the times of --begin'

# Berlin's clocks skip that time.
run 65 resv new m --start '2099-03-29 02:30' --zone Europe/Berlin --for 1h --pool wafer &&
    err_has 'does not exist because of a clock change'
ok 'a date with a space is not moved past a change of the clocks'
tomorrow=$(later 86400 %Y-%m-%dT%H:%M:00Z)
start=$(TZ=Europe/Berlin date -d "$tomorrow" +%Y-%m-%dT%H:%M)
run 0 resv new night --start "$start" --zone Europe/Berlin --for 2h --every daily --pool wafer --reason checks &&
    same "$(wafer -o json resv ls | jq -r '.items[0].windows[0].from')" "$tomorrow" && run 0 resv ls -o wide && out_has checks
ok 'a daily one in a named zone begins when clocks there say so'
waits=$(submit --limit 2-0 --systems 2 "$folder/long.yaml") && is "$waits" .reason.code ReservationConflict &&
    run 2 plan --limit 2-0 "$folder/long.yaml" && out_has ReservationConflict
ok 'a job that would run into it waits'
kill_daemon
# First it waits for the host, which comes back by itself.
begin dev && within 20 is "$waits" .reason.code ReservationConflict &&
    run 0 explain "$waits" && out_has 'reservation night begins at' && out_has 'a time limit of at most'
ok 'also when the controller was killed, and is told why'
advice=$(wafer explain "$waits" --fix | grep 'limit=') && set -- $advice && shift && run 0 "$@" && within 10 runs "$waits"
ok 'the limit that it is told lets it start'
run 2 resv new now --start "$(later 1800)" --for 1h --pool wafer && err_has 'use --force' &&
    run 0 resv new now --start "$(later 1800)" --for 1h --pool wafer --force && out_has "job $waits overlaps the reservation"
ok 'a reservation where a job runs takes force'
run 0 resv rm now && run 0 cancel --yes "$waits" && run 3 wait "$waits"
ok 'it can be removed'
run 0 resv new course --start "$(later 3600)" --for 3h --systems s1 --users "$(id -u)" &&
    own=$(submit --set reservation=course --limit 1h "$folder/short.yaml") && is "$own" .reason.code ReservationConflict &&
    run 0 wait "$own" && same "$(wafer -o json report "$own" | jq -r '(.items // [.item])[0].attempts[0].systems[0]')" s1
ok 'a job that names one for its user runs in its window, on its system'
set -- resv new patches --start 2090-01-01T08:00:00Z --for 1h --pool gpu
run 64 "$@" --every monthly --on tue && err_has second-tue && run 65 "$@" --every weekly --on last-fri && err_has monthly &&
    run 0 "$@" --every monthly --on '2nd Tuesday,last-fri' && kill_daemon && begin dev && run 0 resv show patches && out_has 'monthly second Tue last Fri' &&
    run 2 resv new clash --start 2090-02-14T08:30:00Z --for 1h --pool gpu && run 0 resv new free --start 2090-02-07T08:30:00Z --for 1h --pool gpu
ok 'a monthly reservation takes the second Tuesday'
run 0 resv rm night
kill_daemon
speed=1 # the first minute of a window must be a real one
begin dev &&
    run 0 quota set "user:$(id -u)" --set default_limit=1h --set systems=2 &&
    run 0 resv new slot --start "$(later 3)" --for 1h --every daily --systems s2,s3 --users "$(id -u)" &&
    whole=$(submit --reservation slot --limit 1h "$folder/long.yaml") &&
    default=$(submit --reservation slot --set limit=null "$folder/long.yaml") &&
    within 60 runs "$whole" &&
    within 60 runs "$default"
ok 'a job as long as its window starts, also with a default limit'
run 0 submit --reservation slot --limit 2h "$folder/long.yaml" &&
    err_has 'no window of reservation slot allows more than 1h'
ok 'a longer job gets a warning'
finish
