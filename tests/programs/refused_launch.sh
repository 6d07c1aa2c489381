#!/bin/sh
# Waferd's own code fails before the program starts: the launch is refused, and the program later runs once.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && unshare --mount --net true 2>/dev/null; then exec unshare --mount --net "$0" inside; fi
    echo '1..0 # SKIP requires root, and mount and network namespaces'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
needs 'a loopback interface' ip link set lo up
trap 'umount -l "$folder"/*.spool; clean' EXIT

# The agents use copies, in which a wrapper first runs the file `sabotage`, if there is one.
mkdir "$folder/bin" "$folder/real"
for name in wafer wafersim wafer-run; do cp "$top_builddir/$name" "$folder/bin"; done
cp "$top_builddir/wafer-step" "$folder/real"
printf '#!/bin/sh\n[ ! -e "%s" ] || . "%s"\nexec "%s" "$@"\n' "$PWD/sabotage" "$PWD/sabotage" "$folder/real/wafer-step" >"$folder/bin/wafer-step"
chmod +x "$folder/bin/wafer-step"
own_copy() { shift && exec "$folder/bin/wafersim" "$@"; }
mkdir "$folder/policies" && cp "$top_srcdir/policies/roles.yaml" "$folder/policies"
echo '{apiVersion: wafer/v1, kind: Recovery, serial: 1, launch: {max: 2}}' >"$folder/policies/recovery.yaml"
remote_site 127.0.0.1 "policies_dir: $folder/policies"
add_host() {
    mkdir "$folder/$1.spool" && mount -t tmpfs -o size=8m,nr_inodes=400,mode=755 none "$folder/$1.spool" &&
        remote_agent "$1" wafer own_copy && enroll --fabric one "$1" "$(key_of "$1")" wafer >/dev/null
}
add_host a && within 20 are_up 1 || exit 99

ln -s "$top_builddir/wafer" sbatch
batch() { rm -f ran && ./sbatch --parsable --no-requeue "$@" 2>>"$folder/err"; }
note='echo "ran ${SLURM_RESTART_COUNT-once}" >>ran'
is_drained() { wafer -o json system ls | grep -q 'cannot write to the spool'; }
is_undrained() { ! is_drained; }
has_settled() { is_drained || field "$1" .state | grep -qxE 'SUCCEEDED|FAILED|HELD'; }
ran_once() { ends 0 "$1" && same "$(cat ran)" 'ran once' && ! has_event "$1" 'ATTEMPT_ENDED *PROGRAM'; }
is_tidy() { all_free && [ -z "$(find "$folder"/*.spool/attempts -mindepth 1 -name '[0-9]*' -maxdepth 1)" ]; }
leave_kib() { # HOST KIB
    head -c $((($(df -k --output=avail "$folder/$1.spool" | tail -n 1) - $2) * 1024)) /dev/zero >"$folder/$1.spool/filler"
}
leave_inodes() { # HOST COUNT
    mkdir "$folder/$1.spool/filler" &&
        seq -f "$folder/$1.spool/filler/%g" $(($(df --output=iavail "$folder/$1.spool" | tail -n 1) - $2)) | xargs touch
}
drains=0
survives() { # HOST LEAVE AMOUNT SBATCH_ARGUMENT...: the job succeeds at once, or waits for the drained host
    full=$1 leave=$2 amount=$3 && shift 3
    diagnose "$leave $full $amount"
    within 20 is_tidy && "$leave" "$full" "$amount" && id=$(batch "$@") && within 30 has_settled "$id" || return
    if is_drained; then drains=$((drains + 1)) && [ ! -e ran ] || return; fi
    rm -r "$folder/$full.spool/filler" && ran_once "$id" && within 20 is_undrained
}
survives_each() { # HOST LEAVE AMOUNTS SBATCH_ARGUMENT...
    each_host=$1 each_leave=$2 amounts=$3 drains=0 && shift 3
    for each in $amounts; do survives "$each_host" "$each_leave" "$each" "$@" || return; done
    [ "$drains" -gt 0 ]
}

survives_each a leave_kib "$(seq 0 4 48)" --wrap "$note"
ok 'with any free space in the spool, a script runs once, and waits while its host is drained'
survives_each a leave_inodes "$(seq 2 4 34)" --wrap "$note"
ok 'the same holds for free inodes'
{ echo '#!/bin/sh' && echo "$note" && yes '# a long script' | head -c 120000; } >long.sh
survives_each a leave_kib '100 200 300' long.sh
ok 'a long script waits too'

for fault in 'exit 127' 'kill -SEGV $$'; do
    echo "rm sabotage; $fault" >sabotage
    id=$(batch --wrap "$note") && ran_once "$id" && has_event "$id" 'LAUNCH_REFUSED.*could not start the program' && is_undrained
    ok "a wrapper that ends with '$fault' refuses the launch, which does not count as a retry"
done
echo 'echo "wafer-step: broken" >&2; exit 1' >sabotage
id=$(batch --wrap "$note") && within 60 is "$id" .state HELD && is "$id" .attempt 3 && has_event "$id" 'LAUNCH_REFUSED.*wafer-step: broken' &&
    is_undrained && rm sabotage && run 0 release "$id" && ran_once "$id"
ok 'repeated refusals hold the job, with the message of the wrapper'
chmod -x "$folder/bin/wafer-step" && id=$(batch --wrap "$note") && within 30 has_event "$id" 'LAUNCH_REFUSED.*wafer-step: Permission denied' &&
    chmod +x "$folder/bin/wafer-step" && { ! is "$id" .state HELD || run 0 release "$id"; } && ran_once "$id"
ok 'a wrapper that cannot be executed refuses the launch'

echo 'rm sabotage; exit 1' >sabotage && rm ran
! timeout "$patience" "$top_builddir/wafer" run --stdin sh -c "$note" </dev/null 2>"$folder/err" && err_has 'could not start the program' &&
    is "$(last_job)" .state FAILED && has_event "$(last_job)" LAUNCH_REFUSED && [ ! -e ran ]
ok 'an interactive job ends with the refusal, because its client attaches only once'

fails_once() { # PATTERN SBATCH_ARGUMENT...
    pattern=$1 && shift
    id=$(batch "$@") && within 30 is "$id" .state FAILED && is "$id" .attempt 1 && logged "$id" "$pattern" &&
        ! has_event "$id" LAUNCH_REFUSED && is_undrained
}
printf '#!/no/such/shell\ntrue\n' >lost.sh
fails_once 'cannot execute' lost.sh && fails_once 'cannot read the input file' --input missing --wrap "$note" &&
    fails_once 'not found' --wrap "$note; nonesuch" && same "$(cat ran)" 'ran once'
ok "a missing interpreter, input file or command is the job's own failure"
id=$(batch --output /proc/none/out --wrap "$note") && ran_once "$id" && logged "$id" 'cannot write to /proc/none/out'
ok 'an unwritable output file stops no job'

add_host b && within 20 are_up 2
for host in a b; do
    survives_each $host leave_kib "$(seq 8 4 32)" --nodes 2 --wrap "$note"
    ok "a script on two hosts runs once if the spool of host $host is nearly full"
done
finish
