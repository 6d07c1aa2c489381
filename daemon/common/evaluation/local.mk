# daemon/common/evaluation — the statistics, costs and verdict of a pilot
noinst_LIBRARIES += libevaluation.a
libevaluation_a_SOURCES = \
  daemon/common/evaluation/arm.c daemon/common/evaluation/arm.h \
  daemon/common/evaluation/checks.c daemon/common/evaluation/checks.h \
  daemon/common/evaluation/costs.c daemon/common/evaluation/costs.h \
  daemon/common/evaluation/measure.c daemon/common/evaluation/measure.h \
  daemon/common/evaluation/run_length.c daemon/common/evaluation/run_length.h \
  daemon/common/evaluation/serving.c daemon/common/evaluation/serving.h \
  daemon/common/evaluation/statistics.c daemon/common/evaluation/statistics.h \
  daemon/common/evaluation/tariff.c daemon/common/evaluation/tariff.h \
  daemon/common/evaluation/values.h \
  daemon/common/evaluation/verdict.c daemon/common/evaluation/verdict.h
