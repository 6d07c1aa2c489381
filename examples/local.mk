# examples — job files, policies and programs, which `wafer examples` copies
example_files = \
  examples/baseline.csv \
  examples/btlm-3b.yaml \
  examples/cerebras-gpt-1.3b.yaml \
  examples/cerebras-gpt-111m.yaml \
  examples/cerebras-gpt-13b.yaml \
  examples/cerebras-gpt-2.7b.yaml \
  examples/cerebras-gpt-256m.yaml \
  examples/cerebras-gpt-590m.yaml \
  examples/cerebras-gpt-6.7b.yaml \
  examples/config-8b.json \
  examples/inference.yaml \
  examples/llama2-7b.yaml \
  examples/morning.swf \
  examples/pilot.yaml \
  examples/pool.yaml \
  examples/sweep.py \
  examples/trial.csv \
  examples/trial.yaml \
  examples/webhook-receiver.py \
  examples/institute/approvals.yaml \
  examples/institute/labels.yaml \
  examples/institute/retention.yaml \
  examples/institute/roles.yaml \
  examples/institute/tests/access.yaml \
  examples/monitoring/alerts.yaml \
  examples/monitoring/grafana.json \
  examples/monitoring/prometheus.yaml \
  examples/monitoring/serving-alerts.yaml \
  examples/programs/cerebras-fallback.yaml \
  examples/programs/cerebras.yaml \
  examples/programs/charlm.c \
  examples/programs/convert_cerebras.py \
  examples/programs/convert_modelzoo.sh \
  examples/programs/ddp.yaml \
  examples/programs/hf.yaml \
  examples/programs/lightning.yaml \
  examples/programs/modelzoo-cluster.yaml \
  examples/programs/modelzoo-transformers.yaml \
  examples/programs/serve_transformers.py \
  examples/programs/train.py \
  examples/programs/train_cerebras.py \
  examples/programs/train_ddp.py \
  examples/programs/train_hf.py \
  examples/programs/train_jax.py \
  examples/programs/train_keras.py \
  examples/programs/train_lightning.py \
  examples/programs/train_llama.py \
  examples/programs/train_loop.py \
  examples/programs/train_torch.py \
  examples/quickstart/fallback.yaml \
  examples/quickstart/labels.yaml \
  examples/quickstart/roles.yaml \
  examples/scheduling/debug.yaml \
  examples/scheduling/allocation.yaml \
  examples/scheduling/owners.yaml \
  examples/scheduling/scavenger.yaml \
  examples/simulate/jobs.txt \
  examples/simulate/month.yaml \
  examples/simulate/pretrain.yaml \
  examples/simulate/tune.yaml

# `wafer examples` reads the copy in $(pkgdatadir), because container images often omit /usr/share/doc.
# The installed guides link to the copy in $(docdir). LICENSE is the text that charlm learns in the guides.
nobase_dist_pkgdata_DATA = $(example_files) LICENSE
nobase_doc_DATA = $(example_files)

helper_PROGRAMS += examples/programs/charlm
examples_programs_charlm_LDADD = -lm

# Links to the same files, for a wafer that is not installed and for scripts/portable.
all-local: example-files/stamp
example-files/stamp: Makefile
	$(AM_V_GEN)rm -rf example-files
	$(AM_V_at)for file in $(nobase_dist_pkgdata_DATA); do \
	  mkdir -p "$$(dirname example-files/$$file)" && ln -s "$(abs_top_srcdir)/$$file" example-files/$$file || exit; done
	$(AM_V_at)touch $@
clean-local: clean-example-files
clean-example-files:
	rm -rf example-files
.PHONY: clean-example-files
