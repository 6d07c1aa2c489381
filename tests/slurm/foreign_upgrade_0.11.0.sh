#!/bin/sh
exec "$(dirname "$0")/foreign_upgrade.sh" 0.11.0
