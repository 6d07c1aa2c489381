# tests/serving — inference services behind a real HAProxy
dist_check_SCRIPTS += tests/serving/rollout.sh tests/serving/access.sh tests/serving/load.sh tests/serving/llama.sh \
  tests/serving/health.sh tests/serving/chaos.sh tests/serving/paths.sh tests/serving/exposure.sh tests/serving/gateway.sh tests/serving/reload.sh
dist_check_SCRIPTS += tests/serving/approved.sh tests/serving/callers.sh tests/serving/reload_races.sh
EXTRA_DIST += tests/serving/lib.sh tests/serving/server.py tests/serving/clients.py tests/serving/train.py \
  tests/serving/convert.py tests/serving/faulty.py tests/serving/impostor.py tests/serving/chaos.py \
  tests/serving/reload_after.py tests/bench/serving.sh

check_PROGRAMS += tests/serving/test_replica tests/serving/test_services
TESTS += tests/serving/test_replica tests/serving/test_services
tests_serving_test_replica_SOURCES = tests/serving/test_replica.c \
  daemon/agent/replica/health.c daemon/agent/replica/http_message.c
tests_serving_test_replica_LDADD = $(MODEL_LIBS) $(CHECK_LIBS)
tests_serving_test_services_SOURCES = $(tests_core_scenario) tests/serving/test_services.c
tests_serving_test_services_LDADD = $(CORE_LIBS) $(CHECK_LIBS)
