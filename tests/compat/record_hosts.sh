#!/bin/sh
# record_hosts.sh ARCHIVE - write a release's fixture of `wafer up --host`, after a power cut. Run it as record.sh.
# Job 1 runs on the added host. Job 2 runs on the controller's host, and the mark of its directory says that a save is open.
# shellcheck disable=SC1091,SC2154 # the libraries have the variables
archive=$(realpath "$1")
. "$(dirname "$0")/hosts_lib.sh"
must() { "$@" || { tail "$folder/out" "$folder/err" >&2; exit 1; }; }

cp helpers "$ada/code"
program "$ada/code/remote" <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec echo "resumed on $(hostname) from $(cat "$D/model")"
echo step-5 >"$D/model" && wafer ckpt announce "$D/model" --step 5 && sleep 999
END
program "$ada/code/tears" <<'END'
[ -z "$WAFER_RESUME_FROM" ] || exec echo "resumed from ${WAFER_RESUME_FROM##*/}"
seq 100 >out/model_10.pt && await tear && exec 3>out/model_20.pt && echo torn >&3 && seen_open out && echo tearing && sleep 999
END
must boot_both
must run 0 up --host two --timeout "$patience"
must run 0 run -d --snapshot --gpus 1 --set 'systems={count: 1, names: [two-g1]}' ./remote
must run 0 run -d --gpus 1 --output-dir out ./tears
must within 60 has_verified 1 5
must within 60 has_verified 2 1
touch "$ada/code/tear"
must within 60 logged 2 tearing
machines_off
tar -C "$folder" --format=posix --xattrs --sparse --numeric-owner --sort=name --warning=no-file-ignored \
    --exclude 'wafer*.log' --exclude agent.log --exclude .ssh --exclude .cache -czf "$archive" one/home one/machine-id two/home two/machine-id
