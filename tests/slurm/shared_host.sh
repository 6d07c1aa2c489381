#!/bin/sh
# The same submissions start as many jobs under Waferd as on one node of a real Slurm.
# Only the last submission of a mix does not fit, so the order of the queue leaves no choice.
# shellcheck disable=SC1091,SC2154,SC2086 # the libraries have the variables; options are split
. "${top_srcdir:=$(dirname "$0")/../..}/tests/personal/shared_host_lib.sh"
shared_host_slurm 'SchedulerParameters=batch_sched_delay=0,sched_interval=1' && shared_host_up
ok 'both describe a host with 64 CPUs, 250 GiB and four GPUs'

printf '#!/bin/sh\nexec sleep 600\n' >job.sh
pending() { "$1/squeue" -h -r -t PD -o %r; }
has_settled() { reasons=$(pending "$1") && case $reasons in '' | *Resources*) ;; *) false ;; esac }
all_run() { [ -z "$(pending "$1")" ]; }
is_empty() { [ -z "$("$1/squeue" -h)" ]; }

# running DIRECTORY OPTIONS...: submit each, and print how many jobs run in the end.
running() {
    commands=$1
    shift
    for options; do
        within 30 all_run "$commands" >&2 && "$commands/sbatch" -Q -o /dev/null $options job.sh || return
    done
    within 30 has_settled "$commands" >&2 && "$commands/squeue" -h -r -t R,CF | wc -l &&
        "$commands/scancel" --me -t PD && "$commands/scancel" --me && within 60 is_empty "$commands" >&2
}
agree() { count=$(running "$theirs" "$@") && same "$(running "$ours" "$@")" "$count"; }
both_run() { expected=$1 && shift && agree "$@" && same "$count" "$expected"; }

both_run 16 '-a 1-20 -c 4 --mem 8G' && both_run 8 '-a 1-10 --ntasks 8' && both_run 64 '-a 1-100 -c 1' &&
    both_run 4 '-a 1-6 --gres=gpu:1' && both_run 5 '-a 1-4 -c 1' --gres=gpu:1 &&
    both_run 1 '-a 1-4 --gres=gpu:1 --mem 200G' && both_run 1 --exclusive '-c 1' && both_run 1 '-c 1' --exclusive
ok 'typical requests'

# request CPUS GIB GPUS: set $options to a random request for at most that much.
request() {
    draw "$1" && cpus=$((drawn + 1)) && draw "$2" && gib=$((drawn + 1)) && draw $(($3 + 1)) && gpus=$drawn && draw 3
    case $drawn in
    0) options="-c $cpus --mem ${gib}G" ;;
    1) options="-n $cpus --mem ${gib}G" ;;
    2) options="-c $cpus --mem-per-cpu $((gib * 1024 / cpus))M" ;;
    esac
    [ $gpus = 0 ] || options="$options --gres=gpu:$gpus"
}
for first in $(seq "${WAFERD_MIXES:-8}"); do
    seed=$first && draw 2 && request 16 60 1 && one=$options && request 16 60 1 && two=$options &&
        request 12 50 1 && agree "$one" "$two" "-a 1-24 $options"
    ok "mix $first: $count jobs run"
done

finish
