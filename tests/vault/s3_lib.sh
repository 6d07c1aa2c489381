# s3_lib.sh - sourced: a site whose checkpoint store is strict_s3.py, with one enrolled host.
# shellcheck shell=sh disable=SC1091,SC2154,SC2034
. "$top_srcdir/tests/peers/minio.sh"
in_private_network "$0" "$@"
. "$top_srcdir/tests/programs/lib.sh"
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_REGION AWS_DEFAULT_REGION
site=$folder/site.yaml
s3_port=$(free_port)
server=http://127.0.0.1:$s3_port
mkdir -p objects/wafer
python3 "$top_srcdir/tests/vault/strict_s3.py" "$s3_port" 2>server.err &
simulators=$!
(umask 077 && printf 'aws_access_key_id = lasting\naws_secret_access_key = secret\n' >credentials)
keys="credentials: $PWD/credentials, url_lifetime: 3s"
seq 50000 >weights

# train LAST [GATE...]: saves the steps up to LAST. After step N it waits for the file gate-N, if N is listed.
program train <<'END'
last=$1 step=0 && shift
[ -z "${WAFER_RESUME_FROM-}" ] || { step=$(head -n 1 "$WAFER_RESUME_FROM") && tail -n +2 "$WAFER_RESUME_FROM" | cmp - weights || exit; }
echo "from $step"
while [ $((step += 1)) -le "$last" ]; do
    { echo $step && cat weights; } >"$D/step-$step.pt" && wafer ckpt announce "$D/step-$step.pt" --step $step && touch "saved-$step"
    rm -f "$D/step-$((step - 1)).pt"
    case " $* " in *" $step "*) await "gate-$step" ;; esac
done
END

key() { "$top_builddir/wafer-key" --config "$site" "$@" >"$folder/out" 2>"$folder/err"; }
doctor() { wanted_status=$1 && shift && run "$wanted_status" doctor --config "$site" "$@"; }
add_host() { remote_agent "$1" wafer && enroll "$1" "$(key_of "$1")" wafer; }
trains() { id=$(start "$@" ./train 1) && ends 0 "$id"; }
exports() { exported "$1" copy && tail -n +2 copy/step-*.pt | cmp - weights; }
objects_of() { find objects -type f -path "*/$1-*/${2:-*}"; }
has_no_objects() { [ -z "$(objects_of "$@")" ]; }

use() { # SETTINGS
    stop_all && sed -i '/^checkpoint_store/d' "$site" && echo "checkpoint_store: {$1}" >>"$site" && site_begin &&
        within 30 are_up 1
}

s3_site() { # SETTINGS. A test that waits for a lease to expire sets $lease_s.
    within 20 python3 -c "import socket; socket.create_connection(('127.0.0.1', $s3_port))" &&
        remote_site 127.0.0.1 "lease: ${lease_s:-60}s
program_lease: ${lease_s:-60}s
checkpoint_store: {$1}" && { key init || :; } && add_host a && within 30 are_up 1
}
