# policies — platforms, below $(pkgdatadir); the rules are the site's, and systemd/ puts the first ones below /etc
platformsdir = $(pkgdatadir)/platforms
dist_platforms_DATA = \
  policies/platforms/a100x8.yaml \
  policies/platforms/b200x8.yaml \
  policies/platforms/cs2.yaml \
  policies/platforms/cs3.yaml \
  policies/platforms/h100x8.yaml \
  policies/platforms/h200x8.yaml \
  policies/platforms/ipu-pod16.yaml \
  policies/platforms/tpu-v5p.yaml

formatsdir = $(pkgdatadir)/formats
dist_formats_DATA = \
  policies/formats/dcp.yaml \
  policies/formats/file.yaml \
  policies/formats/hf.yaml \
  policies/formats/lightning.yaml \
  policies/formats/modelzoo.yaml \
  policies/formats/orbax.yaml

frameworksdir = $(pkgdatadir)/frameworks
dist_frameworks_DATA = \
  policies/frameworks/lightning.yaml \
  policies/frameworks/pytorch.yaml \
  policies/frameworks/modelzoo.yaml \
  policies/frameworks/transformers.yaml

samplesdir = $(pkgdatadir)/samples
dist_samples_DATA = \
  policies/approvals.yaml \
  policies/costs.yaml \
  policies/fallback.yaml \
  policies/labels.yaml \
  policies/recovery.yaml \
  policies/retention.yaml \
  policies/roles.yaml \
  policies/scheduling.yaml

# A waferd that is not installed finds the platforms beside itself, also when it was built elsewhere.
all-local: platforms-beside
platforms-beside:
	@test -e policies/platforms || \
	  { $(MKDIR_P) policies && ln -s $(abs_top_srcdir)/policies/platforms policies/platforms; }
clean-local:
	@test ! -h policies/platforms || rm policies/platforms
.PHONY: platforms-beside
