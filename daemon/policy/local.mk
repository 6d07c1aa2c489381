# daemon/policy — who may do what; pure
noinst_LIBRARIES += libpolicy.a
libpolicy_a_SOURCES = \
  daemon/policy/access.c daemon/policy/access.h \
  daemon/policy/data_rules.c daemon/policy/data_rules.h \
  daemon/policy/recovery.c daemon/policy/recovery.h \
  daemon/policy/review.c daemon/policy/review.h daemon/policy/review_diff.c
POLICY_LIBS = libpolicy.a $(MODEL_LIBS)
