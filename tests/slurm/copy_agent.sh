#!/bin/sh
# waferd-copy-agent, with a local shell in place of ssh.
# shellcheck disable=SC1091,SC2154,SC2016 # lib.sh has the variables; the wrapper expands its own
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"

cd "$folder" && mkdir bin && cp -r "$top_srcdir/policies/platforms" . && echo text >'platforms/read me' || exit 99
copy() { HOME=$folder PATH=$folder/bin:$PATH "$top_builddir/waferd-copy-agent" platforms cache sh -c >out 2>err; }
inode_of() { stat -c %i cache/agent-*/*/lib/"$1"; }

# With the file `vanish`, a file is missing while tar packs the copy.
install /dev/stdin bin/tar <<END
#!/bin/sh
[ "\$1" = -chf ] && [ -e vanish ] && rm vanish "\$4/$(uname -m)/lib/libc.so.6"
exec $(command -v tar) "\$@"
END

touch vanish &&
    ! copy &&
    ! grep -q waferd-agent= out &&
    copy &&
    grep -q '^waferd-agent=' out
ok 'an incomplete copy is not reported, and the next one completes it'

agent=$(inode_of wafersim) &&
    rm -r cache/agent-*/*/lib/wafer-step cache/agent-*/platforms &&
    copy &&
    inode_of wafer-step >/dev/null &&
    diff -r platforms cache/agent-*/platforms &&
    same "$(inode_of wafersim)" "$agent"
ok 'purged files are replaced, and the files of running agents stay'

find cache -type f -exec truncate -s 0 {} + &&
    copy &&
    diff -r platforms cache/agent-*/platforms
ok 'a copy whose files are empty is replaced'

touch vanish &&
    copy &&
    [ -e vanish ] &&
    same "$(find cache -mindepth 1 -maxdepth 1 | wc -l)" 1
ok 'a complete copy is not sent again, and no partial copy remains'
finish
