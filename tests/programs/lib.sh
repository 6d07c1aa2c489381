# lib.sh - sourced by the tests of real programs. They work in $folder/work at speed 1.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
top_srcdir=$(cd "$top_srcdir" && pwd) top_builddir=$(cd "${top_builddir:-.}" && pwd)
. "$top_srcdir/tests/e2e/lib.sh"
speed=1
mkdir "$folder/work" && cd "$folder/work" || exit 99

# Sourced by every test program. `await NAME` blocks until the test creates that file.
cat >helpers <<'END'
await() { until [ -e "$1" ]; do sleep 0.05; done; }
seen_open() { # seen_open DIRECTORY: until the last field of its mark says that a scan found a save open
    until { cat "$1/.waferd-job" || python3 -c 'import os, sys; print(os.getxattr(sys.argv[1], "user.waferd.job").decode())' "$1"; } 2>/dev/null |
        grep -q ' [1-9][0-9]*$'; do sleep 0.1; done
}
D=$WAFER_CKPT_DIR
END

# program NAME: an executable shell script from standard input.
program() { { printf '#!/bin/sh\n. ./helpers\n' && cat; } >"$1" && chmod +x "$1"; }

start() { wafer run -q --detach "$@" 2>>"$folder/err"; } # prints the id
ends() { run "$1" wait --timeout "$patience" "$2"; }     # ends STATUS JOB
last_job() { wafer -o json ls --all | jq '[.items[].id] | max'; }
logged() { wafer logs "$1" | grep -q -e "$2"; checked "the log of job $1 has '$2'" "wafer logs $1"; }
has_verified() { is "$1" ".checkpoint | .verified and .last_good_step >= $2" true; }
runs_attempt() { is "$1" " | .state == \"RUNNING\" and .attempt == $2" true; }
is_gone() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
parent_of() { sed -n 's/^PPid:.//p' "/proc/$1/status"; }
exported() { rm -rf "$2" && run 0 ckpt export "$1" "$2"; }

# draw N: set $drawn to a number below N. $seed gives the same numbers in every shell.
draw() { seed=$(((seed * 1103515245 + 12345) % 2147483648)) && drawn=$((seed / 65536 % $1)); }

# site_with LINES AGENT_OPTION...: a site with preemption and the pools of --dev.
site_with() {
    mkdir -p "$folder/policies"
    cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
    echo '{apiVersion: wafer/v1, kind: Scheduling, serial: 1, preempt: {by: p1, of: p3}}' \
        >"$folder/policies/scheduling.yaml"
    {
        site_places
        echo "policies_dir: $folder/policies"
        echo 'pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]'
        echo "$1"
    } >"$folder/site.yaml"
    shift
    site_begin && site_systems --pool wafer=cs3:4:s --pool gpu=h100x8:2:g --spool "$folder/spool" "$@" &&
        within 20 are_up 6
}

# preempt: a job of higher priority takes the whole pool for a moment.
preempt() { run 0 run --timeout "$patience" --priority p1 --systems 4 true; }

needs() { # needs WHAT COMMAND...: skip all tests unless the command succeeds
    what=$1
    shift
    "$@" 2>/dev/null && return
    [ "${WAFERD_REQUIRE_PEERS-}" != 1 ] || { echo "Bail out! missing: $what" && exit 99; }
    echo "1..0 # SKIP missing: $what"
    exit 0
}

# ---- agents on other hosts ----

enroll() { "$top_builddir/wafer-enroll" --config "$folder/site.yaml" "$@"; }
key_of() { sed -n 's/.*has the public key //p' "$folder/$1.log" | tail -n 1 | grep .; }

remote_site() { # ADDRESS LINES
    listen=$1:${remote_port:=$(free_port)}
    { site_places && echo "pools: [{name: wafer, platform: cs3}, {name: gpu, platform: h100x8}]
remote: {listen: '$listen', hosts_dir: $folder/hosts}
$2"; } >"$folder/site.yaml" && site_begin && controller_key=$(enroll)
}

# remote_agent NAME POOL [WRAPPER...]: one system, NAME1; its process is in $folder/NAME.pid.
remote_agent() {
    name=$1 pool=$2
    shift 2
    "$@" "$top_builddir/wafersim" --host "$name" --controller "$listen" --controller-key "$controller_key" \
        --key-file "$folder/$name.key" --spool "$folder/$name.spool" --platforms "$top_srcdir/policies/platforms" \
        --pool "$pool=cs3:1:$name" >>"$folder/$name.log" 2>&1 </dev/null &
    simulators="$simulators $!"
    echo $! >"$folder/$name.pid"
    within 20 key_of "$name" >/dev/null
}
