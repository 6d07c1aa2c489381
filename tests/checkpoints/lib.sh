# lib.sh - sourced by the tests of a job's files.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/programs/lib.sh"

quick='retry.backoff={first: 0.01s, max: 0.01s}'
files_in() { (cd "$1" && find . ! -type d ! -name .waferd-job | cut -c3- | sort | xargs); }
scratch() { echo "$dir/spool/work/$(id -u)/$1"; }
held() { run 0 requeue --hold "$1" && within 20 is "$1" .state HELD; }
pieces_bytes() { cat "$dir/vault/ckpt/$1"/pieces/* | wc -c; }
head -c 3000000 /dev/urandom >weights
