#!/bin/sh
# Who may do what, as different users on the real socket: their own, their project's, all, and what
# they are told of the rest.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181,SC2086 # lib.sh has what is missing here; a command and its words
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

if [ "$(id -u)" -ne 0 ] || ! command -v setpriv >/dev/null 2>&1; then
    echo '1..0 # SKIP only root can be several users (setpriv)'
    exit 0
fi

# Users by number alone: none of them needs an account.
anna=4001 bert=4002 carl=4003 operator=4004 auditor=4005 dora=4006 nlp=4050
chmod 711 "$folder"
cp "$top_builddir/wafer" "$folder/wafer" && chmod 755 "$folder/wafer"

rules() { # rules SERIAL [LINE...]
    sed '/^serial:/d; /^bindings:/,$d' "$top_srcdir/policies/roles.yaml"
    cat <<END
serial: $1
bindings:
  - {role: engineer, uids: [$anna, $carl, $dora]}
  - {role: member, gids: [$nlp], projects: [nlp]}
  - {role: engineer, uids: [$anna], projects: [nlp, speech]}
  - {role: operator, uids: [$operator]}
  - {role: auditor, uids: [$auditor, $dora]}
  - {role: admin, uids: [0]}
END
    shift
    for line; do echo "  - $line"; done
}

pools() { # pools CLASSES
    echo "pools: [{name: wafer, platform: cs3, classes: [$1]}, {name: gpu, platform: h100x8}]"
}

site() { # site CLASSES
    site_places
    echo "policies_dir: $folder/policies"
    pools "$1"
}

speed=300 # what is looked at does not end meanwhile
mkdir "$folder/state" "$folder/vault" "$folder/policies"
rules 1 >"$folder/policies/roles.yaml"
site 'public, internal, confidential' >"$folder/site.yaml"

# as USER STATUS ARGUMENT...: wafer, run by that user; bert is the one in the group of the project.
as() {
    user=$1 wanted=$2
    shift 2
    groups=--clear-groups
    [ "$user" -ne $bert ] || groups=--groups=7,$nlp
    (cd / && setpriv --reuid="$user" --regid="$user" $groups "$folder/${tool:-wafer}" "$@" </dev/null) \
        >"$folder/out" 2>"$folder/err"
    status=$?
    [ "$status" -eq "$wanted" ] || {
        echo "# wafer $*, as $user: exit status $status, wanted $wanted"
        return 1
    }
}

refusals() { wafer -o json events --limit 10000 | jq '[.items[] | select(.kind == "REFUSED")] | length'; }

site_begin
ok 'the controller starts with rules of its site'
site_systems --pool wafer=cs3:4 --pool gpu=h100x8:2
within 20 sh -c "[ \"\$('$top_builddir/wafer' -o json system ls | jq .total)\" = 6 ]"
ok 'and has systems'

job "$folder/job.yaml" 1000000 1 3000
chmod 644 "$folder/job.yaml"
as $anna 0 submit -q "$folder/job.yaml" && job=$(cat "$folder/out")
ok 'an engineer submits'
as $anna 0 submit -q --set project=nlp "$folder/job.yaml" && shared=$(cat "$folder/out")
ok 'and submits to a project'
as $carl 77 submit -q --set project=nlp "$folder/job.yaml" && err_has 'you may not submit to project nlp'
ok 'which who is no member of it cannot'
within 20 is "$job" .state RUNNING && within 20 sh -c "'$top_builddir/wafer' -o json ckpt ls $job | jq -e '.total > 0'" >/dev/null
ok 'it runs and has checkpoints'

# B32: each verb, on a job of somebody else and on none: the same answer, and a record of each.
before=$(refusals)
count=0
for verb in show logs events 'ckpt ls' 'ckpt prune' explain report cancel hold release requeue 'update --set limit=1h' resume fallback wait; do
    count=$((count + 2))
    [ "$verb" != resume ] || count=$((count + 2)) # it first asks for the job file
    as $carl 77 $verb "$job" && cp "$folder/err" "$folder/theirs" &&
        as $carl 77 $verb 999999 && sed "s/999999/$job/g" "$folder/err" | cmp -s - "$folder/theirs"
    ok "$verb: denied and unknown are one answer, 77"
done
as $carl 77 diff "$job" "$job" && err_has "job $job does not exist, or you lack permission"
ok 'diff: the same'
same "$(refusals)" $((before + count + 1))
ok 'and each left a record'
wafer -o json events --limit 10000 | jq -e --arg job "$job" '[.items[] | select(.kind == "REFUSED" and .uid == 4003) | .text] |
    any(test("^cancel " + $job + ":"))' >/dev/null
ok 'which says who tried what'
as $carl 0 -o json ls --all-users && jq -e '.total == 0' "$folder/out" >/dev/null
ok 'in lists there is nothing of others'
as $carl 0 -o json events && jq -e '[.items[] | select(.job != null)] | length == 0' "$folder/out" >/dev/null &&
    jq -e '[.items[] | select(.kind == "REFUSED" and .uid != 4003)] | length == 0' "$folder/out" >/dev/null
ok 'nor in events'
as 4999 77 submit "$folder/job.yaml" && as 4999 77 system ls && as 4999 0 version
ok 'who has no role may ask for the version'

as $bert 0 show "$shared" && as $bert 77 show "$job"
ok 'a member of the project, by group, sees its job and no other'
as $bert 77 logs "$shared" && as $bert 77 cancel "$shared" && as $bert 77 ckpt ls "$shared"
ok 'and neither its content nor its end is his'
as $bert 0 -o json ls --all-users && jq -e '.total == 1' "$folder/out" >/dev/null
ok 'his list has it'
as $bert 77 submit --project other "$folder/job.yaml" && as $bert 0 submit -q "$folder/job.yaml" && is "$(cat "$folder/out")" .project nlp
ok 'he submits to the project, and nowhere else'

wafer quota set project:nlp --set systems=3 --reason 'they were late' >/dev/null && wafer quota set "user:$carl" --set systems=3 >/dev/null
told() { as "$1" 0 -o json events && jq -r '[.items[] | select(.kind == "QUOTA_CHANGED") | .quota_project // .quota_uid] | join(" ")' "$folder/out"; }
same "$(told $bert)" nlp && same "$(told $carl)" $carl && same "$(told $dora)" "nlp $carl" && [ -z "$(told $anna)" ]
ok 'of quotas one is told where one may see the jobs'

as $auditor 0 show "$job" && as $auditor 0 events && as $auditor 77 logs "$job" &&
    as $auditor 77 ckpt ls "$job" && as $auditor 77 ckpt export "$job@1" "$folder/none" && as $auditor 77 cancel "$job"
ok 'an auditor sees what happened, no content, and changes nothing'
as $auditor 77 show --spec "$job" && err_has 'permission to read this job file' && [ ! -s "$folder/out" ]
ok 'what the job is made of is content'
refused_users() { as "$1" 0 -o json events --limit 10000 ${2:+"$2"} && jq -c "[.items[] | select(.kind == \"REFUSED\" and .job == $shared).uid] | unique" "$folder/out"; }
as $anna 2 data delete -y "$shared" && same "$(refused_users $anna "$shared")" "[$anna]" && same "$(refused_users $bert "$shared")" '[]' &&
    same "$(refused_users $bert)" '[]' && refused_users $auditor "$shared" | grep -q $anna
ok "a job's events show the refused requests of other users only with the audit permission"
as $operator 77 logs "$job" && as $operator 0 requeue "$shared"
ok 'an operator acts on all, without content'
as $operator 77 update "$shared" --set limit=3h && err_has "you lack permission 'update' for job $shared" &&
    as $operator 1 policy explain update "$shared" && as $operator 77 update 999999 --set limit=3h && err_has 'does not exist'
ok 'the refusal names the missing permission if the user may see the job'
as $operator 64 cancel "$shared" && err_has "job $shared belongs to another user: add --yes" && [ "$(field "$shared" .state)" != CANCELLED ]
ok 'and is asked whether he means the job of somebody else'
as $operator 77 submit "$folder/job.yaml"
ok 'and submits nothing'
as $anna 65 submit --set priority=p0 "$folder/job.yaml" && err_has 'p0 is reserved for operators'
ok 'p0 is a right of its own'

# One of several roles.
as $dora 0 show "$job" && as $dora 77 --as engineer show "$job" && as $dora 0 --as auditor show "$job"
ok 'who acts as an engineer leaves aside what he may as an auditor'
as $dora 0 -o json --as engineer ls --all-users && jq -e '.total == 0' "$folder/out" >/dev/null &&
    as $dora 0 -o json --as auditor ls --all-users && jq -e '.total > 0' "$folder/out" >/dev/null
ok 'also in lists'
as $dora 0 -o json --as auditor whoami &&
    jq -e '.item | .roles == ["auditor"] and .role == "auditor" and .clearance != null' "$folder/out" >/dev/null
ok 'whoami says as what'
as $dora 77 --as operator version && err_has "you do not have the role 'operator'" &&
    as $dora 77 --as nothing version && err_has "you do not have the role 'nothing'"
ok 'a role of others, and none at all: 77'
as $dora 77 --as auditor submit "$folder/job.yaml" && as $dora 0 --as engineer submit -q --hold "$folder/job.yaml" &&
    held=$(cat "$folder/out") && run 0 events "$held" && out_has "JOB_SUBMITTED         by $dora as engineer"
ok 'events say as what'
wafer -o json events --limit 10000 |
    jq -e '[.items[] | select(.kind == "REFUSED" and .uid == 4006) | .role] == ["engineer", "operator", "nothing", "auditor"]' >/dev/null
ok 'and so do those of what was refused'

# Classes.
as $anna 77 submit --set data.class=confidential "$folder/job.yaml" && err_has 'data.class' && err_has 'clearance'
ok 'data above the clearance: 77, and why'
run 65 submit --set data.class=restricted "$folder/job.yaml" && err_has 'is not allowed in pool wafer'
ok 'data that a pool does not take: 65, with what it takes'
run 65 submit --set data.class=confidential --set queue=gpu "$folder/job.yaml" && err_has 'pool gpu'
ok 'a pool without a word takes public and internal'
secret=$(wafer submit -q --set data.class=confidential "$folder/job.yaml")
within 20 sh -c "'$top_builddir/wafer' -o json ckpt ls $secret | jq -e '[.items[] | select(.state == \"VERIFIED\")] | length > 0'" >/dev/null
ok 'a confidential job runs where it may'
step=$(wafer -o json ckpt ls "$secret" | jq '[.items[] | select(.state == "VERIFIED")][0].step')
run 65 submit --set data.class=internal --set "resume={init_from: $secret@$step}" "$folder/job.yaml" &&
    err_has 'the checkpoint has class confidential'
ok 'a job that starts from its checkpoint is of its class at least'
run 65 resume "$secret" --pool gpu && err_has 'pool gpu'
ok 'and it cannot be moved where it may not be'

# What others were refused pushes nothing out of sight: 1000 events are told, of those one may see.
as $anna 0 submit -q --hold "$folder/job.yaml" # on a slow machine, checkpoints have pushed the first ones out
(as $carl 0 --yes cancel $(seq 500001 501200)) >/dev/null
as $anna 0 events && out_has JOB_SUBMITTED && { ! grep -q 'may be older' "$folder/err" || [ "$(wc -l <"$folder/out")" -ge 1000 ]; }
ok 'an engineer is told of his jobs, however much was refused to others'
as $auditor 0 -o json events -n 1000 && jq -e '.truncated and .total == 1000' "$folder/out" >/dev/null &&
    as $auditor 0 events --before "$(jq .before "$folder/out")" && out_has JOB_SUBMITTED
ok 'and an auditor can read on behind that'

# Reload.
rules 1 "{role: engineer, uids: [4999]}" >"$folder/policies/roles.yaml"
kill -HUP "$daemon" && within 5 grep -q 'serial: .* 1 is not above the current serial, 1' "$folder/waferd.log" && as 4999 77 system ls
ok 'other rules under the same serial: the old ones go on'
rules 2 "{role: engineer, uids: [4999]}" >"$folder/policies/roles.yaml"
chmod 666 "$folder/policies/roles.yaml"
kill -HUP "$daemon" && within 5 grep -q 'writable by other users' "$folder/waferd.log" && as 4999 77 system ls
ok 'rules that anybody can write: the old ones go on'
chmod 644 "$folder/policies/roles.yaml"
kill -HUP "$daemon" && within 5 as 4999 0 system ls
ok 'a higher serial: the new rules hold'
wafer -o json events | jq -e '[.items[] | select(.kind == "SETTINGS_CHANGED" or .kind == "REFUSED") | .text] |
    any(test("serial 1 -> 2")) and any(test("^reload: .*not above the current serial, 1"))' >/dev/null
ok 'each reload left its record'
waiting=$(wafer submit -q --hold --set data.class=confidential "$folder/job.yaml")
site 'public, internal' >"$folder/site.yaml"
kill -HUP "$daemon" && within 5 grep -q 'pools.wafer.classes: changed' "$folder/waferd.log" &&
    ! grep -q 'requires a restart' "$folder/waferd.log" &&
    run 0 release "$waiting" && within 5 is "$waiting" .reason.code ClassNotAllowed
ok 'a class that a pool no longer takes waits, and says so'
is "$secret" .state RUNNING
ok 'and what runs goes on under the terms that it started with'

changes() { wafer -o json events --limit 10000 | jq '[.items[] | select(.kind == "SETTINGS_CHANGED")] | length'; }
before=$(changes)
kill -9 "$daemon"
wait "$daemon" 2>/dev/null
site_begin && as $carl 77 show "$job" && as $bert 0 show "$shared" && is "$waiting" .reason.code ClassNotAllowed
ok 'after a kill -9 the same rules hold'
same "$(changes)" "$before"
ok 'of which nobody has to be told'
site 'public, internal, confidential' >"$folder/site.yaml"
wafer --yes cancel --now "$shared" >/dev/null 2>&1 # the pool is full
kill -HUP "$daemon" && within 20 runs "$waiting"
ok 'and once the pool takes its class again, the job starts'

gone=$(wafer submit -q --hold --queue gpu "$folder/job.yaml")
sed -i 's/, {name: gpu, [^}]*}//' "$folder/site.yaml"
kill -9 "$daemon"
wait "$daemon" 2>/dev/null
site_begin && run 2 resume "$gone" --plan && err_has 'pool no longer exists' && run 0 ls --queue gpu && out_has HeldUser && run 0 resume "$gone" --pool wafer
ok 'a job whose pool the site has given up waits for another'
wafer -o json events | jq -e '[.items[] | select(.kind == "SETTINGS_CHANGED")][-1].text | test("^started with site .*roles.yaml serial 2 ")' >/dev/null
ok 'a start with other files left its record'

# Slurm's commands and `data show` read ended jobs from the history, which has its own access check.
slurm() { (tool=$3 user=$1 status=$2 && shift 3 && ln -sf wafer "$folder/$tool" && as "$user" "$status" "$@"); } # USER STATUS COMMAND...
is_hidden() { ! grep -q -e Secret -e private "$folder/out" "$folder/err"; }
stop_all && sed -i 's/^speed:.*/speed: 1/' "$folder/site.yaml" && site_begin &&
    slurm $anna 0 sbatch --parsable --hold --export=NONE -J Secret -D /private --wrap true && script=$(cat "$folder/out") &&
    slurm $carl 1 scontrol show job "$script" && is_hidden && slurm $carl 1 scontrol update "job=$script" JobName=taken &&
    slurm $carl 1 scontrol requeue "$script" && slurm $anna 0 scancel "$script" &&
    within 20 slurm $anna 0 seff "$script" && slurm $anna 0 sacct -nXP -j "$script" -o JobName,WorkDir && out_has 'Secret|/private'
ok "another user cannot change a script through Slurm's commands"
slurm $carl 0 sacct -an && [ ! -s "$folder/out" ] && slurm $carl 0 sacct -nj "$script" && [ ! -s "$folder/out" ] &&
    ! slurm $carl 0 seff "$script" >/dev/null && is_hidden && slurm $carl 1 scontrol requeue "$script" && is_hidden
ok 'nor see or requeue it after its end'
slurm $auditor 0 sacct -nXP -j "$script" -o State,WorkDir && same "$(cat "$folder/out")" 'CANCELLED|'
ok 'an auditor sees that job without its paths'
uses() { as "$1" 0 -o json data show notes && jq '.item.uses | length' "$folder/out"; }
run 0 data register notes --class public && as $anna 0 submit --hold --data notes "$folder/job.yaml" &&
    same "$(uses $anna) $(uses $carl)" '1 0'
ok 'a dataset lists only the jobs that the caller may see'
finish
