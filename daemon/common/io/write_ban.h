/* write_ban — forbids writes below a directory without a mount, through Landlock.
 *
 * Landlock can only allow paths, so the ban allows each other entry of the directories above its
 * own. Those directories can then get no new entry. The process can neither mount nor gain
 * privileges afterwards. */
#ifndef WAFERD_IO_WRITE_BAN_H
#define WAFERD_IO_WRITE_BAN_H

#include "base/strings.h"

/* It needs Linux 6.2, before which Landlock ignores truncate(2). */
bool write_ban_is_possible(void);
/* Apply the ban to this thread and its descendants. `directory` is absolute and has no links. The
 * directories in `writable` stay as they are. Returns 0 or a negative errno. */
int write_ban_apply(const char *directory, const struct strings *writable);

#endif
