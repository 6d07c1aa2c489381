#!/bin/sh
loops_release=0.13.0 exec "$(dirname "$0")/loops_0.9.0.sh"
