# daemon/controller/scheduler — which job of a pool starts next, and when the others will; pure: links base
noinst_LIBRARIES += libscheduler.a
libscheduler_a_SOURCES = \
  daemon/controller/scheduler/backlog.c daemon/controller/scheduler/backlog.h \
  daemon/controller/scheduler/conservative.c \
  daemon/controller/scheduler/easy.c \
  daemon/controller/scheduler/holes.c daemon/controller/scheduler/holes.h \
  daemon/controller/scheduler/inside.h \
  daemon/controller/scheduler/laned.c \
  daemon/controller/scheduler/lanes.c daemon/controller/scheduler/lanes.h daemon/controller/scheduler/lanes_inside.h \
  daemon/controller/scheduler/lanes_find.c \
  daemon/controller/scheduler/lanes_take.c \
  daemon/controller/scheduler/node_offers.c daemon/controller/scheduler/node_offers.h \
  daemon/controller/scheduler/outlook.c daemon/controller/scheduler/outlook.h \
  daemon/controller/scheduler/profile.c daemon/controller/scheduler/profile.h \
  daemon/controller/scheduler/scheduler.c daemon/controller/scheduler/scheduler.h \
  daemon/controller/scheduler/score.c daemon/controller/scheduler/score.h \
  daemon/controller/scheduler/waiting.c daemon/controller/scheduler/waiting.h
SCHEDULER_LIBS = libscheduler.a $(BASE_LIBS)
