#!/bin/sh
# The previous release leaves jobs in a native pool, and this one takes them over.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
: "${top_srcdir:=$(dirname "$0")/../..}"
release=$("$top_srcdir/tests/compat/build_releases.sh" --last)
. "$top_srcdir/tests/slurm/upgrade_lib.sh"

install_build "$old" && foreign_start 1 "$requeuing" && foreign_up --native &&
    running=$(there ./job) && crashing=$(there ./job crash) && within 60 runs_attempt "$running" 1 && within 60 runs_attempt "$crashing" 1 &&
    partition DOWN && queued=$(there ./job) && within 60 in_slurm "$queued" PENDING && in_queue=$(slurm_id "$queued") &&
    dependent=$(there --after "$queued" ./job) && go_away
ok "release $release leaves two running jobs, a queued one and its dependent"

install_build "$current" && come_back && touch "$far/go" && finishes "$running" 1
ok 'the running job finishes after the upgrade'

go_away && partition UP && within 120 has_left "$queued" && come_back && finishes "$queued" 1 && same "$(slurm_id "$queued")" "$in_queue"
ok 'the queued job keeps its place, and starts from its old order without the controller'

finishes "$crashing" 2 && finishes "$dependent" 1 && within 60 has_empty_boxes
ok 'the controller retries a crash under the old agent, and starts the dependent'
finish
