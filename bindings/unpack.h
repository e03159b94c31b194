/* unpack.h - reads msgpack item by item, for bindings that build their own objects from it.
 *
 * msgpack-c would build a tree first, and stops at 32 of a value's 64 levels. */
#ifndef RUKUN_UNPACK_H
#define RUKUN_UNPACK_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { UNPACK_DEPTH_MAX = 64, UNPACK_TIMESTAMP = -1 };

enum unpack_kind {
    UNPACK_NIL,
    UNPACK_BOOLEAN,   /* number */
    UNPACK_UNSIGNED,  /* number */
    UNPACK_SIGNED,    /* number, in two's complement */
    UNPACK_REAL,      /* real */
    UNPACK_TEXT,      /* `number` bytes at data */
    UNPACK_BYTES,     /* likewise */
    UNPACK_EXTENSION, /* likewise, of the type `extension` */
    UNPACK_ARRAY,     /* `number` items follow */
    UNPACK_MAP,       /* `number` pairs follow */
};

struct unpack_item {
    enum unpack_kind kind;
    uint64_t number;
    double real;
    const char *data;
    int8_t extension;
};

struct unpack {
    const uint8_t *at, *end;
    char error[80]; /* after a function has returned false */
};

static bool unpack_fail(struct unpack *in, const char *format, size_t number)
{
    (void)snprintf(in->error, sizeof(in->error), format, number);
    return false;
}

/* The type bytes from 0xc4 to 0xdf, and the size of the number after each. 0: unsupported.
 */
static const struct {
    uint8_t kind, size;
} unpack_types[] = {
    {UNPACK_BYTES, 1},
    {UNPACK_BYTES, 2},
    {UNPACK_BYTES, 4},
    {UNPACK_EXTENSION, 1},
    {UNPACK_EXTENSION, 2},
    {UNPACK_EXTENSION, 4},
    {UNPACK_REAL, 4},
    {UNPACK_REAL, 8},
    {UNPACK_UNSIGNED, 1},
    {UNPACK_UNSIGNED, 2},
    {UNPACK_UNSIGNED, 4},
    {UNPACK_UNSIGNED, 8},
    {UNPACK_SIGNED, 1},
    {UNPACK_SIGNED, 2},
    {UNPACK_SIGNED, 4},
    {UNPACK_SIGNED, 8},
    [0xd9 - 0xc4] = {UNPACK_TEXT, 1},
    {UNPACK_TEXT, 2},
    {UNPACK_TEXT, 4},
    {UNPACK_ARRAY, 2},
    {UNPACK_ARRAY, 4},
    {UNPACK_MAP, 2},
    {UNPACK_MAP, 4},
};

static bool unpack_number(struct unpack_item *out, struct unpack *in, uint8_t type)
{
    unsigned size = type >= 0xc4 ? unpack_types[type - 0xc4].size : 0;
    if (size == 0) return unpack_fail(in, "msgpack: invalid type byte 0x%02zx", type);
    if (size > (size_t)(in->end - in->at))
        return unpack_fail(in, "msgpack: unexpected end of data", 0);
    out->kind = (enum unpack_kind)unpack_types[type - 0xc4].kind;
    out->number = out->kind == UNPACK_SIGNED && *in->at >= 0x80 ? UINT64_MAX : 0;
    for (unsigned i = 0; i < size; i++)
        out->number = out->number << 8 | *in->at++;
    if (type == 0xcb) memcpy(&out->real, &out->number, sizeof(out->real));
    if (type == 0xca) {
        uint32_t bits = (uint32_t)out->number;
        float real;
        memcpy(&real, &bits, sizeof(real));
        out->real = real;
    }
    return true;
}

/* Reads a scalar, or the header of a container. depth: the containers around it. */
static bool unpack_next(struct unpack_item *out, struct unpack *in, int depth)
{
    if (depth > UNPACK_DEPTH_MAX)
        return unpack_fail(in, "msgpack: nested deeper than %zu", UNPACK_DEPTH_MAX);
    if (in->at == in->end) return unpack_fail(in, "msgpack: unexpected end of data", 0);
    uint8_t type = *in->at++;
    if (type < 0x80 || type >= 0xe0) {
        out->kind = UNPACK_SIGNED;
        out->number = (uint64_t)(int64_t)(int8_t)type;
    } else if (type < 0xc0) {
        out->kind = type >= 0xa0 ? UNPACK_TEXT : type >= 0x90 ? UNPACK_ARRAY : UNPACK_MAP;
        out->number = type & (type >= 0xa0 ? 0x1f : 0x0f);
    } else if (type == 0xc0 || type == 0xc2 || type == 0xc3) {
        out->kind = type == 0xc0 ? UNPACK_NIL : UNPACK_BOOLEAN;
        out->number = type & 1;
    } else if (type >= 0xd4 && type <= 0xd8) {
        out->kind = UNPACK_EXTENSION;
        out->number = 1u << (type - 0xd4);
    } else if (!unpack_number(out, in, type)) {
        return false;
    }
    if (out->kind < UNPACK_TEXT) return true;
    if (out->kind == UNPACK_EXTENSION) {
        if (in->at == in->end) return unpack_fail(in, "msgpack: unexpected end of data", 0);
        out->extension = (int8_t)*in->at++;
    }
    /* Every item has at least one byte, so this also limits what a header can allocate. */
    if (out->number > (uint64_t)(in->end - in->at))
        return unpack_fail(in, "msgpack: unexpected end of data", 0);
    out->data = (const char *)in->at;
    if (out->kind <= UNPACK_EXTENSION) in->at += out->number;
    return true;
}

/* False: the extension is no valid timestamp. Its forms have 32 bits of seconds, 30 of
 * nanoseconds and 34 of seconds, or 32 of nanoseconds and 64 of seconds. */
static bool unpack_timestamp(int64_t *seconds, uint32_t *nanoseconds,
                             const struct unpack_item *item)
{
    size_t size = (size_t)item->number;
    if (item->extension != UNPACK_TIMESTAMP || (size != 4 && size != 8 && size != 12))
        return false;
    uint64_t high = 0, low = 0;
    for (size_t i = 0; i < size; i++) {
        high = high << 8 | low >> 56;
        low = low << 8 | (uint8_t)item->data[i];
    }
    *nanoseconds = (uint32_t)(size == 12 ? high : low >> 34);
    *seconds = (int64_t)(size == 12 ? low : low & ((UINT64_C(1) << 34) - 1));
    return *nanoseconds < 1000000000;
}

static bool unpack_end(struct unpack *in)
{
    return in->at == in->end ||
           unpack_fail(in, "msgpack: %zu trailing bytes after the value",
                       (size_t)(in->end - in->at));
}
#endif
