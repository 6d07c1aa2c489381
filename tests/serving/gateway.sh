#!/bin/sh
# Which HAProxy is started, and from where.
# shellcheck disable=SC1091,SC2154,SC2034,SC2016 # the libraries have the variables
. "${top_srcdir:=$(dirname "$0")/../..}/tests/programs/lib.sh"
. "$top_srcdir/tests/serving/lib.sh"
long=$folder/$(printf %090d 0)
mkdir bin "$long" && ln -s "$long" "$folder/state" &&
    program bin/haproxy <<'END'
echo 'HAProxy version 2.4.22-0ubuntu0.22.04.3 2023/12/04 - https://haproxy.org/'
END
PATH=$PWD/bin:$PATH
site_with "$gateway"

run 78 serve up chat -- python3 server.py hello && err_has "$PWD/bin/haproxy is HAProxy 2.4, but 2.6"
ok 'the haproxy in PATH is used, and named if it is too old'

rm bin/haproxy && within 30 has '.state == "READY"' && new_key && says hello &&
    up --replicas 2 && run 0 serve up other -- python3 server.py other && says hello
ok 'the gateway starts and reloads in a directory that is too long for a socket address'
finish
