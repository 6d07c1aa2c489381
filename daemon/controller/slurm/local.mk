# daemon/controller/slurm — clients of a Slurm cluster, and the service that uses them
noinst_LIBRARIES += libslurm.a
libslurm_a_SOURCES = \
  daemon/controller/slurm/api.c daemon/controller/slurm/api.h \
  daemon/controller/slurm/batch.c daemon/controller/slurm/batch.h \
  daemon/controller/slurm/commands.c \
  daemon/controller/slurm/listing.c daemon/controller/slurm/listing.h \
  daemon/controller/slurm/login.c daemon/controller/slurm/login.h \
  daemon/controller/slurm/rest.c \
  daemon/controller/slurm/script.c \
  daemon/controller/slurm/shell.c daemon/controller/slurm/shell.h \
  daemon/controller/slurm/transport.h

helper_SCRIPTS = waferd-copy-agent
EXTRA_DIST += daemon/controller/slurm/copy-agent.sh
CLEANFILES += waferd-copy-agent
waferd-copy-agent: daemon/controller/slurm/copy-agent.sh Makefile
	$(AM_V_GEN)sed -e 's|@''sbindir@|$(sbindir)|' -e 's|@''bindir@|$(bindir)|' \
	  $(srcdir)/daemon/controller/slurm/copy-agent.sh >$@ && chmod +x $@

# A relocatable archive with its own libraries: unpack it anywhere, and run bin/wafer up.
portable: all
	$(SHELL) $(srcdir)/scripts/portable $(abs_builddir) waferd-$(VERSION)-linux-`uname -m`.tar.gz
.PHONY: portable
