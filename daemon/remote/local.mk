# daemon/remote — agents on other hosts: TLS, enrolment and the vault over the network
noinst_LIBRARIES += libremote.a
libremote_a_CPPFLAGS = $(AM_CPPFLAGS) $(OPENSSL_CFLAGS)
libremote_a_SOURCES = \
  daemon/remote/acceptor.c daemon/remote/acceptor.h \
  daemon/remote/enrolment.c daemon/remote/enrolment.h \
  daemon/remote/keys.c \
  daemon/remote/tcp.c daemon/remote/tcp.h \
  daemon/remote/tls.c daemon/remote/tls.h \
  daemon/remote/vault_client.c daemon/remote/vault_client.h \
  daemon/remote/vault_server.c daemon/remote/vault_server.h
REMOTE_LIBS = libremote.a libckptarchive.a $(OPENSSL_LIBS)

sbin_PROGRAMS += wafer-enroll
wafer_enroll_SOURCES = daemon/remote/enroll_main.c
wafer_enroll_CPPFLAGS = $(AM_CPPFLAGS) -DSYSCONFDIR='"$(sysconfdir)"'
wafer_enroll_LDADD = $(REMOTE_LIBS) $(MODEL_LIBS)
