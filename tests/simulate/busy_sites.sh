#!/bin/sh
# busy_sites.sh [SITES PERCENT]: on seeded busy sites, a move to a slower pool rarely harms a job. With return_after,
# at most PERCENT of the moves end later. The sites are the same for every WAFERD_SEED, because a few sites change that
# share by several points. The default sample has 46 moves, of which 46% end later without return_after.
# shellcheck disable=SC1091,SC2154 # lib.sh has the variables
sites=${1:-60} later_percent=${2:-25}
. "${top_srcdir:=$(dirname "$0")/../..}/tests/simulate/lib.sh"

search() { # OPTION...
    python3 "$here/busy_sites.py" "$top_builddir/wafer" "$sites" "$@" >out &&
        sed 's/^/# /' out &&
        holds ".moves >= $sites / 2"
}

search &&
    holds '.timeouts <= 0.01 * .moves'
ok 'at most 1% of the moves end in a new timeout'

search --return-after 30m &&
    holds ".timeouts <= 0.01 * .moves and .later <= $later_percent / 100 * .moves"
ok "with return_after, at most $later_percent% also end later than without a fallback"
finish
