#!/bin/sh
# The executables of the release before the previous one do no harm, and their running programs finish.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
release=$("$(dirname "$0")/build_releases.sh" --first)
. "$(dirname "$0")/releases_lib.sh"

version=$("$current/waferd" --version | cut -d ' ' -f 2)
doctor_says() { "$current/wafer" doctor --config "$folder/site.yaml" >"$folder/out" 2>&1; same $? 1 && out_has "$1"; }
last_event() { wafer -o json events | jq -e '.items[-1].sequence'; }
each_is_refused() { # MESSAGE
    for words in "submit $folder/job.yaml" 'run true' 'run --gpus 1 true' "cancel $first" 'queue stop wafer' ls "logs $first" version; do
        # shellcheck disable=SC2086 # several words
        run 76 $words && err_has "$1" || return
    done
    ! "$top_builddir/slurm-bin/sbatch" --wrap true 2>"$folder/err" && err_has "$1"
}

install_release "$old" && start_controller && start_agent && first=$(start ./training) && has_step_100 "$first"
ok "a training runs under $release"
before=$(last_event) && with_client "$current" each_is_refused "waferd $release is too old for wafer $version" && same "$(last_event)" "$before"
ok 'the client of this release exits with 76, and sends no request'
doctor_says "waferd $release is too old" && out_has 'restart it'
ok 'the doctor names that controller'

install_release "$current" && restart_agent && grep -q "waferd $release is too old" "$folder/wafersim.log" &&
    waiting=$(with_client "$old" start true) && with_client "$old" is "$waiting" .reason.code SystemUnavailable &&
    touch "$folder/go" && with_client "$old" has_plain_weights "$first" 1 && with_client "$old" is "$waiting" .state PENDING
ok 'a new agent finishes the programs of that controller, but gets no new job'

rm "$folder/go" && stop_agent && install_release "$old" && start_agent && succeeds "$waiting" &&
    first=$(start ./training) && second=$(start ./training) && has_step_100 "$first" && has_step_100 "$second" &&
    install_release "$current" && restart_controller && before=$(last_event) &&
    with_client "$old" each_is_refused "wafer $release is too old for waferd $version" && same "$(last_event)" "$before"
ok "after the upgrade, a client of $release exits with 76, and its request has no effect"

run 0 requeue "$second" && within 60 is "$second" .reason.code SystemUnavailable && run 0 explain "$second" &&
    out_has "the agent on h1 is version $release" && doctor_says "the agent on h1 is version $release and gets no new job"
ok 'the agent that was not restarted gets no new job, and explain and the doctor name its host'
touch "$folder/go" && has_plain_weights "$first" 1 && is "$second" .state PENDING
ok "its program finishes with a plain run's weights"
restart_agent && has_plain_weights "$second" 2
ok 'the waiting job continues once the agent is restarted'
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require
finish
