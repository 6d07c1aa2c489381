/* lists — the values of --dependency and --array, translated to those of a job file. */
#ifndef WAFERD_BATCH_LISTS_H
#define WAFERD_BATCH_LISTS_H

/* These return NULL if the text is invalid. The caller frees the result. */

/* The key `after` in YAML, for "afterok:7:8,singleton", "afterok:7?afterany:8" or "after:7+5". */
char *slurm_dependencies_translate(const char *text);

/* The same tasks in ascending order and each once: "5,1-3,2%4" gives "1-3,5%4". */
char *slurm_array_sort(const char *text);

#endif
