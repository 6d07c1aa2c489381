# access_lib.sh - the accounts and roles of record_access.sh and access.sh.
# shellcheck shell=sh disable=SC2154,SC2034 # lib.sh has the variables
anna=4001 ben=4002 carl=4003 olga=4004

accounts() { # NAME=UID...: the user database has only these and root
    for account in root=0 "$@"; do
        echo "${account%=*}:x:${account#*=}:${account#*=}::/:/bin/sh"
    done >"$folder/passwd"
}

begin_accounts() { # NAME=UID...
    accounts "$@" &&
        mount --bind "$folder/passwd" /etc/passwd &&
        chmod 711 "$folder" &&
        install "$top_builddir/wafer" "$folder/wafer"
}

# set_members SERIAL NAMES: the members of project nlp.
set_members() {
    sed -i "s/^serial:.*/serial: $1/; /role: member, users/s/users: [^]]*/users: [$2/" "$folder/policies/roles.yaml" &&
        run 0 policy reload
}
