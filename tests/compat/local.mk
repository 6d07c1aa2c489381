# tests/compat — what earlier releases wrote, read by this one
dist_check_SCRIPTS += tests/compat/upgrade.sh
EXTRA_DIST += tests/compat/0.1.0.tar.gz tests/compat/lib.sh tests/compat/record.sh tests/compat/compare.py
