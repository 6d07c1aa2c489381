/* shares — the fair-share factor of each account, from its decayed usage. */
#ifndef WAFERD_CORE_SHARES_H
#define WAFERD_CORE_SHARES_H

struct core;

/* Set the share factor of each account of the pool as of now. */
void accounts_compute_shares(struct core *core, const char *pool);

#endif
