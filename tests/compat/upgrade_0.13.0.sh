#!/bin/sh
exec "$(dirname "$0")/upgrade.sh" 0.13.0
