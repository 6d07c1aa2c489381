#!/bin/sh
# See fallback.py. CASES selects cases by parts of their names, separated by commas.
exec python3 -B "$(dirname "$0")/main.py" fallback
