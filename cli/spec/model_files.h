/* model_files — finds the config.json of a model directory or of a PEFT adapter. Nothing is
 * downloaded. */
#ifndef WAFERD_CLI_MODEL_FILES_H
#define WAFERD_CLI_MODEL_FILES_H

#include "base/buffer.h"
#include "cli/options/command.h"
#include "import/import.h"

struct model_files {
    char *path;    /* the file that was read last */
    char *adapter; /* an assignment to workload.lora, or NULL */
};

/* Read the config that `path` stands for, or else `path` itself. Returns an exit status. */
int model_files_read(const struct command *command, const char *path, struct model_files *files,
                     struct import_notes *notes, struct buffer *text);
/* The Hugging Face cache that `program` uses, or the caller's if it is NULL. The caller frees it.
 */
char *model_files_hub_cache(const Wafer__Program *program);
bool model_files_are_cached(const char *cache, const char *name);
void model_files_donep(struct model_files *files);

#endif
