#!/bin/sh
# The tree is the architecture: includes point down, neighbours do not meet, each library has its
# homes, and pure folders know no clock, file, socket or thread. A new arrow is a new line here.
set -u

top=${top_srcdir:-$(cd "$(dirname "$0")/.." && pwd)}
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
store   core model base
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
spool   io net gpu model base
exec/files     spool io archive net model base
exec/isolation spool io net gpu model base
exec    exec/files exec/isolation spool io archive engine net batch gpu model base
remote  io vault net model base
host    async io plan remote spool archive engine net vault log batch gpu model base
async   model base
config  plan core scheduler policy net notify batch model base
runtime config core store vault log model base
ssh     io base
slurm   ssh async io batch gpu model base
step    spool remote io net batch gpu model base
replica model base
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
cli/options io cli/text model base
cli/view    evaluation plan cli/options cli/text gpu model base
cli/client  cli/view cli/options cli/text net model base
cli/spec    import plan archive io cli/client cli/view cli/options cli/text net gpu batch model base
cli/personal batch policy io cli/client cli/view cli/options cli/text net gpu model base
cli/pilot   evaluation cli/spec cli/client cli/view cli/options cli/text model base
cli/probe   cli/client cli/options cli/text model base
cli/cmd     cli/pilot cli/probe cli/personal evaluation import plan policy archive io cli/spec cli/client cli/view cli/options cli/text net gpu model base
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
            else if (target == "core" && folder != "core" && name[depth] !~ /^(core|preemption|quotas)\.h$/)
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

found=$(offences "$top")
[ -z "$found" ]
ok 'every include follows an arrow, and each mechanism has one copy'
[ -z "$found" ] || echo "$found" | sed 's/^/# /'

# unlisted TREE: the C files that no makefile names. They would be neither compiled nor distributed.
unlisted() {
    (cd "$1" && find daemon cli -name local.mk -exec cat {} + | tr -s ' ' '\n' | sort -u >"$copy/listed" &&
        find daemon cli -name '*.[ch]' | sort | comm -23 - "$copy/listed")
}

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
found=$(unlisted "$top")
[ -z "$found" ]
ok 'a makefile lists every source file'
[ -z "$found" ] || echo "$found" | sed 's/^/# /'

found=$(cd "$top" && find daemon cli -name '*.[ch]' | sed 's,/[^/]*$,,' | sort | uniq -c | awk '$1 > 60')
[ -z "$found" ]
ok 'no folder has more than 60 source files'
[ -z "$found" ] || echo "$found" | sed 's/^/# /'

found=$(cd "$top/daemon/agent" && grep -l supervisor/state.h engine/verdict.[ch] exec/prepare/* exec/process/containers.h
    grep -rnE '(end|self)(->|\.)cause = ' exec host spool | grep -v '^spool/spool.c:')
[ -z "$found" ]
ok "only the verdict changes an attempt's cause, and neither it nor a preparation step sees the supervisor"
[ -z "$found" ] || echo "$found" | sed 's/^/# /'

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
planted daemon/controller/core/attempt/attempts.c '#include "core/request/request.h"' 'a use of request/ outside core.c is found'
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
touch "$copy/cli/forgotten.c"
[ "$(unlisted "$copy")" = cli/forgotten.c ]
ok 'a file that no makefile lists is found'
echo "1..$number"
