# tests/store — links the store, what is below it, and Check
tests_store_tests = \
  tests/store/test_store \
  tests/store/test_row \
  tests/store/test_damage \
  tests/store/test_snapshot \
  tests/store/test_history \
  tests/store/test_job_index \
  tests/store/test_fault \
  tests/store/test_fields \
  tests/store/test_backup \
  tests/store/test_crash \
  tests/store/test_version \
  tests/store/test_wal
check_PROGRAMS += $(tests_store_tests)
TESTS += $(tests_store_tests)
tests_store_shared = tests/store/synthetic.c tests/store/synthetic.h
tests_store_faults = tests/store/fault_vfs.c tests/store/fault_vfs.h
tests_store_versions = tests/store/version.c tests/store/version.h tests/store/new_fields.c tests/store/new_fields.h
TEST_STORE_LIBS = $(STORE_LIBS) $(CHECK_LIBS)

tests_store_test_store_SOURCES = tests/store/test_store.c $(tests_store_shared)
tests_store_test_store_LDADD = $(TEST_STORE_LIBS)

tests_store_test_backup_SOURCES = tests/store/test_backup.c $(tests_store_shared)
tests_store_test_backup_LDADD = $(TEST_STORE_LIBS)

tests_store_test_row_SOURCES = tests/store/test_row.c $(tests_store_shared)
tests_store_test_row_LDADD = $(TEST_STORE_LIBS)

tests_store_test_damage_SOURCES = tests/store/test_damage.c $(tests_store_shared)
tests_store_test_damage_LDADD = $(TEST_STORE_LIBS)

tests_store_test_wal_SOURCES = tests/store/test_wal.c $(tests_store_shared)
tests_store_test_wal_LDADD = $(TEST_STORE_LIBS)

tests_store_test_snapshot_SOURCES = tests/store/test_snapshot.c $(tests_store_shared) $(tests_store_faults)
tests_store_test_snapshot_LDADD = $(TEST_STORE_LIBS)

tests_store_test_job_index_SOURCES = tests/store/test_job_index.c $(tests_store_shared)
tests_store_test_job_index_LDADD = $(TEST_STORE_LIBS)

tests_store_test_history_SOURCES = tests/store/test_history.c $(tests_store_shared)
tests_store_test_history_LDADD = $(TEST_STORE_LIBS)

tests_store_test_fault_SOURCES = tests/store/test_fault.c $(tests_store_shared) $(tests_store_faults)
tests_store_test_fault_LDADD = $(TEST_STORE_LIBS)

tests_store_test_crash_SOURCES = tests/store/test_crash.c $(tests_store_shared) $(tests_store_faults)
tests_store_test_crash_LDADD = $(TEST_STORE_LIBS)

tests_store_test_fields_SOURCES = tests/store/test_fields.c $(tests_store_shared) $(tests_store_versions)
tests_store_test_fields_LDADD = $(TEST_STORE_LIBS)

tests_store_test_version_SOURCES = tests/store/test_version.c $(tests_store_shared) $(tests_store_versions)
tests_store_test_version_LDADD = $(TEST_STORE_LIBS)

EXTRA_DIST += tests/store/v1/state.sql tests/store/v1/snapshot.hex tests/store/v1/expected.txt
EXTRA_DIST += tests/store/v3/state.sql tests/store/v3/snapshot.hex tests/store/v3/expected.txt
EXTRA_DIST += tests/store/v4/state.sql tests/store/v4/snapshot.hex tests/store/v4/expected.txt
EXTRA_DIST += tests/store/v5/state.sql tests/store/v5/snapshot.hex tests/store/v5/expected.txt
EXTRA_DIST += tests/store/v6/state.sql tests/store/v6/snapshot.hex tests/store/v6/expected.txt
EXTRA_DIST += tests/store/v7/state.sql tests/store/v7/snapshot.hex tests/store/v7/expected.txt
EXTRA_DIST += tests/store/v8/state.sql tests/store/v8/snapshot.hex tests/store/v8/expected.txt
EXTRA_DIST += tests/store/v9/state.sql tests/store/v9/snapshot.hex tests/store/v9/expected.txt
EXTRA_DIST += tests/store/v10/state.sql tests/store/v10/snapshot.hex tests/store/v10/expected.txt
EXTRA_DIST += tests/store/v11/state.sql tests/store/v11/snapshot.hex tests/store/v11/expected.txt
EXTRA_DIST += tests/store/v12/state.sql tests/store/v12/snapshot.hex tests/store/v12/expected.txt
EXTRA_DIST += tests/store/v13/state.sql tests/store/v13/snapshot.hex tests/store/v13/expected.txt
EXTRA_DIST += tests/store/v14/state.sql tests/store/v14/snapshot.hex tests/store/v14/expected.txt
EXTRA_DIST += tests/store/v15/state.sql tests/store/v15/snapshot.hex tests/store/v15/expected.txt tests/store/v15/fields.txt
