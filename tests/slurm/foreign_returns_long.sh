#!/bin/sh
exec "$(dirname "$0")/foreign_returns.sh" 10
