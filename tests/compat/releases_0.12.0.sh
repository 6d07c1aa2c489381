#!/bin/sh
exec "$(dirname "$0")/releases_0.4.0.sh" 0.12.0
