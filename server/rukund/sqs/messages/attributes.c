/* SQS uses MD5 as a checksum, not for security. Unlike EVP, OpenSSL's older functions
 * allocate nothing and also work in FIPS mode. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include "rukund/sqs/messages/attributes.h"

#include "api/encoding/out.h"
#include "base/assert.h"

#include <openssl/md5.h>
#include <stdio.h>
#include <strings.h>

enum {
    NAME_CHARACTERS_MAX = 256, /* also of a type */
    NUMBER_DIGITS_MAX = 38,
    TRANSPORT_STRING = 1, /* in the checksum */
    TRANSPORT_BINARY = 2,
};

#define TYPE_STRING RK_SLICE_LITERAL("String")

static size_t character_count(struct rk_slice text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++)
        count += (text.data[i] & 0xc0) != 0x80;
    return count;
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

/* AWS also accepts non-ASCII letters. Of those characters, this rejects only the symbols of
 * Latin-1, whose first byte is 0xc2. */
static bool is_name_byte(uint8_t byte)
{
    if (byte >= 0x80) return byte != 0xc2;
    return is_digit(byte) || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z') ||
           byte == '_' || byte == '-' || byte == '.';
}

static bool is_name(struct rk_slice name)
{
    if (name.size == 0 || character_count(name) > NAME_CHARACTERS_MAX) return false;
    for (size_t i = 0; i < name.size; i++) {
        if (!is_name_byte(name.data[i])) return false;
        if (name.data[i] == '.' &&
            (i == 0 || i + 1 == name.size || name.data[i - 1] == '.'))
            return false;
    }
    return rk_sqs_is_text(name);
}

static bool begins_with(struct rk_slice name, const char *prefix)
{
    size_t size = strlen(prefix);
    return name.size >= size && strncasecmp((const char *)name.data, prefix, size) == 0;
}

/* Whether the type is `base`, with or without a label. */
static bool has_base(struct rk_slice type, const char *base)
{
    size_t size = strlen(base);
    return rk_slice_has_prefix(type, rk_slice_of(base, size)) &&
           (type.size == size || type.data[size] == '.');
}

static bool is_type(struct rk_slice type)
{
    return (has_base(type, "String") || has_base(type, "Number") ||
            has_base(type, "Binary")) &&
           character_count(type) <= NAME_CHARACTERS_MAX && rk_sqs_is_text(type) &&
           memchr(type.data, '\n', type.size) == NULL;
}

static size_t skip_sign(struct rk_slice text, size_t at)
{
    return at < text.size && (text.data[at] == '-' || text.data[at] == '+') ? at + 1 : at;
}

/* A decimal number with an optional exponent. Leading and trailing zeros are not digits of
 * its precision. */
static bool is_number(struct rk_slice text)
{
    size_t at = skip_sign(text, 0), digits = 0, first = 0, last = 0;
    for (bool has_point = false; at < text.size; at++) {
        uint8_t byte = text.data[at];
        if (byte == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (!is_digit(byte)) break;
        digits++;
        if (byte != '0') last = digits;
        if (first == 0) first = last;
    }
    if (digits == 0 || last - first >= NUMBER_DIGITS_MAX) return false;
    if (at == text.size) return true;
    if ((text.data[at] | 0x20) != 'e') return false;
    size_t exponent = at = skip_sign(text, at + 1);
    while (at < text.size && is_digit(text.data[at]))
        at++;
    return at == text.size && at > exponent;
}

bool rk_sqs_attribute_is_binary(const struct rk_sqs_attribute *attribute)
{
    return has_base(attribute->type, "Binary");
}

static enum rk_status reject(enum rk_sqs_attribute_fault *out,
                             enum rk_sqs_attribute_fault fault)
{
    *out = fault;
    return RK_EINVAL;
}

/* Validates the name, type and text, and sets attribute->bytes. */
static enum rk_status check(struct rk_sqs_attribute *attribute, struct rk_arena *arena,
                            enum rk_sqs_attribute_fault *fault)
{
    if (begins_with(attribute->name, "aws.") || begins_with(attribute->name, "amazon."))
        return reject(fault, RK_SQS_ATTRIBUTE_RESERVED_NAME);
    if (!is_name(attribute->name)) return reject(fault, RK_SQS_ATTRIBUTE_BAD_NAME);
    if (attribute->type.size == 0) return reject(fault, RK_SQS_ATTRIBUTE_NO_TYPE);
    if (!is_type(attribute->type)) return reject(fault, RK_SQS_ATTRIBUTE_BAD_TYPE);
    if (attribute->text.size == 0) return reject(fault, RK_SQS_ATTRIBUTE_NO_VALUE);
    if (rk_sqs_attribute_is_binary(attribute)) {
        *fault = RK_SQS_ATTRIBUTE_BAD_VALUE;
        return rk_base64_decode(&attribute->bytes, attribute->text, arena);
    }
    if (!rk_sqs_is_text(attribute->text)) return reject(fault, RK_SQS_ATTRIBUTE_BAD_VALUE);
    if (has_base(attribute->type, "Number") && !is_number(attribute->text))
        return reject(fault, RK_SQS_ATTRIBUTE_BAD_NUMBER);
    attribute->bytes = attribute->text;
    return RK_OK;
}

static void describe(struct rk_sqs_attribute_error *error,
                     const struct rk_sqs_attribute *attribute)
{
    static const struct {
        const char *before_name, *after_name;
    } texts[] = {
        [RK_SQS_ATTRIBUTE_BAD_NAME] =
            {"The message attribute name",
             "is invalid. Attribute name can contain A-Z, a-z, 0-9, underscore (_), "
             "hyphen (-), and period (.) characters."},
        [RK_SQS_ATTRIBUTE_RESERVED_NAME] =
            {"The message attribute name",
             "is invalid. Names that begin with 'AWS.' or 'Amazon.' are reserved."},
        [RK_SQS_ATTRIBUTE_NO_TYPE] = {"The message attribute",
                                      "must contain a non-empty attribute type."},
        [RK_SQS_ATTRIBUTE_BAD_TYPE] =
            {"The message attribute",
             "has an invalid message attribute type, the set of supported type prefixes "
             "is Binary, Number, and String."},
        [RK_SQS_ATTRIBUTE_NO_VALUE] = {"Message (user) attribute",
                                       "must contain a non-empty value of type"},
        [RK_SQS_ATTRIBUTE_BAD_VALUE] = {"Message (user) attribute",
                                        "contains invalid characters."},
        [RK_SQS_ATTRIBUTE_BAD_NUMBER] = {"Can't cast the value of message (user) attribute",
                                         "to a number."},
    };
    error->name = attribute->name;
    error->type = attribute->type;
    char type[16] = "";
    if (error->fault == RK_SQS_ATTRIBUTE_NO_VALUE) /* all base types have six letters */
        (void)snprintf(type, sizeof(type), " '%.6s'.", (const char *)attribute->type.data);
    (void)snprintf(error->text, sizeof(error->text), "%s '%.*s' %s%s",
                   texts[error->fault].before_name, RK_SQS_QUOTE(attribute->name),
                   texts[error->fault].after_name, type);
}

void rk_sqs_attributes_insert(struct rk_sqs_attributes *attributes,
                              const struct rk_sqs_attribute *attribute)
{
    struct rk_sqs_attribute *items = attributes->items;
    uint32_t at = attributes->count++;
    for (; at > 0 && rk_slice_compare(items[at - 1].name, attribute->name) > 0; at--)
        items[at] = items[at - 1];
    items[at] = *attribute;
    attributes->size += attribute->name.size + attribute->type.size + attribute->bytes.size;
}

static const char *value_member(const struct rk_sqs_attribute *attribute)
{
    return rk_sqs_attribute_is_binary(attribute) ? "BinaryValue" : "StringValue";
}

enum rk_status rk_sqs_attributes_parse(struct rk_sqs_attributes *out, json_t *map,
                                       struct rk_arena *arena,
                                       struct rk_sqs_attribute_error *error)
{
    *out = (struct rk_sqs_attributes){.count = 0};
    size_t count = json_object_size(map);
    if (count == 0) return RK_OK;
    if (count > RK_SQS_ATTRIBUTES_MAX) {
        *error = (struct rk_sqs_attribute_error){.fault = RK_SQS_ATTRIBUTE_TOO_MANY};
        (void)snprintf(
            error->text, sizeof(error->text),
            "Number of message attributes [%zu] exceeds the allowed maximum [%d].", count,
            RK_SQS_ATTRIBUTES_MAX);
        return RK_EINVAL;
    }
    out->items = rk_arena_calloc(arena, count, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    for (void *at = json_object_iter(map); at != NULL;
         at = json_object_iter_next(map, at)) {
        const json_t *value = json_object_iter_value(at);
        struct rk_sqs_attribute attribute = {
            .name = rk_slice_of_string(json_object_iter_key(at)),
            .type = rk_sqs_member(value, "DataType"),
        };
        attribute.text = rk_sqs_member(value, value_member(&attribute));
        enum rk_status status = check(&attribute, arena, &error->fault);
        if (status == RK_EINVAL) describe(error, &attribute);
        if (status != RK_OK) return status;
        rk_sqs_attributes_insert(out, &attribute);
    }
    return RK_OK;
}

struct rk_slice rk_sqs_header(struct rk_headers headers, const char *name)
{
    for (uint32_t i = 0; i < headers.count; i++)
        if (rk_slice_is_equal(headers.items[i].name, rk_slice_of_string(name)))
            return headers.items[i].value;
    return RK_SLICE_EMPTY;
}

/* `types` has lines of the form "name=type". */
static struct rk_slice type_of(struct rk_slice types, struct rk_slice name)
{
    while (types.size != 0) {
        const uint8_t *end = memchr(types.data, '\n', types.size);
        size_t size = end != NULL ? (size_t)(end - types.data) : types.size;
        if (size > name.size && types.data[name.size] == '=' &&
            rk_slice_has_prefix(types, name))
            return rk_slice_of(types.data + name.size + 1, size - name.size - 1);
        if (end == NULL) break;
        types = rk_slice_of(end + 1, types.size - size - 1);
    }
    return TYPE_STRING;
}

enum rk_status rk_sqs_attributes_from_headers(struct rk_sqs_attributes *out,
                                              struct rk_headers headers,
                                              struct rk_arena *arena)
{
    *out = (struct rk_sqs_attributes){
        .items = rk_arena_calloc(arena, headers.count + 1, sizeof(*out->items))};
    if (out->items == NULL) return RK_ENOMEM;
    struct rk_slice types = rk_sqs_header(headers, RK_SQS_HEADER_TYPES);
    for (uint32_t i = 0; i < headers.count; i++) {
        struct rk_sqs_attribute attribute = {
            .name = headers.items[i].name,
            .type = type_of(types, headers.items[i].name),
            .text = headers.items[i].value,
        };
        enum rk_sqs_attribute_fault fault;
        enum rk_status status = check(&attribute, arena, &fault);
        if (status == RK_ENOMEM) return status;
        if (status == RK_OK) rk_sqs_attributes_insert(out, &attribute);
    }
    return RK_OK;
}

enum rk_status rk_sqs_attributes_to_headers(struct rk_headers *out,
                                            const struct rk_sqs_attributes *attributes,
                                            struct rk_arena *arena)
{
    size_t capacity = attributes->count + 1 + RK_SQS_OWN_HEADERS_MAX;
    *out = (struct rk_headers){rk_arena_calloc(arena, capacity, sizeof(*out->items)), 0};
    if (out->items == NULL) return RK_ENOMEM;
    struct rk_buf types;
    rk_buf_init(&types);
    for (uint32_t i = 0; i < attributes->count; i++) {
        const struct rk_sqs_attribute *attribute = &attributes->items[i];
        out->items[out->count++] = (struct rk_header){attribute->name, attribute->text};
        if (rk_slice_is_equal(attribute->type, TYPE_STRING)) continue;
        if (types.size != 0) rk_buf_u8(&types, '\n');
        rk_buf_append_slice(&types, attribute->name);
        rk_buf_u8(&types, '=');
        rk_buf_append_slice(&types, attribute->type);
    }
    enum rk_status status = rk_buf_check(&types);
    if (status == RK_OK && types.size != 0) {
        struct rk_slice copy = rk_arena_copy(arena, rk_buf_slice(&types));
        if (copy.data == NULL) status = RK_ENOMEM;
        out->items[out->count++] =
            (struct rk_header){RK_SLICE_LITERAL(RK_SQS_HEADER_TYPES), copy};
    }
    rk_buf_fini(&types);
    return status;
}

json_t *rk_sqs_attributes_to_json(const struct rk_sqs_attributes *attributes)
{
    json_t *map = json_object();
    for (uint32_t i = 0; map != NULL && i < attributes->count; i++) {
        const struct rk_sqs_attribute *attribute = &attributes->items[i];
        char name[4 * NAME_CHARACTERS_MAX + 1];
        RK_ASSERT(attribute->name.size < sizeof(name));
        memcpy(name, attribute->name.data, attribute->name.size);
        name[attribute->name.size] = '\0';
        json_t *value = json_object();
        if (json_object_set_new_nocheck(map, name, value) != 0 ||
            !rk_sqs_add_member(value, value_member(attribute), attribute->text) ||
            !rk_sqs_add_member(value, "DataType", attribute->type)) {
            json_decref(map);
            return NULL;
        }
    }
    return map;
}

static bool digest_field(MD5_CTX *md5, struct rk_slice field)
{
    const uint8_t size[] = {(uint8_t)(field.size >> 24), (uint8_t)(field.size >> 16),
                            (uint8_t)(field.size >> 8), (uint8_t)field.size};
    return MD5_Update(md5, size, sizeof(size)) && MD5_Update(md5, field.data, field.size);
}

enum rk_status rk_sqs_attributes_md5(char out[RK_SQS_MD5_SIZE],
                                     const struct rk_sqs_attributes *attributes)
{
    MD5_CTX md5;
    uint8_t digest[MD5_DIGEST_LENGTH];
    bool is_ok = MD5_Init(&md5);
    for (uint32_t i = 0; is_ok && i < attributes->count; i++) {
        const struct rk_sqs_attribute *attribute = &attributes->items[i];
        uint8_t transport =
            rk_sqs_attribute_is_binary(attribute) ? TRANSPORT_BINARY : TRANSPORT_STRING;
        is_ok = digest_field(&md5, attribute->name) &&
                digest_field(&md5, attribute->type) && MD5_Update(&md5, &transport, 1) &&
                digest_field(&md5, attribute->bytes);
    }
    if (!is_ok || !MD5_Final(digest, &md5)) return RK_ENOMEM;
    *rk_hex_encode(out, digest, sizeof(digest), RK_HEX_LOWER) = '\0';
    return RK_OK;
}

bool rk_sqs_attributes_add_md5(json_t *out, const char *name,
                               const struct rk_sqs_attributes *attributes)
{
    char md5[RK_SQS_MD5_SIZE];
    return attributes->count == 0 ||
           (rk_sqs_attributes_md5(md5, attributes) == RK_OK &&
            rk_sqs_add_member(out, name, rk_slice_of_string(md5)));
}

void rk_sqs_md5(char out[RK_SQS_MD5_SIZE], struct rk_slice text)
{
    uint8_t digest[MD5_DIGEST_LENGTH];
    (void)MD5(text.data, text.size, digest);
    *rk_hex_encode(out, digest, sizeof(digest), RK_HEX_LOWER) = '\0';
}
