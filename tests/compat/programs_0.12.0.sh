#!/bin/sh
exec "$(dirname "$0")/programs.sh" 0.12.0
