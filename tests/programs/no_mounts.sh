#!/bin/sh
# A host that forbids mounts in a new user namespace, as Ubuntu 24.04 does.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; jobs expand their own
: "${top_srcdir:=$(dirname "$0")/../..}"
[ "${1-}" = filtered ] || exec python3 "$top_srcdir/tests/peers/without_syscall.py" no-mounts sh "$0" filtered
. "$top_srcdir/tests/programs/lib.sh"
. "$top_srcdir/tests/pilot/lib.sh"
remedy='WAFER_OUTPUT_DIR.*apparmor_restrict_unprivileged_userns=0'

program train <<'END'
echo "$WAFER_POOL" >>starts
for step in 1 2 3 4 5 6; do echo "wafer: step=$((${WAFER_RESUME_STEP:-0} + step)) loss=2"; done
echo weights >"$1/step-6.pt" && sleep 999
END
site_with '' && run 0 doctor --probe --timeout "$patience" wafer && grep -q "^warn *mount .*Permission denied.*$remedy" "$folder/out"
ok 'the probe warns, and names the remedy'

id=$(start --output-dir fixed --fallback gpu ./train fixed) && within 30 has_verified "$id" 6 && run 0 fallback --drill "$id" &&
    grep -q "warning: .*$remedy" "$folder/err" && drill=$(last_job) && ends 1 "$drill" &&
    field "$drill" .detail | grep -q "$remedy" && same "$(cat starts)" wafer && runs_attempt "$id" 1
ok 'a drill is preceded by a warning, and its failure names the remedy'

id=$(start --output-dir passed --fallback gpu ./train '${WAFER_OUTPUT_DIR}') && within 30 has_verified "$id" 6 &&
    run 0 fallback --drill "$id" && ! err_has warning && ends 0 "$(last_job)"
ok 'a program that is passed its directory needs no mount'
drill=$(last_job) && same "$(xargs <starts)" 'wafer wafer' && logged "$drill" 'read-only in this drill.*--snapshot'
ok 'its drill cannot write to the working directory'

mkdir "$folder/results" "$folder/cache" && ln -s results "$folder/link" && program tries <<'END'
for file in "$2/results/best" "$2/link/best" "$2/cache/file" "$TMPDIR/file"; do echo "$WAFER_POOL" >"$file"; done
[ "$WAFER_POOL" = wafer ] || { rm "$2/results/best"; truncate -s 0 "$2/results/best"; mv "$2/results" "$2/cache"; }
mkdir -p "$1/new" && mv "$TMPDIR/file" "$1/new" && exec ./train "$1"
END
wafer cancel -q --now --yes --all >/dev/null && within 30 all_free &&
    id=$(start --output-dir "$folder/results" --fallback gpu ./tries '${WAFER_OUTPUT_DIR}' "$folder") && within 30 has_verified "$id" 6 &&
    run 0 fallback --drill "$id" && ends 0 "$(last_job)" && same "$(cat "$folder/results/best" "$folder/cache/file" | xargs)" 'wafer gpu'
ok "nor to the user's output directory, but to other directories"

id=$(start --output-dir named --fallback gpu sh -c 'printenv WAFER_OUTPUT_DIR; exec ./train named') && within 30 has_verified "$id" 6 &&
    rm starts && run 0 fallback --drill "$id" && ends 1 "$(last_job)" && [ ! -e starts ] && run 0 cancel --now "$id"
ok 'a command that only names the variable does not start without the mount'

example=$PWD/pilot.yaml && sed -n '/^```yaml$/,/^```$/{/^```/!p}' "$top_srcdir/docs/evaluate/pilot.md" >"$example" &&
    new trial job.checkpoint.output_dir=results 'job.program.command=[./train, results]' && run 0 pilot run trial --detach &&
    head -n 1 "$folder/err" | grep -q "warning: .*$remedy" && run 0 pilot close trial --yes
ok 'a pilot warns before its first run'
wafer cancel -q --now --yes --all >/dev/null && within 30 all_free
finish
