#include "base/list_map.h"

#include <stdlib.h>

#include "base/memory.h"

void list_map_add(struct map *lists, uint64_t key, struct list *link)
{
    struct list *list = map_get(lists, key);

    if (!list) {
        list = NEW(struct list);
        list_init(list);
        map_put(lists, key, list);
    }
    list_push_tail(list, link);
}

void list_map_remove(struct map *lists, uint64_t key, struct list *link)
{
    bool is_last = link->next == link->previous;

    list_remove(link);
    if (is_last)
        free(map_remove(lists, key));
}

size_t list_map_count(const struct map *lists, uint64_t key)
{
    size_t count = 0;

    for (struct list *link = list_map_first(lists, key); link;
         link = list_map_next(lists, key, link))
        count++;
    return count;
}

struct list *list_map_first(const struct map *lists, uint64_t key)
{
    const struct list *list = map_get(lists, key);

    return list ? list->next : NULL;
}

struct list *list_map_next(const struct map *lists, uint64_t key, const struct list *link)
{
    return link->next == map_get(lists, key) ? NULL : link->next;
}
