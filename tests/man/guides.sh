#!/bin/sh
# Run the commands in the guides, and check that each example job fits the pool that it names.
#
# The blocks of a guide that are fenced as "sh" run in order in one `bash -e`, with a new home directory,
# in what looks like the source tree after ./quickstart. Other code blocks are not run.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
top_builddir=$(realpath "$top_builddir") top_srcdir=$(realpath "$top_srcdir")

# script_of PAGE: after a block that starts a controller, the script waits for its systems.
script_of() {
    cat <<'END'
trap 'status=$?; set +ex; wafer -q down --yes; kill $(jobs -pr) 2>/dev/null; wait; exit $status' EXIT
trap 'exit 143' TERM
await_systems() { until wafer ${1:+--socket "$1"} -o name system ls | grep -q .; do kill -0 $!; sleep 0.05; done; }
END
    awk '/^```sh$/ { on = 1; blocks++; next }
        /^```$/ { if (started) print "await_systems " socket; on = started = 0 }
        on && /^waferd --dev [^&]*$/ { $0 = $0 " &"; socket = $3 "/waferd.sock" } # in a second terminal
        on { print; if (/^waferd .*&$/) started = 1 }
        END { exit !blocks }' "$top_srcdir/$1"
}

guide() { # PAGE
    home=$(mktemp -d "$folder/home.XXX")
    mkdir -p "$home/src/quickstart.d"
    ln -s "$top_srcdir/examples" "$top_srcdir/policies" "$top_srcdir/LICENSE" "$home/src"
    ln -s "$top_builddir" "$home/src/quickstart.d/build"
    socket=$home/none.sock
    if grep -qx 'wafer up' "$top_srcdir/$1"; then
        socket=
        [ ! -e /run/waferd/waferd.sock ] || { true; ok "$1 # SKIP this host has a controller" && return; }
    fi
    script_of "$1" >"$home/script" &&
        env -C "$home/src" -u XDG_CONFIG_HOME -u XDG_STATE_HOME -u XDG_RUNTIME_DIR \
            HOME="$home" PATH="$top_builddir:$PATH" WAFER_SOCKET="$socket" \
            ASAN_OPTIONS="$quick_asan" timeout "$patience" bash -ex "$home/script" >"$folder/out" 2>&1 </dev/null
    ok "the commands in $1 succeed"
}

guide README.md
guide docs/start/getting-started.md
guide docs/site/scheduling.md
guide docs/evaluate/fault-tolerance.md
guide docs/site/operations.md
guide docs/evaluate/pilot.md

ASAN_OPTIONS="$quick_asan" "$top_srcdir/scripts/tour" "$top_builddir" "$folder/tour" >"$folder/out" 2>&1 &&
    [ "$(wc -l <"$folder/out")" -lt 95 ]
ok 'the story of ./quickstart has the right results, and is short'

has_systems() { wafer -o name system ls | grep -q .; }

for example in "$top_srcdir"/examples/*.yaml "$top_srcdir"/examples/programs/*.yaml; do
    grep -qx 'kind: Job' "$example" || continue
    pool=$(sed -n 's/^#.* --pool \([a-z0-9:=-]*\).*/\1/p' "$example")
    dir=$(mktemp -d "$folder/dev.XXX")
    export WAFER_SOCKET="$dir/waferd.sock"
    "$top_builddir/waferd" --dev "$dir" --speed 1 ${pool:+--pool "$pool"} >>"$folder/examples.log" 2>&1 </dev/null &
    # shellcheck disable=SC2034 # for stop_all
    daemon=$!
    within 20 has_systems && run 0 plan "$example"
    ok "${example##*/} can start on ${pool:-the default pool}"
    stop_all
done
finish
