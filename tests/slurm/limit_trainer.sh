#!/bin/bash
# limit_trainer.sh [MODE]: the trainer of foreign_limits.sh. The file ~/total has its number of steps.
# Each run makes three steps, and then waits until a signal makes it save and exit with 0.
#   eager      It saves before it waits.
#   whole      It makes all steps at once.
#   finishing  It makes the remaining steps at the signal.
#   stepless   It makes two steps in each run, and its save has no number.
#   crashing   It never finishes, and exits with 1 after its save.
total=$(cat ~/total) step=0 weights=1 mode=$1
exec 9>>lock
flock -n 9 || is_second=yes
mkdir -p out

train() { # STEPS
    for ((i = 0; i < $1 && step < total; i++)); do
        weights=$(((weights * 31 + ++step) % 1000003))
        echo "step-$step" >>trace
    done
}
save() {
    echo "$step $weights" >saving
    if [ "$mode" = stepless ]; then mv saving out/ckpt.pt; else mv saving "out/step-$step.pt"; fi
    [ "$step" != "$total" ] || echo "$weights" >weights
}
on_signal() {
    trap '' USR1 TERM
    [ "$1" != finishing ] || train "$total"
    save
    [ "$1" != crashing ]
    exit
}

newest=$(find out -name '*.pt' | sort -V | tail -n 1)
[ -z "$newest" ] || read -r step weights <"$newest"
[ "$1" != crashing ] || total=1000
[ "$step" != "$total" ] || exit 0 # the dependent jobs of several runs start together, but have nothing to train
[ -z "${is_second-}" ] || echo overlap >>trace
trap 'on_signal "$1"' USR1 TERM
case $1 in
whole) train "$total" ;;
stepless) train 2 ;;
*) train 3 ;;
esac
[ "$step" != "$total" ] || on_signal finishing
[ "$1" != eager ] || save
while :; do read -rt 1 <>~/silence; done
