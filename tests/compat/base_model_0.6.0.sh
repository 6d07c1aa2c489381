#!/bin/sh
# An agent of release 0.6.0 gives a job its base model only until the job has stored a checkpoint.
# shellcheck disable=SC2016 # jobs expand their own variables
. "$(dirname "$0")/lib.sh"
speed=1
needs_releases 0.6.0
current=$top_builddir top_builddir=$folder/bin
mkdir "$top_builddir" "$folder/work"
cp -R "$top_srcdir/policies" "$folder" && chmod -R u+w "$folder/policies"
sed -i "s/uids: \[0\]/uids: [$(id -u)]/" "$folder/policies/roles.yaml"
cd "$folder/work" || exit 99

gets() { wafer logs "$id" | grep -q "attempt $1 gets '$2'"; }
tunes() { # FILE
    id=$(wafer run -qd --init-from "$base" -- sh -c 'echo tuned >$WAFER_CKPT_DIR/$0
        echo "attempt $WAFER_ATTEMPT gets $1$(cat ${WAFER_BASE_MODEL:-${WAFER_INIT_FROM:-/dev/null}})$1"; sleep 999' "$1" "'" 2>>"$folder/err") &&
        within 30 gets 1 base
}

install_release "$current" && start_controller && install_release "$WAFERD_RELEASES_DIR/0.6.0/build" && start_systems --spool "$folder/spool" &&
    base=$(wafer run -qd --saves model.pt -- sh -c 'echo base >$WAFER_CKPT_DIR/model.pt' 2>>"$folder/err") && tunes step-5.pt &&
    within 30 has_step_5 "$id" && ! has_event "$id" 'older release' && run 0 requeue "$id" && within 30 gets 2 '' && has_event "$id" 'older release'
ok 'a job with a save resumes there, with a warning'
install_release "$current" && run 0 requeue "$id" && within 30 gets 3 '' && run 0 cancel "$id"
ok "a new supervisor does not take that agent's answer for the base model"
tunes train.log && run 0 requeue "$id" && within 30 waits_for "$id" base-model && stop_agent && start_systems --spool "$folder/spool" &&
    within 30 gets 2 base && run 0 cancel "$id"
ok 'a job without a save waits for a newer agent'
rm -f "$folder"/documents/* # old clients print fewer keys than the current schemas require
finish
