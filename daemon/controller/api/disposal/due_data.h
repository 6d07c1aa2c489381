/* due_data — how much stored data a draft of retention.yaml would delete. */
#ifndef WAFERD_API_DISPOSAL_DUE_DATA_H
#define WAFERD_API_DISPOSAL_DUE_DATA_H

#include "core/core.h"

struct daemon;

/* Count the data that `draft` deletes within a day, and the current file does not. `done` borrows
 * the result. It gets NULL if the periods are the same, and `drop` is called after it, or in its
 * place during a shutdown. `draft` is copied, and may be NULL. */
void due_data_count(struct daemon *daemon, const Wafer__Retention *draft,
                    void (*done)(void *userdata, Wafer__DueData *due), void (*drop)(void *userdata),
                    void *userdata);

/* Complete and send the response to a PolicyShowRequest with a draft. */
void due_data_answer(struct daemon *daemon, const struct effect *effect);

#endif
