#include "base/variable_use.h"

#include <string.h>

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789"

struct variable_use variable_use_at(const char *text)
{
    if (text[0] != '$')
        return (struct variable_use){ .name = text };
    size_t braces = text[1] == '{';
    const char *name = text + 1 + braces;
    size_t name_length = strspn(name, NAME_CHARACTERS);
    bool is_plain = name_length > 0 && (!braces || name[name_length] == '}');

    return (struct variable_use){ name, name_length, is_plain ? 1 + name_length + 2 * braces : 0 };
}

bool variable_use_is(struct variable_use use, const char *name)
{
    return use.name_length == strlen(name) && strncmp(use.name, name, use.name_length) == 0;
}
