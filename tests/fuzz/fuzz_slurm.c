/* fuzz_slurm — any output of Slurm's commands gives a known state or an error, and no
 * argument of Waferd's own Slurm commands crashes a parser. */
#include <assert.h>

#include "base/cleanup.h"
#include "base/hostlist.h"
#include "base/memory.h"
#include "cli/options/slurm_time.h"
#include "cli/slurm/format/layout.h"
#include "import/import.h"
#include "slurm/listing.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static void parse_argument(char *text)
{
    owned(strings_done) struct strings hosts = { NULL, 0 };
    owned(layout_done) struct layout letters = { .count = 0 }, names = { .count = 0 };
    owned(buffer_done) struct buffer list = BUFFER_EMPTY;
    owned(import_notes_done) struct import_notes notes = { .n_assumed = 0 };
    char **words = (char *[]){ text, text, NULL };

    if (hostlist_expand(text, &hosts, NULL) == 0)
        hostlist_format(hosts.items, hosts.count, &list);
    layout_parse(text, &letters, NULL);
    layout_parse_names(text, &names, NULL);
    free(slurm_time_resolve(text));
    while (sbatch_call_take(&notes.sbatch, &words, NULL) > 0)
        continue;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    owned(free) char *text = text_copy_length((const char *)bytes, size);
    struct slurm_status status = { .state = SLURM_UNKNOWN };
    int r = listing_status(text, "j", &status, NULL);

    assert((r < 0) == (status.state == SLURM_UNKNOWN));
    assert(listing_max_minutes(text, NULL) >= 0 && listing_job_id(text) >= 0);
    parse_argument(text);
    return 0;
}
