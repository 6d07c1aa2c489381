# tests/core — links core, model and base
tests_core_tests = tests/core/test_property tests/core/test_scenarios
check_PROGRAMS += $(tests_core_tests)
TESTS += $(tests_core_tests)
EXTRA_DIST += tests/core/scenarios

tests_core_scenario = \
  tests/core/check.c tests/core/check.h \
  tests/core/holders.c tests/core/holders.h \
  tests/core/render.c tests/core/render.h \
  tests/core/scenario.c tests/core/scenario.h tests/core/scenario_inside.h \
  tests/core/scenario_agents.c \
  tests/core/scenario_requests.c \
  tests/core/scenario_rules.c
tests_core_test_scenarios_SOURCES = \
  $(tests_core_scenario) \
  tests/core/test_scenarios.c
tests_core_test_scenarios_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_requests
TESTS += tests/core/test_requests
tests_core_test_requests_SOURCES = tests/core/test_requests.c tests/core/check.c tests/core/check.h
tests_core_test_requests_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

tests_core_test_property_SOURCES = \
  $(tests_core_scenario) \
  tests/core/nonsense.c tests/core/nonsense.h tests/model/any_message.c tests/model/any_message.h \
  tests/core/test_property.c
tests_core_test_property_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_deliveries
TESTS += tests/core/test_deliveries
tests_core_test_deliveries_SOURCES = \
  $(tests_core_scenario) \
  tests/core/test_deliveries.c
tests_core_test_deliveries_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_small
TESTS += tests/core/test_small
tests_core_test_small_SOURCES = $(tests_core_scenario) tests/core/test_small.c
tests_core_test_small_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_borrowing
TESTS += tests/core/test_borrowing
tests_core_test_borrowing_SOURCES = $(tests_core_scenario) tests/core/test_borrowing.c
tests_core_test_borrowing_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_shares
TESTS += tests/core/test_shares
tests_core_test_shares_LDADD = $(CORE_LIBS) $(CHECK_LIBS) -lm

check_PROGRAMS += tests/core/test_sharing
TESTS += tests/core/test_sharing
tests_core_test_sharing_SOURCES = $(tests_core_scenario) tests/core/test_sharing.c
tests_core_test_sharing_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_failed_boots
TESTS += tests/core/test_failed_boots
tests_core_test_failed_boots_SOURCES = $(tests_core_scenario) tests/core/test_failed_boots.c
tests_core_test_failed_boots_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_records
TESTS += tests/core/test_records
tests_core_test_records_SOURCES = $(tests_core_scenario) tests/core/test_records.c
tests_core_test_records_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_violations
TESTS += tests/core/test_violations
tests_core_test_violations_SOURCES = $(tests_core_scenario) tests/core/test_violations.c
tests_core_test_violations_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_lost_access
TESTS += tests/core/test_lost_access
tests_core_test_lost_access_SOURCES = $(tests_core_scenario) tests/core/test_lost_access.c
tests_core_test_lost_access_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_limit
TESTS += tests/core/test_limit
tests_core_test_limit_SOURCES = tests/core/test_limit.c
tests_core_test_limit_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_suspensions
TESTS += tests/core/test_suspensions
tests_core_test_suspensions_SOURCES = $(tests_core_scenario) tests/core/test_suspensions.c
tests_core_test_suspensions_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_governance
TESTS += tests/core/test_governance
tests_core_test_governance_SOURCES = $(tests_core_scenario) tests/core/test_governance.c
tests_core_test_governance_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_access
TESTS += tests/core/test_access
tests_core_test_access_SOURCES = $(tests_core_scenario) tests/core/test_access.c
tests_core_test_access_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_disposal
TESTS += tests/core/test_disposal
tests_core_test_disposal_SOURCES = $(tests_core_scenario) tests/core/test_disposal.c
tests_core_test_disposal_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_in_place
TESTS += tests/core/test_in_place
tests_core_test_in_place_SOURCES = $(tests_core_scenario) tests/core/test_in_place.c
tests_core_test_in_place_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_users
TESTS += tests/core/test_users
tests_core_test_users_SOURCES = $(tests_core_scenario) tests/core/test_users.c
tests_core_test_users_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_fabric
TESTS += tests/core/test_fabric
tests_core_test_fabric_SOURCES = $(tests_core_scenario) tests/core/test_fabric.c
tests_core_test_fabric_LDADD = $(CORE_LIBS) $(CHECK_LIBS)

check_PROGRAMS += tests/core/test_restart_rule
TESTS += tests/core/test_restart_rule
tests_core_test_restart_rule_SOURCES = $(tests_core_scenario) tests/core/test_restart_rule.c
tests_core_test_restart_rule_LDADD = $(CORE_LIBS) $(CHECK_LIBS)
