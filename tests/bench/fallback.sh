#!/bin/sh
# fallback.sh: how much longer a move to Slurm takes than sbatch, as one JSON figure.
# shellcheck disable=SC1091,SC2154,SC2016
: "${top_srcdir:=$(dirname "$0")/../..}"
. "$top_srcdir/tests/peers/slurm.sh"
slurm_is_installed || { echo '# Slurm is missing: fallback_over_sbatch_s is skipped' >&2 && exit; }
. "$top_srcdir/tests/programs/slurm_lib.sh"
slurm_cluster >&2 && slurm_site >&2 || exit
program job <<'END'
[ "${WAFER_POOL-}" = wafer ] || exec date +%s.%N >stamp
wafer ckpt announce helpers --step 1 && exec sleep 999
END

seconds() { # from the command to the stamp; the pause varies the phase of Slurm's scheduler
    rm -f stamp && sleep "1.$((i * 37 % 90 + 10))" && began=$(date +%s.%N) && "$@" >/dev/null &&
        within 60 test -s stamp >&2 && jq -n "$(cat stamp) - $began"
}
for i in $(seq 11); do
    id=$(start --fallback gpu ./job) && within 30 has_verified "$id" 1 >&2 && seconds wafer fallback "$id" >>ours &&
        seconds sbatch -Q -o /dev/null job >>theirs || exit
done
jq -cn --slurpfile ours ours --slurpfile theirs theirs '[$ours, $theirs | sort[5] * 1000 | round] |
    {name: "fallback_over_sbatch_s", value: ((.[0] - .[1]) / 1000), unit: "s", limit: null, note: "\(.[0]) ms, sbatch \(.[1]) ms"}'
