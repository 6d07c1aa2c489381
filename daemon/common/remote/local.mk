# daemon/common/remote — agents on other hosts: TLS, enrolment and the vault over the network
noinst_LIBRARIES += libremote.a
libremote_a_SOURCES = \
  daemon/common/remote/acceptor.c daemon/common/remote/acceptor.h \
  daemon/common/remote/certificate.c daemon/common/remote/certificate.h \
  daemon/common/remote/enrolment.c daemon/common/remote/enrolment.h \
  daemon/common/remote/keys.c \
  daemon/common/remote/tcp.c daemon/common/remote/tcp.h \
  daemon/common/remote/tls.c daemon/common/remote/tls.h \
  daemon/common/remote/vault_client.c daemon/common/remote/vault_client.h \
  daemon/common/remote/vault_server.c daemon/common/remote/vault_server.h
REMOTE_LIBS = libremote.a libvault.a libckptarchive.a libnet.a libio.a $(OPENSSL_LIBS) $(CURL_LIBS) $(ZLIB_LIBS)
