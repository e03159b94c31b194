/* A user's value from one encoding into another. */
#include "api/encoding/in.h"
#include "api/encoding/out.h"
#include "api/encoding/pack.h"

#include <math.h>
#include <stdio.h>

/* The way to the part being converted, for the error that names it. */
struct path {
    char *text; /* or NULL */
    size_t size;
    size_t used;
};

/* Once a part could not be converted, each level that it is in puts itself before it: what
 * can be converted costs no path. */
static void path_add(struct path *path, struct rk_slice key, uint32_t index, bool is_key)
{
    char part[48];
    int size = is_key
                   ? snprintf(part, sizeof(part), ".%.*s",
                              (int)(key.size < 32 ? key.size : 32), (const char *)key.data)
                   : snprintf(part, sizeof(part), "[%u]", index);
    if (path->text == NULL || (size_t)size >= path->size) return;
    size_t most = path->size - 1 - (size_t)size;
    if (path->used > most) path->used = most;
    memmove(path->text + size, path->text, path->used);
    memcpy(path->text, part, (size_t)size);
    path->used += (size_t)size;
    path->text[path->used] = '\0';
}

static enum rk_status refuse(struct path *path, const char *why)
{
    if (path->text == NULL) return RK_ECONVERT;
    int size = snprintf(path->text, path->size, ": %s", why);
    path->used = (size_t)size < path->size ? (size_t)size : path->size - 1;
    return RK_ECONVERT;
}

static enum rk_status write_in(struct rk_out *out, const struct rk_in *in,
                               struct path *path);

static enum rk_status write_map(struct rk_out *out, const struct rk_in *in,
                                struct path *path)
{
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    struct rk_out_map map = {0};
    enum rk_status status = RK_OK;
    if (!out->is_msgpack) {
        rk_out_map_begin(out, &map, false);
    } else if (in->count < 16) {
        rk_pack_map(out->buf, in->count);
    } else {
        /* Stored values and their hashes depend on the 32-bit header. */
        size_t offset = out->buf->size;
        rk_pack_map(out->buf, UINT32_MAX);
        rk_pack_set_count(out->buf, offset, in->count);
    }
    rk_in_walk_init(&walk, in);
    while (status == RK_OK && rk_in_next(&walk, &key, &item)) {
        if (walk.is_bad_key) return refuse(path, "JSON cannot represent a non-string key");
        if (!out->is_msgpack && !rk_slice_is_utf8(key))
            return refuse(path, "a key is not valid UTF-8");
        rk_out_user_key(out, &map, key);
        status = write_in(out, &item, path);
        if (status != RK_OK) path_add(path, key, 0, true);
    }
    if (!out->is_msgpack) rk_out_map_end(out, &map);
    return status;
}

static enum rk_status write_list(struct rk_out *out, const struct rk_in *in,
                                 struct path *path)
{
    struct rk_in_walk walk;
    struct rk_in item;
    struct rk_slice key;
    enum rk_status status = RK_OK;
    rk_out_list_begin(out, in->count);
    rk_in_walk_init(&walk, in);
    while (status == RK_OK && rk_in_next(&walk, &key, &item)) {
        rk_out_item(out, walk.index - 1);
        status = write_in(out, &item, path);
        if (status != RK_OK) path_add(path, key, walk.index - 1, false);
    }
    rk_out_list_end(out);
    return status;
}

/* JSON allows U+0000 in strings, rk_slice_is_utf8 does not: pieces between are checked. */
static bool is_json_text(struct rk_slice text)
{
    while (text.size > 0) {
        const uint8_t *zero = memchr(text.data, 0, text.size);
        size_t size = zero == NULL ? text.size : (size_t)(zero - text.data);
        if (!rk_slice_is_utf8(rk_slice_of(text.data, size))) return false;
        if (zero == NULL) break;
        text = rk_slice_of(zero + 1, text.size - size - 1);
    }
    return true;
}

/* A number of a JSON text: in JSON it stays as it was typed, for msgpack it is noted when
 * it would not. */
static bool is_kept(struct rk_out *out, const struct rk_in *in)
{
    if (!out->is_msgpack) {
        rk_out_bytes(out, in->raw.data, in->raw.size);
        return true;
    }
    if (out->has_json && !out->is_rounded)
        out->is_rounded = in->type == RK_IN_REAL
                              ? !rk_out_real_is(in->real, in->raw)
                              : rk_slice_is_equal(in->raw, RK_SLICE_LITERAL("-0"));
    return false;
}

static enum rk_status write_in(struct rk_out *out, const struct rk_in *in,
                               struct path *path)
{
    bool is_number =
        in->type == RK_IN_UINT || in->type == RK_IN_NEGATIVE || in->type == RK_IN_REAL;
    if (is_number && in->json != NULL && is_kept(out, in)) return RK_OK;
    switch (in->type) {
    case RK_IN_NIL: rk_out_nil(out); return RK_OK;
    case RK_IN_BOOL: rk_out_bool(out, in->number != 0); return RK_OK;
    case RK_IN_UINT: rk_out_uint(out, in->number); return RK_OK;
    case RK_IN_NEGATIVE: rk_out_int(out, (int64_t)in->number); return RK_OK;
    case RK_IN_REAL:
        if (!out->is_msgpack && !isfinite(in->real))
            return refuse(path, "JSON cannot represent NaN or infinity");
        rk_out_real(out, in->real);
        return RK_OK;
    case RK_IN_TEXT:
        if (!out->is_msgpack && !is_json_text(in->text))
            return refuse(path, "a string is not valid UTF-8");
        rk_out_text(out, in->text);
        return RK_OK;
    case RK_IN_BYTES: return refuse(path, "JSON cannot represent nested binary data");
    case RK_IN_EXT: return refuse(path, "JSON cannot represent a msgpack extension");
    case RK_IN_ARRAY: return write_list(out, in, path);
    default: return write_map(out, in, path);
    }
}

static enum rk_status msgpack_to_json(struct rk_out *out, struct rk_slice bytes,
                                      struct path *path)
{
    struct rk_api_error error;
    struct rk_in in;
    if (rk_in_open_msgpack(&in, bytes, &error) != RK_OK)
        return refuse(path, "invalid msgpack");
    if (in.type == RK_IN_BYTES) {
        rk_out_binary(out, in.text);
        return RK_OK;
    }
    return write_in(out, &in, path);
}

static enum rk_status json_to_msgpack(struct rk_out *out, struct rk_slice bytes,
                                      struct path *path)
{
    struct rk_api_error error;
    struct rk_in in;
    struct rk_json root;
    enum rk_status status = rk_in_open_json(&in, &root, bytes, &error);
    if (status == RK_EINVAL) status = refuse(path, "invalid JSON");
    if (status == RK_OK) status = write_in(out, &in, path);
    rk_json_close(&root);
    return status;
}

enum rk_status rk_value_write_text(struct rk_out *out, struct rk_slice json)
{
    struct rk_api_error error;
    struct path path = {0};
    struct rk_in in;
    struct rk_json root;
    struct rk_buf text;
    rk_buf_init(&text);
    enum rk_status status = rk_in_open_json(&in, &root, json, &error);
    if (status == RK_EINVAL) status = RK_ECONVERT;
    if (status == RK_OK) status = write_in(&(struct rk_out){.buf = &text}, &in, &path);
    if (status == RK_OK) status = rk_buf_check(&text);
    if (status == RK_OK) rk_out_text(out, rk_buf_slice(&text));
    rk_buf_fini(&text);
    rk_json_close(&root);
    return status;
}

enum rk_status rk_value_write(struct rk_out *out, struct rk_value value, char *place,
                              size_t place_size)
{
    struct path path = {place, place_size, 0};
    enum rk_encoding own = out->is_msgpack ? RK_ENCODING_MSGPACK : RK_ENCODING_JSON;
    if (value.encoding == own) {
        rk_out_bytes(out, value.bytes.data, value.bytes.size);
        return RK_OK;
    }
    switch (value.encoding) {
    case RK_ENCODING_JSON: return json_to_msgpack(out, value.bytes, &path);
    case RK_ENCODING_MSGPACK: return msgpack_to_json(out, value.bytes, &path);
    case RK_ENCODING_RAW: rk_out_binary(out, value.bytes); return RK_OK;
    default: rk_out_nil(out); return RK_OK;
    }
}

enum rk_status rk_value_check(struct rk_value value, struct rk_api_error *error)
{
    struct rk_in in;
    struct rk_json root = {0};
    *error = (struct rk_api_error){.status = RK_OK};
    if (value.bytes.size > RK_VALUE_MAX) {
        error->status = RK_ESIZE;
        snprintf(error->text, sizeof(error->text),
                 "%zu bytes given, but at most %d are allowed", value.bytes.size,
                 RK_VALUE_MAX);
        return RK_ESIZE;
    }
    enum rk_status status = RK_OK;
    if (value.encoding == RK_ENCODING_JSON)
        status = rk_in_open_json(&in, &root, value.bytes, error);
    else if (value.encoding == RK_ENCODING_MSGPACK)
        status = rk_in_open_msgpack(&in, value.bytes, error);
    rk_json_close(&root);
    return status;
}

/* The bytes within: of a msgpack text or binary its content, else the value as it is. */
static struct rk_value to_raw(struct rk_value in)
{
    struct rk_in head;
    if (in.encoding == RK_ENCODING_MSGPACK &&
        rk_in_head(&head, in.bytes.data, in.bytes.size) == RK_OK &&
        (head.type == RK_IN_TEXT || head.type == RK_IN_BYTES) &&
        head.raw.size == in.bytes.size)
        return (struct rk_value){head.text, RK_ENCODING_RAW};
    return (struct rk_value){in.bytes, RK_ENCODING_RAW};
}

enum rk_status rk_value_convert(struct rk_value *out, struct rk_value in,
                                enum rk_encoding to, struct rk_arena *arena)
{
    if (in.encoding == to || in.encoding == RK_ENCODING_NONE) {
        *out = in;
        return RK_OK;
    }
    if (to == RK_ENCODING_RAW) {
        *out = to_raw(in);
        return RK_OK;
    }
    struct rk_buf buf;
    rk_buf_init(&buf);
    struct rk_out writer = {
        .buf = &buf, .arena = arena, .is_msgpack = to == RK_ENCODING_MSGPACK};
    enum rk_status status = rk_value_write(&writer, in, NULL, 0);
    if (status == RK_OK) status = rk_buf_check(&buf);
    if (status == RK_OK) {
        struct rk_slice bytes = rk_arena_copy(arena, rk_buf_slice(&buf));
        if (bytes.data == NULL) status = RK_ENOMEM;
        *out = (struct rk_value){bytes, (uint8_t)to};
    }
    rk_buf_fini(&buf);
    return status;
}
