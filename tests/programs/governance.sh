#!/bin/sh
# Runs docs/site/governance.md with one Unix user for each role, and then checks dataset groups.
#
# In a "console" block, "USER$ COMMAND" must exit with 0, or with N if it ends in "# exit N". Each line
# below it must occur in its output, ignoring repeated spaces. The accounts and paths of the page exist
# only in a private mount namespace.
# shellcheck disable=SC1091,SC2154,SC2016
if [ "${1-}" != inside ]; then
    if [ "$(id -u)" -eq 0 ] && command -v setpriv >/dev/null && command -v bwrap >/dev/null && unshare --mount true 2>/dev/null; then
        exec unshare --mount "$0" inside
    fi
    echo '1..0 # SKIP requires root, setpriv, bwrap and a mount namespace'
    exit 0
fi
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
umask 022
chmod 711 "$folder"
mkdir "$folder/bin"
cp "$top_builddir/wafer" "$top_builddir"/waferd-doctor "$top_builddir"/waferd-policy "$folder/bin"
cp -a /etc "$folder/etc" && mount --bind "$folder/etc" /etc && cover /srv -t tmpfs -o mode=755 none || exit 99

# The group ids are those of examples/institute/roles.yaml.
id=5000
for user in engineer researcher steward approver auditor custodian; do
    sed -i "1i $user:x:$id:$id::/srv/$user:/bin/sh" /etc/passwd
    sed -i "1i $user:x:$id:" /etc/group
    install -d -o $id "/srv/$user"
    id=$((id + 1))
done
sed -i '1i wafer-data-survey:x:5100:\nwafer-confined:x:5101:' /etc/group
rm -rf /etc/waferd
mkdir /etc/waferd /srv/survey "/srv/root"
install -D -m 644 -t /etc/waferd/policies "$top_srcdir/policies/roles.yaml" # as the package does
marker=respondent-4711-answered-yes
echo $marker >/srv/survey/answers.txt
cat >"/srv/researcher/train" <<'END'
#!/bin/sh -e
cat /srv/survey/answers.txt
sort /srv/survey/answers.txt >"$WAFER_CKPT_DIR/model"
END
chmod +x "/srv/researcher/train"

{
    site_places
    echo 'policies_dir: /etc/waferd/policies
pools:
  - {name: wafer, platform: cs3, classes: [public, internal, confidential, restricted]}
  - {name: gpu, platform: h100x8, classes: [public, internal, confidential]}'
} >"$folder/site.yaml"
site_begin && site_systems --pool wafer=cs3:2:s --pool gpu=h100x8:1:g --spool "$folder/spool" && within 20 are_up 3 &&
    cp -r "$top_srcdir/examples/institute/." /etc/waferd/policies && chmod -R u+w,go-w /etc/waferd/policies && run 0 policy reload
ok 'a new site loads the example policies'

as() { # USER STATUS COMMAND
    env -C "/srv/$1" HOME="/srv/$1" PATH="$folder/bin:/usr/bin:/bin" ASAN_OPTIONS="$quick_asan" \
        timeout "$patience" setpriv --reuid="$1" --regid="$1" --init-groups sh -c "$3" >"$folder/out" 2>&1 </dev/null
    same $? "$2"
}

sed -n '/^```console$/,/^```$/{/^```/!p}' "$top_srcdir/docs/site/governance.md" >page
while read -r first rest; do
    case $first in
    *\$)
        wanted=0
        case $rest in *'# exit '*) wanted=${rest##* } ;; esac
        as "${first%?}" "$wanted" "$rest"
        ok "$first ${rest%%  \#*}"
        ;;
    *)
        tr -s ' ' <"$folder/out" | grep -qF -e "$(echo "$first${rest:+ $rest}" | tr -s ' ')"
        ok "prints: $first $rest"
        ;;
    esac
done <page

[ ! -e "$folder/vault/ckpt/2" ] && [ ! -e "$folder/vault/logs/2" ] && ! grep -rqa $marker "$folder/state" "$folder/vault" "$folder/spool"
ok 'nothing is left of the erased results'
as engineer 77 'wafer audit ls' && as engineer 77 'wafer audit export log' && as engineer 77 'wafer data hold 1' &&
    as auditor 77 'wafer data delete -y 1' && as engineer 0 'wafer events' && ! out_has complaint && as engineer 0 'wafer data delete -y 1'
ok 'audit and holds need their permissions, and owners can delete their own data'

runs_with() { as engineer 0 "echo 'batch: $1' >c.yaml && wafer run cat c.yaml" && id=$(wafer -o json ls --all --all-users | jq '[.items[].id] | max'); }
lacks_copy() { ! grep -rqs 'batch: 256' "$folder/spool/work"; }
runs_with 32 && good=$id && runs_with 256 && as engineer 1 "wafer diff $good $id" && out_has '+batch: 256' &&
    copies=$(field "$id" .code_copies) && as researcher 1 "cat ${copies#*:}" && as auditor 0 "wafer -o json show $id" && out_has '"code_copies": null' &&
    as engineer 0 "wafer data delete -y $id" && within 30 lacks_copy
ok "only a job's owner reads the copies of its code, and they go with its data"

# ---- interactive use and snapshots ----

as engineer 0 'wafer run --detach sh -c "echo ready; exec sleep 999"' && id=$(wafer -o json ls --all-users | jq '[.items[].id] | max') &&
    within 30 as engineer 0 "wafer exec $id id -un" >/dev/null && out_has engineer && as researcher 77 "wafer exec $id true" &&
    run 77 exec "$id" true && err_has "only the job's owner" && as engineer 0 "wafer cancel $id"
ok 'only the owner can run a command in a job'
"$top_builddir/wafer-key" --config "$folder/site.yaml" init >/dev/null
echo $marker >"/srv/researcher/code.py" && as steward 0 'wafer data register notes --class confidential --category personal' &&
    as researcher 65 'wafer run --pty --data notes sh' && out_has approval &&
    as researcher 0 'wafer -q run --detach --snapshot --data notes true' && id=$(tail -n 1 "$folder/out") &&
    as researcher 77 "wafer exec $id true" && out_has approval
ok 'a job that needs an approval takes no input and no further command'
[ -d "$folder/vault/ckpt/$id/pieces" ] && ! grep -rqa $marker "$folder/state" "$folder/vault"
ok 'its snapshot is encrypted'

# ---- dataset groups ----

echo 'wafer-data-open:x:5101:' >>/etc/group
as steward 0 'wafer data register open --class public --group wafer-data-open' &&
    as engineer 0 'wafer run --data open id -G' && out_has '5000 5101' && ! out_has 5100
ok 'a program gets only the groups of its own datasets'
install -d -g 5101 -m 750 /srv/open && echo row >/srv/open/rows && as steward 0 'wafer data classify open --path /srv/open' &&
    as engineer 0 'wafer run --data open true' && install -d -m 700 /srv/open/closed && touch /srv/open/closed/rows &&
    as engineer 0 'wafer run --data open true' && as engineer 0 'wafer data show open' && out_has '1 file, 4 bytes, in pool' &&
    out_has '1 file, 4 bytes (incomplete' && as researcher 0 'wafer data show open' && ! out_has fingerprint
ok "a fingerprint has the job's rights, and is shown to those who may see the job"
for group in root disk steward missing; do
    as steward 0 "wafer data register $group --class public --group $group" &&
        as engineer 1 "wafer run --data $group touch ran" && out_has "dataset group $group" && [ ! -e "/srv/engineer/ran" ]
    ok "the group $group is not granted"
done
finish
