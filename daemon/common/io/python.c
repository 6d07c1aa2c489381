#include "io/python.h"

#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/memory.h"

static bool has_entry(const char *directory, const char *name)
{
    owned(free) char *path = text_format("%s/%s", directory, name);

    return access(path, F_OK) == 0;
}

/* A program may copy pyvenv.cfg alone to its results, as a record. */
bool is_python_environment(const char *directory)
{
    return (has_entry(directory, "pyvenv.cfg") || has_entry(directory, "conda-meta")) &&
           has_entry(directory, "bin");
}

bool is_in_python_environment(const char *root, const char *path)
{
    owned(free) char *directory = text_copy(path);

    for (char *slash; (slash = strrchr(directory + strlen(root), '/')); *slash = '\0')
        if (is_python_environment(directory))
            return true;
    return false;
}
