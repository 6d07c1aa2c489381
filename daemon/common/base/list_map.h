/* list_map — from a key of map.h to a list, which exists only while it has links. */
#ifndef WAFERD_BASE_LIST_MAP_H
#define WAFERD_BASE_LIST_MAP_H

#include "base/list.h"
#include "base/map.h"

void list_map_add(struct map *lists, uint64_t key, struct list *link); /* at the tail */
void list_map_remove(struct map *lists, uint64_t key, struct list *link);
size_t list_map_count(const struct map *lists, uint64_t key);

struct list *list_map_first(const struct map *lists, uint64_t key); /* or NULL */
/* The link after `link`, or NULL. A walk that may remove `link` calls this first. */
struct list *list_map_next(const struct map *lists, uint64_t key, const struct list *link);

#endif
