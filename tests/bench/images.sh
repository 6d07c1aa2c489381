#!/bin/sh
# images.sh: prints the figure of tests/images/bench.py as JSON. It needs root and Apptainer.
output=$(python3 -B "$(dirname "$0")/../images/main.py" bench)
status=$?
echo "$output" | sed -n 's/^# {/{/p' | grep . || echo "# image_start_vs_apptainer: $output" >&2
exit $status
