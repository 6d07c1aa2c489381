#!/bin/sh
# record.sh ARCHIVE - write the fixture of a release. Run it as root, with top_srcdir and top_builddir
# set to that release's source and build.
. "$(dirname "$0")/lib.sh"
archive=$(realpath "$1")
speed=500
must() { "$@" || exit 1; }
has_snapshot() { [ -n "$(ls state/snapshots)" ]; }

cd "$folder" || exit 1
mkdir state vault
cp -R "$top_srcdir/policies" "$top_srcdir/examples" .
find policies examples -type f ! -name '*.yaml' -delete
job job.yaml 6000
must start_controller
start_systems
must within 20 are_up 4

# Job 1 succeeds, 2 is cancelled after a checkpoint, 3 and 4 are a held array, and 5 depends on it.
must wafer submit job.yaml
must wafer submit job.yaml
must within 60 has_saved 2 600
must wafer cancel 2
must wafer wait 1
must wafer ckpt pin 1@6000
must wafer submit --hold --array 0-1 job.yaml
must wafer submit --set 'after=[{afterok: "3"}]' job.yaml
must wafer system drain s4 --reason 'power supply'
must wafer quota set project:nlp --set systems=2
must wafer queue stop gpu --reason upgrade
must save_answers released

# Cause a snapshot. Job 6 comes after it and is running at the crash, so it is only in the journal.
for round in $(seq 500); do must wafer update -q 3 --set "title=round-$round" >/dev/null; done
must within 60 has_snapshot
stop_all # which empties the write-ahead log
must start_controller
must wafer submit --limit unlimited job.yaml
must within 60 has_saved 6 600
kill_daemon
kill -9 "$simulators"
wait
simulators=
tar --sparse --numeric-owner --sort=name -czf "$archive" state vault policies examples job.yaml released
