# build-lib.sh — sourced by ./quickstart and ./check: configure and compile the build that they share.
#
# The caller sets $root (the source). The functions work in the current directory.
# shellcheck shell=sh

# use_ccache: set $ccache to the prefix of a compiler, which is empty if ccache is not installed.
use_ccache() {
    ccache=
    command -v ccache >/dev/null || return 0
    ccache='ccache '
    # In the depend mode, a miss does not run the preprocessor twice.
    export CCACHE_DIR="${CCACHE_DIR:-$("$root/scripts/install-deps" --cache)/ccache}" CCACHE_DEPEND=1
    export CCACHE_BASEDIR="$root" CCACHE_NOHASHDIR=1 # another checkout finds the same objects
}

# configure_quick_build: run configure if it has not run, or if Check has been installed since. No object depends on Check.
configure_quick_build() {
    printf 'source = %s\ninclude $(source)/scripts/quick-build.mk\n' "$root" >GNUmakefile
    if [ ! -f Makefile ]; then
        "$root/configure" --disable-dependency-tracking CC="$ccache${CC:-cc}" # quick-build.mk tracks them
    elif grep -qx 'CHECK_LIBS = *' Makefile && pkg-config --exists check; then
        ./config.status --recheck && ./config.status
    fi
}

# make_with_progress ARGUMENT...: run make on all processors. Descriptor 3 gets the number of compiled files.
make_with_progress() {
    file_count=$(make -n "$@" 2>/dev/null | grep -c '^echo "  CC  ') || :
    # The status of make leaves the pipe through descriptor 5.
    { make_status=$({ { make -j"$(nproc)" "$@" 2>&1 3>&- 4>&- 5>&- && echo 0 >&5 || echo $? >&5; } |
        count_compiled "$file_count" >&4; } 5>&1); } 4>&1
    return "$make_status"
}

# count_compiled TOTAL: copy the output of make. A terminal shows each file, and a log each tenth of the files.
count_compiled() {
    compiled=0
    while IFS= read -r line; do
        printf '%s\n' "$line"
        case $line in '  CC  '*) [ "$compiled" -lt "$1" ] || continue ;; *) continue ;; esac
        compiled=$((compiled + 1))
        if [ -t 3 ]; then
            printf '\rcompiling: %d of %d files' "$compiled" "$1" >&3
        elif [ $((10 * compiled / $1)) -gt $((10 * (compiled - 1) / $1)) ]; then
            printf 'compiling: %d of %d files\n' "$compiled" "$1" >&3
        fi
    done
    [ "$compiled" -eq 0 ] || [ ! -t 3 ] || echo >&3
}
