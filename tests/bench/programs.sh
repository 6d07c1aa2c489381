#!/bin/sh
# programs.sh [jobs|short|sleeping|restart|checkpoint|restic|written|training|ending|outputs|watch]...: real programs beside their peers, one JSON figure per line.
# A comparison is left out if its peer is missing: scripts/install-deps slurm torch bench, and WAFERD_TORCH_PYTHON.
# shellcheck disable=SC1091,SC2013,SC2016,SC2086
set -eu
top_builddir=$(realpath "${top_builddir:-.}") top_srcdir=$(realpath "${top_srcdir:-$(dirname "$0")/../..}")
export top_builddir top_srcdir
. "$top_srcdir/tests/peers/slurm.sh"
dir=$(mktemp -d "${BENCH_DIR:-/var/tmp}/waferd-bench.XXXXXX")
export WAFER_SOCKET="$dir/dev/waferd.sock" PATH="$top_builddir:$PATH"
cd "$dir"
waferd --dev "$dir/dev" --speed 1 --pool wafer=cs3:256 2>waferd.log &
daemon=$!
trap 'set +e; slurm_stop; kill $daemon; wait $daemon; rm -rf "$dir"' EXIT
trap 'exit 130' INT TERM

now() { date +%s.%N; }
calc() { awk "BEGIN { printf \"%.4g\n\", $1 }"; }
median() { sort -g | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }
of_pairs() { awk "{ print $1 }" pairs | median; }
seconds() { began=$(now) && "$@" >/dev/null && calc "$(now) - $began"; }
await() { timeout 600 sh -c "until $1; do sleep 0.02; done" 2>/dev/null; }
figure() { jq -cn --arg name "$1" --argjson value "$2" --arg note "$3" --arg unit "${4:-x}" '{$name, $value, $unit, limit: null, $note}'; }

our_array() { wafer run -q --detach --wait --array 1-1000 /bin/true; }
slurm_array() { sbatch -Q -o /dev/null --array 1-1000 true.sh && await '[ "$(wc -l <slurm/done)" -ge 1000 ]'; }
start_ms() { # the median from before the submitting command to the first command of the job
    for i in $(seq 15); do
        rm -f stamp && sleep "0.$((i * 37 % 90 + 10))" && began=$(now)
        "$@" >/dev/null && await '[ -s stamp ]' && calc "($(cat stamp) - $began) * 1000"
    done | median
}

bench_jobs() {
    slurm_is_installed || { echo '# Slurm is missing: its comparisons are skipped' >&2 && return; }
    printf '#!/bin/true\n' >true.sh
    printf '#!/bin/sh\nexec date +%%s.%%N >stamp\n' >stamp.sh && chmod +x stamp.sh
    ours=$(for _ in 1 2 3; do seconds our_array; done | median)
    our_start=$(start_ms wafer run -q --detach ./stamp.sh)
    slurm_start "$dir/slurm" 4 64 "JobCompType=jobcomp/filetxt
JobCompLoc=$dir/slurm/done
SchedulerParameters=defer,batch_sched_delay=1,sched_interval=1,sched_min_interval=0,default_queue_depth=10000,bf_interval=1,bf_continue"
    theirs=$(seconds slurm_array)
    their_start=$(start_ms sbatch -Q -o /dev/null stamp.sh)
    slurm_stop
    systemd=$("$top_srcdir/tests/bench/programs_systemd.sh" | sed -n 's/^rate //p')
    figure program_jobs_vs_slurm "$(calc "$theirs / $ours")" \
        "an array of 1,000 /bin/true on 256 slots: $(calc "1000 / $ours") jobs/s, Slurm $(calc "1000 / $theirs")"
    [ -z "$systemd" ] || figure program_jobs_systemd_vs_slurm "$(calc "$systemd * $theirs / 1000")" "the same with the packaged units: $systemd jobs/s"
    figure program_start_vs_slurm "$(calc "$their_start / $our_start")" "median of 15: $our_start ms, Slurm $their_start ms"
}

xargs_array() { seq 1000 | xargs -P 256 -n 1 /bin/true; }
our_submissions() { for _ in $(seq 300); do wafer run -q --detach /bin/true; done >ids && xargs wafer wait -q <ids; }
spooler() { TS_SOCKET=$dir/tsp.sock TMPDIR=$dir/tsp TS_SLOTS=256 tsp "$@"; }
spooler_submissions() {
    for _ in $(seq 300); do TS_SOCKET=$dir/tsp.sock TMPDIR=$dir/tsp tsp /bin/true; done
    spooler -w && while spooler | grep -qE 'queued|running'; do :; done
}

# Both sides have 256 slots, and their servers are already running. The pairs alternate, without a pause.
bench_short() {
    for _ in 1 2 3 4 5; do echo "$(seconds our_array) $(seconds xargs_array)"; done >pairs
    figure program_jobs_over_xargs "$(of_pairs '$1 / $2')" "an array of 1,000 /bin/true: $(of_pairs '$1') s, xargs -P $(of_pairs '$2') s; median of 5 pairs"
    command -v tsp >/dev/null || { echo '# task-spooler is missing: program_submissions_over_tsp is skipped' >&2 && return; }
    mkdir tsp && spooler >/dev/null
    for _ in 1 2 3 4 5; do echo "$(seconds our_submissions) $(seconds spooler_submissions)" && spooler -C; done >pairs
    spooler -K
    figure program_submissions_over_tsp "$(of_pairs '$1 / $2')" \
        "300 submissions of /bin/true until the last ends: $(of_pairs '$1') s, task-spooler $(of_pairs '$2') s; median of 5 pairs"
}

family() { echo "$1" && for child in $(cat /proc/"$1"/task/*/children); do family "$child"; done; }
of_processes() { for pid in $pids; do cat /proc/"$pid"/$1; done; } # FILE_PATTERN
cpu_ns() { of_processes 'task/*/schedstat' | awk '{ sum += $1 } END { printf "%.0f", sum }'; }

# The processes are the controller, the agent and all of their descendants. They are measured for 60 s, from 30 s after the start.
bench_sleeping() {
    id=$(wafer run -q --detach --array 1-256 sh -c 'echo $PPID >>supervisors; exec sleep 999')
    await '[ "$(wc -l <supervisors)" = 256 ]' && sleep 30
    pids=$({ family $daemon && family "$(cut -d' ' -f1 dev/wafersim.pid)" &&
        while read -r pid; do family "$(sed -n 's/^PPid:.//p' "/proc/$pid/status")"; done <supervisors; } | sort -u)
    before=$(cpu_ns) && sleep 60
    figure sleeping_256_cpu_percent "$(calc "($(cpu_ns) - $before) / 60e7")" 'of one core, in all' %
    figure sleeping_job_memory_mb "$(of_processes smaps_rollup | awk '/^Pss:/ { sum += $2 } END { print sum * 1024 / 256e6 }')" \
        "proportional memory for each job, with its sleep; $(for pid in $pids; do find "/proc/$pid/fd" -lname '*inotify'; done | wc -l) inotify instances in all" MB
    wafer cancel -q --now --yes "$id" >/dev/null && await '[ "$(wafer -o json ls | jq .total)" = 0 ]'
}

restart_ms() { # the median from the kill of a rank to the first command of its successor
    : >stamps && "$@" >restart.log 2>&1 && awk 'NR > 1 && NR % 2 { print ($1 - killed) * 1000 } { killed = $1 }' stamps | median
}

bench_restart() {
    [ -n "${WAFERD_TORCH_PYTHON-}" ] || { echo '# WAFERD_TORCH_PYTHON is not set: torchrun is skipped' >&2 && return; }
    head -c 1M /dev/urandom >small
    cat >dies.sh <<'END'
[ "$RANK" = 0 ] || { [ "$(wc -l <stamps)" -ge 18 ] || exec sleep 99; exit 0; }
date +%s.%N >>stamps
n=$(wc -l <stamps)
[ "$n" -lt 18 ] || exit 0
[ -z "${WAFER_JOB_ID-}" ] || wafer ckpt announce small --step "$n"
sleep "0.$((500 + n * 7))"
date +%s.%N >>stamps
kill -9 $$
END
    ours=$(restart_ms wafer run --systems 2 --set retry.count=without_progress sh dies.sh) # its last restart writes no output
    theirs=$(restart_ms env TORCH_DISABLE_SHARE_RDZV_TCP_STORE=1 "$WAFERD_TORCH_PYTHON" -m torch.distributed.run \
        --master-addr 127.0.0.1 --nproc-per-node 2 --max-restarts 20 --no-python sh dies.sh)
    figure restart_vs_torchrun "$(calc "$theirs / $ours")" "2 ranks, median of 9: $ours ms with a 1 MiB restore, torchrun $theirs ms"
}

copy_and_hash() { cp -r --reflink=never large copy && sync copy/* && b2sum copy/*; }
peak_mb() { awk '/^VmHWM/ { printf "%d", $2 / 1024 }' "/proc/$1/status"; }

bench_checkpoint() {
    mkdir large && head -c 1G /dev/urandom >large/0
    for i in 1 2 3 4; do tail -c +$((i + 1)) large/0 >large/$i; done # equal files would be stored once
    sync
    theirs=$(seconds copy_and_hash)
    rm -r copy && sync
    id=$(wafer run -q --detach sh -c 'echo $PPID >supervisor; date +%s.%N >began
        wafer ckpt announce large --step 1 && touch stored && exec sleep 999')
    await '[ -e stored ]' && await "wafer ckpt ls $id | grep -qE 'COMMITTED|VERIFIED'"
    ours=$(calc "$(now) - $(cat began)")
    await "wafer ckpt ls $id | grep -q VERIFIED"
    figure checkpoint_vs_copy "$(calc "$theirs / $ours")" \
        "5 GiB: $ours s, cp with sync and b2sum $theirs s; peak MB in all: supervisor $(peak_mb "$(cat supervisor)"), agent $(peak_mb "$(cut -d' ' -f1 dev/wafersim.pid)"), controller $(peak_mb $daemon)"
    wafer cancel -q --now "$id" >/dev/null
}

restic() { RESTIC_PASSWORD=bench RESTIC_COMPRESSION=off "$restic" -q --no-cache -r repository "$@"; }
uncache() { sync && find "$@" -type f -exec dd if={} iflag=nocache count=0 status=none ';'; }
restic_store() { restic backup weights && sync; }
restic_export() { restic restore latest --target copy && sync; }
our_export() { wafer ckpt export -q "$id" copy && sync; }

# Both tools store a file that is in the page cache, and export from a store that is not. Each time ends after a sync.
bench_restic() {
    restic=$("$top_srcdir/scripts/install-deps" --cache)/bench/bin/restic
    [ -x "$restic" ] || { echo '# restic is missing: its comparisons are skipped' >&2 && return; }
    rm -rf large pairs && head -c 2G /dev/urandom >weights
    for _ in 1 2 3; do
        restic init >/dev/null && sync && their_store=$(seconds restic_store)
        id=$(wafer run -q --detach --wait sh -c 'ln weights $WAFER_CKPT_DIR/step-1.pt; date +%s.%N >began')
        await "wafer ckpt ls $id | grep -q VERIFIED" && sync && our_store=$(calc "$(now) - $(cat began)")
        uncache repository && their_export=$(seconds restic_export) && cmp weights copy/weights && rm -r copy repository
        uncache dev/vault && our_export=$(seconds our_export) && cmp weights copy/step-1.pt && rm -r copy
        echo "$their_store $our_store $their_export $our_export" >>pairs
        wafer data delete -q --yes "$id" >/dev/null
    done
    rm weights
    figure store_vs_restic "$(of_pairs '$1 / $2')" "2 GiB until verified: $(of_pairs '$2') s, restic $(of_pairs '$1') s; median of 3 pairs"
    figure export_vs_restic "$(of_pairs '$3 / $4')" "2 GiB: $(of_pairs '$4') s, restic $(of_pairs '$3') s; median of 3 pairs"
}

# What the supervisor, the agent and the controller have written to files. The kernel counts a page when it becomes dirty.
written_bytes() { for pid in "$(cat supervisor)" "$(cut -d' ' -f1 dev/wafersim.pid)" $daemon; do cat "/proc/$pid/io"; done | awk '/^write_bytes/ { sum += $2 } END { printf "%.0f", sum }'; }

# The program keeps running, so its save has to be protected from it.
bench_written() {
    rm -rf large out supervisor go
    id=$(wafer run -q --detach --output-dir out sh -c 'echo $PPID >supervisor; until [ -e go ]; do sleep 0.1; done
        head -c 2G /dev/urandom >out/step-1.pt; exec sleep 999')
    await '[ -s supervisor ]' && before=$(written_bytes) && touch go && await "wafer ckpt ls $id | grep -q VERIFIED"
    figure written_vs_save "$(calc "($(written_bytes) - $before) / 2^31")" 'bytes that Waferd writes to back up a new save of 2 GiB, divided by its size'
    wafer cancel -q --now "$id" >/dev/null && await "wafer data delete -q --yes $id >/dev/null" && rm -r out
}

# A fixed amount of work on one core, in five parts. Each is followed by a save of 256 MiB, and the last two are kept.
# The times run from the command to its exit, so Waferd's includes the start and the last backup.
train() { rm -rf out && mkdir out && sync && seconds "$@" python3 train.py "$work"; } # [WRAPPER...]
bench_training() {
    cat >train.py <<'END'
import hashlib, os, sys, time
block, weights = bytes(1 << 20), bytearray(os.urandom(256 << 20))
if sys.argv[1] == "calibrate":
    began = time.process_time()
    for _ in range(1000):
        hashlib.md5(block)
    sys.exit(print(int(1000 / (time.process_time() - began))))
for step in range(1, 51):
    for _ in range(int(sys.argv[1])):
        hashlib.md5(block)
    print("step", step, "loss", 1 / step, flush=True)
    if step % 10 == 0:
        weights[::4096] = os.urandom(len(weights) // 4096)
        with open(f"out/step-{step}.pt", "wb") as file:
            file.write(weights)
        if step > 20:
            os.remove(f"out/step-{step - 20}.pt")
END
    work=$(python3 train.py calibrate) && : >pairs
    for pair in $(seq "${TRAINING_PAIRS:-7}"); do # the two take turns in going first
        [ $((pair % 2)) = 0 ] || plain=$(train)
        ours=$(train wafer run -q --name training --output-dir out)
        wafer ckpt ls training | grep -q '@50.*VERIFIED'
        await 'wafer data delete -q --yes training >/dev/null'
        [ $((pair % 2)) = 1 ] || plain=$(train)
        echo "$plain $ours" >>pairs
    done
    rm -r out
    added=$(awk '{ print $2 - $1 }' pairs | sort -g)
    figure training_added_s "$(echo "$added" | median)" \
        "plain $(of_pairs '$1') s; from $(echo "$added" | head -n 1) s to $(echo "$added" | tail -n 1) s in $(wc -l <pairs) pairs" s
}

# From the exit of a program that has just saved until its job has succeeded. The limit is a sync of the same file.
bench_ending() {
    head -c 256M /dev/urandom >weights && : >pairs
    for _ in $(seq 9); do
        rm -rf out && mkdir out && sync && cp weights out/model.pt && plain=$(seconds sync out/model.pt)
        rm -r out && sync && wafer run -q --name ending --output-dir out sh -c 'cp weights out/model.pt && date +%s.%N >stamp'
        echo "$plain $(calc "$(now) - $(cat stamp)")" >>pairs && await 'wafer data delete -q --yes ending >/dev/null'
    done
    rm -r out weights
    figure ending_wait_s "$(of_pairs '$2')" "after a save of 256 MiB; its sync alone takes $(of_pairs '$1') s; medians of 9" s
}

vault_bytes() { du -sb "dev/vault/ckpt/$id" | cut -f1; }

# The job rewrites a 1 GiB save with the same bytes, so that every announcement has to copy it.
bench_outputs() {
    rm -rf large && head -c 1G /dev/urandom >state
    cat >saves.sh <<'END'
[ "$WAFER_ATTEMPT" = 1 ] || exit 0
for step in 1 2 3; do
    cp --reflink=never state "$WAFER_CKPT_DIR/state" && sync
    a=$(date +%s.%N) && cp state copy && b=$(date +%s.%N) && rm copy && sync
    c=$(date +%s.%N) && wafer ckpt announce "$WAFER_CKPT_DIR/state" --step $step && echo "$a $b $c $(date +%s.%N)" >>times
    until [ -e "next$step" ]; do sleep 0.1; done
done
END
    id=$(wafer run -q --detach sh saves.sh)
    for step in 1 2 3; do
        await "wafer ckpt ls $id | grep -q '@$step.*VERIFIED'"
        [ $step != 1 ] || first=$(vault_bytes)
        [ $step = 3 ] || touch "next$step"
    done
    figure announce_vs_cp "$(awk '{ print ($4 - $3) / ($2 - $1) }' times | median)" '1 GiB, time blocked; median of 3 pairs'
    figure unchanged_stored_percent "$(calc "($(vault_bytes) - $first) * 50 / $first")" 'growth of the vault per rewritten, equal save of 1 GiB' %
    wafer requeue -q "$id" >/dev/null && wafer wait -q "$id" >/dev/null
    figure same_host_fetch_percent "$(calc "$(wafer logs "$id" | sed -n 's/.*; \([0-9]*\) bytes were fetched/\1/p') * 100 / 2^30")" 'after a requeue' %
}

bench_watch() {
    for i in $(seq 100); do mkdir -p "watched/$i" && (cd "watched/$i" && seq 1000 | xargs touch); done
    id=$(sleep 1 && wafer run -q --detach --output-dir watched sh -c 'echo $PPID >watcher; while sleep 1; do date >>watched/train.log; done')
    await '[ -s watcher ]' && sleep 60
    figure watch_cpu_percent "$(awk -v hz="$(getconf CLK_TCK)" '{ print ($14 + $15) * 100 / hz / 60 }' "/proc/$(cat watcher)/stat")" \
        "the supervisor's first minute, with 100,000 untouched files and one log" %
    wafer cancel -q --now "$id" >/dev/null
}

await 'wafer run -q true'
[ $# -gt 0 ] || set -- jobs short sleeping restart checkpoint restic written training ending outputs watch
for part; do "bench_$part"; done
