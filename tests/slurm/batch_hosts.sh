#!/bin/sh
# An sbatch script on two hosts with their own names and network namespaces.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
if [ "${1-}" != inside ]; then
    unshare -n -m ip link add near type veth 2>/dev/null && exec unshare -n -m -u "$0" inside
    echo '1..0 # SKIP namespaces need root' && exit
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
printf '127.0.0.1 localhost\n10.9.0.1 alpha\n10.9.0.2 beta\n' >names && mount --bind names /etc/hosts && hostname alpha &&
    ip link set lo up && ip address add 10.9.0.1/32 dev lo && remote_site 10.9.0.1 '' && remote_agent a wafer &&
    remote_agent b wafer unshare -n -u && other=$(cat "$folder/b.pid") && ip link add near type veth peer name far netns "$other" &&
    ip link set near up && ip route add 10.9.0.2 dev near &&
    nsenter -t "$other" -n -u sh -c 'hostname beta && ip link set lo up && ip address add 10.9.0.2/24 dev far && ip link set far up'
for host in a b; do enroll --fabric one $host "$(key_of $host)" wafer >/dev/null; done
within 30 are_up 2
ok 'the site starts'

cat >job.sh <<'END'
#!/bin/bash
#SBATCH -N 2 -o job.out
for node in $(scontrol show hostnames); do echo "$node is $(srun -N1 -w "$node" hostname)"; done
END
run 0 submit --wait job.sh && same "$(xargs <job.out)" 'alpha is alpha beta is beta'
ok 'nodes have their host names'
echo '127.0.0.1 localhost' >names && run 0 submit --wait job.sh && same "$(xargs <job.out)" '10.9.0.1 is alpha 10.9.0.2 is beta'
ok 'or their addresses, if the names do not resolve'

program task <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec echo "$(hostname) found" $(ls "$WAFER_RESUME_FROM")
mkdir -p $D/save && hostname >$D/save/$(hostname) && touch ready.$(hostname) && await ready.beta
[ $SLURM_PROCID = 1 ] || wafer ckpt announce $D/save --step 1
exec sleep 999
END
printf '#!/bin/sh\n#SBATCH -N 2\nsrun ./task\n' >job.sh && id=$(submit job.sh) && within 30 has_verified "$id" 1 &&
    run 0 system fault b1 crash && within 30 is "$id" .state PENDING && run 0 system heal b1 && ends 0 "$id" && logged "$id" 'beta found alpha beta'
ok "after a host has failed, the script resumes with both hosts' files"
cp "$top_srcdir/tests/adapters/toy.py" . && printf '#!/bin/sh\n#SBATCH -N 2\nsrun -N1 -w 10.9.0.1 python3 toy.py\n' >job.sh &&
    id=$(submit --framework transformers --output-dir out job.sh) && ends 0 "$id" && logged "$id" 'trained from 10'
ok "an adapter resumes the trainer of a step"
echo 'batch: 32' >c.yaml && printf '#!/bin/sh\n#SBATCH -N 2\nsrun grep 32 c.yaml\n' >job.sh && good=$(submit job.sh) && ends 0 "$good" &&
    echo 'batch: 256' >c.yaml && id=$(submit job.sh) && ends 1 "$id" && run 1 diff --only code "$good" "$id" && out_has '+batch: 256'
ok 'diff shows the changed lines of jobs on two hosts'
finish
