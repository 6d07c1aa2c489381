#!/bin/sh
# One attempt at a time: the agents of the heads, hosts with one name, and wiped or copied spools.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/standby/heads_lib.sh"

site_lines="lease: $((8 + slack_s))s
program_lease: $((30 + slack_s))s"
standby_lease=600 # a busy machine must not cost the leader its lease
agent_says() { within 30 grep -q -e "$2" "$folder/$1.agent.log"; }
end_agent() { kill -9 "$(pid_of "$1.agent")" && within 20 is_gone "$(pid_of "$1.agent")" && : >"$folder/$1.agent.log"; }
has_begun() { grep -qx "$1" attempts && runs "$1"; }
local_agent() { head_agent "$1" --host local; }

configure a single && controller a && within 30 leads a && head_agent a --vault "$folder/elsewhere" &&
    agent_says a "is not the controller's, $folder/vault" && end_agent a
ok 'an agent with another vault is refused'
local_agent a && within 30 are_up 1 && id=$(start sh -c 'echo r >$WAFER_CKPT_DIR/result') && ends 0 "$id" && within 30 has_verified "$id" 0
ok 'without --vault, it uses the vault of the site file'

etcd_start "$folder/etcd" && id=$(start --set retry.max=9 ./exclusive go) && within 30 runs "$id" && end_controller a TERM && start_pair &&
    end_agent a && local_agent a && agent_says a 'registered with the controller' &&
    local_agent b && agent_says b 'another agent is connected as host local' &&
    end_controller a TERM && within 30 leads b && controller a && within 30 runs_attempt "$id" 1 && touch go && ends 0 "$id" &&
    is "$id" .attempt 1 && [ ! -e overlap ]
ok 'a job on a head runs through a handover, although the other head has an agent of the same name'

end_agent b && id=$(start --set retry.max=9 --set retry.backoff.first=1s ./exclusive again) && within 30 has_begun "$id" &&
    end_agent a && mv "$folder/a.spool" "$folder/wiped" && local_agent a &&
    within 90 runs_attempt "$id" 2 && has_event "$id" 'lease expired' && touch again && ends 0 "$id" && [ ! -e overlap ]
ok 'after a spool is wiped, the job restarts only when the lease has expired'
finish
