# tests/net — links net, model, base and Check
tests_net_tests = tests/net/test_bucket tests/net/test_client tests/net/test_frame \
  tests/net/test_hello tests/net/test_link tests/net/test_listener tests/net/test_unpack
check_PROGRAMS += $(tests_net_tests)
TESTS += $(tests_net_tests)
EXTRA_DIST += tests/net/loop.h tests/net/place.h tests/net/raw.h

tests_net_test_bucket_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_client_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_frame_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_hello_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_link_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_listener_LDADD = $(NET_LIBS) $(CHECK_LIBS)

tests_net_test_unpack_LDADD = $(NET_LIBS) $(CHECK_LIBS)
