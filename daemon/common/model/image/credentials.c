/* Docker's config.json. This file is apart so that only its users link the JSON library. */
#include <fnmatch.h>
#include <jansson.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/image/image.h"

char *image_select_logins(const char *config, bool (*is_wanted)(const char *, const void *),
                          const void *userdata)
{
    json_auto_t *all = json_loads(config, 0, NULL), *selected = json_pack("{s{}}", "auths");
    json_t *logins = json_object_get(selected, "auths"), *login;
    const char *key;

    json_object_foreach (json_object_get(all, "auths"), key, login) {
        const char *start = strstr(key, "://") ? strstr(key, "://") + strlen("://") : key;
        owned(free) char *host = text_copy_length(start, strcspn(start, "/"));
        if (is_wanted(fnmatch("*." IMAGE_HUB, host, 0) == 0 ? IMAGE_HUB : host, userdata))
            json_object_set(logins, key, login);
    }
    return json_object_size(logins) ? json_dumps(selected, 0) : NULL;
}
