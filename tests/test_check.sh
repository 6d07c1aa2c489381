#!/bin/sh
# The steps, retries and report of ./check, on a small project that has Waferd's make targets and no C code.
# shellcheck source=tests/e2e/lib.sh disable=SC2016 # the scripts of that project expand their own variables
. "${top_srcdir:=$(dirname "$0")/..}/tests/e2e/lib.sh"
for tool in autoreconf git; do
    command -v "$tool" >/dev/null || { echo "1..0 # SKIP $tool is missing" && exit; }
done
project=$folder/project plans=$folder/plans runs=$folder/runs
mkdir -p "$project/scripts" "$project/tests/compat" "$project/tests/e2e" "$project/tests/base" "$project/tests/fuzz" "$folder/bin"
for file in check scripts/check-lib.sh scripts/check-release.sh scripts/build-lib.sh scripts/quick-build.mk tests/run-script; do cp "$top_srcdir/$file" "$project/$file"; done
last_release=$("$top_srcdir/tests/compat/build_releases.sh" --last)
[ -x "$top_srcdir/tests/compat/upgrade_$last_release.sh" ] && [ -f "$top_srcdir/tests/compat/$last_release.tar.gz" ]
ok 'the release that CI builds has an archive of its stored data, and a test of it'

cd "$project" || exit 99
mkdir tests/combinations
program() { printf '%s\n' '#!/bin/sh' "$2" >"$1" && chmod +x "$1"; } # FILE TEXT

# A test or a step fails in the runs that plans/NAME lists, such as "gcc 1" for its first run in the build gcc.
program "$folder/bin/act" '
build=$(pwd | sed "s|/build-check/without||; s|/quickstart.d/build$|/quick|; s|.*/build-check/[a-z]*/\([a-z]*\).*|\1|; s|.*/||")
echo "$1 $build seed=$WAFERD_SEED releases=$(cat "${WAFERD_RELEASES_DIR-}/built" 2>/dev/null)" >>"$HOME/runs"
plan=$(sed -n "s/^$build $(grep -c "^$1 $build " "$HOME/runs")\\b */x/p" "$HOME/plans/$1" 2>/dev/null)
case $plan in
"") printf "ok 1 - first\nok 2 - second\n1..2\n" ;;
xskip) echo "1..0 # SKIP no peer" ;;
xexit) exit 3 ;;
xwait) echo "is_ready 7" >>"$WAFERD_WAITS_FILE" && printf "ok 1 - first\nok 2 - second\n1..2\n" ;;
xedit) echo more >>"$HOME/project/guard" && printf "ok 1 - first\nok 2 - second\n1..2\n" ;;
xkill) kill -9 "$(cat "$HOME/check.pid")" ;;
*) printf "ok 1 - first\nnot ok 2 - second\n# %s\n1..2\n" "${plan#x}" && exit 1 ;;
esac'
for test in e2e/main.sh e2e/cli.sh e2e/kills.sh e2e/slow.sh combinations/peers.sh base/test_unit; do program "tests/$test" "exec act $(basename "${test%.*}")"; done
program scripts/install-deps '[ "$1" != --cache ] || exec echo "$HOME/cache"; act dependencies >/dev/null'
for name in lint cross-portable check-unstable; do program scripts/$name "act $name"; done
echo 'mkdir -p "$2"' >>scripts/cross-portable
program tests/compat/build_releases.sh 'case $1 in
--commit) cat "$HOME/commit" ;;
--last) echo 0.7.0 ;;
*) mkdir -p "$1" && echo "${2:-all}" >"$1/built" ;;
esac'
: >tests/fuzz/fuzz_one.c
echo '# no case' >tests/flaky
printf '%s\n' '# a comment' 'e2e/main.sh quick all' 'e2e/cli.sh quick all' 'e2e/kills.sh quick all' 'e2e/slow.sh all release' \
    'combinations/peers.sh release never' >tests/tiers
printf '%s\n' 'AC_INIT([waferd],[1])' 'AM_INIT_AUTOMAKE([foreign no-dependencies])' 'AM_MAINTAINER_MODE' 'AC_PROG_AWK' \
    'AC_REQUIRE_AUX_FILE([tap-driver.sh])' 'AC_CONFIG_FILES([Makefile])' AC_OUTPUT >configure.ac
{
    command grep -E '^(TEST_EXTENSIONS|[A-Z_]*LOG_(DRIVER|COMPILER)) =' -h "$top_srcdir/Makefile.am" "$top_srcdir/tests/local.mk" | sed 's|build-aux/||'
    echo 'pkgdata_DATA = tests/flaky'
    echo 'TESTS = tests/e2e/main.sh tests/e2e/cli.sh tests/e2e/kills.sh tests/e2e/slow.sh tests/combinations/peers.sh tests/base/test_unit'
    printf '%s:\n\t%s\n' all-local '@act build >/dev/null' check-local '@echo $(TESTS) >$$HOME/order' extra-programs @: list-tests "@printf '%s\\n' \$(TESTS)" \
        deb 'mkdir -p packages/waferd-1 && cd packages/waferd-1 && $(abs_top_srcdir)/configure' \
        fuzzers 'mkdir -p tests/fuzz && echo "act fuzzer" >tests/fuzz/fuzz_one && chmod +x tests/fuzz/fuzz_one'
} >Makefile.am
{ autoreconf -fi && git init -q && git -c user.name=a -c user.email=a@b commit -q --allow-empty -m first; } >"$folder/out" 2>&1 &&
    git rev-parse HEAD >"$folder/commit" && program "$folder/bin/autoreconf" :
ok 'the project is set up'

# plan NAME RUN...: these runs of that test or step fail in the next check.
plan() { mkdir -p "$plans" && name=$1 && shift && printf '%s\n' "$@" >"$plans/$name"; }
# check STATUS ARGUMENT...
check() {
    wanted=$1
    shift
    : >"$runs"
    env -i HOME="$folder" PATH="$folder/bin:$PATH" ${seed:+WAFERD_SEED=$seed} sh -c 'echo $$ >"$HOME/check.pid" && exec ./check "$@"' sh "$@" >"$folder/out" 2>&1
    status=$?
    rm -rf "$plans"
    same "$status" "$wanted"
}
ends_with() { same "$(tail -n $# "$folder/out")" "$(printf '%s\n' "$@")"; }
ran() { same "$(grep -c "^$2" "$runs")" "$1"; } # COUNT PATTERN
kept() { find "$folder/cache/failures" -name "$1" | grep -q .; }

check 0 --all && ends_with '18 passed, 0 failed, 0 skipped' && ran 1 'main gcc seed=1 releases=0.7.0' && ran 1 'slow gcc' && ran 1 lint &&
    ran 1 'main sanitizers' && ran 1 'test_unit sanitizers' && ran 0 'slow sanitizers' && ran 0 fuzzer && ran 0 check-unstable && ! kept summary
ok '--all runs each test once with the previous release, and the unit and main tests with sanitizers'
ran 0 peers && out_has 'SKIP: tests/combinations/peers.sh - ./check --release runs it'
ok 'it names the scripts that it leaves to a release'
grep -qE '^ +[0-9]+ s  gcc-build$' "$folder/out" && grep -qE '^ +[0-9]+ s  gcc-tests: tests/e2e/slow.sh$' "$folder/out" &&
    grep -qE '^ +[0-9]+ s  tests/e2e$' "$folder/out"
ok 'the report has the times of the steps, of the slowest scripts and of each folder'

plan main 'gcc 1' && plan slow 'gcc 1 exit' && plan cli 'sanitizers 1' && check 0 --all && ran 3 'main gcc' && ran 3 'cli sanitizers' && ends_with \
    'FLAKY gcc-tests: tests/e2e/main.sh: case 2 - second (seed 1)' 'FLAKY gcc-tests: tests/e2e/slow.sh: missing test plan (seed 1)' \
    'FLAKY sanitizers-tests: tests/e2e/cli.sh: case 2 - second (seed 1)' '18 passed, 0 failed, 0 skipped' && kept gcc-tests-tests-e2e-main.sh.log
ok 'three scripts that then pass twice are only flaky, and their first logs are kept'

echo 0123456789 >"$folder/commit" && plan main 'gcc 1' && plan slow 'gcc 1' && plan cli 'sanitizers 1' && plan kills 'sanitizers 1' &&
    plan lint 'gcc 1' && check 1 --all && ran 1 'cli sanitizers' && out_has 'FAILED lint: 1..2' && ends_with \
    'FAILED sanitizers-tests: tests/e2e/kills.sh: case 2 - second (seed 1)' '16 passed, 5 failed, 0 skipped'
ok 'four scripts in a run are too many, and the tests still run after a failure of the lint'
out_has 'An earlier run failed' && out_has '    FLAKY gcc-tests: tests/e2e/main.sh' && out_has 'SKIP: the previous release'
ok 'a run mentions the failures of the last one, and a release that it cannot build'

plan main 'quick 1' 'quick 3' && plan cli 'quick 1' && seed=5 check 1 && ran 3 'main quick seed=5' && ran 1 cli &&
    out_has 'FAILED quick-tests: tests/e2e/main.sh: case 2 - second (seed 5)' && kept quick-tests-tests-e2e-main.sh-retry.log &&
    same "$(grep -c 'An earlier run' "$folder/out")" 1
ok 'a script that fails its second retry has failed, and ends the retries'
plan main 'quick 1' 'quick 2 skip' && check 1 && out_has 'FAILED quick-tests: tests/e2e/main.sh'
ok 'a skipped retry is no success'
plan test_unit 'quick 1' && check 1 && ran 1 test_unit && out_has 'FAILED quick-tests: tests/base/test_unit: case 2 - second (seed 1)'
ok 'a unit test is not retried'
is_final() { plan main "quick 1 $1" && check 1 && ran 1 main; }
is_final 'SUMMARY: AddressSanitizer: heap-use-after-free' && is_final 'a.c:1:1: runtime error: shift' && is_final 'waferd: Assertion `x` failed.'
ok 'nor is a sanitizer report or an assertion'

plan cli 'quick 1 wait' &&
    check 0 &&
    out_has 'These waits expired:' &&
    out_has '    quick-tests: tests/e2e/cli.sh: is_ready 7'
ok 'the report names a wait that has expired in a passing script'

plan build 'quick 1' && check 1 && ran 0 main && tail -n 2 "$folder/out" | grep -q '^FAILED quick-build: make.*\*\*\*' && kept quick-build.log &&
    ends_with '0 passed, 1 failed, 0 skipped'
ok 'a failed build ends the run, and is named'
plan dependencies 'project 1' && check 1 && ends_with 'FAILED dependencies: a command exited with status 1' '0 passed, 1 failed, 0 skipped'
ok 'so is any other command that fails'
plan build 'quick 3' && check 1 && out_has 'FAILED quick-tests: make' && ends_with '0 passed, 1 failed, 0 skipped'
ok 'if make fails before the tests, old results do not count'

plan cli 'quick 2' && check 1 --repeat 3 tests/e2e/cli.sh tests/base/test_unit && ran 3 cli && ran 3 test_unit && ran 0 main &&
    ends_with 'FAILED round-2: tests/e2e/cli.sh: case 2 - second (seed 1)' '11 passed, 2 failed, 0 skipped'
ok '--repeat runs the named tests in each round, and retries nothing'
plan slow 'quick 1' && check 1 --only tests/e2e/slow.sh tests/base/test_unit && ran 1 slow && ran 1 test_unit && ran 0 main &&
    check 1 --only tests/e2e/none.sh && ran 0 build && check 64 --only && check 64 --all --only tests/e2e/cli.sh
ok '--only runs the named tests once, and reports an unknown one before the build'
check 1 --repeat 1 tests/e2e/none.sh && out_has "there is no test 'tests/e2e/none.sh'" && check 64 --repeat x tests/e2e/cli.sh && seed=x check 64
ok 'an unknown test, a wrong count and a wrong seed are errors'

# The test reads two files, of which Git tracks one.
printf '%s\n' /build-check /quickstart.d /autom4te.cache >.gitignore
echo 'a[0] && $b; spare; twice twice' >guard
git add guard
echo 'new' >untracked
program tests/e2e/kills.sh 'cat ../../guard ../../untracked >"$HOME/seen"
grep -qF "a[0] && " ../../guard || exec printf "not ok 1 - guarded\n1..1\n"
exec act kills'
without() { check "$1" --without "$2" "$3" "$4" --only tests/e2e/kills.sh; } # STATUS FILE TEXT REPLACEMENT
saw() { same "$(cat "$folder/seen")" "$(printf '%s\n' "$@")"; }

without 0 guard 'a[0] && $b' '\1 & $c' &&
    ends_with 'DETECTED replaced-tests: tests/e2e/kills.sh: case 1 - guarded (seed 1)' '3 passed, 0 failed, 0 skipped' &&
    saw '\1 & $c; spare; twice twice' new &&
    git diff --quiet
ok '--without replaces literal text in a copy, and names the case that then fails'
without 1 untracked new old &&
    out_has 'FAILED replaced-tests: no test fails with the replacement' &&
    saw 'a[0] && $b; spare; twice twice' old &&
    ran 1 kills
ok 'it fails if no test does, undoes the last replacement, and does not repeat a run that passed'
plan build 'quick 1' &&
    without 1 guard 'a[0]' x &&
    out_has 'FAILED replaced-build'
ok 'a replacement that does not build proves nothing'
rm untracked &&
    plan kills 'quick 1' &&
    without 1 guard 'a[0]' x &&
    out_has 'FAILED named-tests' &&
    saw 'a[0] && $b; spare; twice twice'
ok 'after a change of the source, the tests must pass with the text again'
without 1 guard twice x &&
    out_has 'must occur once in guard, but occurs 2 times' &&
    without 1 guard absent x &&
    out_has 'occurs 0 times' &&
    without 1 ../seen spare x &&
    out_has "there is no source file '../seen'" &&
    check 64 --without guard spare x
ok 'the text must occur once in a source file, and a test must be named'
program tests/e2e/kills.sh 'exec act kills'

refuses_tiers() { # EDIT MESSAGE
    sed -i.good "$1" tests/tiers &&
        check 1 &&
        mv tests/tiers.good tests/tiers &&
        out_has "FAILED tiers: tests/tiers: error: $2" &&
        ran 0 build
}
refuses_tiers /slow/d 'add a row for e2e/slow.sh' &&
    refuses_tiers '$a e2e/gone.sh all all' 'there is no script e2e/gone.sh' &&
    refuses_tiers /slow/p 'e2e/slow.sh has two rows' &&
    refuses_tiers s/never/nver/ 'combinations/peers.sh needs one of'
ok 'each script needs one valid row in tests/tiers, and each row a script'
manual=docs
program tests/e2e/slow.sh "exec act slow \$top_srcdir/$manual" &&
    refuses_tiers '' 'e2e/slow.sh reads the manual'
ok 'a script that names the manual must be marked'
sed -i '/slow/s/$/ 30 docs/; /kills/s/$/ 200/' tests/tiers &&
    check 0 &&
    same "$(cat "$folder/order")" 'tests/e2e/kills.sh tests/e2e/main.sh tests/e2e/cli.sh tests/base/test_unit'
ok 'the script with the most seconds starts first'

echo 'e2e/one_cuda.sh all never' >>tests/tiers
program tests/e2e/one_cuda.sh 'exec act "cuda$WAFERD_REQUIRE_GPU"' && sed -i 's|^TESTS = |&tests/e2e/one_cuda.sh |' build-check/quick/Makefile &&
    program "$folder/bin/nvidia-smi" 'echo No devices were found' && check 1 --gpu && out_has 'lists no GPU' && ran 0 build &&
    program "$folder/bin/nvidia-smi" 'echo GPU 0: A' && check 0 --gpu && ran 1 cuda1 && ran 0 main
ok '--gpu fails without a GPU, and else runs only the tests that use one'

sed -i /one_cuda/d tests/tiers
# The parts need a script in each of these folders.
mkdir tests/slurm tests/trainers docs
for test in slurm/pool trainers/torch; do
    program "tests/$test.sh" "exec act ${test#*/}"
    echo "$test.sh release release" >>tests/tiers
    sed -i "s|^TESTS = |&tests/$test.sh |" Makefile.in
done
echo first >docs/guide.md
seed_of() { sed -n "s/^$1 .* seed=\([0-9]*\) .*/\1/p" "$runs" | sort -u; } # NAME
has_part() { grep -qE "^    $1 +$2" "$folder/out"; }                       # PART STATE

check 1 --release --list &&
    has_part core 'not run' &&
    check 64 --release --part none &&
    out_has "there is no part 'none'" &&
    check 64 --part core
ok '--release lists its parts, and refuses an unknown one'

check 0 --release --part core &&
    ran 1 'main gcc .* releases=all' &&
    ran 1 'peers gcc' &&
    ran 0 '.* sanitizers' &&
    ran 0 pool &&
    ran 0 slow &&
    first_seed=$(seed_of main) &&
    [ "$first_seed" -gt 1 ] &&
    has_part core passed &&
    check 1 --release --list
ok 'one part runs alone, with all releases and a new seed, and does not complete the check'

plan check-unstable 'project 1 kill' &&
    plan pool 'gcc 1' &&
    check 137 --release &&
    ran 0 'main gcc' &&
    ran 1 'torch gcc' &&
    ran 1 'slow sanitizers' &&
    ran 1 'pool sanitizers' &&
    ran 1 'test_unit tsan' &&
    ran 0 'main tsan' &&
    ran 1 fuzzer &&
    ran 1 lint &&
    ran 1 cross-portable &&
    same "$(seed_of pool)" "$first_seed"
ok 'the whole check skips that part, continues after a failed one, and retries nothing'
check 0 --release &&
    same "$(grep -vE '^(dependencies|build) ' "$runs" | cut -d ' ' -f 1,3 | xargs)" \
        "pool seed=$first_seed check-unstable seed=$first_seed slow seed=$first_seed" &&
    has_part slurm 'passed in [0-9]+ s, after 1 failed' &&
    check 0 --release --list
ok 'after an interruption it runs only the open parts, with the same seed, and shows the earlier failure'

echo second >docs/guide.md &&
    check 1 --release --list &&
    has_part docs outdated &&
    check 0 --release &&
    same "$(grep -vE '^(dependencies|build) ' "$runs" | cut -d ' ' -f 1,3)" "slow seed=$first_seed"
ok 'a change of the manual repeats only the scripts that read it'
seed=$((first_seed + 1)) check 1 --release --list &&
    has_part core outdated &&
    check 0 --release --list
ok 'a part that has passed with another seed does not count'

echo 'tests/e2e/main.sh second' >>tests/flaky &&
    check 1 --release --list &&
    has_part core outdated &&
    check 1 --release --part lint &&
    out_has 'FAILED flaky: tests/flaky must list no case' &&
    has_part lint failed
ok 'a change of the code outdates every part, and a release accepts nothing flaky'
plan main 'gcc 1 edit' &&
    check 1 --release --part core &&
    out_has 'FAILED core: the source has changed during this part' &&
    check 1 --release --list &&
    has_part core outdated
ok 'a part does not pass if the code changes meanwhile'
check 0 --release --part builds &&
    touch -d '1 hour ago' build-check/release/sanitizers/Makefile &&
    check 0 --release --part sanitizers &&
    ran 1 'main sanitizers'
ok 'a part uses the build of an earlier run, although make must first renew its Makefile'
finish
