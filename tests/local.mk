# tests/ mirrors daemon/; each folder says what it may link
EXTRA_DIST += tests/README.md tests/tap.h tests/tap.sh tests/run-script tests/flaky tests/tiers
SH_LOG_COMPILER = $(top_srcdir)/tests/run-script
# The longest first. Most of these wait more than they work; beside them runs what only works.
dist_check_SCRIPTS += tests/service/package.sh
if HAVE_CHECK
include tests/dst/local.mk
endif
include tests/combinations/local.mk
include tests/images/local.mk
include tests/trainers/local.mk
include tests/programs/local.mk
include tests/checkpoints/local.mk
include tests/adapters/local.mk
include tests/personal/local.mk
include tests/slurm/local.mk
include tests/standby/local.mk
include tests/mlflow/local.mk
include tests/serving/local.mk
include tests/e2e/local.mk
include tests/http/local.mk
include tests/pilot/local.mk
include tests/compat/local.mk
include tests/service/local.mk
if HAVE_CHECK
include tests/base/local.mk
include tests/model/local.mk
include tests/policy/local.mk
include tests/scheduler/local.mk
include tests/core/local.mk
include tests/engine/local.mk
include tests/store/local.mk
include tests/vault/local.mk
include tests/io/local.mk
include tests/log/local.mk
include tests/net/local.mk
include tests/notify/local.mk
include tests/replay/local.mk
include tests/simulate/local.mk
include tests/exec/local.mk
include tests/host/local.mk
include tests/controller/local.mk
include tests/cli/local.mk
else
dist_check_SCRIPTS += tests/without_libcheck.sh
endif
include tests/plan/local.mk
include tests/man/local.mk
include tests/fuzz/local.mk
include tests/oracle/local.mk
include tests/bench/local.mk
include tests/ettr/local.mk
dist_check_SCRIPTS += tests/arrows.sh tests/test_tap.sh tests/test_check.sh tests/test_quick_build.sh tests/test_configure.sh tests/test_install_deps.sh
