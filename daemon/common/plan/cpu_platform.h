/* cpu_platform — the built-in platform of a pool in which each system is one CPU of its host. It
 * runs only programs, so its figures for the performance model are placeholders. */
#ifndef WAFERD_PLAN_CPU_PLATFORM_H
#define WAFERD_PLAN_CPU_PLATFORM_H

#include "platform.pb-c.h"

#define CPU_PLATFORM "cpu"

/* It has a price of 0 in `currency`. The caller frees it. */
Wafer__Platform *cpu_platform_new(const char *currency);

#endif
