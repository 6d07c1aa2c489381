/* code_search — finds the sources and settings of a program, from its command and its scripts.
 *
 * No script is executed, so the result may have files that the program never reads. Each file leads
 * to those that it names or imports. source_search.h then adds those that it may load by name. */
#ifndef WAFERD_CODE_CODE_SEARCH_H
#define WAFERD_CODE_CODE_SEARCH_H

#include <sys/stat.h>

#include "base/strings.h"
#include "job.pb-c.h"

#define SHELL_FILES "@(*.sh|*.bash|*.mk|!(*.*))" /* for fnmatch() with FNM_EXTMATCH */

enum settings_use { SETTINGS_NAMED, SETTINGS_READ, SETTINGS_WRITTEN };
enum { SETTINGS_JSON_BYTES = 64 << 10 }; /* a larger JSON file is data */

/* A path is absolute, or relative to `directory`. Only the first two functions are required. */
struct code_search_ops {
    /* Called once for each file. The search continues in `*ret_text`, unless that stays NULL, and
     * frees it. Any result but 0 ends the search. */
    int (*on_file)(void *userdata, const char *path, char **ret_text);
    const char *(*variable)(void *userdata, const char *name); /* of the program; or NULL */
    bool (*omits)(void *userdata, const char *path, const struct stat *status);
    bool (*omits_guess)(void *userdata, const char *path); /* of source_search() */
    void (*on_absent)(void *userdata, const char *path);   /* the code may name it */
    /* Python has the path of a settings file, or its end. */
    void (*on_settings_name)(void *userdata, const char *path, enum settings_use use);
    void (*on_directory)(void *userdata,
                         const char *path);              /* an option or its default may name it */
    void (*on_output)(void *userdata, const char *path); /* the code seems to write it */
};

struct code_query {
    const Wafer__JobSpec *spec;
    int directory;             /* the program's working directory */
    struct strings known;      /* borrowed: files that come first, whether or not they exist */
    const char *place;         /* another directory in which the program may look; or NULL */
    bool skips_comments;       /* and docstrings */
    bool finds_variable_files; /* NAME.env that a shell reads, which may hold secrets */
    size_t entries_max;        /* that source_search() reads of a directory */
    const struct code_search_ops *ops;
    void *userdata;
};

/* Returns 0, or the result of on_file() that has ended it. */
int code_search(const struct code_query *query);
uint64_t code_inode_key(const struct stat *status); /* for a map */

#endif
