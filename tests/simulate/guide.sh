#!/bin/sh
# Run the commands in the simulation guide, which simulates a month of several sites.
# shellcheck disable=SC1091,SC2154 # from lib.sh
. "${top_srcdir:=$(dirname "$0")/../..}/tests/e2e/lib.sh"
top_builddir=$(realpath "$top_builddir") top_srcdir=$(realpath "$top_srcdir")
. "$top_srcdir/tests/man/guide_lib.sh"

guide docs/evaluate/simulation.md
finish
