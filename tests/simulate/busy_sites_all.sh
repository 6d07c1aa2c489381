#!/bin/sh
exec "$(dirname "$0")/busy_sites.sh" 400 15
