# lib.sh - sourced by the tests of wafer simulate. They run in $folder, which has job.yaml: two days on four CS-3.
# shellcheck shell=sh disable=SC2034,SC2154
. "$top_srcdir/tests/e2e/lib.sh"
after_failure=
here=$top_srcdir/tests/simulate
umask 022
cd "$folder" || exit 99

cat >job.yaml <<END
apiVersion: wafer/v1
kind: Job
name: train
systems: {count: 4}
workload:
  model: {family: gpt, layers: 32, hidden: 4096, heads: 32, seq: 2048}
  precision: bf16
  batch: 512
  tokens: 45e9
END

simulate() { run 0 -o json simulate "$@"; }
calm() { simulate --faults 0 --seeds 1 "$@"; }

# holds FILTER: the filter is true of the last output.
holds() {
    [ "$(jq "def row: .items[0];
        def days: .result.end_s.median / 86400;
        def causes: [row.attempts[].cause];
        def sizes: [row.attempts[].system_count];
        def near(\$wanted; \$share): (. / \$wanted - 1 | fabs) <= \$share;
        $1" out)" = true ]
    checked "$1"
}

# policy DIRECTORY FILE KIND LINE
policy() {
    mkdir -p "$1" &&
        printf 'apiVersion: wafer/v1\nkind: %s\nserial: 1\n%s\n' "$3" "$4" >"$1/$2.yaml"
}

# ---- traces ----

# jobs_in FILE ROW...: a trace as sacct prints it. A row has the user, project, queue, QOS, minutes after 08:00,
# run time, limit and GPUs.
jobs_in() {
    file=$1 && shift
    echo 'JobIDRaw|User|Account|Partition|QOS|Submit|Elapsed|Timelimit|AllocTRES' >"$file"
    printf '%s\n' "$@" | awk '{ printf "%d|%s|%s|%s|%s|2026-10-05T%02d:%02d:00|%s|%s|gres/gpu=%d\n",
        NR, $1, $2, $3, $4, 8 + int($5 / 60), $5 % 60, $6, $7, $8 }' >>"$file"
}
on_gpus() { simulate --per-gpu --pool h100x8:8 --trace "$@"; } # FILE OPTION...
scheduling() { policy "$1" scheduling Scheduling "$2"; }       # DIRECTORY LINES

# figures FILTER: the filter is true of the first alternative's recorded jobs. `about` allows for the time of messages.
figures() {
    holds "def about(\$wanted): (. - \$wanted | fabs) < 0.1;
        def project(\$name): .projects[] | select(.name == \$name);
        row.recorded | $1"
}
