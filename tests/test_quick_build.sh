#!/bin/sh
# The build that ./quickstart and ./check share, on a small project that has one C file.
# shellcheck source=tests/e2e/lib.sh disable=SC2016 # the scripts of that project expand their own variables
. "${top_srcdir:=$(dirname "$0")/..}/tests/e2e/lib.sh"
for tool in autoreconf cc pkg-config; do
    command -v "$tool" >/dev/null || { echo "1..0 # SKIP $tool is missing" && exit; }
done
project=$folder/project
build=$project/quickstart.d/build
mkdir -p "$project/scripts" "$project/tests/peers" "$folder/bin" "$folder/libraries"
for file in check quickstart scripts/check-lib.sh scripts/check-release.sh scripts/build-lib.sh scripts/quick-build.mk tests/run-script; do
    cp "$top_srcdir/$file" "$project/$file"
done
cd "$project" || exit 99

program() { printf '%s\n' '#!/bin/sh' "$2" >"$1" && chmod +x "$1"; } # FILE TEXT
program "$folder/bin/logging-cc" 'case $* in *" -c "*product.c) echo "$*" >>"$HOME/compiled" ;; esac; exec cc "$@"'
program "$folder/bin/ccache" 'exec "$@"'
program scripts/install-deps '[ "$1" != --cache ] || echo "$HOME/cache"'
program scripts/tour '"$1/product"'
program tests/product.sh './product && printf "ok 1\n1..1\n"'
for peer in ports slurm sshd etcd; do echo 'slurm_stop() { :; }; etcd_stop() { :; }' >tests/peers/$peer.sh; done
echo 'product.sh quick all' >tests/tiers
echo '#define STATUS 0' >status.h
printf '%s\n' '#include "status.h"' 'int main(void) { return STATUS; }' >product.c
cat >configure.ac <<'END'
AC_INIT([waferd],[1])
AM_INIT_AUTOMAKE([foreign])
AM_SILENT_RULES([yes])
AC_PROG_CC
AC_PROG_AWK
AC_SUBST([WARN_CFLAGS],[-Wall])
PKG_CHECK_MODULES([CHECK],[check],[:],[:])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
END
{
    command grep -hE '^(AM_CFLAGS|TEST_EXTENSIONS|[A-Z_]*LOG_(DRIVER|COMPILER)) =' "$top_srcdir/Makefile.am" "$top_srcdir/tests/local.mk" | sed 's|build-aux/||'
    printf '%s\n' 'bin_PROGRAMS = product' 'TESTS = tests/product.sh'
    printf '%s\n\t%s\n' list-tests: '@echo $(TESTS)' 'portable: all' 'cp product waferd-1.tar.gz' \
        'wheel: all' 'cp product waferd-1.whl' 'bench: all' 'cp product bench.json'
} >Makefile.am

# run STATUS COMMAND...: as a user whose only libraries are those in $folder/libraries.
run() {
    wanted=$1
    shift
    : >"$folder/compiled"
    env -i HOME="$folder" PATH="$folder/bin:$PATH" CC=logging-cc PKG_CONFIG_LIBDIR="$folder/libraries" "$@" >"$folder/out" 2>&1
    same $? "$wanted"
}
# compiled_with LEVELS: the last option -O of each compilation in the last run.
compiled_with() { same "$(sed 's/.* \(-O[^ ]*\) .*/\1/' "$folder/compiled")" "$1"; }
compiled_nothing() { [ ! -s "$folder/compiled" ]; }

run 0 ./quickstart &&
    compiled_with -Og &&
    out_has 'compiling: 1 of 1 files'
ok './quickstart compiles with little optimization, and shows its progress'

printf '%s\n' 'Name: check' 'Description: check' 'Version: 1' 'Libs: -lcheck' >"$folder/libraries/check.pc"
run 0 ./check &&
    compiled_nothing &&
    grep -q '^CHECK_LIBS = -lcheck' "$build/Makefile"
ok './check then finds the newly installed Check, and compiles nothing again'

rm -rf quickstart.d build-check
mkdir -p build-check/quick
run 0 ./check &&
    compiled_with -Og &&
    out_has 'compiling: 1 of 1 files' &&
    [ -f build-check/quick/tests/product.log ] &&
    run 0 ./quickstart &&
    compiled_nothing
ok 'in the other order too; build-check/quick leads to that build'

run 0 ./check "$folder/elsewhere" &&
    compiled_with -Og &&
    [ -x "$folder/elsewhere/quick/product" ]
ok './check DIR has a build of its own'

run 0 make -C "$build" install DESTDIR="$folder/root" &&
    compiled_with -O2 &&
    cmp "$build/optimized/product" "$folder/root/usr/local/bin/product"
ok 'make install compiles with full optimization'

run 0 make -C "$build" portable wheel bench &&
    compiled_nothing &&
    cmp "$build/optimized/product" "$build/waferd-1.tar.gz" &&
    cmp "$build/optimized/product" "$build/waferd-1.whl" &&
    cmp "$build/optimized/product" "$build/bench.json"
ok 'the archive, the wheel and the benchmark use those objects, and their files are in the first directory'

follows_header() { # STATUS PROGRAM GOAL
    echo "#define STATUS $1" >status.h &&
        run 0 make -C "$build" "$3" &&
        run "$1" "$build/$2"
}
follows_header 3 product all &&
    follows_header 4 optimized/product bench &&
    follows_header 0 product all
ok 'a changed header rebuilds both builds'

cd "$build" || exit 99
run 0 "$project/configure" --prefix="$folder/my prefix" &&
    run 0 make install prefix="$folder/prefix" &&
    compiled_with -O2 &&
    grep -qxF "prefix = $folder/my prefix" optimized/Makefile &&
    [ -x "$folder/prefix/bin/product" ]
ok 'the optimized build follows new options of configure, and the variables of make'
cd "$project" || exit 99

if [ "$(id -u)" -eq 0 ]; then
    chown -R 65534 "$build"
    rm -r "$build/optimized"
    run 0 make -C "$build" install prefix="$folder/prefix" &&
        [ -z "$(find "$build/optimized" ! -uid 65534)" ]
    ok 'sudo make install leaves no file of root in the build of a user'
fi

# Without ccache, the generated headers are precompiled. status.h stands for one of them.
if cc -v 2>&1 | grep -q '^gcc version'; then
    plain=$folder/plain
    mkdir "$plain" &&
        echo 'proto_h = $(srcdir)/status.h' >>Makefile.am &&
        printf '%s\n' '#pragma once' '#define STATUS 5' >status.h &&
        run 0 autoreconf &&
        run 0 sh -ec 'root=$PWD ccache=; . scripts/build-lib.sh; cd "$0"; configure_quick_build; make CPPFLAGS=-H' "$plain" &&
        out_has '! ./precompiled.h.gch' &&
        run 5 "$plain/product" &&
        sed -i s/5/0/ status.h &&
        run 0 make -C "$plain" &&
        run 0 "$plain/product"
    ok 'a build without ccache uses a precompiled header, which follows a change'
fi

echo 'int main(void) { int unused; return 0; }' >product.c
run 1 ./check &&
    out_has 'FAILED quick-build' &&
    run 0 ./quickstart &&
    compiled_with -Og
ok 'a warning fails ./check, and does not stop ./quickstart'

echo 'not C' >product.c
run 1 ./quickstart &&
    out_has 'product.c:1:1: error' &&
    run 2 make -C "$build" portable
ok 'an error stops ./quickstart and the optimized build'
finish
