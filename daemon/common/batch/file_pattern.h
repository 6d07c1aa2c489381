/* file_pattern — the file name patterns of sbatch and srun, such as slurm-%j.out. */
#ifndef WAFERD_BATCH_FILE_PATTERN_H
#define WAFERD_BATCH_FILE_PATTERN_H

/* The text for a letter of a pattern. NULL leaves the letter as it is. */
typedef const char *file_pattern_fn(void *userdata, char letter);

/* The caller frees the result. %J is the text of 'j', and that of 's' if that is a number. */
char *file_pattern_expand(const char *pattern, file_pattern_fn *value_of, void *userdata);

#endif
