/* disk — a model of the disk under the journal. What was synced stays. Of what was only written a
 * killed process leaves all, and a loss of power any sectors.
 *
 * A row is a commit, as in the store: framed records, hash-chained to the row before. */
#ifndef WAFERD_TESTS_DST_DISK_H
#define WAFERD_TESTS_DST_DISK_H

#include "base/buffer.h"
#include "base/digest.h"
#include "base/random.h"
#include "store/files/row.h"

struct disk { /* zeroed: empty */
    struct buffer bytes;
    size_t synced;                     /* so many of them */
    struct digest chain, synced_chain; /* of the last row, and of the last that was synced */
};

void disk_done(struct disk *disk);
void disk_write(struct disk *disk, uint64_t first_sequence, uint64_t count,
                const struct buffer *records);
void disk_sync(struct disk *disk);

/* What is there after a crash; `random`: the power was lost, else NULL. The caller's to free. */
uint8_t *disk_image(const struct disk *disk, struct random *random);

/* Walk the whole rows of an image from the first, and tell the records from `from` on; the sequence
 * of the last record. The first row that does not fit ends it: nobody was told that it is there. */
uint64_t disk_read(const struct disk *disk, const uint8_t *image, uint64_t from,
                   const struct row_ops *ops, void *userdata);
/* The disk is as such an image from now on, up to its last whole row; the sequence of the last
 * record that was not synced before, or 0. */
uint64_t disk_crash(struct disk *disk, struct random *random);

#endif
