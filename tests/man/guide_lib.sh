# guide_lib.sh - sourced by the tests that follow a guide. console.py says which blocks run, and how output is compared.
# shellcheck shell=sh disable=SC2154 # lib.sh has the variables

# follows PAGE SHELL...: the commands of the page succeed, and print what it shows. SHELL gets them as its last
# argument, as `bash -c` does. $folder/out has all that they printed.
follows() {
    case $1 in /*) page=$1 ;; *) page=$top_srcdir/$1 ;; esac
    shift
    commands=$(python3 "$top_srcdir/tests/man/console.py" script "$page") && "$@" "$commands" >"$folder/out" 2>&1 </dev/null &&
        python3 "$top_srcdir/tests/man/console.py" compare "$page" "$folder/out"
}

# newcomer [NAME=VALUE...] COMMANDS: run them with a new home directory, in what looks like the source tree after
# ./quickstart. The host has no GPU. The controllers that they start are stopped afterwards.
newcomer() (
    home=$(mktemp -d "$folder/home.XXX")
    mkdir -p "$home/src/quickstart.d" && cd "$home/src" && cp -RL "$top_srcdir/examples" . && chmod -R u+w examples &&
        ln -s "$top_srcdir/policies" "$top_srcdir/LICENSE" . && ln -s "$top_builddir" quickstart.d/build || exit
    unset XDG_CONFIG_HOME XDG_STATE_HOME XDG_RUNTIME_DIR
    export HOME="$home" PATH="$top_builddir:$PATH" WAFER_SOCKET="$home/none.sock" WAFER_RUN_NVIDIA_SMI="$home/none" \
        ASAN_OPTIONS="$quick_asan"
    while [ $# -gt 1 ]; do export "${1?}" && shift; done
    exec timeout "$patience" bash -c "trap 'status=\$?; set +e; trap - ERR; wafer -q down --yes; kill \$(jobs -pr) 2>/dev/null; wait; exit \$status' EXIT
        trap 'exit 143' TERM
        $1"
)

# guide PAGE [NAME=VALUE...]: one case. Only a page that says `wafer up` looks for a controller.
guide() {
    name=$1 && shift
    if grep -qE '^(\$ )?wafer up$' "$top_srcdir/$name"; then
        [ ! -e /run/waferd/waferd.sock ] || { true; ok "$name # SKIP this host has a controller" && return; }
        set -- WAFER_SOCKET= "$@"
    fi
    follows "$name" newcomer "$@"
    ok "the commands in $name succeed, and print what it shows"
}
