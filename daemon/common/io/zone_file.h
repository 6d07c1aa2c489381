/* zone_file — reads a time zone from tzdata, below TZDIR or /usr/share/zoneinfo. */
#ifndef WAFERD_IO_ZONE_FILE_H
#define WAFERD_IO_ZONE_FILE_H

#include "base/zone.h"

/* -EINVAL  there is no such zone; other errors are those of reading its file */
int zone_file_read(const char *name, struct zone **ret, struct diag *diag);

#endif
