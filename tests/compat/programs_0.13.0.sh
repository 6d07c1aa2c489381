#!/bin/sh
exec "$(dirname "$0")/programs.sh" 0.13.0
