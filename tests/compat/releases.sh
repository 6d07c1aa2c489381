#!/bin/sh
# The executables of earlier releases work with this controller. build_releases.sh fills WAFERD_RELEASES_DIR.
. "$(dirname "$0")/lib.sh"
needs_releases 0.1.0 0.2.0 0.3.0
speed=1
current=$top_builddir v1=$WAFERD_RELEASES_DIR/0.1.0/build v2=$WAFERD_RELEASES_DIR/0.2.0/build v3=$WAFERD_RELEASES_DIR/0.3.0/build
top_builddir=$folder/bin
mkdir "$top_builddir"

cp -R "$v2/../policies" "$folder"
sed -i "s/uids: \[0\]/uids: [$(id -u)]/" "$folder/policies/roles.yaml"
install_release "$v2" && start_controller && "$top_builddir/wafer-key" --config "$folder/site.yaml" init >/dev/null &&
    start_systems --spool "$folder/spool" && plain=$(train) && secret=$(train --set data.class=confidential) &&
    within 20 has_step_5 "$plain" && within 20 has_step_5 "$secret"
ok 'two programs run under 0.2.0'
ln "$top_builddir/wafer-run" "$top_builddir/wafer-run-0.2" # as debian/waferd.preinst does
install_release "$current" && stop_all && start_controller && within 20 doctor_says 'the agent on h1 is version 0.2.0'
ok 'after the upgrade, the doctor names the agent that was not restarted'
mixed=$(train) && within 20 has_step_5 "$mixed" && exports_state "$mixed@5" &&
    id=$(train --set "resume.from=$plain@5") && exports_model "$id"
ok 'that agent runs and resumes programs'
waiting=$(train --set "checkpoint.output_dir=$folder/results") && waits_for "$waiting" checkpoint-pieces
ok 'a job that needs the new agent waits'
stop_agent
start_systems --spool "$folder/spool"
within 20 runs "$waiting" && ! doctor_says 'is version 0.2.0' && touch "$folder/go" &&
    ends_in_one_attempt "$plain" && ends_in_one_attempt "$secret" && ends_in_one_attempt "$mixed"
ok 'the new agent starts it, and adopts the running programs'
new=$(train) && ends_in_one_attempt "$new"
within 20 all_free
stop_agent

rm "$folder/go" && install_release "$v3" && start_systems --spool "$folder/spool" &&
    within 20 doctor_says 'the agent on h1 is version 0.3.0' && third=$(train) && sealed=$(train --set data.class=confidential) &&
    within 20 has_step_5 "$third" && within 20 has_step_5 "$sealed" && exports_state "$sealed@5" &&
    id=$(train --set "resume.from=$new@5") && exports_model "$id"
ok 'an agent of 0.3.0 runs programs, and resumes from a checkpoint of this release'
install_release "$current" && id=$(train --set "resume.from=$third@5") && exports_model "$id"
ok 'it goes on working when its executables are upgraded'
stop_agent
start_systems --spool "$folder/spool"
within 20 eval '! doctor_says "is version 0.3.0" >/dev/null' && touch "$folder/go" && ends_in_one_attempt "$third" && ends_in_one_attempt "$sealed"
ok 'the new agent adopts its programs'
within 20 all_free
stop_agent

job "$folder/job.yaml"
"$v1/wafersim" --socket "$folder/agent.sock" --vault "$folder/vault" --host h0 --platforms "$v1/../policies/platforms" \
    --pool gpu=h100x8:2:g >"$folder/old.log" 2>&1 &
simulators=$!
within 20 doctor_says 'the agent on h0 is version 0.1.0' && waits_for "$(train --queue gpu)" programs &&
    waits_for "$(submit --queue gpu --set data.class=confidential "$folder/job.yaml")" encryption &&
    within 20 runs "$(submit --queue gpu "$folder/job.yaml")"
ok 'an agent of 0.1.0 gets modelled jobs, but no program and no confidential job'

client_works "$v1" "$secret"
ok 'the client of 0.1.0 works'
client_works "$v2" "$secret" && exports_model "$secret" && exports_state "$new@5"
ok 'the client of 0.2.0 works, and exports old and new checkpoints'
client_works "$v3" "$secret" && exports_model "$sealed" && exports_state "$new@5"
ok 'the client of 0.3.0 works'
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require
finish
