#!/bin/sh
# Reloading, removing systems, and the names and jobs that other users get to see.
# shellcheck disable=SC1091,SC2154,SC2034,SC2015,SC2181 # lib.sh defines and uses these
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

site() { { site_places && echo "policies_dir: $folder/policies" && echo 'pools: [{name: wafer, platform: cs3}]' && echo "$1"; } >"$folder/site.yaml"; }
roles() { # roles SERIAL ACTIONS
    cat >"$folder/policies/roles.yaml" <<END
apiVersion: wafer/v1
kind: Roles
serial: $1
roles:
  - {name: user, clearance: internal, own: [$2], all: [systems]}
  - {name: admin, clearance: internal, all: [submit, urgent, show, read, cancel, resume, systems, operate, queues, reserve, audit]}
bindings: [{role: user, everyone: true}, {role: admin, uids: [$(id -u)]}]
END
}
umask 022
mkdir "$folder/policies" && site '' && roles 1 'submit, show, read' && job "$folder/job.yaml" 1000000 1 3000
printf 'apiVersion: wafer/v1\nkind: Scheduling\nserial: 1\npreempt: {by: p1, of: p3}\n' >"$folder/policies/scheduling.yaml"
site_begin && site_systems --pool wafer=cs3:4 && within 20 are_up 4

roles 1 'submit, show, resume' && run 78 policy reload && err_has serial
ok 'a reload fails when a policy changed without a new serial'
roles 2 'submit, show, resume' && site 'webhooks: [{name: ops, url: "http://127.0.0.1:1/", secret: hook}]' &&
    run 78 policy reload && err_has "credential 'hook'"
ok 'and when a credential is missing'
site 'lease: 20s' && run 0 policy reload -o json --socket /nowhere --config "$folder/site.yaml" &&
    same "$(jq -c '[.applied, .needs_restart]' "$folder/out")" '[["roles.yaml: serial 1 -> 2"],["lease: default -> 20s"]]' &&
    run 0 events && out_has 'serial 1 -> 2'
ok 'a successful one reports what it applied, and has recorded it'

site_systems --host typo --pool wafer=cs3:8:x && typo=$! && within 20 are_up 12 && run 2 system rm x1 && err_has 'still reports'
ok 'a system that is still reported cannot be removed'
kill "$typo" && wait "$typo"
within 20 wafer system rm x1 >/dev/null && run 2 system rm x2 s1 && run 0 system show x2 && run 0 system rm --hosts typo &&
    run 0 system ls && out_has '4 systems' && run 2 system show x2 && run 2 system rm --hosts typo && run 0 events && out_has SYSTEM_REMOVED
ok 'systems and hosts are removed, all or none'
run 2 plan --systems 8 "$folder/job.yaml" && out_has NeverFits && kill_daemon && site_begin && run 0 system ls && out_has '4 systems'
ok 'they are no capacity, and stay removed after a restart'
site_systems --host other --pool wafer=cs3:1:x && within 20 are_up 5 && run 0 system drain x1
ok 'their names can be used again'

if [ "$(id -u)" -ne 0 ] || ! unshare -m true 2>/dev/null; then
    true
    ok 'other users # SKIP needs root and a mount namespace'
    finish
    exit
fi
chmod 711 "$folder" && mkdir "$folder/bin" && cp "$top_builddir/wafer" "$folder/bin/"
as_user() { (cd / && setpriv --reuid=1 --regid=1 --groups=4050 "$folder/bin/wafer" "$@") >"$folder/out" 2>"$folder/err" </dev/null; }
as_user policy reload
[ $? -eq 77 ]
ok 'other users may not reload'
as_user whoami && out_has 4050
ok 'whoami lists the groups of the process'

# The client's host has other names for the uids 1 and 2.
one=$(id -nu 1)
printf 'stranger:x:1:1::/:/bin/false\n%s:x:2:2::/:/bin/false\n' "$one" >"$folder/passwd"
printf '#!/bin/sh\nexec wafer proxy\n' >"$folder/bin/ssh" && chmod +x "$folder/bin/ssh"
# shellcheck disable=SC2016 # for the inner shell
remote() {
    COLUMNS=200 PATH=$folder/bin:$PATH unshare -m sh -c 'mount --bind "$0" /etc/passwd && exec wafer --server ssh://head "$@"' \
        "$folder/passwd" "$@" >"$folder/out" 2>"$folder/err" </dev/null
}
remote -o json quota set "user:$one" --set pending=9 && same "$(jq '.items[0].uid' "$folder/out")" 1 && ! remote quota show user:stranger &&
    remote -o json resv new course --start 2190-01-01T00:00:00Z --for 1h --users "$one" && same "$(jq -c .item.uids "$folder/out")" '[1]'
ok "over ssh, names in arguments are those of the controller's host"
as_user submit --systems 4 --priority p3 "$folder/job.yaml" && within 60 has_saved 1 1
for query in 'show 1' 'ls --all-users' 'events 1' 'resv show course'; do
    # shellcheck disable=SC2086 # several words
    remote $query && out_has "$one" && ! out_has stranger
    ok "and so are those in the output of $query"
done

as_user resume 1 --plan -o json
same "$(jq -c '.item | [.resumption.job, (.spec | [paths(scalars) | join(".")] | sort)]' "$folder/out")" \
    '[1,["apiVersion","data.class","kind","name","priority","systems.count","systems.min"]]' &&
    { as_user resume 1 --plan || out_has 'plan  job'; }
ok 'the plan of a resume has no job file for a user who may not read it'
run 0 submit --systems 4 --priority p1 "$folder/job.yaml" && within 60 runs 2 && has_event 1 'for job 2' &&
    as_user show 1 && ! out_has 'job 2' && as_user events 1 && out_has 'for another job' && ! out_has 'job 2'
ok 'a preempted job does not name a job that its owner may not see'
as_user system ls && out_has '4 busy'
ok 'the systems of that job count as busy'
setpriv --reuid=1 --regid=1 --clear-groups "$folder/bin/wafer" events -f >"$folder/followed" 2>&1 &
simulators="$simulators $!"
within 20 test -s "$folder/followed" && run 0 cancel -y --now 1 2 &&
    run 1 submit --wait --set 'workload.input.bad=[{batch: 300, effect: spike}]' --set divergence.spike=stop "$folder/job.yaml" &&
    run 0 events && grep -q 'SYSTEM_SUSPECT.*job 3' "$folder/out" && as_user events && out_has SYSTEM_SUSPECT && ! out_has 'job 3' &&
    within 20 grep -q SYSTEM_SUSPECT "$folder/followed" && ! grep -q 'job 3' "$folder/followed"
ok 'system events name a job only to those who may see it'
finish
