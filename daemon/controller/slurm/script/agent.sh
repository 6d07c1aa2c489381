#!/bin/sh
# Runs the agent on one node. The batch script has this text in $w_agent.
# The key travels in the environment, which other users cannot read, unlike the arguments.
# Checkpoints may hold absolute paths, so a job has the same scratch directory on every node unless
# that is taken. A link tells the nodes whether they share TMPDIR; flock does not, over NFS. The
# directory is kept if it has the only copy of some files.
# shellcheck disable=SC2064,SC2086 # the trap takes the process ID now, and the lists are split on purpose
set -e -- $W_HOSTS
shift "$SLURM_NODEID"
set -- --host "$1" --pool "$W_POOL=$W_PLATFORM:1:slurm"
[ -z "$W_OUTBOX" ] || set -- "$@" --outbox "$W_OUTBOX"
[ -z "$W_INBOX" ] || set -- "$@" --inbox "$W_INBOX" --epoch "$W_EPOCH"
[ -z "$W_GIVE_UP" ] ||
    set -- "$@" --start-wait "$W_START_WAIT" --give-up-file "$W_GIVE_UP"
for name in $W_DEVICES; do
    if value=$(printenv $name); then set -- "$@" --env "$W_POOL:$name=$value"; fi
done
scratch=${TMPDIR:-/tmp}/waferd-$(id -u)-$W_JOB
claim=$scratch.$SLURM_JOB_ID
ln -sT "$SLURM_NODEID" "$claim" 2>/dev/null || :
[ "$(readlink "$claim" || echo "$SLURM_NODEID")" = "$SLURM_NODEID" ] ||
    scratch=$scratch-$SLURM_NODEID claim=
mkdir -m 700 "$scratch" 2>/dev/null || :
[ -O "$scratch" ] && [ ! -L "$scratch" ] && command exec 9<"$scratch" && flock -n 9 ||
    scratch=$(mktemp -d)
rm -rf "$scratch/spool/attempts"
clean() { ls -d "$scratch"/spool/work/*/*/unstored 2>/dev/null || rm -rf "$scratch"; }
trap "clean; rm -f \"\$claim\"" EXIT
(umask 077 && echo "$W_KEY" >"$scratch/key")
"$W_AGENT" "$@" --once --linger "$W_LINGER" --platforms "$W_PLATFORMS" \
    --controller "$W_CONTROLLER" --controller-key "$W_CONTROLLER_KEY" \
    --key-file "$scratch/key" --spool "$scratch/spool" &
trap "kill $! || :" TERM
until wait $!; do kill -0 $! 2>/dev/null || exit; done
