#include "model/message.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "model/shape.h"

/* By hand and not by packing and unpacking, which costs five times as much: each decision of the
 * core is copied, and each order to an agent. */

/* `arena` NULL: on the heap, each part by itself. */
static void *keep(struct arena *arena, const void *bytes, size_t length)
{
    if (!arena)
        return memory_copy(bytes, length);
    return length ? memcpy(arena_take(arena, length), bytes, length) : NULL;
}

static char *keep_text(struct arena *arena, const char *text)
{
    return text ? keep(arena, text, strlen(text) + 1) : NULL;
}

static ProtobufCMessage *copy_message(struct arena *arena, const ProtobufCMessage *message);

/* What `value` points to becomes its own. A default is of the descriptor, and stays. */
static void own_value(struct arena *arena, const struct shape_field *field, const void *otherwise,
                      void *value)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_STRING: {
        char **text = value;
        if (!*text && field->presence == PRESENCE_ALWAYS)
            *text = keep_text(arena, "");
        else if (*text != otherwise)
            *text = keep_text(arena, *text);
        break;
    }
    case PROTOBUF_C_TYPE_BYTES: {
        ProtobufCBinaryData *bytes = value;
        if (!otherwise || bytes->data != ((const ProtobufCBinaryData *)otherwise)->data)
            bytes->data = bytes->len ? keep(arena, bytes->data, bytes->len) : NULL;
        break;
    }
    case PROTOBUF_C_TYPE_MESSAGE: {
        ProtobufCMessage **message = value;
        if (*message)
            *message = copy_message(arena, *message);
        break;
    }
    default: break; /* a number */
    }
}

static void own_list(struct arena *arena, const struct shape_field *field, char *message)
{
    size_t count = shape_field_count(field, message);
    char *items;

    memcpy(&items, message + field->offset, sizeof(items));
    items = count ? keep(arena, items, count * field->size) : NULL;
    memcpy(message + field->offset, &items, sizeof(items));
    if (!field->is_number)
        for (size_t i = 0; i < count; i++)
            own_value(arena, field, NULL, items + i * field->size);
}

/* One word or two, without a jump. */
static void copy_words(const char *from, char *to, bool two)
{
    const shape_word *source = (const shape_word *)from;
    shape_word *target = (shape_word *)to;

    target[0] = source[0];
    target[two] = source[two];
}

/* The value, and what says that it is there. */
static void copy_field(struct arena *arena, const struct shape_field *field, const void *otherwise,
                       const char *message, char *copy)
{
    const char *from = message + field->offset;
    char *to = copy + field->offset;

    copy_words(message + field->sign, copy + field->sign, field->sign_is_long);
    if (field->presence == PRESENCE_COUNT) {
        memcpy(to, from, sizeof(void *));
        own_list(arena, field, copy);
    } else if (field->is_number) {
        copy_words(from, to, field->size > sizeof(uint32_t));
    } else {
        memcpy(to, from,
               field->type == PROTOBUF_C_TYPE_BYTES ? sizeof(ProtobufCBinaryData) : sizeof(void *));
        own_value(arena, field, otherwise, to);
    }
}

static void copy_unknown_fields(struct arena *arena, const ProtobufCMessage *message,
                                ProtobufCMessage *copy)
{
    size_t count = copy->n_unknown_fields = message->n_unknown_fields;

    if (!count)
        return;
    copy->unknown_fields =
        keep(arena, message->unknown_fields, count * sizeof(*message->unknown_fields));
    for (size_t i = 0; i < count; i++)
        copy->unknown_fields[i].data =
            keep(arena, message->unknown_fields[i].data, message->unknown_fields[i].len);
}

/* What is not set is in the copy as in a new message, whatever the original holds there. */
static ProtobufCMessage *copy_message(struct arena *arena, const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    const struct shape *shape = shape_of(type);
    ProtobufCMessage *copy = arena ? arena_take(arena, type->sizeof_message)
                                   : memory_resize(NULL, 1, type->sizeof_message);

    protobuf_c_message_init(type, copy);
    for (unsigned first = 0; first < shape->count; first += SHAPE_GROUP) {
        uint64_t set = shape_set_fields(shape, first, message);
        for (; set; set &= set - 1) {
            unsigned i = first + (unsigned)__builtin_ctzll(set);
            const struct shape_field *field = &shape->fields[i];
            if (shape_field_is_chosen(field, message))
                copy_field(arena, field, field->has_default ? type->fields[i].default_value : NULL,
                           (const char *)message, (char *)copy);
        }
    }
    copy_unknown_fields(arena, message, copy);
    return copy;
}

ProtobufCMessage *message_copy(const ProtobufCMessage *message)
{
    return copy_message(NULL, message);
}

ProtobufCMessage *message_copy_into(struct arena *arena, const ProtobufCMessage *message)
{
    return copy_message(arena, message);
}

bool message_is_equal(const ProtobufCMessage *a, const ProtobufCMessage *b)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    if (a->descriptor != b->descriptor)
        return false;
    size_t length = message_pack(a, &packed);
    return message_pack(b, &packed) == length &&
           memcmp(buffer_data(&packed), buffer_data(&packed) + length, length) == 0;
}

/* ---- what is not known ---- */

/* The messages in a field that is set. */
static ProtobufCMessage *const *parts_of(const struct shape_field *field, const char *message,
                                         size_t *ret_count)
{
    ProtobufCMessage *const *parts = (ProtobufCMessage *const *)(message + field->offset);

    *ret_count = 1;
    if (field->presence == PRESENCE_COUNT) {
        *ret_count = shape_field_count(field, message);
        memcpy(&parts, message + field->offset, sizeof(parts));
    }
    return parts;
}

bool message_find_unknown(const ProtobufCMessage *message,
                          const ProtobufCMessageDescriptor *skipped, struct message_field *ret)
{
    if (!message || message->descriptor == skipped)
        return false;
    if (message->n_unknown_fields) {
        *ret = (struct message_field){ message->descriptor, message->unknown_fields[0].tag };
        return true;
    }
    const struct shape *shape = shape_of(message->descriptor);
    for (unsigned first = 0; first < shape->count; first += SHAPE_GROUP)
        for (uint64_t set = shape_set_fields(shape, first, message); set; set &= set - 1) {
            const struct shape_field *field =
                &shape->fields[first + (unsigned)__builtin_ctzll(set)];
            if (!shape_field_is_chosen(field, message))
                continue;
            if (field->type != PROTOBUF_C_TYPE_MESSAGE)
                continue;
            size_t count;
            ProtobufCMessage *const *parts = parts_of(field, (const char *)message, &count);
            for (size_t i = 0; i < count; i++)
                if (message_find_unknown(parts[i], skipped, ret))
                    return true;
        }
    return false;
}

static void forget_in_field(const struct shape_field *field, const char *message)
{
    size_t count;
    ProtobufCMessage *const *parts = parts_of(field, message, &count);

    for (size_t i = 0; i < count; i++)
        message_forget_unknown(parts[i]);
}

void message_forget_unknown(ProtobufCMessage *message)
{
    const struct shape *shape = shape_of(message->descriptor);

    for (unsigned i = 0; i < message->n_unknown_fields; i++)
        free(message->unknown_fields[i].data);
    free(message->unknown_fields);
    message->unknown_fields = NULL;
    message->n_unknown_fields = 0;
    for (unsigned first = 0; first < shape->count; first += SHAPE_GROUP) {
        uint64_t set = shape_set_fields(shape, first, message);
        for (; set; set &= set - 1) {
            const struct shape_field *field =
                &shape->fields[first + (unsigned)__builtin_ctzll(set)];
            if (field->type == PROTOBUF_C_TYPE_MESSAGE && shape_field_is_chosen(field, message))
                forget_in_field(field, (const char *)message);
        }
    }
}

void *message_create(const ProtobufCMessageDescriptor *type)
{
    void *message = memory_new(type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}
