/* command — builds the command line and the environment of each process that a supervisor starts.
 *
 * A wrapper is one of Waferd's own programs that runs the rest of the command line. */
#ifndef WAFERD_EXEC_PROCESS_COMMAND_H
#define WAFERD_EXEC_PROCESS_COMMAND_H

#include "exec/environment/environment.h"

enum command_purpose {
    COMMAND_RANK,      /* the job's program */
    COMMAND_TASK,      /* the server of a `wafer exec` */
    COMMAND_CONVERTER, /* fallback.convert */
};

struct command_request {
    enum command_purpose purpose;
    const struct attempt *attempt;
    const struct start_facts *facts;
    const struct strings *exported; /* from exports_read() */
    uint32_t rank;                  /* on this host */
};

struct command {
    char *path; /* of the executable */
    struct strings arguments, variables;
    size_t wrapper_count; /* how many of the arguments belong to wrappers */
    int input;            /* a borrowed descriptor for standard input; -1: /dev/null */
    int gate;             /* a borrowed descriptor that the wrappers inherit; 0: none */
};

/* Build rank 0 first, because that writes program.script to its file. The caller frees `ret` after
 * a failure too. -ENOENT: the executable is not in PATH */
int command_build(const struct command_request *request, struct command *ret, struct diag *diag);
void command_donep(struct command *command);
/* Whether this host does not run the program. A framework's plain launch is one client that drives
 * all systems, such as cszoo. */
bool command_is_left_to_first_host(const struct attempt *attempt);

#endif
