#!/bin/sh
# Seeded kills, freezes and partitions under submissions. WAFERD_STANDBY_FAULTS (3) and WAFERD_SEED (1) choose them.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
PATH=$PATH:/usr/sbin:/sbin
if [ $# = 0 ]; then
    unshare -n ip link add v0 type veth peer name v1 2>/dev/null && exec unshare -n "$0" inside
    echo '1..0 # SKIP cannot create network namespaces' && exit
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/standby/heads_lib.sh"

# Each controller has a namespace. It reaches etcd at 10.9.0.1, and the agents at 10.9.N.1.
etcd_host=10.9.0.1 host_a=10.9.1.2 host_b=10.9.2.2
site_lines='lease: 8s
program_lease: 12s'
standby_lease=5 # some faults must outlast the leases, and an early expiry is only one more fault
net() { if [ "$1" = a ]; then echo 10.9.1; else echo 10.9.2; fi; }
inside() { nsenter -n -t "$(pid_of "$1.net")" sh -ec "$2"; }
ip link set lo up && ip address add $etcd_host dev lo || exit 99
for c in a b; do
    unshare -n sh -c "touch $c.ready; exec sleep 3600" &
    simulators="$simulators $!" && echo $! >"$folder/$c.net.pid" && within 20 test -e $c.ready &&
        ip link add "to-$c" type veth peer name eth0 netns $! && ip address add "$(net $c).1/24" dev "to-$c" && ip link set "to-$c" up &&
        inside $c "ip address add $(net $c).2/24 dev eth0; ip link set eth0 up; ip route add default via $(net $c).1" || exit 99
done

# Restarts a controller that has exited, as systemd does.
revive() { { [ -e "$folder/$1.pid" ] && ! is_gone "$(pid_of "$1")"; } || controller "$1" nsenter -n -t "$(pid_of "$1.net")"; }
find_leader() { revive a && revive b && { { leader=a && leads a; } || { leader=b && leads b; }; }; }
cut() { inside "$1" "ip route add blackhole $2" && sleep "$3" && inside "$1" "ip route del blackhole $2"; }
freeze() { kill -STOP "$1" && sleep "$2" && { is_gone "$1" || kill -CONT "$1"; }; }

restart_agent() { # HEAD [wiped]
    kill -9 "$(pid_of "$1.agent")" && within 20 is_gone "$(pid_of "$1.agent")" &&
        { [ $# = 1 ] || mv "$folder/$1.spool" "$(mktemp -u "$folder/wiped.XXXXXX")"; } && head_agent "$1"
}

inject() { # KIND SECONDS
    case $1 in
    0) end_controller "$leader" KILL ;;
    1) freeze "$(pid_of "$leader")" "$2" ;;
    2) cut "$leader" $etcd_host "$2" ;;
    3) cut "$leader" "$(net "$leader").1" $(($2 * 2)) ;;
    4) etcd_kill $(($2 % 3 + 1)) && end_controller "$leader" KILL && etcd_revive $(($2 % 3 + 1)) ;;
    5) end_controller "$leader" KILL && rm -r "${folder:?}/$leader" && copy_keys "$(other "$leader")" "$leader" ;;
    6) freeze "$(cat "$etcd_dir/$(($2 % 3 + 1)).pid")" "$2" ;;
    7) ip link set "to-$leader" down && sleep "$2" && ip link set "to-$leader" up ;;
    8) restart_agent "$leader" ;;
    9) restart_agent "$leader" wiped ;;
    esac
}

submit_until_done() {
    n=0
    while [ -e helpers ] && [ ! -e 'done' ]; do
        if job=$(start --name "n$n" --key "n$n" --set retry.max=100 ./exclusive helpers); then
            echo "$job n$n" >>acknowledged && n=$((n + 1))
        fi
        sleep 0.5
    done
    echo "$(start --name "n$n" --key "n$n" --set retry.max=100 ./exclusive helpers) n$n" >>acknowledged
}
is_idle() { find_leader && [ "$(wafer -o json ls | jq .total)" = 0 ]; }

etcd_start "$folder/etcd" && configure a && configure b && revive a && within 30 leads a && copy_keys a b && revive b &&
    head_agent a && head_agent b && add_host x && within 30 are_up 3 &&
    echo "$(start --name long --set retry.max=100 --set retry.backoff.first=1s --set retry.backoff.max=1s ./exclusive 'done') long" >acknowledged
ok 'the site starts'
submit_until_done &
submitter=$! random=${WAFERD_SEED:-1}
for _ in $(seq "${WAFERD_STANDBY_FAULTS:-3}"); do
    random=$(((random * 1103515245 + 12345) % 2147483648))
    kind=$((random / 65536 % 10)) seconds=$((random / 1048576 % 7 + 1))
    within 60 find_leader && sleep 1 && inject $kind $seconds && within 60 find_leader
    ok "a controller leads after fault $kind of $seconds s"
done
touch 'done' && within 120 is_idle && wait $submitter && within 60 is_idle &&
    wafer -o json ls --all | jq -r '.items[] | select(.state == "SUCCEEDED") | "\(.id) \(.name)"' | sort -n | diff acknowledged - &&
    same "$(last_job)" "$(wc -l <acknowledged)"
ok "each of $(wc -l <acknowledged) acknowledged jobs exists once and has succeeded"
[ ! -e overlap ]
ok "none of $(wc -l <attempts) attempts overlapped another"
finish
