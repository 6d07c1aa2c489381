#include "exec/files/built.h"

#include <dirent.h>
#include <fnmatch.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "io/python.h"
#include "model/code_snapshot.h"

#define INSTALLED                                                                                  \
    "@(.|..|bin|sbin|lib*|include|share|etc|man|ssl|conda-meta|targets|pkgs|envs|*-linux-gnu)"
#define SAVE_NAMES                                                                                 \
    "@(" WORKDIR_CHECKPOINTS "|*@(ckpt|checkpoint|step|epoch|iter)*[0-9]*|*.@(pt|pth|ckpt|bin|"    \
    "safetensors|npz|pkl|h5|keras|msgpack|mdl|distcp))"

static bool overlaps(const char *path, const char *other)
{
    return other && (path_is_within(path, other) || path_is_within(other, path));
}

/* Whether the path, or a directory between it and the root, has the name of a save. */
static bool may_be_save(const struct built_rules *rules, const char *path)
{
    const int flags = FNM_PATHNAME | FNM_PERIOD;
    owned(free) char *rest = text_copy(path + strlen(rules->root));

    for (char *slash; (slash = strrchr(rest, '/')); *slash = '\0') {
        if (fnmatch(SAVE_NAMES, slash + 1, FNM_EXTMATCH) == 0)
            return true;
        for (size_t i = 0; i < rules->globs->count; i++)
            if (fnmatch(rules->globs->items[i], rest + 1, flags) == 0 ||
                fnmatch(rules->globs->items[i], slash + 1, flags) == 0)
                return true;
    }
    return false;
}

/* For example, a script runs `python -m venv run` and saves run/model.pt. */
static bool holds_save(const struct built_rules *rules, const char *path)
{
    DIR *list = opendir(path);
    bool is_found = false;

    for (struct dirent *entry; list && !is_found && (entry = readdir(list));) {
        owned(free) char *inside = text_format("%s/%s", path, entry->d_name);
        if (entry->d_type != DT_LNK && fnmatch(INSTALLED, entry->d_name, FNM_EXTMATCH) != 0)
            is_found = may_be_save(rules, inside) || holds_save(rules, inside);
    }
    if (list)
        closedir(list);
    return is_found;
}

bool built_is_skipped(const struct built_rules *rules, const char *path)
{
    if (!is_python_environment(path) && fnmatch("*.egg-info", path, 0) != 0)
        return false;
    /* With --output-dir . every environment is in the output directory. */
    bool is_output =
        overlaps(path, rules->output_dir) && strcmp(rules->output_dir, rules->root) != 0;

    return !is_output && !overlaps(path, rules->announced) && !may_be_save(rules, path) &&
           !holds_save(rules, path);
}
