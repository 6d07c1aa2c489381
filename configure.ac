AC_PREREQ([2.71])
AC_INIT([waferd],[0.14.0],[],[waferd])
AC_CONFIG_SRCDIR([daemon/common/base/diag.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects dist-xz no-dist-gzip -Wall -Werror -Wno-portability])
AM_SILENT_RULES([yes])

AC_PROG_CC
AC_SUBST([ARFLAGS],[cr])
AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_AWK
AC_PROG_MKDIR_P
AX_REQUIRE_DEFINED([AX_APPEND_COMPILE_FLAGS])
AC_CACHE_CHECK([whether $CC is GCC 16 or Clang 22, or later],[waferd_cv_recent_compiler],
  [AC_COMPILE_IFELSE([AC_LANG_SOURCE([[
#if __GNUC__ < 16 && __clang_major__ < 22
#error
#endif]])],[waferd_cv_recent_compiler=yes],[waferd_cv_recent_compiler=no])])
AS_IF([test "$waferd_cv_recent_compiler" = no],
  [AC_MSG_ERROR([$CC is too old; set CC to GCC 16 or Clang 22, or later (see docs/start/install.md)])])
# Not in CFLAGS, which the caller of make may replace.
CC="$CC -std=gnu23"
# Our warnings live apart from CFLAGS, so that generated code compiles without them.
# Parameters may go unused: a callback takes what its library passes.
# Without -fzero-init-padding-bits, GCC's `{ 0 }` clears only the first member of a union.
AX_APPEND_COMPILE_FLAGS([-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
  -Wno-unused-parameter -Wpointer-arith -Wformat=2 -Wvla -Wundef -Wswitch -fstack-protector-strong -fno-common \
  -fzero-init-padding-bits=unions],
  [WARN_CFLAGS],[-Werror])
AC_ARG_ENABLE([werror],
  [AS_HELP_STRING([--enable-werror],[turn warnings into errors (as CI does)])],
  [],[enable_werror=no])
AS_IF([test "$enable_werror" = yes],[WARN_CFLAGS="$WARN_CFLAGS -Werror"])
AC_SUBST([WARN_CFLAGS])

AC_ARG_ENABLE([sanitizers],
  [AS_HELP_STRING([--enable-sanitizers],[build with AddressSanitizer and UBSan])],
  [],[enable_sanitizers=no])
AC_ARG_ENABLE([tsan],
  [AS_HELP_STRING([--enable-tsan],[build with ThreadSanitizer])],
  [],[enable_tsan=no])
AC_ARG_ENABLE([coverage],
  [AS_HELP_STRING([--enable-coverage],[instrument for gcov])],
  [],[enable_coverage=no])
AC_ARG_ENABLE([fuzzing],
  [AS_HELP_STRING([--enable-fuzzing],[build the libFuzzer targets (needs clang)])],
  [],[enable_fuzzing=no])
AS_IF([test "$enable_sanitizers" = yes && test "$enable_tsan" = yes],
  [AC_MSG_ERROR([--enable-sanitizers and --enable-tsan exclude each other])])
AS_IF([test "$enable_sanitizers" = yes],
  [SAN_CFLAGS="-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer"])
AS_IF([test "$enable_tsan" = yes],
  [SAN_CFLAGS="-fsanitize=thread -fno-omit-frame-pointer"])
AS_IF([test "$enable_coverage" = yes],
  [SAN_CFLAGS="$SAN_CFLAGS --coverage -fprofile-update=atomic -O0"])
AS_IF([test "$enable_fuzzing" = yes],
  [SAN_CFLAGS="$SAN_CFLAGS -fsanitize=fuzzer-no-link,address,undefined -fno-omit-frame-pointer"
   AX_CHECK_COMPILE_FLAG([-fsanitize=fuzzer-no-link],[],
     [AC_MSG_ERROR([--enable-fuzzing needs clang: ./configure CC=clang-22 --enable-fuzzing])])])
AC_SUBST([SAN_CFLAGS])
AM_CONDITIONAL([CROSS_COMPILING],[test "$cross_compiling" = yes])
AM_CONDITIONAL([FUZZING],[test "$enable_fuzzing" = yes])

# tests/service/oldest_libraries.sh checks the source against these versions.
AC_CHECK_FUNC([closefrom],[],
  [AC_MSG_ERROR([glibc 2.34 or later is needed; on an older system, use the portable archive])])
PKG_PROG_PKG_CONFIG
PKG_CHECK_MODULES([SYSTEMD],[libsystemd >= 249])
PKG_CHECK_MODULES([PROTOBUF_C],[libprotobuf-c >= 1.3.3])
PKG_CHECK_MODULES([SQLITE],[sqlite3 >= 3.37])
PKG_CHECK_MODULES([SODIUM],[libsodium >= 1.0.18])
PKG_CHECK_MODULES([OPENSSL],[openssl >= 3.0])
PKG_CHECK_MODULES([YAML],[yaml-0.1 >= 0.2.2])
PKG_CHECK_MODULES([JANSSON],[jansson >= 2.13])
PKG_CHECK_MODULES([CURL],[libcurl >= 7.81])
PKG_CHECK_MODULES([MICROHTTPD],[libmicrohttpd >= 0.9.75])
PKG_CHECK_MODULES([ZLIB],[zlib >= 1.2.11])
AC_CHECK_LIB([csv],[csv_parse],[AC_SUBST([CSV_LIBS],[-lcsv])],[AC_MSG_ERROR([libcsv not found: install libcsv-dev])])
# The journal holds thousands of small messages for a moment, which glibc's allocator then merges again
# while everybody waits. Sanitizers bring an allocator of their own.
PKG_CHECK_MODULES([ALLOCATOR],[jemalloc >= 5])
AS_IF([test "$enable_sanitizers$enable_tsan$enable_fuzzing" != nonono],[ALLOCATOR_LIBS=])
PKG_CHECK_MODULES([CHECK],[check >= 0.15],[have_check=yes],[have_check=no])
AM_CONDITIONAL([HAVE_CHECK],[test "$have_check" = yes])
AS_IF([test "$have_check" = no],[AC_MSG_WARN([check >= 0.15 not found: `make check` will run no unit test])])
AC_ARG_VAR([PROTOC_C],[the protoc-c compiler])
AC_CHECK_PROGS([PROTOC_C],[protoc-c protoc]) # newer protobuf-c has only the plugin for protoc
AS_IF([test -z "$PROTOC_C"],[AC_MSG_ERROR([neither protoc-c nor protoc found: install protobuf-c-compiler])])

AC_ARG_WITH([chartjs],
  [AS_HELP_STRING([--with-chartjs=FILE],[Chart.js 3 for the dashboard @<:@/usr/share/javascript/chart.js/chart.min.js@:>@])],
  [],[with_chartjs=/usr/share/javascript/chart.js/chart.min.js])
AC_DEFINE_UNQUOTED([CHART_JS],["$with_chartjs"],[The chart library that the dashboard serves.])

# systemd looks below /usr/local and /usr alike; with another prefix, say where.
AC_ARG_WITH([systemdsystemunitdir],
  [AS_HELP_STRING([--with-systemdsystemunitdir=DIR],[units of systemd @<:@PREFIX/lib/systemd/system@:>@])],
  [],[with_systemdsystemunitdir='${prefix}/lib/systemd/system'])
AC_ARG_WITH([sysusersdir],
  [AS_HELP_STRING([--with-sysusersdir=DIR],[system users for systemd-sysusers @<:@PREFIX/lib/sysusers.d@:>@])],
  [],[with_sysusersdir='${prefix}/lib/sysusers.d'])
AC_ARG_WITH([tmpfilesdir],
  [AS_HELP_STRING([--with-tmpfilesdir=DIR],[directories for systemd-tmpfiles @<:@PREFIX/lib/tmpfiles.d@:>@])],
  [],[with_tmpfilesdir='${prefix}/lib/tmpfiles.d'])
AC_SUBST([systemdsystemunitdir],[$with_systemdsystemunitdir])
AC_SUBST([sysusersdir],[$with_sysusersdir])
AC_SUBST([tmpfilesdir],[$with_tmpfilesdir])
AM_CONDITIONAL([SYSTEMD_UNITS],[test "$with_systemdsystemunitdir" != no])

AC_REQUIRE_AUX_FILE([tap-driver.sh])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
