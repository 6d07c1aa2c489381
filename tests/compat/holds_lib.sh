# holds_lib.sh - the accounts, groups and roles of record_holds.sh and holds.sh.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034 # the libraries have the variables
. "$(dirname "$0")/access_lib.sh"
dana=4005

# set_groups [LINE...]: the user database has only these groups and root.
set_groups() { printf '%s\n' root:x:0: "$@" >"$folder/group"; }

begin_users() { # [LINE OF A GROUP...]
    begin_accounts anna="$anna" ben="$ben" carl="$carl" olga="$olga" dana="$dana" &&
        set_groups "$@" &&
        mount --bind "$folder/group" /etc/group
}

# Each login has the group nlp, whatever the user database says.
in_login() { # UID STATUS ARGUMENT...: as `as_user`
    user=$1 wanted=$2 && shift 2
    setpriv --reuid "$user" --regid "$user" --groups 4050 "$folder/wafer" "$@" >"$folder/out" 2>"$folder/err" </dev/null
    same $? "$wanted"
}

# set_bindings SERIAL [BINDING...]: add these to the permanent bindings.
set_bindings() {
    cat >"$folder/policies/roles.yaml" <<END
apiVersion: wafer/v1
kind: Roles
serial: $1
roles:
  - {name: engineer, clearance: internal, own: [submit, show, read]}
  - {name: member, clearance: confidential, own: [submit, show, read]}
  - {name: admin, clearance: restricted, all: [submit, show, read, hold, release, cancel, requeue, update, systems, operate, queues, classify]}
bindings:
  - {role: admin, uids: [0]}
  - {role: engineer, everyone: true}
  - {role: member, groups: [nlp], projects: [nlp]}
END
    shift
    for binding; do echo "  - $binding"; done >>"$folder/policies/roles.yaml"
}
clears_dana='{role: member, users: [dana]}'
olga_in_term() { echo "{role: member, users: [olga], projects: [term], not_after: '$1-01-01T00:00:00Z'}"; } # LAST_YEAR
