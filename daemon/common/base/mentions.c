#include "base/mentions.h"

#include <stdlib.h>
#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"

#define WORD "job "

char *mentions_hide(const char *text, bool (*is_visible)(void *userdata, uint64_t job),
                    void *userdata)
{
    owned(buffer_done) struct buffer shown = BUFFER_EMPTY;

    for (const char *word, *end; (word = strstr(text, WORD)); text = end) {
        const char *id = word + strlen(WORD);
        end = id + strspn(id, "0123456789");
        bool hides = end > id && !(is_visible && is_visible(userdata, strtoull(id, NULL, 10)));
        buffer_append(&shown, text, (size_t)((hides ? word : end) - text));
        if (hides)
            buffer_append_text(&shown, "another job");
    }
    buffer_append_text(&shown, text);
    return buffer_text(&shown);
}
