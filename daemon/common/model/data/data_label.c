#include "model/data/data_label.h"

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/bind/label.h"

unsigned category_bits(const Wafer__Label__Category *categories, size_t count)
{
    unsigned bits = 0;

    for (size_t i = 0; i < count; i++)
        bits |= 1U << categories[i];
    return bits;
}

Wafer__Label__Category *category_list(unsigned bits, size_t *ret_count)
{
    *ret_count = 0;
    if (!bits)
        return NULL;
    Wafer__Label__Category *list = memory_new((size_t)__builtin_popcount(bits) * sizeof(*list));
    for (; bits; bits &= bits - 1)
        list[(*ret_count)++] = (Wafer__Label__Category)__builtin_ctz(bits);
    return list;
}

struct data_label data_label_of(const Wafer__Label *label)
{
    return (struct data_label){ .level = label->level,
                                .categories =
                                    category_bits(label->categories, label->n_categories) };
}

struct data_label data_label_join(struct data_label a, struct data_label b)
{
    return (struct data_label){ .level = a.level > b.level ? a.level : b.level,
                                .categories = a.categories | b.categories,
                                .barred_zones = a.barred_zones | b.barred_zones,
                                .limits_projects = a.limits_projects || b.limits_projects };
}

Wafer__Label *data_label_message(struct data_label label)
{
    Wafer__Label *message = NEW(Wafer__Label);

    wafer__label__init(message);
    message->level = label.level;
    message->categories = category_list(label.categories, &message->n_categories);
    return message;
}

char *data_label_text(struct data_label label)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    Wafer__Label *message = data_label_message(label);

    label_format(message, &text);
    wafer__label__free_unpacked(message, NULL);
    return buffer_text(&text);
}
