#!/bin/sh
# Dependent jobs that pass files through a working directory of which each pool has its own copy.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # lib.sh has the variables; jobs expand their own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
site_with ''
away=$folder/cluster
for system in s2 s3 s4; do run 0 system drain $system --reason spare; done
break_wafers() { run 0 system drain s1 --reason broken; }
repair_wafers() { run 0 system undrain s1; }
stage() { start --fallback gpu --fallback-when NO_HEALTHY_SYSTEM --set fallback.after=1s --set "fallback.program.workdir=$away" "$@"; }

# Both directories have the files of an earlier run.
begin_again() {
    rm -rf "$away" part* data train.log && mkdir "$away" data &&
        for file in part1 part2 train.log data/z; do echo old >$file; done &&
        touch -d '1 hour ago' part* train.log data/z && cp -a part* train.log data "$away"
}
parent_at_home() { begin_again && repair_wafers && parent=$(stage "$@") && ends 0 "$parent" && break_wafers; } # COMMAND...
child() { id=$(stage --after "afterok:$parent" "$@"); }                                                       # COMMAND...
goes_back() { within 60 has_event "$id" "older version of $1.*goes back to pool wafer" && is "$id" .queue wafer; } # FILE
ends_away() { ends 0 "$id" && is "$id" .pool gpu; }
warnings() { wafer events "$id" | grep WARNING; }

parent_at_home sh -c 'echo new >part1' &&
    child cp part1 part2 &&
    goes_back part1 &&
    run 0 explain "$id" && out_has "older version of part1, which changed while job $parent ran in $PWD" &&
    grep -q 'stays in pool wafer: its fallback pool has outdated files.*wafer fallback' "$folder/out" &&
    repair_wafers && ends 0 "$id" && same "$(cat part2 "$away/part2" | xargs)" 'new old'
ok "a job goes back if its fallback pool has an older version of its parent's file"

parent_at_home sh -c 'echo new >part1' &&
    child true && goes_back part1 &&
    run 0 fallback "$id" && ends_away && logged "$id" 'older version of part1'
ok 'wafer fallback still starts it there, with a warning'

begin_again && parent=$(stage sh -c 'echo new >part1') && ends 0 "$parent" && repair_wafers &&
    child cp part1 part2 &&
    within 60 is "$id" .state HELD &&
    run 0 explain "$id" && out_has "older version of part1, which changed while job $parent ran in $away" && out_has 'wafer release' &&
    cp "$away/part1" . && run 0 release "$id" && ends 0 "$id" && same "$(cat part2)" new && ! warnings
ok 'at home, such a job is held'

begin_again && break_wafers &&
    parent=$(stage --output-dir out sh -c 'echo "$WAFER_ATTEMPT" >out/model; [ "$WAFER_ATTEMPT" = 2 ] || exec sleep infinity') &&
    within 60 test -s "$away/out/model" && repair_wafers && run 0 return "$parent" && ends 0 "$parent" && break_wafers &&
    child true && goes_back out/model && run 0 cancel "$id"
ok 'a moved job also goes back for an outdated output directory that it does not name'

parent_at_home sh -c 'echo old >part1; echo new >train.log' &&
    child true && ends_away && ! warnings
ok 'equal contents and logs keep no job from moving'

printf '%s\n' '#!/bin/sh' '#SBATCH -o part2' 'echo new' >job.sh
begin_again && repair_wafers &&
    parent=$(submit --queue wafer --fallback gpu --set "fallback.program.workdir=$away" job.sh) && ends 0 "$parent" && break_wafers &&
    child true && ends_away && ! warnings
ok "neither does a script's output file"

printf '%s\n' '#!/bin/sh' 'cat part1 >>part2; echo new >part1' >job.sh
script() { submit --queue wafer --fallback gpu --fallback-when NO_HEALTHY_SYSTEM --set fallback.after=1s --set "fallback.program.workdir=$away" "$@" job.sh; }
for pool in repair_wafers break_wafers; do
    begin_again && $pool && id=$(script --after "afterok:$(script)") && ends 0 "$id" && ! warnings
    ok "a script that runs in the same directory as its parent gets no warning: $pool"
done

parent_at_home ln -sfn part2 part1 &&
    child true && goes_back part1 && run 0 cancel "$id"
ok 'a link counts as a file'

parent_at_home sh -c 'echo new >part1; sleep 0.1' && repair_wafers && child true && ends 0 "$id" && parent=$id && break_wafers &&
    child true && goes_back part1 && run 0 cancel "$id"
ok "so does a file of the parent's parent"

begin_again && repair_wafers && id=$(stage true) &&
    for _ in $(seq 12); do id=$(stage --after "afterok:$id" true); done && ends 0 "$id" && ! warnings
ok 'a chain may have more stages than are compared'

parent_at_home sh -c 'echo new >part1' && echo newer >"$away/part1" &&
    child true && ends_away && ! warnings
ok 'a file that was written later is not an older version'

parent_at_home sh -c 'echo new >part9' &&
    child true && ends_away && warnings | grep -q "lacks part9, which changed while job $parent ran"
ok 'a missing file gives a warning'

parent_at_home sh -c 'mkdir -p data/a; for i in $(seq 100); do touch part-$i data/a/$i; done; echo new >data/z' &&
    child true && goes_back data/z && run 0 cancel "$id"
ok 'many new files do not hide an old one in another directory'

parent_at_home sh -c 'for i in $(seq 100); do touch part-$i; done' && cp -p part-* "$away" &&
    child true && ends_away && warnings | grep -q "may lack the results of job $parent"
ok 'an incomplete list gives a warning'

begin_again && repair_wafers && parent=$(start sh -c 'echo new >part1') && ends 0 "$parent" && break_wafers &&
    child true && ends_away && warnings | grep -q "may lack the results of job $parent"
ok 'so does a parent without a fallback, which keeps no list'

begin_again && truncate -s 70M part1 && touch -d '1 hour ago' part1 && cp -a part1 "$away" && repair_wafers &&
    parent=$(stage sh -c 'echo new | dd of=part1 conv=notrunc status=none') && ends 0 "$parent" && break_wafers &&
    child true && goes_back part1 && run 0 cancel "$id" &&
    cp -p part1 "$away" && child true && ends_away && ! warnings
ok 'a file that is too large to read is compared by its size and time'

begin_again && repair_wafers &&
    parent=$(stage --set retry.max=1 sh -c '[ "$WAFER_ATTEMPT" = 2 ] || { echo new >part1; exit 1; }') && ends 0 "$parent" && break_wafers &&
    child true && goes_back part1 && run 0 cancel "$id"
ok "the list has the files of the parent's earlier attempts"

parent_at_home --array 1-2 sh -c '[ "$WAFER_ARRAY_INDEX" = 1 ] || echo new >part2' &&
    child true && goes_back part2 && run 0 cancel "$id"
ok 'it has those of each task of an array'

parent_at_home true &&
    run 0 run -d --fallback gpu --fallback-when BUSY,RETRY_LIMIT --set "fallback.program.workdir=$away" --after "afterok:$parent" true &&
    err_has 'moves to pool gpu on RETRY_LIMIT; BUSY does not move a job of a dependency chain' &&
    run 0 explain "$(last_job)" && out_has 'BUSY does not move a job of a dependency chain'
ok 'the submission and wafer explain say that BUSY does not move a job of a chain'

sed -i 's/platform: [a-z0-9]*/&, classes: [internal, confidential]/g' "$folder/site.yaml" &&
    kill_daemon && site_begin &&
    parent_at_home --set data.class=confidential sh -c 'echo new >part1' &&
    child true && ends_away && warnings | grep -q "may lack the results of job $parent" && ! warnings | grep -q part1
ok 'a classified parent keeps no list either'
finish
