#!/bin/sh
# Usage, overrides and running jobs of the previous release count in this one.
# shellcheck disable=SC1091,SC2154,SC2034 # the libraries have the variables
release=$("$(dirname "$0")/build_releases.sh" --last)
. "$(dirname "$0")/releases_lib.sh"

policy=$folder/policies/scheduling.yaml
cat >"$policy" <<'END'
apiVersion: wafer/v1
kind: Scheduling
serial: 2
qos: {debug: p1}
quotas:
  - {project: nlp, pools: [wafer], system_hours: {max: 9, window: 7d}, budget: {hard: 9000 EUR, window: 30d}}
  - {project: nlp, only: {priorities: [p1]}, system_hours: {max: 9, since: 2026-01-01}}
  - {project: nlp, only: {priorities: [p2, p3]}, budget: {soft: 0.01 EUR, window: 7d}}
  - {project: vision, default_priority: p3}
END
balance() { wafer -o json quota show project:nlp | jq -c '[.items[], .selective[] | [.system_s, .system_max_s, .cost, .running_max]]'; }
quota_events() { wafer -o json events --limit 1000 | grep -o QUOTA_CHANGED | wc -l; }
use() { run 0 run --timeout "$patience" --project nlp --systems 2 --launch plain --priority "$1" sleep 1; }

install_release "$old" && start_controller && start_agent && use p1 && use p2 && use p3 && run 0 quota set project:nlp --set running=3 &&
    running=$(start --project vision --cpus-per-task 2 sh -c 'until [ -e ../go ]; do sleep 0.1; done') && within 20 runs "$running" &&
    before=$(balance) && events=$(quota_events) && [ "$(echo "$before" | jq '.[1][0]')" -ge 2 ]
ok "jobs have used hours and money under $release"
install_release "$current" && restart_controller && same "$(balance)" "$before" && same "$(quota_events)" "$events" &&
    same "$(with_client "$old" balance)" "$before" && is "$running" .priority 399
ok 'the same rules show the same balance, to both clients'

sed -i 's/^serial: 2/serial: 3/; s/default_priority: p3/held: {cpus: 3}/' "$policy" && run 0 policy reload &&
    waiting=$(start --project vision --cpus-per-task 2 true) && is "$waiting" .reason.code QuotaProject &&
    touch "$folder/go" && run 0 wait --timeout "$patience" "$waiting"
ok 'a job that was running counts in a new limit on CPUs'
top_builddir=$current
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require
finish
