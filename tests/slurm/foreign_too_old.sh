#!/bin/sh
# The release before the previous one leaves jobs in a native pool. Its agents finish their programs, but start no other.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
: "${top_srcdir:=$(dirname "$0")/../..}"
release=$("$top_srcdir/tests/compat/build_releases.sh" --first)
. "$top_srcdir/tests/slurm/upgrade_lib.sh"

printf '#!/bin/sh\n#SBATCH --no-requeue\necho once >>~/script.runs\n' >once.sh
install_build "$old" && foreign_start 1 "$requeuing" && foreign_up --native &&
    running=$(there ./job) && within 60 runs_attempt "$running" 1 && partition DOWN &&
    queued=$(there --set retry.max=0 ./job) && within 60 in_slurm "$queued" PENDING && in_queue=$(slurm_id "$queued") &&
    script=$(wafer submit -q --queue cluster --snapshot once.sh) && within 60 in_slurm "$script" PENDING && go_away
ok "release $release leaves a running job, a queued job and a queued script"

# An agent that cannot reach the controller would start from its order.
install_build "$current" && come_back && within 120 wafer exec "$running" true && partition UP && within 120 runs_attempt "$queued" 1 &&
    has_event "$queued" "LAUNCH_REFUSED.*is version $release" && [ "$(slurm_id "$queued")" -gt "$in_queue" ]
ok 'the launch of the queued job is refused, and the job is submitted again'
touch "$far/go" && finishes "$running" 1 && finishes "$queued" 1
ok 'both jobs finish in one attempt'
ends 0 "$script" && has_event "$script" LAUNCH_REFUSED && same "$(cat "$far/script.runs")" once && within 60 has_empty_boxes
ok 'a script that may not be requeued runs once'
finish
