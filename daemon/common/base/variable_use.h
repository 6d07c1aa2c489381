/* variable_use — reads $NAME or ${NAME} in a command, a path or the value of a variable. */
#ifndef WAFERD_BASE_VARIABLE_USE_H
#define WAFERD_BASE_VARIABLE_USE_H

#include <stdbool.h>
#include <stddef.h>

struct variable_use {
    const char *name;   /* within the text, so it has no terminating NUL */
    size_t name_length; /* 0: the text begins with no variable */
    /* Of the whole use. It is 0 for a form that only a shell can expand, such as ${NAME:-x}. */
    size_t length;
};

/* The use with which `text` begins. A name has letters, digits and underscores. */
struct variable_use variable_use_at(const char *text);
bool variable_use_is(struct variable_use use, const char *name);

#endif
