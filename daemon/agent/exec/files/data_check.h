/* data_check — takes the fingerprints of an attempt's datasets, with the rights of the caller.
 *
 * It follows symbolic links, as the program will, and reads no file. */
#ifndef WAFERD_EXEC_FILES_DATA_CHECK_H
#define WAFERD_EXEC_FILES_DATA_CHECK_H

#include "agent.pb-c.h"

/* For all datasets of an attempt together. It leaves a margin below one second. */
#define DATA_CHECK_US 900000

/* One state for each of start->data_names, up to LIMIT_CHECKED_DATASETS; NULL if there are none.
 * It returns after `limit_us` even if a file system hangs. The caller owns the states. */
Wafer__DataState **data_check(const Wafer__StartJob *start, int64_t limit_us, size_t *ret_count);

#endif
