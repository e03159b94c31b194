/* Finds a key that occurs twice in one map of a msgpack value, in a single pass. */
#include "api/encoding/in.h"

#include "base/alloc.h"

#include <stdlib.h>

enum { PAIRWISE_MAX = 16 }; /* keys of a map that is compared without sorting */

static int key_compare(const void *one, const void *other)
{
    return rk_slice_compare(*(const struct rk_slice *)one, *(const struct rk_slice *)other);
}

static bool has_duplicate(struct rk_slice *keys, uint32_t count)
{
    bool is_sorted = count > PAIRWISE_MAX;
    if (is_sorted) qsort(keys, count, sizeof(*keys), key_compare);
    for (uint32_t i = 1; i < count; i++)
        for (uint32_t j = is_sorted ? i - 1 : 0; j < i; j++)
            if (rk_slice_is_equal(keys[i], keys[j])) return true;
    return false;
}

/* Checks the object at the front of *rest and skips it. */
static enum rk_status check_object(struct rk_slice *rest, struct rk_in *in)
{
    if (rk_in_head(in, rest->data, rest->size) != RK_OK) return RK_EINVAL;
    bool is_map = in->type == RK_IN_MAP, has_items = is_map || in->type == RK_IN_ARRAY;
    size_t size = has_items ? in->head_size : in->raw.size;
    *rest = rk_slice_of(rest->data + size, rest->size - size);
    if (!has_items) return RK_OK;

    struct rk_slice few[PAIRWISE_MAX], *keys = few;
    if (is_map && in->count > PAIRWISE_MAX) keys = rk_calloc(in->count, sizeof(*keys));
    enum rk_status status = keys != NULL ? RK_OK : RK_ENOMEM;
    uint32_t key_count = 0;
    for (uint32_t i = 0; status == RK_OK && i < in->count; i++) {
        struct rk_in item;
        status = check_object(rest, &item);
        if (status != RK_OK || !is_map) continue;
        if (item.type == RK_IN_TEXT) keys[key_count++] = item.text;
        status = check_object(rest, &item);
    }
    if (status == RK_OK && has_duplicate(keys, key_count)) status = RK_EEXIST;
    if (keys != few) rk_free(keys);
    return status;
}

enum rk_status rk_msgpack_check_keys(struct rk_slice bytes)
{
    struct rk_in in;
    return check_object(&bytes, &in);
}
