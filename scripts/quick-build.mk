# quick-build.mk — the rules of the build that ./quickstart and ./check share. Its GNUmakefile includes this file.
#
# That build has little optimization, which halves the time to compile it. A goal that installs, packs or measures
# the programs runs in a second build, optimized/, which has the same configuration,
# but the normal CFLAGS and Automake's dependency tracking.
optimized_goals = install install-exec install-strip portable wheel bench ettr

ifeq ($(filter $(optimized_goals),$(MAKECMDGOALS)),)

include Makefile
has_gold := $(shell $(CC) -fuse-ld=gold -Wl,--version 2>/dev/null | grep 'GNU gold')
CFLAGS += -Og -g1
WARN_CFLAGS += $(WERROR)
# gold links the many test programs in less than half the time of the default linker.
LDFLAGS += $(if $(has_gold),-fuse-ld=gold)
# The example trainer spends its time computing.
examples/programs/charlm.o: CFLAGS += -O2
# The generated code has only tables and wrappers.
$(libproto_a_OBJECTS): CFLAGS += -O0 -g0

# Automake's own dependency files would take most of the time of configure.
ifeq ($(CCDEPMODE),depmode=none)
DEFS += -MMD -MP
endif
objects := $(sort $(foreach list,$(filter %_OBJECTS,$(.VARIABLES)),$($(list))))
include $(wildcard $(objects:.o=.d))

# Half of a compilation is the parsing of the same headers. A precompiled header must not be used with ccache, which
# could then share no object, or with other CFLAGS, such as those of the test programs. It hides a missing #include,
# so ./check --all compiles without it.
is_gcc := $(shell $(CC) -v 2>&1 | grep '^gcc version')
may_precompile := $(and $(is_gcc),$(filter file,$(origin CFLAGS)),$(if $(findstring ccache,$(CC)),,yes))
ifdef may_precompile
precompiled = precompiled.h.gch
precompiled_flags = -include precompiled.h -fpch-deps
CFLAGS += $(precompiled_flags)
$(precompiled) examples/programs/charlm.o $(libproto_a_OBJECTS): precompiled_flags =
$(objects): $(precompiled)
$(precompiled): $(proto_h) $(source)/scripts/quick-build.mk
	$(AM_V_GEN)printf '#include <%s>\n' errno.h inttypes.h stdio.h stdlib.h string.h $(notdir $(proto_h)) >precompiled.h && \
	$(filter-out -MMD -MP,$(COMPILE)) -x c-header -c precompiled.h -o $@
endif

else

all_processors = $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc))

.PHONY: $(MAKECMDGOALS) optimized-goals
$(MAKECMDGOALS): optimized-goals
	@:

# After `sudo make install`, the owner of this directory can still rebuild and remove optimized/.
optimized-goals:
	@echo 'make: running $(MAKECMDGOALS) in $(CURDIR)/optimized, which is compiled with full optimization'
	@trap '[ "$$(id -u)" -ne 0 ] || chown -hR --reference=. optimized' EXIT && trap 'exit 130' INT TERM && \
	options=$$(./config.status --config | sed "s/'*--disable-dependency-tracking'* *//; s/ *$$//") && \
	if [ "$$options" != "$$(optimized/config.status --config 2>/dev/null || echo none)" ]; then rm -rf optimized; fi && \
	mkdir -p optimized && \
	if [ ! -f optimized/Makefile ] || [ config.status -nt optimized/config.status ]; then \
	  (cd optimized && eval "'$(source)/configure' --quiet $$options"); \
	fi && \
	$(MAKE) -C optimized $(all_processors) $(MAKECMDGOALS) && \
	find optimized -maxdepth 1 \( -name 'waferd-*.tar.gz' -o -name 'waferd-*.whl' -o -name bench.json \) -exec mv {} . \;

endif
