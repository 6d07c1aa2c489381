# daemon/common/archive — the files of a checkpoint as one stream; shared by wafer-run and `wafer ckpt export`
noinst_LIBRARIES += libckptarchive.a
libckptarchive_a_SOURCES = \
  daemon/common/archive/archive.h \
  daemon/common/archive/extract.c \
  daemon/common/archive/hints.c daemon/common/archive/hints.h \
  daemon/common/archive/in_place.c daemon/common/archive/in_place.h \
  daemon/common/archive/merge.c
