#!/bin/sh
# A full disk on the standby and on the leader, and a vault that is full or read-only.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables
if [ $# = 0 ]; then
    unshare -m true 2>/dev/null && exec unshare -m "$0" inside
    echo '1..0 # SKIP cannot create a mount namespace' && exit
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/standby/lib.sh"

fill() { rm -f "$folder/$1/reserve" && ! cat /dev/zero >>"$folder/$1/filler" 2>/dev/null; }
add_job() { start --timeout 5s --hold true >>acknowledged; }
stalls_standby() { fill b && add_job && doctor_says 'b .* take over'; }
resigns() { fill a && { add_job || :; } && is_gone "$(pid_of a)"; }

for c in a b vault; do mkdir "$folder/$c" && mount -t tmpfs -o size=32m,mode=700 none "$folder/$c"; done
etcd_start "$folder/etcd" && start_pair && add_host x && within 30 are_up 1 && within 20 stalls_standby && add_job &&
    rm "$folder/b/filler" && stands_by b
ok 'a full standby is reported, does not hold up the leader, and catches up'
within 60 resigns && grep -q 'handing over to b' "$folder/a.log" && within 30 leads b && add_job &&
    rm "$folder/a/filler" && controller a && stands_by a &&
    wafer -o json ls | jq '.items[].id' >known && ! grep -vxFf known acknowledged && ! ls -d "$folder"/[ab]/replaced-* 2>/dev/null
ok 'a full leader hands over, and both journals stay the same'
end_controller a TERM && controller a unshare -m sh -c 'mount --bind -o ro "$0" "$0" && exec "$@"' "$folder/vault" &&
    within 30 doctor_says 'a cannot take over: cannot write.*ReadWritePaths' && end_controller a TERM && controller a && stands_by a
ok 'a standby that cannot write the vault is not ready'
end_controller a TERM && site_lines="checkpoint_store: {directory: $folder/work/helpers/store}" && configure a && controller a &&
    within 30 doctor_says 'a is not ready to take over.*helpers/store' &&
    wafer doctor --config "$folder/b.yaml" | grep -q '^fail *store *a: .*helpers/store' &&
    end_controller a TERM && site_lines='' && configure a &&
    controller a && stands_by a
ok 'a standby whose self-check fails is not ready'
end_controller a TERM && mkdir "$folder/late" && sed -i "s|^vault_dir: .*|vault_dir: $folder/late|" "$folder/a.yaml" && controller a &&
    within 30 test -d "$folder/late/logs" && mount --bind "$folder/vault" "$folder/late" && stands_by a &&
    end_controller b TERM && within 60 leads a && add_job && controller b && stands_by b &&
    end_controller a TERM && within 60 leads b && umount "$folder/late" && configure a && controller a && stands_by a
ok 'a standby that started before its vault was mounted takes over'
fill vault && end_controller b KILL && within 60 leads a && add_job &&
    end_controller a TERM && configure a single && controller a && within 30 leads a
ok 'a full vault stops neither a takeover nor a start'
umount -l "$folder/a" "$folder/b" "$folder/vault"
finish
