/* message — a message of any type: copied, packed, compared. */
#ifndef WAFERD_MODEL_MESSAGE_H
#define WAFERD_MODEL_MESSAGE_H

#include <stdbool.h>

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/buffer.h"
#include "base/memory.h"

/* With no field set; freed with protobuf_c_message_free_unpacked(). */
void *message_create(const ProtobufCMessageDescriptor *type);

#define SET(message, field, value) ((message)->has_##field = true, (message)->field = (value))
#define UNSET(message, field)      ((message)->has_##field = false, (message)->field = 0)

/* Add a text or a message to a repeated field, which takes it. */
#define MESSAGE_APPEND(message, field, pointer)                                                    \
    ((message)->field = memory_resize((message)->field, (message)->n_##field + 1, sizeof(void *)), \
     (message)->field[(message)->n_##field++] = (pointer))

/* Whatever the message borrows, the copy owns; freed with protobuf_c_message_free_unpacked(). */
ProtobufCMessage *message_copy(const ProtobufCMessage *message);
/* The same, of which the arena owns every part. */
ProtobufCMessage *message_copy_into(struct arena *arena, const ProtobufCMessage *message);

/* Append its packed bytes, the same as protobuf_c_message_pack() gives, and return how many they
 * are. */
size_t message_pack(const ProtobufCMessage *message, struct buffer *buffer);

/* Many behind each other: each after its length, which is a varint. */
void message_pack_delimited(const ProtobufCMessage *message, struct buffer *buffer);
/* Take the next of them from the front of `rest`: 1, 0 at the end, or -EBADMSG. Borrowed. */
int message_next_delimited(ProtobufCBinaryData *rest, ProtobufCBinaryData *ret);

/* Of a message that message_pack() packed: the bytes of its field `number`, which is a text, bytes
 * or a message, and not repeated. None when it is not set. Borrowed. */
ProtobufCBinaryData message_part(const uint8_t *packed, size_t length, unsigned number);

/* Of a message that was unpacked without an allocator of its own: what a later version has added to
 * it and to its parts is gone. So a part may be copied as a struct, or outlive the whole. */
void message_forget_unknown(ProtobufCMessage *message);

struct message_field {
    const ProtobufCMessageDescriptor *type;
    uint32_t number;
};

/* Find a field, at any depth, that is not in the schema. Messages of type `skipped` (may be NULL)
 * are not searched. */
bool message_find_unknown(const ProtobufCMessage *message,
                          const ProtobufCMessageDescriptor *skipped, struct message_field *ret);

/* Whether two messages of one type say the same. */
bool message_is_equal(const ProtobufCMessage *a, const ProtobufCMessage *b);

/* A copy, as a pointer to the type of whoever takes it. */
#define MESSAGE_COPY(message) ((void *)message_copy(&(message)->base))

#endif
