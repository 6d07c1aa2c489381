# daemon/archive — the files of a checkpoint as one stream; shared by wafer-run and `wafer ckpt export`
noinst_LIBRARIES += libckptarchive.a
libckptarchive_a_SOURCES = \
  daemon/archive/archive.h daemon/archive/extract.c daemon/archive/pack.c \
  daemon/archive/files.c daemon/archive/files.h
