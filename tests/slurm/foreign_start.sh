#!/bin/sh
# What a job needs in order to start on the foreign cluster: the controller, and its paths.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # the libraries have the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/foreign_lib.sh"

on_cluster() { start --queue cluster --gpus 1 --snapshot "$@"; }
in_slurm() { [ "$(cluster_run squeue -h -j "$(slurm_id "$1")" -o %T)" = "$2" ]; } # JOB STATE
partition() { cluster_run scontrol update PartitionName=main State="$1"; }
have_left() { for job; do has_left "$job" || return; done; }
lost_nothing() { # JOB...
    for job; do
        ends 0 "$job" && has_event "$job" 'could not start without the controller' &&
            ! has_event "$job" 'LAUNCH_REFUSED\|SYSTEM_LOST' || return
    done
}

# A write lease on the job's snapshot keeps its restore waiting for the vault, while `blocked` exists.
block_snapshot() { # JOB
    python3 - "$ada/.local/state/waferd/one/vault/ckpt/$1/pieces/"* <<'END' &
import fcntl, os, signal, sys, time
signal.signal(signal.SIGIO, signal.SIG_IGN)
with open(sys.argv[1]) as piece:
    fcntl.fcntl(piece, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    os.mkdir("blocked")
    while os.path.exists("blocked"):
        time.sleep(0.1)
END
    within 20 test -d blocked
}

foreign_start 2 && foreign_up --set nodes=8 && printf '%s: 8s\n' lease program_lease >>"$site" && run 0 down && come_back &&
    running=$(on_cluster sh -c '. ./helpers; echo waiting; await ~/go') && within 60 logged "$running" waiting &&
    restoring=$(on_cluster --hold true) && block_snapshot "$restoring" && run 0 release "$restoring" && within 60 has_event "$restoring" 'restore is waiting' &&
    partition DOWN && single=$(on_cluster true) && leased=$(on_cluster --set program.on_lost_contact=stop true) &&
    pair=$(start --snapshot --queue cluster --systems 2 --set program.gpus_per_system=1 true) &&
    within 60 has_node "$single" && within 60 has_node "$leased" && within 60 has_node "$pair" && go_away && partition UP &&
    within 60 in_slurm "$single" RUNNING && within 120 have_left "$restoring" "$single" "$leased" "$pair" && in_slurm "$running" RUNNING
ok 'jobs that Slurm starts without the controller free their nodes, and a running job keeps its node'

rmdir blocked && come_back && touch "$far/go" && lost_nothing "$restoring" "$single" "$leased" "$pair" && is "$single" .attempt 1 && ends 0 "$running" &&
    is "$running" .attempt 1 && within 60 rmdir "$far/.cache/waferd/outbox" 2>/dev/null
ok 'they run when the controller is back, and use no retry'

mkdir data && echo rows >data/set && chown -R 61235 data && answers=$ada/.local/state/waferd/one/cluster-paths
held() { run 0 run -d --hold "$@" true; }
held --queue cluster && err_has 'warning: pool cluster lacks the working directory /home/ada/project,' &&
    held --fallback cluster && err_has 'fallback.program.workdir=DIR' &&
    held --snapshot --link data --fallback cluster && err_has 'lacks the linked path /home/ada/project/data' && ! err_has 'working directory /' &&
    touch box.sif && held --queue cluster --set program.workdir=/u/grace --image "$workdir/box.sif" --mount "$workdir/data:/data" &&
    err_has 'lacks the image /home/ada/project/box.sif' && err_has 'lacks the mount /home/ada/project/data' && held && ! err_has lacks
ok 'a submission warns of each path that the cluster lacks'

mkdir "$far/data" && echo far rows >"$far/data/set" && set -- --snapshot --link data --fallback cluster --set fallback.program.workdir=/u/grace &&
    run 0 run -d "$@" sh -c '[ "$WAFER_POOL" = cluster ] || exec sleep 600; cat data/set' && ! err_has lacks && id=$(last_job) &&
    within 60 is "$id" .state RUNNING && run 0 fallback "$id" && ends 0 "$id" && logged "$id" 'far rows'
ok "the warning's remedy leads a link to the cluster's copy"

# This ssh never answers, and counts its calls.
printf '#!/bin/sh\necho >>~/calls\nexec sleep 600\n' >"$ada/venv/bin/ssh" && chmod +x "$ada/venv/bin/ssh" && held "$@" && test ! -e "$ada/calls" &&
    rm -r "$answers" && held "$@" && err_has 'were not tested' && held --queue cluster && same "$(wc -l <"$ada/calls")" 1
ok 'a sweep asks once, and a silent ssh does not block a submission'
finish
