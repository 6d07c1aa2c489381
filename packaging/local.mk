# packaging — the portable archive, and the wheel that wraps it
EXTRA_DIST += pyproject.toml packaging/charlm.sh packaging/fetch-sources.sh packaging/launcher.sh packaging/licences.txt \
  packaging/list-bundled.sh packaging/list-licences.sh packaging/system-runtime.sh packaging/private-copy.sh packaging/wheel_hook.py \
  packaging/python/waferd/__init__.py packaging/python/waferd/py.typed

portable_archive = $(abs_builddir)/waferd-$(VERSION)-linux-`uname -m`.tar.gz
# A relocatable archive with its own libraries: unpack it anywhere, and run bin/wafer up.
portable: all
	$(SHELL) $(srcdir)/scripts/portable $(abs_builddir) $(portable_archive)

PIP = python3 -m pip
wheel: portable
	WAFERD_ARCHIVE=$(portable_archive) $(PIP) wheel --no-deps $(abs_srcdir)
.PHONY: portable wheel
