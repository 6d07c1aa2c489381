#!/bin/bash
# One probe runs in the shell, through `wafer run` and through sbatch. wafer-run(1) lists what may differ.
# shellcheck disable=SC1091,SC2154,SC2016,SC2030,SC2031 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"

begin shell
mkdir bin && ln -s "$top_builddir/wafer" bin/sbatch && PATH=$PWD/bin:$top_builddir:$PATH
cat >probe <<'END'
#!/bin/bash
rm -rf made && mkdir made && touch made/file
umask && stat -c %a made made/file && ulimit -Sc -Sd -Sf -Sn -Ss -St -Su -Sv && pwd -P
for set in $(grep -E '^Sig(Blk|Ign)' /proc/self/status | cut -f2); do echo $((0x$set & ~(3 << 31))); done # 32 and 33 are glibc's
printf 'arguments:' && printf ' [%s]' "$@" && echo
echo "input: $(wc -c)"
echo 'an error' >&2
env -0 | tr '\n\0' ' \n' | grep -Ev '^(WAFER|SLURM|SBATCH)_|^(_|OLDPWD|SHLVL|HOSTNAME|XDG_RUNTIME_DIR|TMPDIR|PATH|BASH_ENV|ENVIRONMENT|SLURMD_NODENAME)=' |
    grep -Ev '^(GLOO_SOCKET_IFNAME|APPTAINER_BIND|[A-Z]*_VISIBLE_DEVICES)=' | sort
printf 'no newline' && exit "$STATUS"
END
chmod +x probe
# Waferd sets these if the shell does not.
export USER=${USER:-$(id -un)} LOGNAME=${LOGNAME:-$(id -un)} SHELL LANG=C.UTF-8 PYTHONUNBUFFERED=1 STATUS=0
probe=$PWD/probe

# in_each_way SETUP: the outputs and exit statuses are in $folder/WAY.*
in_each_way() (
    eval "$1" || exit
    env --default-signal "$probe" 'a b' '' >"$folder/shell.out" 2>"$folder/shell.err" </dev/null
    echo $? >"$folder/shell.status"
    "$top_builddir/wafer" -q run --propagate-exit "$probe" 'a b' '' >"$folder/run.out" 2>"$folder/run.err"
    echo $? >"$folder/run.status"
    rm -f "$folder"/sbatch.*
    sbatch -Q --wait -o "$folder/sbatch.out" -e "$folder/sbatch.err" "$probe" 'a b' '' >/dev/null 2>&1
    echo $? >"$folder/sbatch.status"
)
is_as_in_shell() {
    for kind in out status; do
        diff "$folder/shell.$kind" "$folder/$1.$kind" | sed 's/^/# /' | grep . && return 1
    done
    same "$(head -n 1 "$folder/$1.err")" 'an error'
}
while read -r setup; do
    in_each_way "$setup" </dev/null && is_as_in_shell run && is_as_in_shell sbatch
    ok "wafer run and sbatch match the shell after: $setup"
done <<'END'
umask 077
umask 002 && ulimit -Ss "$(ulimit -Hs)" -Sn 300 -Sc 0 -St 3000 -Sf 900000
export STATUS=3 EMPTY= LINES_OF=$'a\nb' QUOTED='$HOME "x"' && mkdir 'a directory' && cd 'a directory'
END

(umask 027 && run 0 run --output-dir made/out true && sbatch -Q --wait -o made/log --wrap true) &&
    same "$(stat -c %a made/out made/log | xargs)" '750 640'
ok "the output directory and a script's output file get the umask"
sbatch -Q --wait -o steps --wrap 'umask 007; ulimit -Sn 200; srun sh -c "umask; ulimit -Sn"' && same "$(xargs <steps)" '0007 200'
ok "srun passes on the script's umask and limits"
keyed() (umask "$1" && start --hold --key once sh -c umask)
id=$(keyed 002) && same "$(keyed 027)" "$id" && run 0 release "$id" && ends 0 "$id" && logged "$id" '] 0027$'
ok 'a request with --key is the same from every shell'
run 0 run -q --env WAFER_UMASK=007 --env WAFER_LIMITS=nofile=x,,stack,nofile=99999999999 sh -c 'umask; ulimit -Sn' &&
    same "$(xargs <"$folder/out")" "0007 $(ulimit -Hn)"
ok 'a job may set its own, and a limit is capped at the hard one'
propagates() (ulimit -Sn 300 -St 3000 && sbatch -Q --wait -o limits "$@" --wrap 'ulimit -Sn; ulimit -St' && xargs <limits)
same "$(propagates --propagate)" '300 3000' && same "$(propagates --propagate=NOFILE,RSS)" "300 $(ulimit -St)" &&
    propagates --propagate=NONE | grep -v '^300 ' | grep -q " $(ulimit -St)\$" && ! propagates --propagate=SPEED 2>/dev/null
ok 'sbatch --propagate chooses the limits that a script gets from the shell'
run 1 run sh -c 'sh -c "kill -XCPU \$\$"; exit' && err_has 'code 152: SIGXCPU, the limit on CPU time'
ok 'a job that exceeds its CPU time names that limit'
(ulimit -Sl 4 && run 0 run -q bash -c 'ulimit -Sl') && same "$(cat "$folder/out")" "$(ulimit -Sl)"
ok 'the limit of locked memory is never lowered'

own=$PWD/the-temporary-directory-of-the-user
saves='echo model >"$(mktemp -d)/model" && echo $TMPDIR'
mkdir "$own" && (export TMPDIR=$own && run 0 run -q sh -c "$saves" && same "$(cat "$folder/out")" "$own" && sbatch -QW --wrap "$saves") &&
    same "$(cat "$own"/*/model | xargs)" 'model model' && rm -r "$own"/tmp.* && [ -z "$(ls -A "$own")" ]
ok "a job keeps its submitter's TMPDIR, and its files stay there"
(unset TMPDIR && run 0 run -q mktemp) && made=$(cat "$folder/out") && same "${made%/*}" /tmp && rm "$made"
ok 'without one, it has /tmp'
for line in 'rm -rf $TMPDIR/*' 'trap '"'"'rm -r "${TMPDIR:?}"/*'"'"' EXIT' 'rm -rf -- "$TMPDIR"' 'cd $TMPDIR && rm -f *' 'find $TMPDIR -type f -delete'; do
    touch "$own/precious" && (export TMPDIR=$own && run 0 run -q sh -c "touch \$TMPDIR/mine; $line") && rm "$own/precious"
    ok "a job that empties its TMPDIR has its own: $line"
done
(export TMPDIR=$own && run 0 run -q sh -c 'touch $TMPDIR/result $TMPDIR/x.tmp; rm -f $TMPDIR/*.tmp $TMPDIR/x') && rm "$own/result"
ok 'a job that removes only some files there keeps the others'
(unset TMPDIR && run 0 run -q --env "WAFER_TMPDIR=$own" sh -c 'realpath $TMPDIR') && grep -q "^$own/." "$folder/out"
ok "a job of the previous release keeps its private directory below the submitter's"

batch() { sbatch -QW -o "$folder/out" --wrap "$1"; } # SCRIPT
(unset TMPDIR && batch 'ls -A $TMPDIR && touch $TMPDIR/x && echo $TMPDIR') && made=$(cat "$folder/out") && [ "$made" != /tmp ] &&
    same "$(wc -l <"$folder/out")" 1 && within 30 test ! -e "$made"
ok 'a script that uses $TMPDIR gets an empty one of its own, if its submitter has none'
printf '%s\n' '#!/bin/sh' './inner.sh' >outer.sh && printf '%s\n' '#!/bin/sh' 'echo "${TMPDIR:?}"' >inner.sh && chmod +x outer.sh inner.sh &&
    (unset TMPDIR && run 0 run -q ./outer.sh) && made=$(cat "$folder/out") && [ "$made" != /tmp ] && within 30 test ! -e "$made" &&
    (unset TMPDIR && run 0 run -q sh -c 'echo ${TMPDIR:-/tmp}') && same "$(cat "$folder/out")" /tmp
ok 'so does any other program whose code uses it, unless that code falls back to a path'
! batch 'mkdir gone && cd gone && rmdir ../gone && srun touch misplaced' && out_has 'cannot find the working directory' && [ ! -e misplaced ]
ok 'srun fails in a deleted directory, and does not use another'
where='touch $SLURM_TMPDIR/x && echo ${#SLURM_TMPDIR} $(stat -Lc %a $SLURM_TMPDIR) $(realpath $SLURM_TMPDIR) $SLURM_TMPDIR'
(export TMPDIR=$own && batch "$where") && read -r length mode path link <"$folder/out" &&
    [ "$length" -le 39 ] && same "$mode ${path%/*/*}" "700 $own" && [ -z "$(ls -A "$own")" ] && [ ! -L "${link%/*}" ]
ok "SLURM_TMPDIR is short and private, lies below the user's TMPDIR, and is removed"
copies='cd $SLURM_TMPDIR && echo result >model && cd - >/dev/null && cp -r $SLURM_TMPDIR copied &&
    stat -c %F $SLURM_TMPDIR $HOME $PWD $WAFER_CKPT_DIR | uniq && mv $SLURM_TMPDIR moved'
for setting in 'unset TMPDIR' "export TMPDIR=$own"; do
    rm -rf copied moved && (eval "$setting" && batch "$copies") &&
        same "$(cat "$folder/out" copied/model moved/model | xargs)" 'directory result result'
    ok "it is a directory, which can be copied and moved (${setting%%=*})"
done
program idles <<'END'
link=${SLURM_TMPDIR%/*} && [ -L "$link" ] && echo kept >"$SLURM_TMPDIR/file" && mkdir cleaned || exit 1
if command -v systemd-tmpfiles >/dev/null; then # on a copy of the link, with its times
    cp -a "$link" cleaned && echo "e $PWD/cleaned - - - 1us" | systemd-tmpfiles --clean - && [ -L "cleaned/${link##*/}" ] &&
        echo "e $TMPDIR - - - 1us" | systemd-tmpfiles --clean - || exit 2
fi
rm "$link" && await "$SLURM_TMPDIR" && cat "$SLURM_TMPDIR/file"
END
id=$(TMPDIR=$own sbatch --parsable ./idles) && ends 0 "$id" && logged "$id" kept
ok 'systemd-tmpfiles leaves it alone, and a deleted link is restored'
(export TMPDIR=$PWD/missing && run 0 run sh -c 'touch $TMPDIR/x && realpath $TMPDIR/x') && err_has "cannot use TMPDIR $PWD/missing" &&
    [ ! -e "$(cat "$folder/out")" ]
ok "a host without the submitter's TMPDIR gives the job a private one"

program prints <<'END'
printf 'a\n\n%40000s\npartial' x && echo warning >&2 && await more && printf ' line\n[0] 2026-01-01T00:00:00.000Z ctl last'
END
id=$(start ./prints) && within 30 logged "$id" partial && touch more && ends 0 "$id" && ./prints >expected 2>/dev/null &&
    run 0 logs --bare "$id" && cmp expected "$folder/out" && same "$(cat "$folder/err")" warning &&
    run 0 logs --bare --stream err "$id" && same "$(cat "$folder/out")" warning &&
    run 0 logs --bare --stream out -n 1 "$id" && same "$(cat "$folder/out")" "$(tail -n 1 expected)" && run 64 logs --bare --timestamps "$id"
ok 'logs --bare prints what the program printed'

for name in torchrun accelerate deepspeed python3 uv; do
    program "bin/$name" <<<'echo "started ${PET_NPROC_PER_NODE-}"'
done
while read -r expected words; do
    eval "run 0 run --systems 2 $words" </dev/null && same "$(grep -o 'started.*' "$folder/out" | tr -d ' \n')" "$expected"
    ok "two ranks of $words"
done <<'END'
started2 torchrun train.py
started2 accelerate launch train.py
started2 python3 -u -m torch.distributed.run train.py
started2 A=1 uv run deepspeed train.py
started2 'cd . && torchrun train.py'
startedstarted --launch per_rank torchrun train.py
startedstarted accelerate env
startedstarted uv run python3 train.py --strategy deepspeed
END
run 0 run --systems 2 bash -c true && err_has 'the shell runs 2 times' &&
    run 0 run --systems 2 sh -c 'echo $RANK' && ! err_has 'the shell runs' && run 0 run sh -c true && ! err_has 'the shell runs'
ok 'a shell that will run several times is announced'
rank_of() { printf '%s\n' '#!/bin/sh' "$1" 'printenv RANK || echo none' >ranked && chmod +x ranked && run 0 run -q ./ranked && tail -n 1 "$folder/out"; } # LINE
same "$(rank_of '[ "$RANK" = 0 ] || exit 0')" 0 && same "$(rank_of 'MASTER_PORT=1; : "$MASTER_PORT ${WORLD_SIZE}"')" 0 && run 0 run -q sh -c 'echo $RANK' && same "$(cat "$folder/out")" 0
ok 'a shell script that cannot work without its rank gets one'
printf '%s\n' '#!/bin/sh' 'echo "rank $RANK"; [ "$1" ] || ./inner again' >inner && chmod +x inner && same "$(rank_of 'true && exec ./inner')" 'rank 0'
ok 'so does a script that runs such a script'
for line in ': "${RANK:-0}" "$RANK"' '[ -z "$RANK" ]' 'MASTER_PORT=29500; : "$MASTER_PORT"' '# uses $RANK' ': "$RANKS $LORA_RANK"'; do
    same "$(rank_of "$line")" none
    ok "a script with this line runs as in a shell: ${line#\# }"
done
run 1 run --launch per_rank sh -c 'echo $RANK; echo no process group >&2; exit 1' && out_has 0 && err_has 'try --launch plain' &&
    run 1 run --launch per_rank sh -c 'echo ModuleNotFoundError >&2; exit 1' && ! err_has 'try --launch' && run 1 run --launch plain false && ! err_has 'try --launch' &&
    run 1 run --launch per_rank sh -c 'echo step 1 loss 2; exit 1' && ! err_has 'try --launch'
ok 'the early failure of the only rank suggests --launch plain'

cat >ranked.py <<'END'
#!/usr/bin/env python3
import os, sys
case = sys.argv[-1]
def ddp_init_group():
    raise ValueError("Not enough GPUs available!")
def check():
    assert "LOCAL_RANK" not in os.environ
if case == "trained":
    print("step 1 loss 2\nstep 2 loss 1", flush=True)
if case == "lora":
    raise KeyError("lora_rank or LORA_RANK")
if case == "group" and "RANK" in os.environ:
    ddp_init_group()
try:
    check()
except AssertionError:
    if case == "chained":
        raise OSError("another error")
    raise
END
rm bin/python3 # the stand-in of the cases above
chmod +x ranked.py
program wrapper <<'END'
python3 ranked.py
END
for command in 'python3 ranked.py' './ranked.py chained' './ranked.py group' './ranked.py trained' ./wrapper; do
    # shellcheck disable=SC2086 # the words of a command
    run 0 run $command && is "$(last_job)" .attempt 1 &&
        run 1 run --systems 1 $command && err_has 'try --launch plain' && is "$(last_job)" .attempt 1 &&
        run 0 explain "$(last_job)" && out_has 'try --launch plain'
    ok "$command succeeds without RANK; with it, the job fails and gets advice"
done
run 1 run --systems 1 python3 ranked.py lora && ! err_has 'try --launch' &&
    run 1 run --systems 2 python3 ranked.py && ! err_has 'try --launch'
ok 'another error gets no advice, and neither do two ranks'
finish
