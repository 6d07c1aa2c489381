#!/bin/sh
# A hub model and a restricted dataset go through approval, a confined fine-tune with a crash, serving, retention
# and erasure. The site is that of start_institute.
# shellcheck disable=SC1091,SC2154,SC2016 # site_lib.sh has the variables; users expand their own
. "$(dirname "$0")/site_lib.sh"
if ! has_peer TRL test -n "${WAFERD_TRL_DIR-}" || ! has_peer HAProxy haproxy -v; then
    finish
    exit
fi
share "$WAFERD_TRL_DIR"
path=$WAFERD_TRL_DIR/bin:$path marker=patient-$(od -An -N8 -tx8 /dev/urandom | tr -d ' ')
install -m 644 "$top_srcdir/tests/service/finetune.py" "$root"
mkdir "$root/srv/notes" && seq -f "{\"text\": \"$marker has visit %g.\"}" 8 >"$root/srv/notes/train.jsonl"

# The files with the marker, among all that the container has written to its disk or to memory.
copies() {
    for directory in run tmp dev/shm; do set -- "$@" "/proc/$leader/root/$directory"; done
    find "$folder/layer/upper" "$@" -xdev -type f -exec grep -slF "$marker" {} + 2>/dev/null |
        sed "s|^$folder/layer/upper||; s|^/proc/$leader/root||"
}
has_only_source() { same "$(copies)" /srv/notes/train.jsonl; }

describe_failure() {
    tail -n 20 "$folder/out"
    run 'for job in 2 3 4; do wafer logs --tail 20 $job; done'
    cat "$folder/out"
}

start_institute &&
    by researcher "wafer run true; cp /finetune.py $examples/programs/serve_transformers.py .; ln -s /srv/notes data; ! cat data/train.jsonl"
ok 'a steward registers a restricted dataset, which the researcher cannot read'

tune="EPOCHS=30 $(line site/governance.md 'wafer run --name tuned')"
by researcher "$(echo "$tune" | sed 's/wafer run/& --plan/') || test \$? = 2" && out_has 'does not get.*EPOCHS' &&
    out_has 'hf download distilbert/distilgpt2'
ok 'the plan names a variable and a model that the job would lack'

# The cache has the layout that `hf download` makes.
by researcher "mkdir -p ~/.cache/huggingface/hub/models--distilbert--distilgpt2; cd \$_; commit=$(printf %040d 1)
    mkdir -p refs snapshots/\$commit; printf \$commit >refs/main; ln -s $WAFERD_TRL_DIR/model/* snapshots/\$commit" &&
    by researcher "$tune" && out_has 'does not get.*EPOCHS' && out_has 'cannot be exported' && ! out_has 'wafer fetch|hf download|capability' &&
    is 'show tuned' .item.reason.code ApprovalNeeded && approve 1
ok 'two people approve the fine-tune'

has_saved() { by researcher 'wafer ckpt ls tuned; wafer logs tuned' && out_has 'VERIFIED|attempt 1 ended'; }
within 120 has_saved && ! out_has 'attempt 1 ended' && copies | grep -q '^/var/lib/wafer-run/private/.*\.arrow$'
ok 'it loads the cached model, and keeps its copy of the dataset in a private directory'
run 'wafer system fault s1 crash' && by researcher 'wafer wait tuned; wafer show tuned; wafer logs tuned' &&
    out_has "sample: $marker" && ! out_has 'wafer fetch|Retrying' && is 'show tuned' '.item | "\(.attempt) \(.progress.step)"' '2 6' &&
    run 'wafer system heal s1' && by researcher '! wafer fetch tuned' && by officer '! wafer logs 2'
ok 'it resumes after a crash and succeeds, and its result stays in the zone'

answers() {
    within 120 is 'serve show notes' ".item | .state == \"FAILED\" or .ready == 1 and .replicas[0].job != ${1-0}" true &&
        by researcher 'curl -sS -H "Authorization: Bearer $(wafer -q token create --service notes)" -H "Content-Type: application/json" \
            -d "{\"model\": \"notes\", \"prompt\": \"The\", \"max_tokens\": 2}" $(wafer -q serve show notes)/completions' &&
        out_has '"completion_tokens": ?2'
}
by researcher "$(line site/governance.md 'wafer serve up')" && out_has 'approval 2' && approve 2 && answers &&
    by officer '! wafer token create --service notes'
ok 'after its own approval, `transformers serve` answers with the result'

run "cd $site/policies; sed -i 's/^serial: 3/serial: 4/; s/logs: 30d/logs: 1s, checkpoints: 1s/' retention.yaml; wafer policy reload" &&
    within 60 by researcher 'wafer logs tuned 2>&1 | grep "have been deleted"' && first=$(get 'serve show notes' '.item.replicas[0].job') &&
    by researcher "rm ./*.py; wafer cancel $first" && answers "$first" && is 'approval ls --all' '.items | length' 2
ok 'retention deletes the log, but a replacement replica still has the model, the code and the approval'

by officer 'wafer data erase notes --yes --reason "consent withdrawn"' && out_has CERTIFIED &&
    same "$(sed -n '/^ *requested/q; /^ *not erased/,$s/^.\{14\}//p' "$folder/out" | grep -v '^answers of')" 'source files in /srv/notes' &&
    out_has 'answers of service notes, callable by researcher' && has_only_source &&
    by officer 'wafer data certificate notes -o json >notes.json; wafer audit export audit.jsonl; wafer audit verify notes.json audit.jsonl' &&
    is 'serve ls' '.items | length' 0 && has_only_source
ok 'after the erasure, the marker is only where the certificate says'
finish
