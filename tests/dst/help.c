#include "help.h"

#include <stdio.h>

#include "base/memory.h"
#include "world.h"

const char help_usage[] =
    "usage: dst [--seed N | --seeds A-B] [--kind dense|sparse] [--steps N] [--hosts N]\n"
    "           [--no-fault KIND]... [--without GUARD] [--twice] [--verbose] [--guards] "
    "[--help]\n";

/* Those of the design; NULL: there is nothing yet that could break it, `how` says what is missing.
 */
static const struct {
    const char *rule, *where, *how;
} invariants[] = {
    { "I1  what was acknowledged survives, once for each key", "clients.c, ledger.c", NULL },
    { "I2  one epoch of a job is alive", "hosts.c", NULL },
    { "I3  epochs rise; older ones change nothing", "ledger.c, core_check()", NULL },
    { "I4  one state, charted moves, final ends; a cancel ends", "ledger.c, core_apply()", NULL },
    { "I5  once faults stop, every job ends; who can start does", "world.c, core_check()", NULL },
    { "I6  retries have an end", "ledger.c", NULL },
    { "I7  a committed step falls only by record; none is done twice", "ledger.c, hosts.c", NULL },
    { "I8  a job resumes from what is verified, and its own", "ledger.c, core_check()", NULL },
    { "I9  committed is in the vault, whole; one verified stays", "controller.c, ledger.c", NULL },
    { "I10 each batch once, in order", "oracle.c", NULL },
    { "I11 a failure costs no more than is not yet verified", "ledger.c",
      "the cadence of saves is measured by make ettr" },
    { "I12 no NaN is resumed from", "ledger.c, oracle.c", NULL },
    { "I13 no more is granted than there is, and works", "ledger.c, core_check()", NULL },
    { "I14 every system has one owner, and is freed once", "core_check(), clients.c", NULL },
    { "I15 all parts or none", "core_check()", NULL },
    { "I16 nobody is stopped for one who is no more urgent", "ledger.c", NULL },
    { "I17 no effect before its record is durable", "controller.c", NULL },
    { "I18 the records alone make the state", "controller.c", NULL },
    { "I19 what comes twice or late changes nothing", "hosts.c, oracle.c", NULL },
    { "I20 the journal has no gap; damage is seen", "controller.c",
      "its chain of hashes is the store's: tests/store" },
    { "I21 time comes with events, and may leap; leases do not heed it", "faults.c, hosts.c",
      NULL },
    { "I22 queues and records are bounded; who comes too often is told", "controller.c",
      "not how much of the journal is kept: that is the store's, tests/store" },
    { "I23 no data where its class may not be; what is saved has it", "controller.c",
      "not who may read it: tests/policy; nothing is scrubbed yet" },
    { "I24 nothing is deleted that is pinned, or the last", "ledger.c", NULL },
    { "I25 a change names who or why, and follows the one before", "ledger.c", NULL },
    { "I26 a fallback is one recorded move", "ledger.c, oracle.c", NULL },
    { "I27 what fails often is quarantined, and then not granted", "ledger.c", NULL },
    { "I28 no detector destroys data", "ledger.c", "what stays, stays whoever asks" },
    { "I29 a job that cannot run blocks no job that can", "scheduling.c",
      "not in pools with groups or reservations" },
    { "I30 capacity goes to the highest priority that can use it", "scheduling.c",
      "not in pools with groups or reservations" },
    { "I31 reserved starts, reservations and hard budgets hold", "scheduling.c", NULL },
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
