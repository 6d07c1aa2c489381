/* python — Python environments on disk. */
#ifndef WAFERD_IO_PYTHON_H
#define WAFERD_IO_PYTHON_H

#include <stdbool.h>

/* In the scratch directory of a job with a snapshot, and first on its PYTHONPATH. */
#define IMPORT_HOOK_DIRECTORY "waferd-python"
#define ADAPTER_DIRECTORY     "adapter" /* within that; see exec/trainer/adapter.h */
/* The adapters' record, in the scratch directory. */
#define SCRATCH_RECORD "waferd-record"

/* This variable is set if a plain run would have no PYTHONPATH. sitecustomize.py reads it. */
#define OWNS_PYTHON_PATH "WAFER_OWNS_PYTHONPATH"

/* A virtual environment or a conda environment. */
bool is_python_environment(const char *directory);
/* Whether `path`, or a directory between it and `root`, is one. `path` begins with `root`. */
bool is_in_python_environment(const char *root, const char *path);

#endif
