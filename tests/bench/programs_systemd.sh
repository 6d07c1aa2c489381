#!/bin/sh
# Prints "rate N": /bin/true jobs per second when systemd starts each attempt. Needs root.
# shellcheck disable=SC1091,SC2154
. "${top_srcdir:?}/tests/service/lib.sh"
box_make
box_install
box_boot
inside useradd -G wafer user1 && inside systemctl start waferd wafersim@local || exit
began=$(date +%s%N)
as user1 "$(configured bindir)/wafer" run -q --detach --wait --array 1-1000 /bin/true >/dev/null &&
    echo "rate $((1000000000000 / ($(date +%s%N) - began)))"
