#!/bin/sh
# The tree is the architecture: includes and calls point down, neighbours do not meet, each library has its
# homes, and pure folders know no clock, file, socket or thread. A new arrow is a new line here.
# The calls are read from the objects of a build.
set -u

top=${top_srcdir:-$(cd "$(dirname "$0")/.." && pwd)}
build=${top_builddir:-$top/quickstart.d/build}
# shellcheck source=tests/tap.sh
. "$top/tests/tap.sh"

# What each folder may include beside itself, the schema and, unless it is pure, io.
# A subfolder without a row counts as its parent.
arrows='
base
model   base
batch   gpu model base
gpu     model base
plan    model base
import  batch model base
engine  plan batch model base
policy  model base
scheduler base
core    plan scheduler policy batch model base
store   core batch model base
vault   io net archive model base
net     model base
io      base
notify  async model base
log     base
replay  config core scheduler policy model base
virtual core engine model base
simulate virtual replay api config engine plan policy model base
evaluation model base
baseline import model base
archive io model base
code    io model base
spool   io net gpu model base
exec/files     code spool io archive net batch model base
exec/isolation spool io net gpu model base
exec    exec/files exec/isolation code spool io archive engine net batch gpu model base
remote  io vault net model base
host    async io plan remote spool archive engine net vault log batch gpu model base
async   model base
config  plan core scheduler policy net notify batch model base
runtime config core store vault log model base
ssh     io base
slurm   ssh async io batch gpu model base
step    spool remote io net batch gpu model base
replica spool model base
image   spool model base
load    import io model base
gateway runtime config async core store net io log base
relay   remote net model base
mlflow  vault io model base
services import mlflow slurm ssh remote runtime config async core store vault net notify log batch gpu model base
standby remote io runtime config store vault log model base
api     standby services runtime config async core policy store vault net log batch model base
doctor  main standby remote io policy runtime config store vault net model base
http    standby api runtime config async policy log model base
admin   remote policy config vault model base
main    notify remote gateway standby http api services runtime config async core store vault net log model base
cli/text    model base
cli/options import io cli/text model base
cli/view    evaluation plan cli/options cli/text gpu model base
cli/client  cli/view cli/options cli/text net model base
cli/spec    code import plan archive io cli/client cli/view cli/options cli/text net gpu batch model base
cli/personal batch code policy io cli/client cli/view cli/options cli/text net gpu model base
cli/pilot   evaluation cli/spec cli/client cli/view cli/options cli/text model base
cli/probe   cli/client cli/options cli/text gpu model base
cli/cmd     code cli/pilot cli/probe cli/personal evaluation import plan policy archive io cli/spec cli/client cli/view cli/options cli/text net gpu model base
cli/slurm   cli/cmd cli/spec import io cli/client cli/view cli/options cli/text gpu batch model base
cli         cli/slurm cli/cmd cli/personal cli/client cli/view cli/options cli/text net batch model base
'

# Who may include which library's headers.
homes='
sqlite3.h     store
openssl/      image replica vault standby remote
sodium.h      step remote base vault notify
yaml.h        model
jansson.h     exec image vault load replica standby baseline http mlflow slurm model
systemd/      standby http slurm ssh remote net notify log host async runtime services api main
pthread.h     main io replica vault standby remote store services exec exec/files async
curl/         io load mlflow async
zlib.h        store vault replay
microhttpd.h  replica http
'

# Each mechanism has one copy: a pattern, and the only files that may match it.
# The doctor's mkostemp() reserves a name, and the other loops read signals, events, datagrams and frames.
mechanisms='
posix_spawnp?[(]|popen[(]            io/process.c
"CREDENTIALS_DIRECTORY"              io/credential.c
"/proc/self/exe"                     io/system.c
^int.workers_new[(]                  async/workers.c async/workers.h
curl_(easy|global)_init[(]           io/http_client.c
clock_gettime[(]|gettimeofday[(]     io/clock.c
mko?stemps?[(]                       doctor/site_files.c
[^_a-z]p?read[(].*buffer_reserve     io/files.c
(while|for).[(](.*[^_a-z])?read[(]   step/signals.c files/scanner.c gateway/gateway.c files/wal.c
'

pure='base gpu batch evaluation model plan import policy engine scheduler core virtual'
# What asks the world: a pure folder that needs one of these is not pure.
worldly='time\.h|sys/time\.h|sys/stat\.h|sys/socket\.h|sys/un\.h|fcntl\.h|poll\.h|sys/epoll\.h|signal\.h|pthread\.h|threads\.h|dirent\.h'

# offences TREE [FILE]: a line for each forbidden include or call.
offences() {
    # shellcheck disable=SC2016 # fields of awk
    find "$1/daemon" "$1/cli" -name '*.[ch]' -path "$1/${2:-*}" | sort |
        FOLDERS=$(cd "$1/daemon" && echo */*/) TREE=$1/ ARROWS=$arrows HOMES=$homes MECHANISMS=$mechanisms \
        PURE=" $pure " WORLDLY="^($worldly)$" xargs awk '
        BEGIN {
            count = split(ENVIRON["FOLDERS"], lines, " ")
            for (i = 1; i <= count; i++)
                if (split(lines[i], words, "/") > 0) group_of[words[2]] = words[1]
            count = split(ENVIRON["ARROWS"], lines, "\n")
            for (i = 1; i <= count; i++)
                if (split(lines[i], words, " ") > 0) allowed[words[1]] = " " lines[i] " "
            count = split(ENVIRON["HOMES"], lines, "\n")
            for (i = 1; i <= count; i++)
                if (split(lines[i], words, " ") > 0) home[words[1]] = " " substr(lines[i], length(words[1]) + 1) " "
            count = split(ENVIRON["MECHANISMS"], lines, "\n")
            for (i = 1; i <= count; i++)
                if (split(lines[i], words, " ") > 0) place[words[1]] = substr(lines[i], length(words[1]) + 1) " "
        }
        FNR == 1 {
            file = substr(FILENAME, length(ENVIRON["TREE"]) + 1)
            parts = split(file, path, "/")
            folder = parts == 2 ? path[1] : path[1] == "cli" ? "cli/" path[2] : path[3]
            if ((folder "/" path[4]) in allowed) folder = folder "/" path[4]
            group = path[1] == "cli" ? "cli" : path[2]
            if (!(folder in allowed)) print file " is in a folder that no arrow names"
        }
        !/^ *(\/\*|\* )/ {
            for (pattern in place)
                if ($0 ~ pattern && !index(place[pattern], " " path[parts - 1] "/" path[parts] " "))
                    print file ":" FNR " repeats a mechanism that exists elsewhere (see daemon/common/io): " pattern
        }
        /^#include "/ {
            header = substr($2, 2, length($2) - 2)
            depth = split(header, name, "/")
            target = (name[1] "/" name[2]) in allowed ? name[1] "/" name[2] : name[1]
            if (depth == 1) {
                if (header !~ /^config\.h$|\.pb-c\.h$/) print file " includes " header " without its folder"
            } else if ((name[1] in group_of) && group_of[name[1]] != group && group_of[name[1]] != "common" &&
                       !(group == "tools" && (group_of[name[1]] == "controller" || name[1] == "engine")))
                print file " (" group ") includes " header " of the " group_of[name[1]] " group"
            else if (!index(allowed[folder], " " target " ") && (target != "io" || index(ENVIRON["PURE"], " " folder " ")))
                print file " (" folder ") includes " target "/"
            else if (target == "core" && folder != "core" && name[depth] !~ /^(core|preemption|quotas|rule_keys)\.h$/)
                print file " includes " header ", which is private to the core"
            else if (header ~ /^core\/request\// && file !~ /^daemon\/controller\/core\/((core|dispatch)\.c$|request\/)/)
                print file " includes " header ", but only core.c and dispatch.c may use request/"
        }
        /^#include </ {
            header = substr($2, 2, length($2) - 2)
            for (library in home)
                if (index(header, library) == 1 && !index(home[library], " " folder " "))
                    print file " (" folder ") includes <" header ">"
            if (index(ENVIRON["PURE"], " " folder " ") && header ~ ENVIRON["WORLDLY"])
                print file " is in a pure folder and asks the world"
        }'
}

none() { # FOUND NAME
    [ -z "$1" ] || echo "$1" | sed 's/^/# /'
    [ -z "$1" ]
    ok "$2"
}
none "$(offences "$top")" 'every include follows an arrow, and each mechanism has one copy'

# unlisted TREE: the C files that no makefile names. They would be neither compiled nor distributed.
unlisted() {
    (cd "$1" && find daemon cli -name local.mk -exec cat {} + | tr -s ' ' '\n' | sort -u >"$copy/listed" &&
        find daemon cli -name '*.[ch]' | sort | comm -23 - "$copy/listed")
}

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
none "$(unlisted "$top")" 'a makefile lists every source file'

# crowded TREE: the folders with too many modules. A module is a .c file with its header, or either one alone.
crowded() {
    (cd "$1" && find daemon cli -name '*.[ch]') | sed 's/\.[ch]$//' | sort -u | sed 's,/[^/]*$,,' | sort | uniq -c |
        awk '$1 > 25 && $2 != "daemon/common/base" {
            print $2 " has " $1 " modules; divide the folder by subject, and do not move one file to a folder that has room" }'
}
none "$(crowded "$top")" 'no folder has more than 25 modules'

# calls SYMBOLS: "FOLDER OTHER_FOLDER OBJECT NAME" for each reference to another folder, from the output of nm -gA.
# It skips the names that several executables define, such as main, and the client's table of commands.
# The core's rules count as one folder, because each record updates the scheduler, the quotas and the views.
calls() {
    awk 'function folder(object) {
            sub(/\/[^\/]*$/, "", object)
            if (object ~ /\/core\// && object !~ /\/core\/(request|state)(\/|$)/) return "daemon/controller/core/(rules)"
            return object == "daemon/controller/services/pools" ? "daemon/controller/services" : object
        }
        { sub(/:.*/, "", $1); is_use = $(NF - 1) == "U" }
        NR == FNR { if (!is_use) { definitions[$NF]++; home[$NF] = folder($1) }; next }
        is_use && definitions[$NF] == 1 && $NF !~ /^(verbs|groups)(_count)?$/ && home[$NF] != folder($1) {
            print folder($1), home[$NF], $1, $NF
        }' "$1" "$1"
}

# circles SYMBOLS: the calls along the first circle of folders that tsort finds, with the rarest first.
circles() {
    calls "$1" >"$copy/calls"
    cut -d' ' -f1,2 "$copy/calls" | LC_ALL=C tsort 2>"$copy/circle" >/dev/null && return
    echo 'these folders call each other in a circle; move the function that is called from below'
    awk 'NR == FNR { if (NF > 2) circle_count++; else if (circle_count == 1) place[$2] = ++size; next }
        $1 in place && $2 in place && (place[$1] % size + 1 == place[$2] || place[$2] % size + 1 == place[$1]) {
            count[$1 " to " $2]++; example[$1 " to " $2] = $3 " uses " $4
        }
        END { for (pair in count) print count[pair] " from " pair ": " example[pair] }' "$copy/circle" "$copy/calls" | sort -n
}

# A build may still have the objects of files that have moved, so the sources name the objects.
(cd "$top" && find daemon cli -name '*.c') | sed 's/c$/o/' | (cd "$build" && xargs nm -gA) >"$copy/symbols"
ok 'the build has an object for every source file'
none "$(circles "$copy/symbols")" 'the calls between folders form no circle'

found=$(cd "$top/daemon/agent" && grep -rl --include='*.[ch]' supervisor/state.h . | grep -v '^./exec/supervisor/.*\.c$'
    grep -rnE '(end|self)(->|\.)cause = ' exec host spool | grep -v '^spool/spool.c:')
none "$found" "only the verdict changes an attempt's cause, and no other folder sees the supervisor's state"

# trespasses TREE: each change to a part of the supervisor outside its owner. The opening comment of state.h has the owners.
# A pointer to a part counts as a change, unless it points to const.
trespasses() (
    cd "$1/daemon/agent/exec/supervisor" || exit
    sed -n 's/^ \*     \([a-z_]*\.c\) \{2,\}/\1 /p' state.h | while read -r owner parts; do
        part="self(->|\\.)($(echo "$parts" | sed 's/, /|/g'))\\>"
        member="$part([.]\\w+|->\\w+|\\[[^]]*\\])*"
        grep -nE -e "$member *(([-+*/|&^]|<<|>>)?=([^=]|\$)|[+][+]|--)" -e "([+][+]|--|\\<(UN)?SET[(]&?|\\<TAKE[(])$part" \
            -e "^ *(struct )?\\w+ \\*\\w+ = &$part" ./*.c | grep -v "^./$owner:" | sed "s|\$| (only $owner may change this)|"
    done
)
none "$(trespasses "$top")" 'only its owner assigns to a part of the supervisor'

# A check that finds nothing may be blind: each kind of offence, planted in a copy, is found.
cp -R "$top/daemon" "$top/cli" "$copy/"
chmod -R u+w "$copy"
planted() { # planted FILE LINE NAME
    cp "$copy/$1" "$copy/before"
    echo "$2" >>"$copy/$1"
    [ "$(offences "$copy" "$1" | grep -c "^$1")" -eq 1 ]
    ok "$3"
    mv "$copy/before" "$copy/$1"
}
planted daemon/controller/core/core.c '#include "store/store.h"' 'an include that points up is found'
planted daemon/common/net/link.c '#include "vault/vault.h"' 'neighbours that meet are found'
planted daemon/agent/engine/modelled/run.c '#include "core/core.h"' 'a simulator that looks at the core is found'
planted daemon/controller/core/core.c '#include <sqlite3.h>' 'a library away from home is found'
planted daemon/controller/core/core.c '#include <time.h>' 'a clock in a pure folder is found'
planted daemon/controller/core/core.c '#include "daemon.h"' 'an include without a folder is found'
planted daemon/controller/api/session.c '#include "core/state/state.h"' 'a private header of the core is found'
planted daemon/controller/core/attempt/attempts.c '#include "core/request/request.h"' 'a use of request/ by the rules of the core is found'
planted daemon/common/net/link.c '#include "spool/spool.h"' 'an include from common to agent is found'
planted daemon/agent/host/host.c '#include "store/store.h"' 'an include from agent to controller is found'
planted cli/view/page.c '#include "cli/client/connection.h"' 'an upward include in the CLI is found'
planted daemon/agent/host/host.c '#include "exec/process/ranks.h"' 'an include from the agent to wafer-run is found'
planted daemon/agent/spool/spool.c '#include "exec/process/ranks.h"' 'an include from spool to exec is found'
planted daemon/agent/exec/files/tree.c '#include "exec/process/ranks.h"' 'an include from files to exec is found'
planted daemon/agent/exec/isolation/unit.c '#include "exec/files/tree.h"' 'an include from isolation to files is found'
planted cli/spec/spec.c '#include "cli/cmd/jobs/report.h"' 'an include from spec to cmd is found'
planted cli/main.c 'posix_spawnp(&pid, "ssh", NULL, NULL, words, environ);' 'a second spawn is found'
planted cli/main.c 'getenv("CREDENTIALS_DIRECTORY");' 'a second search for a credential is found'
planted cli/main.c 'realpath("/proc/self/exe", NULL);' 'a second search for the executable is found'
planted cli/main.c 'CURL *easy = curl_easy_init();' 'a second set-up of libcurl is found'
planted cli/main.c 'int workers_new(unsigned threads)' 'a second thread pool is found'
planted daemon/agent/host/host.c '#include <pthread.h>' "a thread of the agent's own is found"
planted cli/main.c 'clock_gettime(CLOCK_MONOTONIC, &now);' 'a second clock is found'
planted cli/main.c 'mkostemp(temporary, O_CLOEXEC);' 'a second atomic replacement is found'
planted cli/main.c 'n = read(fd, buffer_reserve(ret, 4096), 4096);' 'a second read into a buffer is found'
planted cli/main.c 'while ((n = read(fd, bytes, sizeof(bytes))) > 0)' 'a second read loop is found'
trespass() { # FILE LINE NAME
    file=$copy/daemon/agent/exec/supervisor/$1
    cp "$file" "$copy/before"
    echo "    $2" >>"$file"
    [ "$(trespasses "$copy" | grep -c "^./$1:")" -eq 1 ]
    ok "$3"
    mv "$copy/before" "$file"
}
trespass result.c 'self->backup.is_complete = true;' "an assignment to another file's part of the supervisor is found"
trespass gang.c 'self->backup.queue[0]->is_fixed |= true;' 'so is one to a member of a member'
trespass gang.c '++self->scans.round;' 'so is an increment'
trespass loop.c 'self.stage = STAGE_DONE;' 'so is a change of the stage'
trespass exit.c 'struct result *result = &self->result;' 'so is a pointer through which the part could be changed'

upward() { # FOLDER FUNCTION NAME
    echo "void $2(void); void planted(void) { $2(); }" | cc -c -x c -o "$copy/$1/planted.o" - &&
        (cd "$copy" && nm -gA "$1/planted.o") | cat "$copy/symbols" - >"$copy/planted" &&
        circles "$copy/planted" | grep -q "^1 from $1 to .*: $1/planted.o uses $2\$"
    ok "$3"
}
upward cli/options run_submit 'a call that points up is found'
upward daemon/controller/core/state view_job "a call from the core's state to its rules is found"
upward daemon/controller/core/request on_submit 'a call from a folder to its subfolder above it is found'

mkdir "$copy/cli/full"
for module in $(seq 25); do touch "$copy/cli/full/$module.c" "$copy/cli/full/$module.h"; done
[ -z "$(crowded "$copy")" ] && touch "$copy/cli/full/26.h" && crowded "$copy" | grep -q '^cli/full has 26 modules'
ok 'a 26th module is found'
rm -r "$copy/cli/full"
touch "$copy/cli/forgotten.c"
[ "$(unlisted "$copy")" = cli/forgotten.c ]
ok 'a file that no makefile lists is found'
echo "1..$number"
