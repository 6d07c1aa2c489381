# daemon/common/net — frames, sockets, who is calling, both ends of a link; sd-event
noinst_LIBRARIES += libnet.a
libnet_a_SOURCES = \
  daemon/common/net/activation.c daemon/common/net/activation.h \
  daemon/common/net/address.c daemon/common/net/address.h \
  daemon/common/net/bucket.c daemon/common/net/bucket.h \
  daemon/common/net/channel.c daemon/common/net/channel.h \
  daemon/common/net/client.c daemon/common/net/client.h \
  daemon/common/net/connect.c daemon/common/net/connect.h \
  daemon/common/net/frame.c daemon/common/net/frame.h \
  daemon/common/net/hello.c daemon/common/net/hello.h \
  daemon/common/net/link.c daemon/common/net/link.h \
  daemon/common/net/listener.c daemon/common/net/listener.h \
  daemon/common/net/peer.c daemon/common/net/peer.h \
  daemon/common/net/s3_address.c daemon/common/net/s3_address.h \
  daemon/common/net/unpack.c daemon/common/net/unpack.h

NET_LIBS = libnet.a libio.a $(MODEL_LIBS) $(SYSTEMD_LIBS)
