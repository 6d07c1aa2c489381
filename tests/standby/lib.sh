# lib.sh - sourced: the controllers a and b, with one vault and a real etcd cluster.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/programs/lib.sh"
. "$top_srcdir/tests/peers/etcd.sh"
needs etcd sh -c '{ command -v etcd && command -v curl && command -v openssl; } >&2'
trap 'end_controller a KILL; end_controller b KILL; etcd_stop; clean' EXIT
unset WAFER_SOCKET
export WAFER_SERVER="unix:$folder/a.sock,unix:$folder/b.sock"
host_a=127.0.0.1 host_b=127.0.0.1 site_lines='' standby_lease=$((5 + slack_s)) pools='{name: wafer, platform: cs3}'
etcd_port=$(free_port 10) # for a controller that starts before etcd

address_of() { if [ "$1" = a ]; then echo "$host_a:$((etcd_port + 7))"; else echo "$host_b:$((etcd_port + 8))"; fi; }
other() { if [ "$1" = a ]; then echo b; else echo a; fi; }

configure() { # NAME [single]
    cat <<END
apiVersion: wafer/v1
kind: Site
state_dir: $folder/$1
vault_dir: $folder/vault
socket: $folder/$1.sock
agent_socket: $folder/$1.agents
platforms_dir: $top_srcdir/policies/platforms
pools: [$pools]
remote: {listen: '$(address_of "$1")', hosts_dir: $folder/hosts}
$site_lines
END
    [ $# = 2 ] || echo "standby: {name: $1, lease: ${standby_lease}s, $etcd_settings}"
} >"$folder/$1.yaml"

controller() { # NAME [WRAPPER...]
    which=$1
    shift
    "$@" "$top_builddir/waferd" --config "$folder/$which.yaml" >>"$folder/$which.log" 2>&1 </dev/null &
    echo $! >"$folder/$which.pid"
}
pid_of() { cat "$folder/$1.pid"; }
end_controller() { # NAME SIGNAL
    [ -e "$folder/$1.pid" ] || return 0
    is_gone "$(pid_of "$1")" || kill "-$2" "$(pid_of "$1")"
    within 60 is_gone "$(pid_of "$1")" || { kill -KILL "$(pid_of "$1")"; wait "$(pid_of "$1")"; rm "$folder/$1.pid"; return 1; }
    wait "$(pid_of "$1")"
    rm "$folder/$1.pid"
} 2>/dev/null

leads() { wafer -q --server "unix:$folder/$1.sock" --timeout 2s queue ls >/dev/null 2>&1; }
doctor_says() { wafer -o plain doctor --config "$folder/a.yaml" | grep -q -e "$1"; }
stands_by() { within 30 doctor_says "$1 is standing by, 0 records"; }
copy_keys() { mkdir -p "$folder/$2" && cp "$folder/$1"/*.key "$folder/$2"; } # FROM TO
enroll() { "$top_builddir/wafer-enroll" --config "$folder/a.yaml" "$@"; }

add_host() { # NAME [POOL]
    listen=$(address_of a),$(address_of b) controller_key=$(enroll)
    remote_agent "$1" "${2:-wafer}" && enroll --fabric net "$1" "$(key_of "$1")" "${2:-wafer}"
}

start_pair() {
    configure a && configure b && controller a && within 30 leads a && copy_keys a b && controller b && stands_by b
}
