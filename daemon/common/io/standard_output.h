/* standard_output — the pipe on which wafer reads the result of a helper program. */
#ifndef WAFERD_IO_STANDARD_OUTPUT_H
#define WAFERD_IO_STANDARD_OUTPUT_H

#include <sys/stat.h>
#include <unistd.h>

/* Whether `path`, which may be NULL, leads there. A file written to it would corrupt the result. */
static inline bool is_standard_output(const char *path)
{
    struct stat a, b;

    return path && stat(path, &a) == 0 && fstat(STDOUT_FILENO, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

#endif
