# check-release.sh — sourced by ./check: the parts of ./check --release, and the record of those that have passed.
#
# The *code* is the working tree without the manual. A *key* is a hash of what a result depends on. These stay in $work:
#
#   seed          the seed of every part
#   complete      the key of the code on which all parts have passed; other code then gets a new seed
#   built/NAME    the key of that build
#   runs/PART     a line for each run of the part that has ended: its key, passed or failed, and its seconds
# shellcheck shell=sh

# The function of the part NAME is part_NAME. Each part builds and installs what it needs, so any can run first.
parts='peers            install the peers, and build the two previous releases
builds           the Debian packages, the build with sanitizers and the other architecture
lint             the lint of the whole tree
core             the unit tests, and the scripts of no other part
slurm            the scripts in tests/slurm
trainers         the scripts in tests/trainers and tests/adapters
sanitizers       the tests with the address and undefined-behaviour sanitizers, apart from tests/slurm
sanitizers_slurm the scripts in tests/slurm with those sanitizers
threads          the unit tests with ThreadSanitizer
fuzzers          each fuzz target for 5 s
unstable         ./quickstart and the unit tests on the unstable suite of Debian
docs             the scripts that read the manual; a change of the manual repeats only this part'
part_names=$(echo "$parts" | cut -d ' ' -f 1)
manual_paths='^(docs/|man/.*[.][1-8]$|mkdocs[.]yml$|[^/]*[.]md$|tests/.*README[.]md$)'

# ---- keys and records ----

hash_input() { git -C "$root" hash-object --stdin; }

# Set the keys of the working tree as it is now, with and without the manual.
read_source_keys() {
    source_key=$(source_tree "$work/source.index")
    code_key=$(git -C "$root" ls-tree -r "$source_key" | awk -F '\t' -v manual="$manual_paths" '$2 !~ manual' | hash_input)
}

# key_of PART: the settings count too. For example, a user who is not root skips many tests.
key_of() {
    if [ "$1" = docs ]; then echo "$source_key $settings"; else echo "$code_key $settings"; fi | hash_input
}

runs_of() { grep -s "^$(key_of "$1") " "$work/runs/$1" || :; } # PART: on this code
has_passed() { runs_of "$1" | tail -n 1 | grep -q ' passed '; } # PART

describe_part() { # PART
    runs_of "$1" | awk -v is_known="$([ ! -e "$work/runs/$1" ] || echo yes)" '
        { earlier = failures; failures += $2 == "failed"; result = $2 " in " $3 " s" }
        END {
            if (!NR) print is_known ? "outdated" : "not run"
            else print result (earlier ? ", after " earlier " failed" : "")
        }'
}

# list_parts: true if every part has passed on this code.
list_parts() {
    open_parts=''
    echo "The parts of the release check, with WAFERD_SEED=$WAFERD_SEED:"
    for listed in $part_names; do
        has_passed "$listed" || open_parts="$open_parts $listed"
        printf '    %-17s %-18s %s\n' "$listed" "$(describe_part "$listed")" "$(echo "$parts" | sed -n "s/^$listed  *//p")"
    done
    [ -z "$open_parts" ] || { echo "These parts have not passed on this code:$open_parts" && return 1; }
    echo 'Every part has passed on this code.'
}

# A seed stays after a failure and its fix, so that the fix is tested with it.
choose_seed() {
    [ "$(cat "$work/complete" 2>/dev/null || echo "$code_key")" = "$code_key" ] || rm -f "$work/seed" "$work/complete"
    if [ -n "${WAFERD_SEED-}" ]; then
        [ "$is_listing" = yes ] || echo "$WAFERD_SEED" >"$work/seed"
    else
        [ -s "$work/seed" ] || echo $(($(od -An -N2 -tu2 /dev/urandom) + 2)) >"$work/seed"
        WAFERD_SEED=$(cat "$work/seed")
    fi
    export WAFERD_SEED
}

# Read the state of the check, before the run begins.
open_release() {
    for named in $named_parts; do
        echo "$part_names" | grep -qxFe "$named" || usage_error "there is no part '$named'; the parts are $(echo "$part_names" | xargs)"
    done
    git -C "$root" rev-parse --git-dir >/dev/null 2>&1 || usage_error '--release needs a Git checkout'
    mkdir -p "$work/built" "$work/runs"
    echo '*' >"$work/.gitignore" # DIR may be in the working tree
    export WAFERD_REQUIRE_PEERS=1
    read_source_keys
    choose_seed
    settings="$(id -u) $(test_settings)"
}

# ---- what the parts need ----

# keep_built NAME KEY COMMAND...: run the command, unless it has made $work/NAME for this key.
keep_built() {
    built_name=$1 built_key=$2
    shift 2
    [ "$(cat "$work/built/$built_name" 2>/dev/null)" != "$built_key" ] || [ ! -d "$work/$built_name" ] || return 0
    rm -rf "$work/built/$built_name" "${work:?}/$built_name"
    "$@"
    read_source_keys # a build of files that have changed meanwhile is not kept
    case $built_key in "$source_key" | "$code_key") echo "$built_key" >"$work/built/$built_name" ;; esac
}

need_peers() { # [SET...]
    install_peers "$@"
    if [ -z "${WAFERD_RELEASES_DIR-}" ]; then
        export WAFERD_RELEASES_DIR="$work/releases"
        require releases "$builder" "$WAFERD_RELEASES_DIR"
    fi
    use_installed_peers
}

need_all_peers() { need_peers oldest cerebras torch-pypi jax; }

# The packages contain the manual, and their tests run in a copy of the source.
need_packages() {
    keep_built gcc "$source_key" build_packages
    enter_packaged_build
}

need_sanitizers() { keep_built sanitizers "$code_key" build_sanitizers; }

build_other_architecture() {
    case $(uname -m) in x86_64) other=aarch64 ;; *) other=x86_64 ;; esac
    require cross-build env CFLAGS=-O1 PATH="${ccache:+/usr/lib/ccache:}$PATH" "$root/scripts/cross-portable" $other "$work/cross"
}

need_other_architecture() {
    keep_built cross "$code_key" build_other_architecture
    WAFERD_OTHER_ARCHIVE=$(echo "$work"/cross/waferd-*.tar.gz)
    export WAFERD_OTHER_ARCHIVE
}

# ---- the parts ----

# These conditions of tests_where divide the tests among the parts.
is_of_slurm='(!is_unit && test ~ "^tests/slurm/")'
is_of_trainers='(test ~ "^tests/(trainers|adapters)/")'

test_packages() { # STEP CONDITION
    need_all_peers
    need_packages
    run_tests "$1" "$tests_at_once" "$(tests_where "$2")"
}

test_sanitized_part() { # STEP CONDITION
    need_peers
    need_packages # some scripts take all programs but the controller from that build
    need_sanitizers
    test_with_sanitizers "$1" "sanitized != \"never\" && $2" 30
}

part_peers() { need_all_peers; }

part_builds() {
    need_packages
    need_sanitizers
    need_other_architecture
}

part_lint() {
    ! grep -qv -e '^#' -e '^$' "$root/tests/flaky" || fail_step flaky 'tests/flaky must list no case in a release'
    need_packages
    verify lint env top_builddir="$PWD" "$root/scripts/lint"
}

part_core() { test_packages core-tests "!reads_docs && !$is_of_slurm && !$is_of_trainers"; }

part_slurm() {
    need_other_architecture
    test_packages slurm-tests "!reads_docs && $is_of_slurm"
}

part_trainers() { test_packages trainers-tests "!reads_docs && $is_of_trainers"; }

part_sanitizers() {
    test_sanitized_part sanitizers-tests "!$is_of_slurm"
    check_cleaning
}

part_sanitizers_slurm() { test_sanitized_part sanitizers-slurm-tests "$is_of_slurm"; }

part_threads() {
    keep_built tsan "$code_key" build_with_clang tsan all --enable-werror --enable-tsan CFLAGS='-O1 -g1'
    cd "$work/tsan"
    unset WAFERD_ORACLE_DIR WAFERD_REQUIRE_PEERS
    run_tests tsan-tests "$tests_at_once" "$(tests_where is_unit)" WAFERD_FEW_SEEDS=1 TSAN_OPTIONS=halt_on_error=1
}

part_fuzzers() {
    keep_built fuzzing "$code_key" build_with_clang fuzzing fuzzers --enable-fuzzing CFLAGS='-O0 -g1'
    cd "$work/fuzzing"
    for source in "$root"/tests/fuzz/fuzz_*.c; do
        target=$(basename "$source" .c)
        corpus=$root/tests/fuzz/corpus/${target#fuzz_}
        [ -d "$corpus" ] || corpus=
        mkdir -p "corpus/$target"
        verify "$target" "tests/fuzz/$target" -max_total_time=5 "corpus/$target" ${corpus:+"$corpus"}
    done
}

part_unstable() { verify unstable env -u WAFERD_REQUIRE_PEERS "$root/scripts/check-unstable"; }

part_docs() { test_packages docs-tests reads_docs; }

# ---- a run ----

# run_part PART: a part that is interrupted, or whose build fails, ends the run and leaves no record.
run_part() {
    part_key=$(key_of "$1") part_start=$(date +%s) earlier_failures=$(wc -l <"$results/failed") part_result=passed
    say "the part $1"
    ("part_$1") # a part changes the directory and the environment
    read_source_keys
    [ "$(key_of "$1")" = "$part_key" ] || { fail_step "$1" 'the source has changed during this part' && exit 1; }
    [ "$(wc -l <"$results/failed")" -eq "$earlier_failures" ] || part_result=failed
    echo "$part_key $part_result $(($(date +%s) - part_start))" >>"$work/runs/$1"
}

has_passed_all() { list_parts >"$results/parts"; } # the report prints that list

check_release() {
    say "a release, with WAFERD_SEED=$WAFERD_SEED"
    prepare_for_all
    for part in ${named_parts:-$part_names}; do
        has_passed_all || :
        if [ -n "$named_parts" ] || ! has_passed "$part"; then run_part "$part"; fi
    done
    if has_passed_all; then
        echo "$code_key" >"$work/complete"
    elif [ -z "$named_parts" ] && [ ! -s "$results/failed" ]; then
        fail_step release 'the source has changed since some parts passed'
    fi
}
