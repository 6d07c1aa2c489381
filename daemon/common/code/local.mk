# daemon/common/code — finds a program's sources, and notices their edits; shared by wafer and wafer-run
noinst_LIBRARIES += libcode.a
libcode_a_SOURCES = \
  daemon/common/code/code_edits.c daemon/common/code/code_edits.h \
  daemon/common/code/code_reads.c daemon/common/code/code_reads.h \
  daemon/common/code/code_search.c daemon/common/code/code_search.h \
  daemon/common/code/code_store.c daemon/common/code/code_store.h \
  daemon/common/code/code_texts.c daemon/common/code/code_texts.h \
  daemon/common/code/code_watch.c daemon/common/code/code_watch.h \
  daemon/common/code/source_search.c daemon/common/code/source_search.h
