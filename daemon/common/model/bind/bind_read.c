#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hint.h"
#include "base/memory.h"
#include "model/bind/bind_field.h"
#include "model/bind/bind_scalar.h"
#include "model/bind/bind_spelling.h"
#include "model/bind/bind_text.h"
#include "model/bind/bind_tree.h"
#include "model/limits.h"
#include "value.pb-c.h"

struct reading {
    const ProtobufCMessageDescriptor *root;
    struct bind_errors *errors;
};

static int read_message(const struct reading *reading, const struct node *node,
                        const struct path *path, ProtobufCMessage *message);

__attribute__((format(printf, 4, 5))) static int refuse(const struct reading *reading,
                                                        const struct path *path, struct mark at,
                                                        const char *format, ...)
{
    owned(free) char *field = path_format(path);
    va_list arguments;

    va_start(arguments, format);
    owned(free) char *text = text_vformat(format, arguments);
    va_end(arguments);
    const char *hint = hint_split(text);
    bind_errors_add(reading->errors, at.line, at.column, field, "%s%s%s%s", text,
                    at.line ? "" : " (given on the command line)", hint ? HINT : "",
                    hint ? hint : "");
    return -EINVAL;
}

static const char *kind_name(const struct node *node)
{
    switch (node->kind) {
    case NODE_SCALAR: return "a single value";
    case NODE_SEQUENCE: return "a list";
    case NODE_MAPPING: return "a mapping";
    case NODE_REFUSED: return "an invalid value";
    }
    return NULL;
}

/* A scalar with no NUL in it, no longer than what is allowed, and not left empty by mistake. */
static int check_scalar(const struct reading *reading, const struct node *node,
                        const struct path *path, size_t limit)
{
    if (node->length > limit)
        return refuse(reading, path, node->at, "the string has %zu bytes; the limit is %zu",
                      node->length, limit);
    if (strlen(node->text) != node->length)
        return refuse(reading, path, node->at, "must not contain a NUL character");
    if (!node->quoted && node->length == 0)
        return refuse(reading, path, node->at,
                      "has no value; write null to leave it unset, or \"\" for an empty string");
    return 0;
}

/* ---- fields ---- */

static int read_value(const struct reading *reading, const ProtobufCFieldDescriptor *field,
                      const struct node *node, const struct path *path, size_t limit, void *slot)
{
    bool is_message = field->type == PROTOBUF_C_TYPE_MESSAGE;
    const struct bind_text *text = is_message ? bind_text_find(field->descriptor) : NULL;
    struct diag diag;

    if (node->kind == NODE_REFUSED)
        return -EINVAL; /* reported already */
    if (is_message && (!text || (text->or_mapping && node->kind == NODE_MAPPING))) {
        ProtobufCMessage *message = message_new(field->descriptor);
        int r = read_message(reading, node, path, message);

        *(ProtobufCMessage **)slot = message; /* also a part of it: what refers to it goes on */
        return r;
    }
    if (node->kind != NODE_SCALAR) {
        owned(free) char *wants = scalar_wanted(field);
        return refuse(reading, path, node->at, "found %s, expected %s", kind_name(node), wants);
    }
    int r = check_scalar(reading, node, path, limit);
    if (r < 0)
        return r;
    if (scalar_read(node->text, field, slot, &diag) < 0)
        return refuse(reading, path, node->at, "%s", diag.text);
    return 0;
}

static int read_pairs(const struct reading *reading, const struct node *node,
                      const struct path *path, size_t limit, ProtobufCMessage ***ret, size_t *count)
{
    if (node->kind != NODE_MAPPING)
        return refuse(reading, path, node->at, "found %s, expected a mapping of strings",
                      kind_name(node));
    *ret = memory_new((node->count + 1) * sizeof(**ret));
    for (size_t i = 0; i < node->count; i++) {
        const struct node *item = node->items[i];
        const struct path item_path = { .parent = path, .name = item->key };

        if (item->kind == NODE_REFUSED || node_is_null(item)) /* which leaves it out */
            continue;
        if (item->kind != NODE_SCALAR) {
            refuse(reading, &item_path, item->at, "found %s, expected a string", kind_name(item));
            continue;
        }
        if (strlen(item->key) > LIMIT_KEY_BYTES) {
            refuse(reading, &item_path, item->key_at, "the key is longer than %d bytes",
                   LIMIT_KEY_BYTES);
            continue;
        }
        if (check_scalar(reading, item, &item_path, limit) < 0)
            continue;
        Wafer__KeyValue *pair = (Wafer__KeyValue *)message_new(&wafer__key_value__descriptor);
        pair->key = text_copy(item->key);
        pair->value = text_copy(item->text);
        (*ret)[(*count)++] = &pair->base;
    }
    return 0;
}

static int read_list(const struct reading *reading, const ProtobufCFieldDescriptor *field,
                     const struct node *node, const struct path *path, size_t limit, char **ret,
                     size_t *count)
{
    size_t size = field_size(field);

    if (node->kind != NODE_SEQUENCE)
        return refuse(reading, path, node->at, "found %s, expected a list such as [a, b]",
                      kind_name(node));
    *ret = memory_new((node->count + 1) * size);
    for (size_t i = 0; i < node->count; i++) {
        const struct path item_path = { .parent = path, .index = i };
        void *slot = *ret + *count * size;

        if (node_is_null(node->items[i]))
            refuse(reading, &item_path, node->items[i]->at,
                   "a list must not contain null; remove the element");
        else if (read_value(reading, field, node->items[i], &item_path, limit, slot) == 0 ||
                 (field->type == PROTOBUF_C_TYPE_MESSAGE && *(void **)slot))
            ++*count;
    }
    return 0;
}

static int read_field(const struct reading *reading, const ProtobufCFieldDescriptor *field,
                      const struct node *node, const struct path *path, ProtobufCMessage *message)
{
    void *quantifier = (char *)message + field->quantifier_offset;
    size_t limit = bind_text_limit(message->descriptor, field->name);
    void *slot = field_slot(message, field);

    if (node->kind == NODE_REFUSED)
        return -EINVAL; /* reported already */
    if (field_is_pairs(field))
        return read_pairs(reading, node, path, limit, slot, quantifier);
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return read_list(reading, field, node, path, limit, slot, quantifier);

    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) {
        if (*(uint32_t *)quantifier)
            return refuse(reading, path, node->key_at,
                          "conflicts with an earlier key; set only one of them");
        int r = read_value(reading, field, node, path, limit, slot);
        if (r == 0 || (field->type == PROTOBUF_C_TYPE_MESSAGE && *(void **)slot))
            *(uint32_t *)quantifier = field->id;
        return r;
    }
    int r = read_value(reading, field, node, path, limit, slot);
    if (r == 0 && field->label == PROTOBUF_C_LABEL_OPTIONAL &&
        field->type != PROTOBUF_C_TYPE_MESSAGE && field->type != PROTOBUF_C_TYPE_STRING)
        *(protobuf_c_boolean *)quantifier = true;
    return r;
}

/* ---- messages ---- */

/* Path of a key with this name, `depth` levels below `type`; NULL if there is none. */
static char *find_key(const ProtobufCMessageDescriptor *type, const char *key, unsigned depth)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];

        if (depth == 0 && strcmp(field->name, key) == 0)
            return text_copy(key);
        if (depth == 0 || field->type != PROTOBUF_C_TYPE_MESSAGE || field_is_pairs(field) ||
            bind_text_find(field->descriptor))
            continue;
        owned(free) char *below = find_key(field->descriptor, key, depth - 1);
        if (below)
            return text_format("%s.%s", field->name, below);
    }
    return NULL;
}

/* Where a key of just this name belongs, or the nearest key of the same mapping. */
static void refuse_unknown(const struct reading *reading, const ProtobufCMessageDescriptor *type,
                           const struct node *node, const struct path *path)
{
    owned(free) const char **names = memory_new((type->n_fields + 1) * sizeof(*names));
    owned(free) char *elsewhere = NULL;

    for (unsigned i = 0; i < type->n_fields; i++)
        names[i] = type->fields[i].name;
    const char *ours = spelling_our_key(type, node->key);
    const char *nearest = ours ? ours : bind_nearest(node->key, names);
    for (unsigned depth = 0; !ours && !elsewhere && depth < 4; depth++)
        elsewhere = find_key(reading->root, node->key, depth);
    if (strcmp(node->key, "true") == 0 &&
        protobuf_c_message_descriptor_get_field_by_name(type, "on"))
        refuse(reading, path, node->key_at,
               "unknown key" HINT "write \"on\" in quotes: YAML 1.1 tools turn it into true");
    else if (elsewhere && !strchr(elsewhere, '.'))
        refuse(reading, path, node->key_at, "unknown key here" HINT "%s is a top-level key",
               elsewhere);
    else if (elsewhere)
        refuse(reading, path, node->key_at, "unknown key here" HINT "did you mean %s?", elsewhere);
    else if (nearest)
        refuse(reading, path, node->key_at, "unknown key" HINT "did you mean %s?", nearest);
    else
        refuse(reading, path, node->key_at, "unknown key");
}

/* Every file begins with the same two keys; `kind` is the name of its type: a JobSpec is a Job, a
 * PoolFile a Pool. NULL: another key */
static char *head_wanted(const ProtobufCMessageDescriptor *root, const char *key)
{
    size_t length = strlen(root->short_name);

    if (strcmp(key, "apiVersion") == 0)
        return text_copy("wafer/v1");
    if (strcmp(key, "kind") != 0)
        return NULL;
    if (length > 4 && (strcmp(root->short_name + length - 4, "Spec") == 0 ||
                       strcmp(root->short_name + length - 4, "File") == 0))
        length -= 4;
    return text_copy_length(root->short_name, length);
}

static void refuse_missing(const struct reading *reading, const ProtobufCFieldDescriptor *field,
                           const struct node *parent, const struct path *path)
{
    const struct path missing = { .parent = path, .name = field->name };
    owned(free) char *wants = path ? NULL : head_wanted(reading->root, field->name);

    if (!wants && strcmp(field->name, "window") == 0)
        wants = text_copy("whole days, such as 30d");
    if (!wants)
        wants = scalar_wanted(field);

    struct mark at = parent->key_at.line ? parent->key_at : parent->at;
    owned(free) char *key = path_format(&missing);
    bind_errors_add(reading->errors, at.line, at.column, key, "is required (%s)", wants);
}

static int read_message(const struct reading *reading, const struct node *node,
                        const struct path *path, ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    owned(free) bool *seen = memory_new(type->n_fields + 1);
    int result = 0;

    if (node->kind != NODE_MAPPING)
        return refuse(reading, path, node->at, "found %s, expected a mapping such as {%s: ...}",
                      kind_name(node), type->fields[0].name);
    for (size_t i = 0; i < node->count; i++) {
        const struct node *item = node->items[i];
        const struct path item_path = { .parent = path, .name = item->key };
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field_by_name(type, item->key);

        if (!field) {
            refuse_unknown(reading, type, item, &item_path);
            result = -EINVAL;
            continue;
        }
        if (node_is_null(item) || seen[field - type->fields])
            continue; /* a duplicate has been reported */
        seen[field - type->fields] = true;
        if (read_field(reading, field, item, &item_path, message) < 0)
            result = -EINVAL;
    }
    for (unsigned i = 0; i < type->n_fields; i++)
        if (type->fields[i].label == PROTOBUF_C_LABEL_REQUIRED && !seen[i]) {
            refuse_missing(reading, &type->fields[i], node, path);
            result = -EINVAL;
        }
    return result;
}

/* What a file says that it is; NULL: nothing. */
static const struct node *kind_said(const struct node *root)
{
    for (size_t i = 0; root->kind == NODE_MAPPING && i < root->count; i++)
        if (strcmp(root->items[i]->key, "kind") == 0 && root->items[i]->kind == NODE_SCALAR)
            return root->items[i];
    return NULL;
}

/* Of another file nobody wants to hear what all is wrong with it as one of this kind. */
static void replace_by_kind(const struct reading *reading, const struct node *root)
{
    owned(free) char *wanted = head_wanted(reading->root, "kind");
    const struct path path = { .name = "kind" };
    const struct node *said = kind_said(root);

    if (!said || !said->length || strcmp(said->text, wanted) == 0 ||
        !protobuf_c_message_descriptor_get_field_by_name(reading->root, "apiVersion"))
        return;
    bind_errors_done(reading->errors);
    refuse(reading, &path, said->at, "found a %.80s file, expected a %s file", said->text, wanted);
}

/* A message of a whole tree, or errors. */
static int read_root(const ProtobufCMessageDescriptor *type, struct node *root,
                     ProtobufCMessage **ret, struct bind_errors *errors)
{
    const struct reading reading = { .root = type, .errors = errors };
    ProtobufCMessage *message = message_new(type);

    spelling_normalise(type, root, errors);
    read_message(&reading, root, NULL, message);
    if (errors->count) {
        replace_by_kind(&reading, root);
        protobuf_c_message_free_unpacked(message, NULL);
        return -EINVAL;
    }
    *ret = message;
    return 0;
}

int bind_yaml_with(const ProtobufCMessageDescriptor *type, const char *text, size_t length,
                   size_t limit, const char *const *sets, ProtobufCMessage **ret,
                   struct bind_places **ret_places, struct bind_errors *errors)
{
    owned(node_free) struct node *root = NULL;
    int r = tree_parse(text, length, limit, &root, errors);

    if (r == 0) {
        if (sets && *sets) /* so that they override any spelling of a key */
            spelling_normalise(type, root, errors);
        for (; sets && *sets && root->kind == NODE_MAPPING; sets++)
            tree_set(root, *sets, errors);
        r = read_root(type, root, ret, errors);
    }
    if (r < 0) {
        if (length <= limit)
            tree_report_invisible(text, length, errors);
        return r;
    }
    if (ret_places) {
        *ret_places = NEW(struct bind_places);
        (*ret_places)->root = TAKE(root);
    }
    return 0;
}

int bind_yaml(const ProtobufCMessageDescriptor *type, const char *text, size_t length, size_t limit,
              ProtobufCMessage **ret, struct bind_places **ret_places, struct bind_errors *errors)
{
    return bind_yaml_with(type, text, length, limit, NULL, ret, ret_places, errors);
}

/* By way of the text, so that a message and a file cannot come to differ in what a value means. */
int bind_set(ProtobufCMessage *message, const char *assignment, struct bind_errors *errors)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    owned(free) char *text = bind_yaml_text(message);
    owned(node_free) struct node *root = NULL;
    ProtobufCMessage *changed;
    int r = tree_parse(text, strlen(text), SIZE_MAX, &root, errors);

    if (r < 0)
        return r;
    r = tree_set(root, assignment, errors);
    if (r < 0)
        return r;
    tree_forget_places(root);
    r = read_root(type, root, &changed, errors);
    if (r < 0)
        return r;

    owned(free) void *old = memory_copy(message, type->sizeof_message);
    memcpy(message, changed, type->sizeof_message);
    memcpy(changed, old, type->sizeof_message);
    protobuf_c_message_free_unpacked(changed, NULL);
    return 0;
}
