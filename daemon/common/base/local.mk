# daemon/common/base — helpers that know no noun; libsodium's hash only
noinst_LIBRARIES += libbase.a
libbase_a_SOURCES = \
  daemon/common/base/arena.c daemon/common/base/arena.h \
  daemon/common/base/buffer.c daemon/common/base/buffer.h \
  daemon/common/base/cleanup.h \
  daemon/common/base/crc32c.c daemon/common/base/crc32c.h \
  daemon/common/base/date.c daemon/common/base/date.h \
  daemon/common/base/decimal.c daemon/common/base/decimal.h \
  daemon/common/base/diag.c daemon/common/base/diag.h \
  daemon/common/base/digest.c daemon/common/base/digest.h \
  daemon/common/base/duration.c daemon/common/base/duration.h \
  daemon/common/base/hint.c daemon/common/base/hint.h \
  daemon/common/base/histogram.h \
  daemon/common/base/hostlist.c daemon/common/base/hostlist.h \
  daemon/common/base/ids.c daemon/common/base/ids.h \
  daemon/common/base/keyword.c daemon/common/base/keyword.h \
  daemon/common/base/later.h \
  daemon/common/base/minmax.h \
  daemon/common/base/list.h \
  daemon/common/base/list_map.c daemon/common/base/list_map.h \
  daemon/common/base/login_mask.c daemon/common/base/login_mask.h \
  daemon/common/base/map.c daemon/common/base/map.h \
  daemon/common/base/memory.c daemon/common/base/memory.h \
  daemon/common/base/mentions.c daemon/common/base/mentions.h \
  daemon/common/base/number.c daemon/common/base/number.h \
  daemon/common/base/random.c daemon/common/base/random.h \
  daemon/common/base/signature.c daemon/common/base/signature.h \
  daemon/common/base/size.c daemon/common/base/size.h \
  daemon/common/base/sort.c daemon/common/base/sort.h \
  daemon/common/base/ssh_command.c daemon/common/base/ssh_command.h \
  daemon/common/base/strings.c daemon/common/base/strings.h \
  daemon/common/base/svg.c daemon/common/base/svg.h \
  daemon/common/base/timers.c daemon/common/base/timers.h \
  daemon/common/base/timestamp.c daemon/common/base/timestamp.h \
  daemon/common/base/utf8.c daemon/common/base/utf8.h \
  daemon/common/base/variable_use.c daemon/common/base/variable_use.h \
  daemon/common/base/zone.c daemon/common/base/zone.h
