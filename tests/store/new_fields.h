/* new_fields — the stored fields that schema 14 has added, for the fixture of each version.
 *
 * The fixture has each field with its own value, and its expected text has that value. A field that
 * gets another number or type therefore fails the test of the versions. */
#ifndef WAFERD_TESTS_STORE_NEW_FIELDS_H
#define WAFERD_TESTS_STORE_NEW_FIELDS_H

#include "base/buffer.h"
#include "store/store.h"

/* These return their record, which owns the new memory. */
Wafer__Record *with_new_job_fields(Wafer__Record *record); /* it must have a job's state */
Wafer__Record *with_user_groups(Wafer__Record *record);
Wafer__Record *with_new_resume_state(Wafer__Record *record); /* it must have a checkpoint */

/* As shadow_save(), followed by the new kinds of item. */
int save_with_new_items(const void *core, store_emit_fn emit, void *userdata);

/* Append a line for each new field that is present. */
void say_new_fields_of_record(const Wafer__Record *record, struct buffer *said);
void say_new_fields_of_item(const Wafer__SnapshotItem *item, struct buffer *said);

#endif
