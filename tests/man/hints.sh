#!/bin/sh
# Every command or flag that a message, report or manual recommends exists.
exec python3 "${top_srcdir:?}/tests/man/hints.py" "$top_srcdir" "${top_builddir:?}"
