# daemon/agent/replica — wafer-replica: runs, probes and drains the server of a service's replica
helper_PROGRAMS += wafer-replica
wafer_replica_SOURCES = \
  daemon/agent/replica/call.c daemon/agent/replica/front.c daemon/agent/replica/health.c \
  daemon/agent/replica/health.h daemon/agent/replica/http_message.c daemon/agent/replica/http_message.h \
  daemon/agent/replica/listeners.c daemon/agent/replica/main.c daemon/agent/replica/probe.c \
  daemon/agent/replica/relay.c daemon/agent/replica/replica.h daemon/agent/replica/simulator.c \
  daemon/agent/replica/watch.c
wafer_replica_LDADD = libspool.a libio.a $(MODEL_LIBS) $(OPENSSL_LIBS) $(MICROHTTPD_LIBS) -lpthread -lm
