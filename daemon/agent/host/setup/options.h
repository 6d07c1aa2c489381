/* options — what `wafersim` was asked to be. */
#ifndef WAFERD_SIM_OPTIONS_H
#define WAFERD_SIM_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

#include "base/diag.h"
#include "engine/agent.h"
#include "host/programs/programs.h"

struct pool_option { /* NAME=PLATFORM:COUNT[:PREFIX] */
    char *name, *platform, *prefix;
    unsigned count;
    bool is_per_gpu;          /* COUNT is "auto" */
    bool is_per_cpu;          /* likewise, with the platform "cpu" */
    struct agent_group group; /* --groups */
};

struct options {
    enum { OPTIONS_RUN, OPTIONS_HELP, OPTIONS_VERSION } what;
    const char *socket, *vault, *platforms; /* borrowed from argv */
    const char *site;                       /* likewise; NULL: no pool has faults of its own */
    const char *controller, *controller_key, *key_file; /* of a remote agent; else NULL */
    const char *gpus; /* that an auto pool offers; NULL: all */
    char *host;
    struct pool_option *pools;
    size_t pool_count, pool_capacity;
    uint64_t seed;
    int64_t filler_bytes;
    int64_t fault_micro; /* so many times as many faults as in the field; 0: none */
    int64_t linger_us;   /* 0: never */
    uint64_t cpus;       /* that programs may use together; 0: detected, as the next */
    int64_t memory_bytes;
    bool once;
    struct programs_config programs;
};

extern const char options_usage[];

/* -EINVAL. Call options_done() in any case. */
int options_parse(int argc, char **argv, struct options *ret, struct diag *diag);
void options_done(struct options *options);

#endif
