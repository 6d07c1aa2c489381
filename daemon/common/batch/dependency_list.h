/* dependency_list — the value of Slurm's --dependency. */
#ifndef WAFERD_BATCH_DEPENDENCY_LIST_H
#define WAFERD_BATCH_DEPENDENCY_LIST_H

/* The job file's key `after` in YAML, for "afterok:7:8,singleton", "afterok:7?afterany:8" or
 * "after:7+5". NULL if the text is invalid. The caller frees the result. */
char *slurm_dependencies_translate(const char *text);

#endif
