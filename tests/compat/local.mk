# tests/compat — what earlier releases wrote, read by this one
dist_check_SCRIPTS += tests/compat/upgrade.sh tests/compat/upgrade_0.2.0.sh tests/compat/upgrade_0.3.0.sh \
  tests/compat/programs.sh tests/compat/programs_0.3.0.sh tests/compat/outputs.sh
EXTRA_DIST += tests/compat/0.1.0.tar.gz tests/compat/0.2.0.tar.gz tests/compat/0.2.0-programs.tar.gz \
  tests/compat/0.3.0.tar.gz tests/compat/0.3.0-programs.tar.gz tests/compat/0.3.0-outputs.tar.gz \
  tests/compat/lib.sh tests/compat/record.sh tests/compat/record_programs.sh tests/compat/record_outputs.sh \
  tests/compat/build_releases.sh tests/compat/compare.py
dist_check_SCRIPTS += tests/compat/bucket.sh
EXTRA_DIST += tests/compat/0.3.0-bucket.tar.gz tests/compat/record_bucket.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.4.0.sh tests/compat/programs_0.4.0.sh tests/compat/bucket_0.4.0.sh \
  tests/compat/personal.sh
EXTRA_DIST += tests/compat/0.4.0.tar.gz tests/compat/0.4.0-programs.tar.gz tests/compat/0.4.0-bucket.tar.gz \
  tests/compat/0.4.0-personal.tar.gz tests/compat/record_personal.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.5.0.sh tests/compat/programs_0.5.0.sh tests/compat/hosts.sh \
  tests/compat/pilots.sh
EXTRA_DIST += tests/compat/0.5.0.tar.gz tests/compat/0.5.0-programs.tar.gz tests/compat/0.5.0-hosts.tar.gz \
  tests/compat/0.5.0-pilots.tar.gz tests/compat/hosts_lib.sh tests/compat/record_hosts.sh tests/compat/record_pilots.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.6.0.sh tests/compat/programs_0.6.0.sh tests/compat/in_place.sh
EXTRA_DIST += tests/compat/0.6.0.tar.gz tests/compat/0.6.0-programs.tar.gz tests/compat/0.6.0-in-place.tar.gz \
  tests/compat/record_in_place.sh
dist_check_SCRIPTS += tests/compat/restore.sh
dist_check_SCRIPTS += tests/compat/previous_release.sh tests/compat/previous_controller.sh tests/compat/previous_usage.sh \
  tests/compat/too_old.sh \
  tests/compat/too_old_personal.sh tests/compat/spool.sh
EXTRA_DIST += tests/compat/releases_lib.sh tests/compat/previous_tests.sh tests/compat/previous_tests.known
dist_check_SCRIPTS += tests/compat/upgrade_0.7.0.sh tests/compat/programs_0.7.0.sh tests/compat/frameworks.sh
EXTRA_DIST += tests/compat/0.7.0.tar.gz tests/compat/0.7.0-programs.tar.gz tests/compat/0.7.0-frameworks.tar.gz \
  tests/compat/record_frameworks.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.8.0.sh tests/compat/programs_0.8.0.sh tests/compat/adapters.sh
EXTRA_DIST += tests/compat/0.8.0.tar.gz tests/compat/0.8.0-programs.tar.gz tests/compat/0.8.0-adapters.tar.gz \
  tests/compat/record_adapters.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.9.0.sh tests/compat/programs_0.9.0.sh tests/compat/loops_0.9.0.sh
EXTRA_DIST += tests/compat/0.9.0.tar.gz tests/compat/0.9.0-programs.tar.gz tests/compat/0.9.0-loops.tar.gz \
  tests/compat/record_loops.sh tests/compat/trainers_lib.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.10.0.sh tests/compat/programs_0.10.0.sh tests/compat/loops_0.10.0.sh
EXTRA_DIST += tests/compat/0.10.0.tar.gz tests/compat/0.10.0-programs.tar.gz tests/compat/0.10.0-loops.tar.gz
dist_check_SCRIPTS += tests/compat/upgrade_0.11.0.sh tests/compat/programs_0.11.0.sh tests/compat/loops_0.11.0.sh \
  tests/compat/adapters_0.11.0.sh tests/compat/rules.sh tests/compat/dotenv.sh
EXTRA_DIST += tests/compat/0.11.0.tar.gz tests/compat/0.11.0-programs.tar.gz tests/compat/0.11.0-loops.tar.gz \
  tests/compat/0.11.0-adapters.tar.gz tests/compat/0.11.0-rules.tar.gz tests/compat/0.11.0-dotenv.tar.gz \
  tests/compat/record_rules.sh tests/compat/record_dotenv.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.12.0.sh tests/compat/programs_0.12.0.sh tests/compat/loops_0.12.0.sh
EXTRA_DIST += tests/compat/0.12.0.tar.gz tests/compat/0.12.0-programs.tar.gz tests/compat/0.12.0-loops.tar.gz
dist_check_SCRIPTS += tests/compat/fallback.sh tests/compat/access.sh tests/compat/mail.sh tests/compat/restarts.sh \
  tests/compat/slurm.sh
EXTRA_DIST += tests/compat/0.12.0-fallback.tar.gz tests/compat/0.12.0-access.tar.gz tests/compat/0.12.0-mail.tar.gz \
  tests/compat/0.12.0-restarts.tar.gz tests/compat/0.12.0-slurm.tar.gz tests/compat/namespace_lib.sh tests/compat/access_lib.sh \
  tests/compat/record_fallback.sh tests/compat/record_access.sh tests/compat/record_mail.sh tests/compat/record_restarts.sh \
  tests/compat/record_slurm.sh
dist_check_SCRIPTS += tests/compat/upgrade_0.13.0.sh tests/compat/programs_0.13.0.sh tests/compat/loops_0.13.0.sh
EXTRA_DIST += tests/compat/0.13.0.tar.gz tests/compat/0.13.0-programs.tar.gz tests/compat/0.13.0-loops.tar.gz
EXTRA_DIST += tests/compat/mail_lib.sh
dist_check_SCRIPTS += tests/compat/holds.sh tests/compat/array_mail.sh
EXTRA_DIST += tests/compat/0.13.0-holds.tar.gz tests/compat/holds_lib.sh tests/compat/record_holds.sh
dist_check_SCRIPTS += tests/compat/returns.sh
EXTRA_DIST += tests/compat/0.13.0-returns.tar.gz tests/compat/returns_lib.sh tests/compat/record_returns.sh
dist_check_SCRIPTS += tests/compat/private_saves.sh
