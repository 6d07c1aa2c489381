#!/bin/sh
# The previous release gets a backup with a private save, and with checksums in its index.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables; jobs expand their own
release=$("$(dirname "$0")/build_releases.sh" --last)
. "$(dirname "$0")/releases_lib.sh"

head -c 2M /dev/urandom >large
cat >trainer <<'END' && chmod +x trainer
#!/bin/sh
home=${PYTHONPATH%%:*}/adapter root=$(sed -n 's/^WAFER_ADAPTER_PRIVATE=//p' "$home/settings")
fact() { echo "{\"fact\": \"$1\"${2:+, $2}}" >>"$home/facts"; }
echo "attempt $WAFER_ATTEMPT is given [$WAFER_RESUME_FROM], and has $(find "$WAFER_CKPT_DIR/.." -name '*.pt' | wc -l) private files"
[ "$WAFER_ATTEMPT" != 3 ] || exit 0
fact begun && fact loaded "\"step\": $((WAFER_ATTEMPT * 10 - 10))"
[ "$WAFER_ATTEMPT" != 1 ] || {
    cp large "$WAFER_OUTPUT_DIR/samples.txt" && mkdir -p "$root/a/step-10" && head -c 2M /dev/urandom >"$root/a/step-10/rank-0-model.pt"
    touch "$root/a/step-10/complete" && fact private '"keep": true, "call": "transformers 1 1", "path": "waferd-private/a/step-10", "step": 10'
}
exec sleep 999
END
says() { wafer logs "$id" | grep -qF -e "$1"; }
held() { run 0 requeue --hold "$id" && within 60 is "$id" .state HELD && rm -rf "$folder"/spool/work/*/"$id" out; }

install_release "$old" && start_controller && install_release "$current" && start_agent &&
    id=$(start --framework transformers --output-dir out ./trainer) && within 60 is "$id" '.checkpoint | .verified and .last_good_step == 10' true && held &&
    run 0 ckpt export "$id" copy && same "$(ls -A copy)" samples.txt && run 0 release "$id" && within 60 says 'attempt 2 is given [], and has 1 private'
ok "the controller of $release keeps it for a restart, and does not export it"
held && install_release "$old" && restart_agent && run 0 release "$id" && succeeds "$id" && says 'attempt 3 is given [], and has 0 private' &&
    cmp large out/samples.txt
ok "an agent of $release restores only the job's own files"
finish
