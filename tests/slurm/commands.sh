#!/bin/sh
# The command lines of commands.txt give the same results under Slurm with slurmdbd and under Waferd.
# shellcheck disable=SC1091,SC2154,SC2034 # lib.sh has the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/slurm/slurm_lib.sh"
needs 'slurmdbd and MariaDB (scripts/install-deps slurm)' slurm_has_accounting
slurm_accounting=1 slurm_node=RealMemory=2000
slurm_start "$folder/slurm" 2 16 SchedulerParameters=batch_sched_delay=0,sched_interval=1 &&
    { site_places && echo 'pools: [{name: main, platform: cs3}]'; } >"$folder/site.yaml" && site_begin &&
    site_systems --pool main=cs3:2:n --spool "$folder/spool" && within 20 run 0 system show n2 >/dev/null
ok 'both sites start'

cat >job.sh <<'END'
#!/bin/bash
trap 'echo script: USR1' USR1
srun python3 -u -c 'import os, signal
signal.signal(signal.SIGUSR2, lambda *_: print("task %s: USR2" % os.environ["SLURM_PROCID"]))
open("up" + os.environ["SLURM_PROCID"], "w")
if os.path.exists("up0") and os.path.exists("up1"): open("started", "w")
while True: signal.pause()' &
while ! wait $!; do [ -e /proc/$! ] || exit; done
END
USER=$(id -un) SBATCH_ACCOUNT=root && export USER SBATCH_ACCOUNT
grep -v '^#' "$top_srcdir/tests/slurm/commands.txt" >table

# The installed Slurm says which fields there are. Its squeue and sinfo do not list them, so they are
# asked about every word in their own executables, and about every letter.
names_of() {
    grep -aoE '[a-z][a-z0-9_-]{2,23}' "$(command -v "$1")" | awk '{ for (i = 1; i < length - 1; i++) print substr($0, i) }' |
        grep '^[a-z]' | grep -vx all | sort -u >words
    xargs -n 500 <words | tr ' ' , | xargs -n 1 "$1" -O 2>&1 >/dev/null | sed -n 's/.*specification: //p' | sort -u >unknown
    comm -13 unknown words
}
letters_of() {
    for letter in $(echo abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ | fold -w 1); do
        "$1" -o "%$letter" 2>&1 | grep -q Invalid || printf '%%%s|' "$letter"
    done
}
for name in squeue sinfo; do names_of $name | paste -sd, >$name.names && letters_of $name >$name.letters; done
for name in sacct sstat; do $name --helpformat | xargs | tr ' ' , >$name.names; done
count() { grep -o '[^,|]\+' "$1" | wc -l; }
[ "$(count squeue.names)" -gt 110 ] && [ "$(count sinfo.names)" -gt 45 ] && [ "$(count sacct.names)" -gt 100 ] &&
    [ "$(count sstat.names)" -gt 50 ] && [ "$(count squeue.letters)" -gt 50 ] && [ "$(count sinfo.letters)" -gt 40 ]
ok 'Slurm names its fields'

# Times and the size of a node, which Waferd does not know, may differ.
normalized() {
    sed -E "s/[0-9-]{10}T[0-9:]{8}/TIME/g; s/^\\w+ \\w+ +[0-9]+ [0-9:]{8} [0-9]+\$/DATE/; s/ +[0-9]:[0-9]{2}  / 0:00  /
        s/^main\\*,[0-9]+/main*,MEMORY/"
}
run_table() { # NAME
    rm -f up? started ./*.out out-* slurm-*.sh
    row=0
    while IFS= read -r line <&3; do
        row=$((row + 1))
        case $line in until\ *) set -- "$1" within 120 && line=${line#until } ;; *) set -- "$1" env -- ;; esac
        "$2" "$3" timeout "$patience" sh -c "$line" >raw 2>"$1.$row.err" </dev/null 3<&-
        echo "status $?" >>raw
        normalized <raw >"$1.$row"
    done 3<table
}
run_table slurm
(PATH=$(wafer slurm-path):$PATH && export WAFER_SOCKET && run_table waferd)
row=0
while IFS= read -r text; do
    row=$((row + 1))
    cp "waferd.$row.err" "$folder/err" && diff "slurm.$row" "waferd.$row" >"$folder/out"
    ok "$(printf %s "$text" | tr -d '#\134')"
done <table
finish
