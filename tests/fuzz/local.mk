# tests/fuzz — libFuzzer targets (./configure CC=clang-22 --enable-fuzzing); run one with its seeds:
# tests/fuzz/fuzz_bind -max_total_time=60 CORPUS $(top_srcdir)/tests/fuzz/corpus/bind
fuzz_programs = tests/fuzz/fuzz_bind tests/fuzz/fuzz_frame tests/fuzz/fuzz_record \
  tests/fuzz/fuzz_import tests/fuzz/fuzz_program tests/fuzz/fuzz_trace tests/fuzz/fuzz_baseline \
  tests/fuzz/fuzz_slurm tests/fuzz/fuzz_http tests/fuzz/fuzz_imports
if FUZZING
noinst_PROGRAMS += $(fuzz_programs)
endif
fuzz_link = $(AM_LDFLAGS) -fsanitize=fuzzer

# YAML to messages and back.
tests_fuzz_fuzz_bind_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_bind_LDADD = $(MODEL_LIBS)
EXTRA_DIST += \
  tests/fuzz/corpus/bind/cadence-and-set \
  tests/fuzz/corpus/bind/hostile \
  tests/fuzz/corpus/bind/job \
  tests/fuzz/corpus/bind/platform \
  tests/fuzz/corpus/bind/site

# Frames, and the messages in them.
tests_fuzz_fuzz_frame_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_frame_LDADD = $(NET_LIBS)

# Records and snapshot items, as start-up reads them.
tests_fuzz_fuzz_record_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_record_LDADD = $(STORE_LIBS)

# Workloads and records of failures, and what a replay makes of them.
tests_fuzz_fuzz_trace_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_trace_LDADD = $(REPLAY_LIBS) -lm
EXTRA_DIST += \
  tests/fuzz/corpus/trace/alloc_tres \
  tests/fuzz/corpus/trace/failures \
  tests/fuzz/corpus/trace/philly \
  tests/fuzz/corpus/trace/states \
  tests/fuzz/corpus/trace/swf \
  tests/fuzz/corpus/trace/swf.gz

# The output of Slurm's commands.
tests_fuzz_fuzz_slurm_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_slurm_SOURCES = tests/fuzz/fuzz_slurm.c daemon/controller/slurm/api.c daemon/controller/slurm/listing.c \
  cli/options/slurm_time.c cli/slurm/format/layout.c
tests_fuzz_fuzz_slurm_LDADD = libimport.a $(MODEL_LIBS)
EXTRA_DIST += tests/fuzz/corpus/slurm/listing

# Requests and responses, as wafer-replica reads them.
tests_fuzz_fuzz_http_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_http_SOURCES = tests/fuzz/fuzz_http.c daemon/agent/replica/http_message.c
tests_fuzz_fuzz_http_LDADD = $(MODEL_LIBS)
EXTRA_DIST += tests/fuzz/corpus/http/stream

# Baseline runs in a CSV file.
tests_fuzz_fuzz_baseline_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_baseline_LDADD = $(BASELINE_LIBS)
EXTRA_DIST += tests/fuzz/corpus/baseline/semicolons

# A program's command and output, and checkpoint archives.
tests_fuzz_fuzz_program_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_program_LDADD = $(EXEC_LIBS)
EXTRA_DIST += tests/fuzz/corpus/program/command tests/fuzz/corpus/program/fact

# Hugging Face configs, ModelZoo files and sbatch scripts.
tests_fuzz_fuzz_import_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_import_LDADD = libimport.a $(MODEL_LIBS)
EXTRA_DIST += \
  tests/fuzz/corpus/import/config.json \
  tests/fuzz/corpus/import/train.sbatch \
  tests/fuzz/corpus/import/trainer.yaml

# The import statements of a job's Python files.
tests_fuzz_fuzz_imports_LDFLAGS = $(fuzz_link)
tests_fuzz_fuzz_imports_LDADD = libcli.a libcode.a libio.a $(MODEL_LIBS)
