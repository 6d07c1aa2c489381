/* undeclared — jobs that may have read a dataset through a link or mount, without declaring it.
 *
 * The paths of an older job were never compared with the catalog. The controller has only
 * the stored text of a path, so an erasure names such a job and deletes nothing of it. */
#ifndef WAFERD_API_DISPOSAL_UNDECLARED_H
#define WAFERD_API_DISPOSAL_UNDECLARED_H

#include "core/core.h"
#include "store/store.h"

/* Whether the packed job file has a link or a mount. */
bool undeclared_is_possible(ProtobufCBinaryData spec);
/* The certificate's line for a job that does not derive from the dataset, or NULL if no path of the
 * job may lead into it. The caller frees the line. */
char *undeclared_describe(struct store *store, const struct facts *facts,
                          const Wafer__DatasetState *dataset);

#endif
