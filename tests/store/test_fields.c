/* Every field of every stored message keeps its name, number and type.
 *
 * tests/store/vN/fields.txt has each stored message as that version packed it, in hexadecimal, with
 * a value in every field. The lines below a message are those values. */
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "agent.pb-c.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "files.pb-c.h"
#include "governance.pb-c.h"
#include "model/bind/bind_field.h"
#include "record.pb-c.h"
#include "run.pb-c.h"
#include "tap.h"
#include "version.h"

static const char *const versions[] = { "v15" };

/* The messages that are packed on their own: in the state, the vault, a spool or an inbox. */
static const ProtobufCMessageDescriptor *const stored[] = {
    &wafer__record__descriptor,       &wafer__snapshot_item__descriptor,
    &wafer__resume_state__descriptor, &wafer__manifest__descriptor,
    &wafer__protections__descriptor,  &wafer__index_header__descriptor,
    &wafer__indexed_file__descriptor, &wafer__samples__descriptor,
    &wafer__slurm_order__descriptor,  &wafer__run_launch__descriptor,
    &wafer__run_status__descriptor,   &wafer__attempt_end__descriptor,
};

/* ---- a value in every field ---- */

/* The types that are already full somewhere. Another message of such a type is as small as it can
 * be, so the fixture has each field once. */
struct filled {
    const ProtobufCMessageDescriptor *types[1000];
    size_t count;
};

static bool is_first_of_type(struct filled *filled, const ProtobufCMessageDescriptor *type)
{
    for (size_t i = 0; i < filled->count; i++)
        if (filled->types[i] == type)
            return false;
    ck_assert_uint_lt(filled->count, ELEMENTS(filled->types));
    filled->types[filled->count++] = type;
    return true;
}

static ProtobufCMessage *full_message(const ProtobufCMessageDescriptor *type,
                                      struct filled *filled);

static void fill_value(const ProtobufCFieldDescriptor *field, void *slot, struct filled *filled)
{
    const ProtobufCEnumDescriptor *names = field->descriptor;

    switch (field->type) {
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_FIXED32: *(uint32_t *)slot = field->id; break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64: *(uint64_t *)slot = 10'000'000'000 + field->id; break;
    case PROTOBUF_C_TYPE_FLOAT: *(float *)slot = (float)field->id + 0.5F; break;
    case PROTOBUF_C_TYPE_DOUBLE: *(double *)slot = field->id + 0.5; break;
    case PROTOBUF_C_TYPE_BOOL: *(protobuf_c_boolean *)slot = true; break;
    case PROTOBUF_C_TYPE_ENUM: *(int *)slot = names->values[names->n_values - 1].value; break;
    case PROTOBUF_C_TYPE_STRING: *(char **)slot = text_format("t%u", field->id); break;
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)slot = (ProtobufCBinaryData){ 2, memory_copy("b", 2) };
        break;
    case PROTOBUF_C_TYPE_MESSAGE:
        *(ProtobufCMessage **)slot = full_message(field->descriptor, filled);
        break;
    }
}

static ProtobufCMessage *full_message(const ProtobufCMessageDescriptor *type, struct filled *filled)
{
    ProtobufCMessage *message = message_new(type);
    bool is_full = is_first_of_type(filled, type);

    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        void *quantifier = (char *)message + field->quantifier_offset;
        void *slot = field_slot(message, field);

        ck_assert(!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF));
        if (!is_full && field->label != PROTOBUF_C_LABEL_REQUIRED)
            continue;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            *(size_t *)quantifier = 1;
            slot = *(void **)slot = memory_new(field_size(field));
        } else if (field->quantifier_offset) {
            *(protobuf_c_boolean *)quantifier = true;
        }
        fill_value(field, slot, filled);
    }
    return message;
}

/* ---- the text ---- */

static void say_value(const ProtobufCFieldDescriptor *field, const void *value, struct buffer *said)
{
    const ProtobufCEnumValue *named;

    switch (field->type) {
    case PROTOBUF_C_TYPE_FLOAT: buffer_format(said, " %g", (double)*(const float *)value); break;
    case PROTOBUF_C_TYPE_DOUBLE: buffer_format(said, " %g", *(const double *)value); break;
    case PROTOBUF_C_TYPE_STRING: buffer_format(said, " %s", *(char *const *)value); break;
    case PROTOBUF_C_TYPE_BYTES:
        buffer_format(said, " %zu bytes", ((const ProtobufCBinaryData *)value)->len);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        named = protobuf_c_enum_descriptor_get_value(field->descriptor, *(const int *)value);
        buffer_format(said, " %s", named ? named->name : "unknown");
        break;
    case PROTOBUF_C_TYPE_MESSAGE: break;
    default:
        buffer_format(said, " %" PRIu64,
                      field_size(field) == sizeof(uint64_t) ? *(const uint64_t *)value
                                                            : *(const uint32_t *)value);
    }
}

static void say_message(const ProtobufCMessage *message, int depth, struct buffer *said)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];

        if (!field_is_set(message, field))
            continue;
        const void *value = field_element(message, field, 0);
        buffer_format(said, "%*s%s", depth, "", field->name);
        say_value(field, value, said);
        buffer_append_text(said, "\n");
        if (field->type == PROTOBUF_C_TYPE_MESSAGE)
            say_message(*(ProtobufCMessage *const *)value, depth + 1, said);
    }
    for (unsigned i = 0; i < message->n_unknown_fields; i++)
        buffer_format(said, "%*signored %u\n", depth, "", message->unknown_fields[i].tag);
}

/* Append the line of a packed message, and then the values that this version reads from it. */
static void say_packed(const char *name, const char *hex, struct buffer *said)
{
    owned(free) uint8_t *bytes = memory_new(strlen(hex));
    const ProtobufCMessageDescriptor *type = nullptr;
    size_t length;

    for (size_t i = 0; i < ELEMENTS(stored); i++)
        if (strcmp(stored[i]->short_name, name) == 0)
            type = stored[i];
    ck_assert_msg(type, "%s is no stored message", name);
    ck_assert_int_eq(
        sodium_hex2bin(bytes, strlen(hex), hex, strlen(hex), nullptr, &length, nullptr), 0);
    ProtobufCMessage *message = protobuf_c_message_unpack(type, nullptr, length, bytes);
    ck_assert_msg(message, "%s cannot be unpacked", name);
    buffer_format(said, "%s %s\n", name, hex);
    say_message(message, 1, said);
    protobuf_c_message_free_unpacked(message, nullptr);
}

static void assert_is_read_whole(const char *fixture)
{
    owned(buffer_done) struct buffer said = BUFFER_EMPTY;
    owned(free) char *lines = text_copy(fixture);
    char *rest = lines;

    for (char *line; (line = strsep(&rest, "\n"));) {
        const char *name = strsep(&line, " ");

        if (*name)
            say_packed(name, line, &said);
    }
    owned(free) char *text = buffer_text(&said);
    size_t same = 0;
    ck_assert_uint_gt(strlen(text), 0);
    while (fixture[same] && fixture[same] == text[same])
        same++;
    ck_assert_msg(fixture[same] == text[same], "byte %zu: expected '%.60s', but read '%.60s'", same,
                  fixture + same, text + same);
}

START_TEST(every_field_of_an_earlier_version_keeps_its_value)
{
    const char *source = getenv("top_srcdir");
    owned(free) char *kept = text_format("%s/tests/store/%s", source ? source : ".", versions[_i]);
    owned(free) char *fixture = version_read(kept, "fields.txt");

    assert_is_read_whole(fixture);
}
END_TEST

/* KEEP_VERSION=DIR writes the fixture to DIR, as in test_version.c. */
START_TEST(the_current_fields_can_be_kept_for_later_versions)
{
    owned(buffer_done) struct buffer said = BUFFER_EMPTY;
    struct filled filled = {};
    const char *wanted = getenv("KEEP_VERSION");

    for (size_t i = 0; i < ELEMENTS(stored); i++) {
        ProtobufCMessage *message = full_message(stored[i], &filled);
        size_t length = protobuf_c_message_get_packed_size(message);
        owned(free) uint8_t *bytes = memory_new(length + 1);
        owned(free) char *hex = memory_new(2 * length + 1);

        protobuf_c_message_pack(message, bytes);
        buffer_format(&said, "%s %s\n", stored[i]->short_name,
                      sodium_bin2hex(hex, 2 * length + 1, bytes, length));
        say_message(message, 1, &said);
        protobuf_c_message_free_unpacked(message, nullptr);
    }
    owned(free) char *fixture = buffer_text(&said);
    assert_is_read_whole(fixture);
    if (wanted) {
        owned(free) char *path = text_format("%s/fields.txt", wanted);
        version_write(path, fixture, strlen(fixture));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("fields");
    TCase *tcase = tcase_create("fields");

    tcase_add_loop_test(tcase, every_field_of_an_earlier_version_keeps_its_value, 0,
                        (int)ELEMENTS(versions));
    tcase_add_test(tcase, the_current_fields_can_be_kept_for_later_versions);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
