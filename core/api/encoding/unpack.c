#include "api/encoding/unpack.h"

#include "api/api.h"

enum rk_status rk_unpack(msgpack_unpacked *out, struct rk_slice bytes)
{
    struct rk_msgpack_scan scan = {0};
    msgpack_unpacked_init(out);
    /* msgpack-c allocates what a header announces before it has seen the items. */
    if (rk_msgpack_scan(&scan, bytes, bytes.size) != RK_OK || scan.at != bytes.size ||
        scan.seen > RK_UNPACK_ITEMS_MAX ||
        (scan.seen > RK_UNPACK_DEPTH_MAX && rk_msgpack_depth(bytes) > RK_UNPACK_DEPTH_MAX))
        return RK_EINVAL;
    if (msgpack_unpack_next(out, (const char *)bytes.data, bytes.size, NULL) ==
        MSGPACK_UNPACK_SUCCESS)
        return RK_OK;
    out->data.type = MSGPACK_OBJECT_NIL;
    return RK_ENOMEM;
}

const msgpack_object *rk_unpack_find(const msgpack_object *map, const char *key)
{
    struct rk_slice wanted = rk_slice_of_string(key), name;
    for (uint32_t i = 0; map->type == MSGPACK_OBJECT_MAP && i < map->via.map.size; i++) {
        const msgpack_object_kv *pair = &map->via.map.ptr[i];
        if (pair->key.type == MSGPACK_OBJECT_STR && rk_unpack_text(&name, &pair->key) &&
            rk_slice_is_equal(name, wanted))
            return &pair->val;
    }
    return NULL;
}

bool rk_unpack_text(struct rk_slice *out, const msgpack_object *object)
{
    if (object != NULL && object->type == MSGPACK_OBJECT_STR)
        *out = rk_slice_of(object->via.str.ptr, object->via.str.size);
    else if (object != NULL && object->type == MSGPACK_OBJECT_BIN)
        *out = rk_slice_of(object->via.bin.ptr, object->via.bin.size);
    else
        return false;
    return true;
}

bool rk_unpack_uint(uint64_t *out, const msgpack_object *object)
{
    if (object == NULL || object->type != MSGPACK_OBJECT_POSITIVE_INTEGER) return false;
    *out = object->via.u64;
    return true;
}

struct rk_slice rk_unpack_text_at(const msgpack_object *map, const char *key)
{
    struct rk_slice text;
    return rk_unpack_text(&text, rk_unpack_find(map, key)) ? text : RK_SLICE_EMPTY;
}

uint64_t rk_unpack_uint_at(const msgpack_object *map, const char *key)
{
    uint64_t number;
    return rk_unpack_uint(&number, rk_unpack_find(map, key)) ? number : 0;
}

bool rk_unpack_is_true_at(const msgpack_object *map, const char *key)
{
    const msgpack_object *value = rk_unpack_find(map, key);
    return value != NULL && value->type == MSGPACK_OBJECT_BOOLEAN && value->via.boolean;
}
