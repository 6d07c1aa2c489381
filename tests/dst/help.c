#include "help.h"

#include <stdio.h>

#include "base/memory.h"
#include "world.h"

const char help_usage[] =
    "usage: dst [--seed N | --seeds A-B] [--kind dense|sparse] [--steps N] [--hosts N] [--programs]\n"
    "           [--teams] [--fallbacks]\n"
    "           [--no-fault KIND]... [--without GUARD] [--twice] [--verbose] [--guards] "
    "[--help]\n";

/* Those of the design; NULL: there is nothing yet that could break it, `how` says what is missing.
 */
static const struct {
    const char *rule, *where, *how;
} invariants[] = {
    { "I1  acknowledged requests survive, once per key", "clients.c, ledger.c", NULL },
    { "I2  only one epoch of a job is active", "hosts.c", NULL },
    { "I3  epochs increase; older ones change nothing", "ledger.c, core_check()", NULL },
    { "I4  transitions are valid, ends are final, cancel ends a job", "ledger.c, core_apply()",
      NULL },
    { "I5  once faults stop, runnable jobs start and every job ends", "world.c, core_check()",
      NULL },
    { "I6  retries and rollbacks without progress are bounded", "ledger.c",
      "rollbacks with --programs" },
    { "I7  committed steps repeat only after a recorded rollback", "ledger.c, hosts.c", NULL },
    { "I8  a job resumes only from its own verified checkpoints", "ledger.c, core_check()", NULL },
    { "I9  committed checkpoints are intact; a verified one is kept", "controller.c, ledger.c",
      NULL },
    { "I10 each batch is used once, in order", "oracle.c", NULL },
    { "I11 a failure loses only unverified work", "ledger.c",
      "the checkpoint interval is measured by make ettr" },
    { "I12 no job resumes from a NaN checkpoint", "ledger.c, oracle.c", NULL },
    { "I13 allocations never exceed the healthy capacity", "ledger.c, core_check()", NULL },
    { "I14 every system has one owner, and is freed once", "core_check(), clients.c", NULL },
    { "I15 a job gets all its resources or none", "core_check()", NULL },
    { "I16 a job is preempted only for a higher priority", "ledger.c", NULL },
    { "I17 no effect before its record is durable", "controller.c", NULL },
    { "I18 the records alone determine the state", "controller.c", NULL },
    { "I19 duplicate or late messages change nothing", "hosts.c, oracle.c", NULL },
    { "I20 the journal has no gap; damage is detected", "controller.c",
      "tests/store checks the hash chain" },
    { "I21 event time may jump without affecting leases", "faults.c, hosts.c", NULL },
    { "I22 queues and records are bounded; overload gets an error", "controller.c",
      "tests/store checks journal retention" },
    { "I23 jobs run only where their label and approval allow", "catalog.c",
      "tests/policy checks read access; nothing is scrubbed yet" },
    { "I24 pinned checkpoints and the last one are never deleted", "ledger.c", NULL },
    { "I25 changes are ordered and record a user or a cause", "ledger.c", NULL },
    { "I26 a fallback is one recorded move", "ledger.c, oracle.c", NULL },
    { "I27 a system that fails often is quarantined and not allocated", "ledger.c", NULL },
    { "I28 no detector destroys data", "ledger.c", "retention applies to every requester" },
    { "I29 a job that cannot run blocks no job that can", "scheduling.c",
      "not in pools with groups or reservations" },
    { "I30 capacity goes to the highest priority that can use it", "scheduling.c",
      "not in pools with groups or reservations" },
    { "I31 reserved starts, reservations and hard budgets hold", "scheduling.c", NULL },
    { "I32 a last backup holds no system, and has its directory alone", "programs.c, scheduling.c",
      "with --programs" },
    { "I33 no request adds or worsens a violation of the site's rules", "team_checks.c",
      "with --teams" },
    { "I34 a classified checkpoint stays in its project", "team_checks.c", "with --teams" },
    { "I35 a lost right starts no job, and stops those on datasets", "team_checks.c",
      "with --teams" },
    { "I36 no job waits in its fallback pool while its own pool works", "scheduling.c",
      "mostly with --fallbacks" },
    { "I37 a job is held for access only while it may lack a right", "team_checks.c",
      "with --teams" },
    { "I38 a running job returns at its turn, with its systems claimed", "scheduling.c",
      "with --fallbacks" },
    { "I39 limits hold; defaults and charges follow the job's pool and QOS", "tests/core/holders.c",
      NULL },
};

void help_print(void)
{
    printf("%s\nfaults:", help_usage);
    for (int i = 0; i < FAULTS; i++)
        printf(" %s", fault_names[i]);
    printf("\n\nguards:\n");
    for (int i = 0; i < GUARDS; i++)
        printf("  %-12s %s\n", guards[i].name, guards[i].says);
    printf("\ninvariants, and what checks them:\n");
    for (size_t i = 0; i < ELEMENTS(invariants); i++)
        printf("  %-63s %s%s%s\n", invariants[i].rule,
               invariants[i].where ? invariants[i].where : "NOT REACHED",
               invariants[i].how ? ": " : "", invariants[i].how ? invariants[i].how : "");
}
