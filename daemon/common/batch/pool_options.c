#include "batch/pool_options.h"

#include <stdbool.h>
#include <string.h>

const char *const wish_variables[WISHES] = {
    [WISH_CONSTRAINT] = SCRIPT_CONSTRAINT_VARIABLE, [WISH_GPU_TYPE] = "WAFER_SLURM_GPU_TYPE",
    [WISH_EXCLUDE] = "WAFER_SLURM_EXCLUDE",         [WISH_PARTITION] = "WAFER_SLURM_PARTITION",
    [WISH_NODELIST] = "WAFER_SLURM_NODELIST",
};

static const struct {
    const char *name, *letter, *variable;
} options[] = {
    [POOL_ACCOUNT] = { "--account", "-A", "SBATCH_ACCOUNT" },
    [POOL_QOS] = { "--qos", "-q", "SBATCH_QOS" },
    [POOL_PARTITION] = { "--partition", "-p", "SBATCH_PARTITION" },
    [POOL_CONSTRAINT] = { "--constraint", "-C", "SBATCH_CONSTRAINT" },
    [POOL_NODELIST] = { "--nodelist", "-w", NULL },
    [POOL_EXCLUDE] = { "--exclude", "-x", NULL },
    [POOL_TIME] = { "--time", "-t", NULL },
    [POOL_GRES] = { "--gres", NULL, NULL },
};

const char *slurm_pool_option(const Wafer__SlurmPool *config, enum pool_option option)
{
    const char *const keys[POOL_GRES + 1] = { [POOL_ACCOUNT] = config->account,
                                              [POOL_QOS] = config->qos,
                                              [POOL_PARTITION] = config->partition };
    const char *name = options[option].name, *letter = options[option].letter;
    const char *variable = config->url ? NULL : options[option].variable, *value = keys[option];

    for (size_t i = 0; variable && !value && i < config->n_env; i++)
        if (strcmp(config->env[i]->key, variable) == 0)
            value = config->env[i]->value;
    for (size_t i = 0; i < config->n_sbatch_options; i++) {
        const char *word = config->sbatch_options[i];
        bool is_letter = letter && strncmp(word, letter, 2) == 0;
        size_t length = is_letter ? 2 : strcspn(word, "=");
        if (!is_letter && (length != strlen(name) || strncmp(word, name, length) != 0))
            continue;
        if (word[length])
            value = word + length + !is_letter;
        else if (i + 1 < config->n_sbatch_options)
            value = config->sbatch_options[++i];
    }
    return value;
}
